//! The protocols that the responder speaks. Pure.

use ferrolb_core::range::Family;

use crate::layer2::wire::hello::HelloForm;

/// What a packet socket receives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Protocol {
    /// ARP or neighbour discovery.
    Discovery(Family),
    Hello(HelloForm),
}

impl Protocol {
    /// Every link has a socket for each of these protocols.
    pub(super) const ALL: [Self; 4] = [
        Self::Discovery(Family::V4),
        Self::Discovery(Family::V6),
        Self::Hello(HelloForm::Plain),
        Self::Hello(HelloForm::Arp),
    ];

    /// The EtherType (`linux/if_ether.h`).
    pub(super) const fn ethertype(self) -> u16 {
        match self {
            Self::Discovery(Family::V4) => 0x0806,
            Self::Discovery(Family::V6) => 0x86dd,
            Self::Hello(form) => form.ethertype(),
        }
    }
}
