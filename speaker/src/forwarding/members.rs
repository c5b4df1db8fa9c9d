//! The peers to which this node may pass packets. Pure.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Lan, ProbePeers};
use ferrolb_core::key::NodeName;
use ipnet::IpNet;

use super::health::guaranteed_lease;
use super::passing::Passing;
use super::presence::Presence;
use crate::layer2::agent::AgentState;
use crate::layer2::forwarder_key::ANSWERS_PROBES;
use crate::layer2::gossip_keys::has_settled;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::silence::SilenceWatch;
use crate::layer2::liveness::targets::is_network;

#[derive(Debug)]
pub(super) struct Members {
    pub(super) lan: Lan,
    grace: Duration,
    /// None before the first update.
    passing: Option<BTreeMap<NodeName, Passing>>,
    /// Until when unknown connections wait.
    hold_ends: Option<Instant>,
}

impl Members {
    pub(super) fn new(me: NodeName, grace: Duration) -> Self {
        Self {
            lan: Lan {
                me,
                ..Lan::default()
            },
            grace,
            passing: None,
            hold_ends: None,
        }
    }

    /// A link that is down keeps its rules, because the node needs them in the moment of its return.
    pub(super) fn update(&mut self, state: &AgentState<'_>, lease: Duration, now: Instant) {
        let own_links = || state.links.iter().chain(state.delayed.iter());
        self.lan.links = own_links()
            .map(|link| (link.index, networks(link)))
            .collect();
        self.lan.addresses = own_addresses(own_links()).collect();
        let former = std::mem::take(&mut self.lan.peers);
        self.lan.absent.clear();
        let mut passing = BTreeMap::new();
        for (node, peer) in state.peers.iter() {
            if let Some(part) = self
                .part(node)
                .filter(|part| awaits_keys(*part, node, state))
            {
                self.lan
                    .peers
                    .extend(former.get(node).map(|known| (node.clone(), known.clone())));
                passing.insert(node.clone(), part);
                continue;
            }
            let Some(signs) = peer
                .forwarder
                .and_then(|_| state.sensors().about(node, now))
            else {
                continue;
            };
            let presence = Presence::of(
                state.lives.of(node),
                signs,
                self.grace,
                guaranteed_lease(lease),
                now,
            );
            let part = self.next_part(node, presence, now);
            let addresses = addresses(state, &self.lan, node, &peer.links);
            let mut known = former.get(node).into_iter().flatten();
            // A peer that still gossips over another network can lose the carrier of one link.
            if matches!(part, Some(Passing::Present(_)))
                && known.any(|address| !addresses.contains(address))
            {
                self.hold_ends = self.hold_ends.max(Some(now + self.grace));
            }
            match part {
                Some(part) if part.gets_packets() && !addresses.is_empty() => {
                    self.lan.peers.insert(node.clone(), addresses);
                }
                None | Some(Passing::Joining(_)) => {}
                Some(_) => self.lan.absent.extend(addresses),
            }
            passing.extend(part.map(|part| (node.clone(), part)));
        }
        self.passing = Some(passing);
    }

    /// The live peers that answer probes for a source filter, whether they pass packets or not.
    pub(super) fn probe_peers(&self, state: &AgentState<'_>) -> ProbePeers {
        let members = state.peers.view().members.iter();
        let answering = members.filter(|(node, member)| {
            member.state.contains_key(ANSWERS_PROBES) && state.sensors().is_live(node)
        });
        let peers = answering.filter_map(|(node, member)| {
            let addresses = addresses(state, &self.lan, node, &state.peers.get(node)?.links);
            let with_port = |ip| SocketAddr::new(ip, member.addr.port());
            Some((node.clone(), addresses.into_iter().map(with_port).collect()))
        });
        peers.filter(|(node, _)| *node != self.lan.me).collect()
    }

    /// For how long unknown connections must still wait.
    pub(super) fn hold(&self, now: Instant) -> Duration {
        self.hold_ends
            .map_or(Duration::ZERO, |end| end.saturating_duration_since(now))
    }

    /// Whether a peer gets packets although its kernel has turned out to be silent.
    pub(super) fn has_silent_suspect(&self, silence: &SilenceWatch) -> bool {
        let mut silent = silence.long_silent();
        silent.any(
            |node| matches!(self.part(node), Some(Passing::Absent(downtime)) if downtime.may_serve),
        )
    }

    /// Whether a node may get new connections to `ip`.
    pub(super) fn admits(&self, ip: IpAddr, node: &str, now: Instant) -> bool {
        node == self.lan.me || (!self.is_pending(node, now) && self.lan.hop(ip, node).is_some())
    }

    /// Whether a peer may not get new connections yet, or not any more.
    pub(super) fn is_pending(&self, node: &str, now: Instant) -> bool {
        !matches!(self.part(node), Some(Passing::Present(from)) if now >= from)
    }

    fn part(&self, node: &str) -> Option<Passing> {
        self.passing.as_ref()?.get(node).copied()
    }

    fn next_part(&mut self, node: &str, presence: Presence, now: Instant) -> Option<Passing> {
        let Some(known) = self.part(node) else {
            return match (&self.passing, presence) {
                // The previous speaker on this node has used the peer already.
                (None, Presence::Up { .. }) => Some(Passing::Present(now)),
                _ => Passing::of_new(presence, now),
            };
        };
        let (next, hold) = known.next(presence, self.grace, now);
        self.hold_ends = self.hold_ends.max(Some(now + hold));
        next
    }
}

/// Whether a kernel that has served all along has a new speaker, which has not published all its keys yet.
fn awaits_keys(part: Passing, node: &str, state: &AgentState<'_>) -> bool {
    let (Passing::Absent(downtime), Some(member)) = (part, state.peers.view().members.get(node))
    else {
        return false;
    };
    downtime.may_serve
        && member.generation != downtime.start.generation
        && !has_settled(member)
        && state.silence.of(node).is_none()
}

/// A peer's addresses on the links where it replies.
fn addresses(state: &AgentState<'_>, lan: &Lan, node: &str, links: &[LanLink]) -> Vec<IpAddr> {
    let failed = state.lan.failed_on.get(node);
    let works = |link: &u32| failed.is_none_or(|failed| !failed.contains(link));
    let near = lan.links.iter().filter(|(link, _)| works(link));
    let near: Vec<&IpNet> = near.flat_map(|(_, networks)| networks).collect();
    own_addresses(links.iter())
        .filter(|address| near.iter().any(|net| net.contains(address)))
        .collect()
}

/// A node's own addresses on these links.
fn own_addresses<'a>(links: impl Iterator<Item = &'a LanLink>) -> impl Iterator<Item = IpAddr> {
    links
        .flat_map(LanLink::own_addresses)
        .filter(is_network)
        .map(|net| net.addr())
}

fn networks(link: &LanLink) -> Vec<IpNet> {
    link.networks().filter(is_network).collect()
}
