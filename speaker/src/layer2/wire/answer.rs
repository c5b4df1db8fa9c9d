//! Decides which requests get an answer, and builds the answer. Pure.

use std::net::IpAddr;

use super::arp::{ArpFrame, Operation};
use super::frame::{Frame, is_for};
use super::ndp::{Message, NdpFrame};
use ferrolb_core::mac::Mac;

/// The answer to `frame`, if any. The frame arrived on a link with the address `link_mac`. `mac_of`
/// gives the hardware address with which this node answers for an IP on that link: usually `link_mac`,
/// or the owner's address while this node is a helper.
#[must_use]
pub fn answer(
    frame: &Frame,
    link_mac: Mac,
    mac_of: impl Fn(IpAddr) -> Option<Mac>,
) -> Option<Frame> {
    let eth_src = frame.eth_src();
    let sender = frame.sender();
    let is_foreign = eth_src != link_mac && sender != link_mac && sender.is_unicast();
    if !is_foreign {
        return None;
    }
    match frame {
        Frame::Arp(frame) => arp(frame, link_mac, mac_of).map(Frame::Arp),
        Frame::Ndp(frame) => ndp(frame, link_mac, mac_of).map(Frame::Ndp),
    }
}

/// Probes (RFC 5227 §1.1) and other hosts' claims in request form are answered like any request. A host
/// that probes an address must learn that the address is in use.
fn arp(
    frame: &ArpFrame,
    link_mac: Mac,
    mac_of: impl Fn(IpAddr) -> Option<Mac>,
) -> Option<ArpFrame> {
    let target = frame.target_ip.into();
    let is_request =
        frame.operation == Operation::Request && is_for(frame.eth_dst, link_mac, target);
    let mac = mac_of(target).filter(|_| is_request)?;
    // Switches learn ports from the header, so that has the address of the link.
    Some(ArpFrame {
        eth_src: link_mac,
        ..ArpFrame::reply_to(frame, mac)
    })
}

/// Solicitations to the target's group and to the target itself (RFC 4861 §7.2.3
/// and §7.3.3), with or without the sender's hardware address, and
/// duplicate-address probes.
fn ndp(
    frame: &NdpFrame,
    link_mac: Mac,
    mac_of: impl Fn(IpAddr) -> Option<Mac>,
) -> Option<NdpFrame> {
    let target = frame.target.into();
    let is_request = matches!(frame.message, Message::Solicitation { .. })
        && is_for(frame.eth_dst, link_mac, target)
        && (frame.dst.is_multicast() || frame.dst == frame.target);
    let mac = mac_of(target).filter(|_| is_request)?;
    Some(NdpFrame {
        eth_src: link_mac,
        ..NdpFrame::reply_to(frame, mac)
    })
}

#[cfg(test)]
mod tests;
