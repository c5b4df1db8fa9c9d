//! The values that a rule can read from a packet. Pure.

use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::MetaKey;

use super::family::Layout;

pub(crate) const PROTOCOL: Field = Field::Meta(MetaKey::L4Proto);
pub(crate) const SOURCE_PORT: Field = Field::transport(0, 2);
pub(crate) const DESTINATION_PORT: Field = Field::transport(2, 2);
pub(crate) const ICMP_TYPE: Field = Field::transport(0, 1);
pub(crate) const TCP_FLAGS: Field = Field::transport(13, 1);

pub(crate) const FIN: u8 = 1;
pub(crate) const SYN: u8 = 2;
pub(crate) const RST: u8 = 4;
pub(crate) const ACK: u8 = 16;

/// A value that belongs to a packet.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Field {
    /// The type in the Ethernet header; that of the tag if the frame has one.
    EthernetType,
    /// Bytes of the network header.
    Network { offset: u32, length: u32 },
    /// Bytes of the transport header.
    Transport { offset: u32, length: u32 },
    /// A value of up to four bytes that the kernel keeps beside the packet.
    Meta(MetaKey),
    /// An address in the packet's conntrack entry.
    TrackedAddress(End, Family),
    /// A port in the packet's conntrack entry.
    TrackedPort(End),
}

/// Whether a rule may change the fields of a packet's headers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Rewriting {
    #[default]
    Allowed,
    /// Current kernels forbid it in a user namespace. NAT still works.
    Forbidden,
}

/// One end of a connection. Conntrack gives the same answer for the packets of both directions.
#[derive(Debug, Clone, Copy)]
pub(crate) enum End {
    Client,
    /// The destination before NAT.
    Called,
    /// The destination after NAT.
    Endpoint,
}

impl End {
    /// `NFTA_CT_KEY` and `NFTA_CT_DIRECTION`. The key of a destination follows that of its source.
    pub(crate) const fn place(self, source_key: u32) -> (u32, u8) {
        match self {
            Self::Client => (source_key, 0),
            Self::Called => (source_key + 1, 0),
            Self::Endpoint => (source_key, 1),
        }
    }
}

impl Field {
    pub(crate) const fn transport(offset: u32, length: u32) -> Self {
        Self::Transport { offset, length }
    }

    /// The number of 32-bit registers that the value fills.
    pub(crate) const fn registers(self) -> u32 {
        match self {
            Self::Network { length, .. } | Self::Transport { length, .. } => length.div_ceil(4),
            Self::EthernetType | Self::Meta(_) | Self::TrackedPort(_) => 1,
            Self::TrackedAddress(_, family) => Layout::of(family).address_length / 4,
        }
    }
}

pub(crate) const fn ttl(family: Family) -> Field {
    let offset = Layout::of(family).ttl;
    Field::Network { offset, length: 1 }
}

pub(crate) const fn source(family: Family) -> Field {
    address(family, Layout::of(family).source)
}

pub(crate) const fn destination(family: Family) -> Field {
    address(family, Layout::of(family).destination)
}

const fn address(family: Family, offset: u32) -> Field {
    let length = Layout::of(family).address_length;
    Field::Network { offset, length }
}
