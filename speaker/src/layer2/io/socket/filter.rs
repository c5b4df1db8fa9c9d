//! The filters of the packet sockets, in classic BPF (`linux/filter.h`), so that
//! only relevant frames wake the thread. Each part continues behind its end if the
//! frame is relevant so far.

use ferrolb_core::range::Family;
use ipnet::IpNet;
use socket2::SockFilter;

use super::networks::{Networks, words};
use super::{FRAME_ROOM, Protocol};
use crate::gossip::SEAL_OVERHEAD;
use crate::layer2::wire::hello::{HelloForm, MESSAGE_LENGTHS, OPERATION_HELLO};
use ferrolb_core::mac::Mac;

const LOAD_WORD: u16 = 0x20;
const LOAD_HALF: u16 = 0x28;
const LOAD_BYTE: u16 = 0x30;
const LOAD_LENGTH: u16 = 0x80;
const AND: u16 = 0x54;
const JUMP_EQUAL: u16 = 0x15;
const JUMP_ABOVE: u16 = 0x25;
const JUMP_AT_LEAST: u16 = 0x35;
const RETURN: u16 = 0x06;
/// Offset of the packet type: `SKF_AD_OFF + SKF_AD_PKTTYPE`.
const PACKET_TYPE: u32 = 0xffff_f004;
/// Offset of the kernel index of the link that received it: `SKF_AD_OFF + SKF_AD_IFINDEX`.
const LINK: u32 = 0xffff_f008;
/// The packet type of a frame to this host alone: `PACKET_HOST`.
const THIS_HOST: u32 = 0;
/// The first packet type that is not addressed to us: `PACKET_OTHERHOST`. The kernel
/// gives it also to frames of a VLAN that has no interface here.
const OTHER_HOST: u32 = 3;
/// ICMPv6 in the IPv6 header, and its two messages of interest.
const NEXT_ICMPV6: u32 = 58;
const SOLICITATION: u32 = 135;
const ADVERTISEMENT: u32 = 136;

pub(super) const DROP_ALL: [SockFilter; 1] = [REJECT];

/// Passes only frames that this link received itself. The kernel also gives a link's sockets the frames
/// of VLANs and other upper links, with the tag removed.
pub(super) const fn received_by(link: u32) -> [SockFilter; 3] {
    [
        SockFilter::new(LOAD_WORD, 0, 0, LINK),
        SockFilter::new(JUMP_EQUAL, 1, 0, link),
        REJECT,
    ]
}

/// Accepts frames to us or to a group, not from `mac` itself: ARP, or solicitations
/// and advertisements that follow the IPv6 header directly. If the pools' networks are
/// known, a frame to a group has to ask for an address in them, or come from one.
pub(super) fn discovery(family: Family, mac: Mac, networks: Option<&Networks>) -> Vec<SockFilter> {
    let mut program = Vec::from(foreign(mac, Protocol::Discovery(family)));
    // The offsets of the frame's target address and sender address.
    let addresses = match family {
        Family::V4 => {
            program.extend(hello_in_arp(false));
            [38, 28]
        }
        Family::V6 => {
            program.extend(NDP);
            [62, 22]
        }
    };
    let Some(networks) = networks else {
        program.push(ACCEPT);
        return program;
    };
    program.extend(ACCEPT_UNICAST);
    for offset in addresses {
        let networks = networks.of(family).iter();
        program.extend(networks.flat_map(|network| accept_within(network, offset)));
    }
    program.push(REJECT);
    program
}

