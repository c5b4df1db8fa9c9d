//! The statements that only the chains of a device use. Pure.

use std::net::IpAddr;

use ferrolb_core::range::Family;
use netlink_packet_core::DefaultNla;

use super::attributes::{number, text, value};
use super::expressions::{Rule, VALUE};
use super::family::{Layout, octets};

impl Rule {
    /// `fwd ip to GATEWAY device LINK`
    pub(crate) fn forward_to(self, gateway: IpAddr, link: u32) -> Self {
        const DEVICE: u32 = VALUE + 4;
        let family = u8::from(Layout::of(Family::of(gateway)).table).into();
        self.immediate(DEVICE.into(), value(&link.to_ne_bytes()))
            .immediate(VALUE.into(), value(&octets(gateway)))
            // NFTA_FWD_SREG_DEV, _SREG_ADDR, _NFPROTO
            .other(
                "fwd",
                [number(1, DEVICE), number(2, VALUE), number(3, family)],
            )
    }

    /// `!= @SET`
    pub(crate) fn missing_from(self, set: &str) -> Self {
        // NFTA_LOOKUP_SET, _SREG, and _FLAGS with NFT_LOOKUP_F_INV
        self.other("lookup", [text(1, set), number(2, VALUE), number(5, 1)])
    }

    /// `tcp option maxseg size set MSS`, which never raises the value.
    pub(crate) fn limit_mss(self, mss: u16) -> Self {
        const TCP_OPTION: u32 = 1;
        let option = DefaultNla::new(2, vec![2]);
        self.immediate(VALUE.into(), value(&mss.to_be_bytes()))
            // NFTA_EXTHDR_TYPE, _OFFSET, _LEN, _OP, _SREG
            .other(
                "exthdr",
                [
                    option,
                    number(3, 2),
                    number(4, 2),
                    number(6, TCP_OPTION),
                    number(7, VALUE),
                ],
            )
    }
}
