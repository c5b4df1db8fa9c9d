//! Builds the frames of liveness probes, and classifies the frames that peers send.

use std::net::IpAddr;

use ferrolb_core::key::NodeName;

use super::output::Output;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::method::PeerProbe;
use crate::layer2::liveness::targets::Adjacency;
use crate::layer2::peers::Peers;
use crate::layer2::wire::frame::{Frame, FrameKind};
use crate::layer2::wire::hello::HelloRequest;
use crate::layer2::wire::sightings::Sighting;

/// We search this many of a peer's IPs for one on the link's network.
const IPS: usize = 4;

/// The output that sends a probe from node `me`; none if the peer has no address to request.
pub(super) fn output(
    me: &NodeName,
    to: NodeName,
    adjacency: Adjacency,
    probe: PeerProbe,
    peers: &Peers,
    links: &[LanLink],
) -> Option<Output> {
    let send = |frame| Output::Send(adjacency.link, frame);
    match probe {
        PeerProbe::Hello(form, nonce) => Some(Output::Hello {
            link: adjacency.link,
            mac: adjacency.mac,
            request: HelloRequest {
                form,
                from: me.clone(),
                to,
                nonce,
            },
        }),
        PeerProbe::Request => request(&to, adjacency, peers, links).map(send),
        PeerProbe::KernelRequest => kernel_request(adjacency, links).map(send),
    }
}

/// A request for a node's own address, which its kernel answers; none if the node has no address.
pub(super) fn kernel_request(adjacency: Adjacency, links: &[LanLink]) -> Option<Frame> {
    request_for(adjacency.address?, adjacency, links)
}

/// A request for one of the peer's IPs, which only its speaker answers. If the peer owns no IP, we
/// request the node's own address.
fn request(node: &str, adjacency: Adjacency, peers: &Peers, links: &[LanLink]) -> Option<Frame> {
    let link = links.iter().find(|link| link.index == adjacency.link)?;
    let ips: Vec<IpAddr> = peers.claimed_by(node).take(IPS).collect();
    let is_near = |ip: &&IpAddr| link.networks().any(|network| network.contains(*ip));
    let ip = ips.iter().find(is_near).or(ips.first());
    // The kernel would answer for the node's address even if the speaker is dead.
    let alive = peers.members().get(node).is_some_and(|member| member.alive);
    let ip = ip.copied().or(adjacency.address.filter(|_| alive))?;
    request_for(ip, adjacency, links)
}

fn request_for(ip: IpAddr, adjacency: Adjacency, links: &[LanLink]) -> Option<Frame> {
    let link = links.iter().find(|link| link.index == adjacency.link)?;
    Some(Frame::probe_to(ip, link.sender(), adjacency.mac).sent_from(link.address_near(ip)))
}

/// Whether a frame is unsolicited. One form of our IPv4 announcement is a request, and a cache's reply
/// to it looks like gratuitous ARP. So such a frame does not count if we have `announced` the IP.
pub(super) fn is_unsolicited(seen: &Sighting, announced: bool) -> bool {
    match seen.kind {
        FrameKind::Request => true,
        FrameKind::Gratuitous => seen.ip.is_ipv6() || !announced,
        FrameKind::Reply | FrameKind::DadProbe | FrameKind::ArpProbe => false,
    }
}

/// Whether a frame replies to one of our requests. Without a link-local address, we solicit in the
/// form whose reply goes to all nodes.
pub(super) fn is_reply(seen: &Sighting, links: &[LanLink]) -> bool {
    let mut links = links.iter().filter(|link| link.index == seen.link);
    match seen.kind {
        FrameKind::Reply => true,
        FrameKind::Gratuitous => {
            seen.ip.is_ipv6() && links.any(|link| link.sender().link_local.is_none())
        }
        FrameKind::Request | FrameKind::DadProbe | FrameKind::ArpProbe => false,
    }
}