/// Accepts hellos to this host alone whose sealed messages begin with one of `heads`.
pub(super) fn hello(form: HelloForm, heads: &[[u8; 5]]) -> Vec<SockFilter> {
    let sealed_at = form.sealed_at();
    let [shortest, longest] =
        MESSAGE_LENGTHS.map(|length| small(sealed_at + SEAL_OVERHEAD + length));
    // Some drivers leave padding or a checksum behind the frame.
    let longest = longest + 64;
    let mut program = vec![
        SockFilter::new(LOAD_WORD, 0, 0, PACKET_TYPE),
        SockFilter::new(JUMP_EQUAL, 0, 5, THIS_HOST),
        SockFilter::new(LOAD_HALF, 0, 0, 12),
        SockFilter::new(JUMP_EQUAL, 0, 3, u32::from(form.ethertype())),
        SockFilter::new(LOAD_LENGTH, 0, 0, 0),
        SockFilter::new(JUMP_AT_LEAST, 0, 1, shortest),
        SockFilter::new(JUMP_ABOVE, 0, 1, longest),
        REJECT,
    ];
    if form == HelloForm::Arp {
        program.extend(hello_in_arp(true));
    }
    for [a, b, c, d, e] in heads {
        program.extend([
            SockFilter::new(LOAD_WORD, 0, 0, small(sealed_at)),
            SockFilter::new(JUMP_EQUAL, 0, 3, u32::from_be_bytes([*a, *b, *c, *d])),
            SockFilter::new(LOAD_BYTE, 0, 0, small(sealed_at + 4)),
            SockFilter::new(JUMP_EQUAL, 0, 1, u32::from(*e)),
            ACCEPT,
        ]);
    }
    program.push(REJECT);
    program
}

/// Passes only the hellos among ARP frames if `wanted`, and otherwise only the other ARP frames.
fn hello_in_arp(wanted: bool) -> [SockFilter; 3] {
    let if_so = u8::from(wanted);
    let if_not = u8::from(!wanted);
    [
        SockFilter::new(LOAD_HALF, 0, 0, 20),
        SockFilter::new(JUMP_EQUAL, if_so, if_not, u32::from(OPERATION_HELLO)),
        REJECT,
    ]
}

fn foreign(mac: Mac, protocol: Protocol) -> [SockFilter; 10] {
    let [a, b, c, d, e, f] = mac.0;
    let high = u32::from_be_bytes([a, b, c, d]);
    let low = u32::from(u16::from_be_bytes([e, f]));
    [
        SockFilter::new(LOAD_WORD, 0, 0, PACKET_TYPE),
        SockFilter::new(JUMP_AT_LEAST, 2, 0, OTHER_HOST),
        SockFilter::new(LOAD_HALF, 0, 0, 12),
        SockFilter::new(JUMP_EQUAL, 1, 0, u32::from(protocol.ethertype())),
        REJECT,
        SockFilter::new(LOAD_WORD, 0, 0, 6),
        SockFilter::new(JUMP_EQUAL, 0, 3, high),
        SockFilter::new(LOAD_HALF, 0, 0, 10),
        SockFilter::new(JUMP_EQUAL, 0, 1, low),
        REJECT,
    ]
}

/// Likewise, for ICMPv6.
const NDP: [SockFilter; 6] = [
    SockFilter::new(LOAD_BYTE, 0, 0, 20),
    SockFilter::new(JUMP_EQUAL, 0, 3, NEXT_ICMPV6),
    SockFilter::new(LOAD_BYTE, 0, 0, 54),
    SockFilter::new(JUMP_EQUAL, 2, 0, SOLICITATION),
    SockFilter::new(JUMP_EQUAL, 1, 0, ADVERTISEMENT),
    REJECT,
];

/// Accepts a unicast frame to this host, which may answer our request for an address outside of the
/// pools.
const ACCEPT_UNICAST: [SockFilter; 3] = [
    SockFilter::new(LOAD_WORD, 0, 0, PACKET_TYPE),
    SockFilter::new(JUMP_EQUAL, 0, 1, THIS_HOST),
    ACCEPT,
];

/// Accepts the frame if the address at `offset` is in the network.
fn accept_within(network: &IpNet, offset: u32) -> Vec<SockFilter> {
    // Begins with the end, since a jump needs to know how much there is to skip.
    let mut program = vec![ACCEPT];
    for (index, word, mask) in words(network).into_iter().rev() {
        let rest = u8::try_from(program.len()).unwrap_or(u8::MAX);
        program.insert(0, SockFilter::new(JUMP_EQUAL, 0, rest, word));
        if mask != u32::MAX {
            program.insert(0, SockFilter::new(AND, 0, 0, mask));
        }
        program.insert(0, SockFilter::new(LOAD_WORD, 0, 0, offset + 4 * index));
    }
    program
}

const REJECT: SockFilter = SockFilter::new(RETURN, 0, 0, 0);

const ACCEPT: SockFilter = SockFilter::new(RETURN, 0, 0, small(FRAME_ROOM));

#[expect(clippy::cast_possible_truncation, reason = "lengths of frames")]
const fn small(length: usize) -> u32 {
    length as u32
}
