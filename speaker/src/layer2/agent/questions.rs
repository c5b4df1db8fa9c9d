//! The frames that ask a member whether it is alive, and which frames answer them.

use std::net::IpAddr;

use ferrolb_core::key::NodeName;

use super::output::Output;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::targets::Way;
use crate::layer2::peers::Peers;
use crate::layer2::wire::frame::{Frame, FrameKind};
use crate::layer2::wire::hello::{HelloForm, HelloRequest};
use crate::layer2::wire::sightings::Sighting;

/// So many of a member's IPs are looked at to find one on the link.
const IPS: usize = 4;

pub(super) fn hello(
    from: &NodeName,
    to: NodeName,
    way: Way,
    (form, nonce): (HelloForm, u64),
) -> Output {
    let (from, link, mac) = (from.clone(), way.link, way.mac);
    let request = HelloRequest {
        form,
        from,
        to,
        nonce,
    };
    Output::Hello { link, mac, request }
}

/// A request that only the speaker of a member answers; of one that owns nothing, its
/// kernel does.
pub(super) fn request(node: &str, way: Way, peers: &Peers, links: &[LanLink]) -> Option<Output> {
    let link = links.iter().find(|link| link.index == way.link)?;
    let ips: Vec<IpAddr> = peers.claimed_by(node).take(IPS).collect();
    let is_near = |ip: &&IpAddr| link.networks().any(|network| network.contains(*ip));
    let ip = ips.iter().find(is_near).or(ips.first());
    // The kernel of a dead member would answer for its own address.
    let alive = peers.members().get(node).is_some_and(|it| it.alive);
    let ip = ip.copied().or(way.address.filter(|_| alive))?;
    request_for(ip, way, links)
}

pub(super) fn request_for(ip: IpAddr, way: Way, links: &[LanLink]) -> Option<Output> {
    let link = links.iter().find(|link| link.index == way.link)?;
    let frame = Frame::probe_to(ip, link.sender(), way.mac).sent_from(link.address_near(ip));
    Some(Output::Send(link.index, frame))
}

/// Whether a frame answers nobody. A table may answer an announcement, which is a request in one of
/// its forms, and for IPv4 that looks like gratuitous ARP. Only who announces the IP gets it.
pub(super) fn is_unasked(seen: &Sighting, announced: bool) -> bool {
    match seen.kind {
        FrameKind::Request => true,
        FrameKind::Gratuitous => seen.ip.is_ipv6() || !announced,
        FrameKind::Reply | FrameKind::DadProbe | FrameKind::ArpProbe => false,
    }
}

/// Whether a frame answers a request of this node. Without a link-local address this
/// node asks for IPv6 in the form that is answered to all nodes.
pub(super) fn is_answer(seen: &Sighting, links: &[LanLink]) -> bool {
    let mut links = links.iter().filter(|link| link.index == seen.link);
    match seen.kind {
        FrameKind::Reply => true,
        FrameKind::Gratuitous => {
            seen.ip.is_ipv6() && links.any(|link| link.sender().link_local.is_none())
        }
        FrameKind::Request | FrameKind::DadProbe | FrameKind::ArpProbe => false,
    }
}
