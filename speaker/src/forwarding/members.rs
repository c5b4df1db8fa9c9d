//! The peers to which this node may pass packets. Pure.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Lan, ProbePeers};
use ferrolb_core::key::NodeName;
use ipnet::IpNet;

use super::health::sure_part;
use super::presence::{Evidence, Limits, Presence, Speaker};
use crate::layer2::agent::AgentState;
use crate::layer2::election::Reachability;
use crate::layer2::forwarder_key::{ANSWERS_PROBES, Forwarder};
use crate::layer2::gossip_keys::{self, Stage};
use crate::layer2::links::LanLink;
use crate::layer2::liveness::silence::SilenceWatch;
use crate::layer2::liveness::targets::is_network;

#[derive(Debug)]
pub(super) struct Members {
    pub(super) lan: Lan,
    grace: Duration,
    /// None before the first update.
    presences: Option<BTreeMap<NodeName, Presence>>,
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
            presences: None,
            hold_ends: None,
        }
    }

    /// A link that is down keeps its rules, because the node needs them in the moment of its return.
    pub(super) fn update(
        &mut self,
        state: &AgentState<'_>,
        silence: &SilenceWatch,
        lease: Duration,
        now: Instant,
    ) {
        let own_links = || state.links.iter().chain(state.delayed.iter());
        self.lan.links = own_links()
            .map(|link| (link.index, networks(link)))
            .collect();
        self.lan.addresses = by_stability(own_links()).collect();
        let limits = Limits {
            grace: self.grace,
            lease: sure_part(lease),
        };
        let former = std::mem::take(&mut self.lan.peers);
        self.lan.absent.clear();
        let mut presences = BTreeMap::new();
        for (node, peer) in state.peers.iter() {
            let Some(evidence) = evidence(state, silence, node) else {
                continue;
            };
            let presence = self.next_presence(node, evidence, limits, now);
            let addresses = addresses(state, &self.lan, node, &peer.links);
            let mut known = former.get(node).into_iter().flatten();
            // A peer that still gossips over another network can lose the carrier of one link.
            if matches!(presence, Some(Presence::Present(_)))
                && known.any(|address| !addresses.contains(address))
            {
                self.hold_ends = self.hold_ends.max(Some(now + self.grace));
            }
            match presence {
                Some(Presence::Present(_) | Presence::Suspect(_)) if !addresses.is_empty() => {
                    self.lan.peers.insert(node.clone(), addresses);
                }
                None | Some(Presence::Joining(_)) => {}
                Some(_) => self.lan.absent.extend(addresses),
            }
            presences.extend(presence.map(|presence| (node.clone(), presence)));
        }
        self.presences = Some(presences);
    }

    /// The live peers that answer probes for a source filter, whether they pass packets or not.
    pub(super) fn probe_peers(&self, state: &AgentState<'_>) -> ProbePeers {
        let members = state.peers.view().members.iter();
        let answering = members.filter(|(node, member)| {
            member.state.contains_key(ANSWERS_PROBES) && is_live(state, node)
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
        let mut silent = silence.unreachable();
        silent.any(|node| matches!(self.presence(node), Some(Presence::Suspect(_))))
    }

    /// Whether a node may get new connections to `ip`.
    pub(super) fn admits(&self, ip: IpAddr, node: &str, now: Instant) -> bool {
        node == self.lan.me || (!self.is_pending(node, now) && self.lan.hop(ip, node).is_some())
    }

    /// Whether a peer may not get new connections yet, or not any more.
    pub(super) fn is_pending(&self, node: &str, now: Instant) -> bool {
        !matches!(self.presence(node), Some(Presence::Present(from)) if now >= from)
    }

    fn presence(&self, node: &str) -> Option<Presence> {
        self.presences.as_ref()?.get(node).copied()
    }

    fn next_presence(
        &mut self,
        node: &str,
        evidence: Evidence,
        limits: Limits,
        now: Instant,
    ) -> Option<Presence> {
        let Some(known) = self.presence(node) else {
            return match (&self.presences, evidence.speaker) {
                // The previous speaker on this node has used the peer already.
                (None, Speaker::Up { .. }) => Some(Presence::Present(now)),
                _ => Presence::of_new(evidence, now),
            };
        };
        let (next, hold) = known.next(evidence, limits, now);
        self.hold_ends = self.hold_ends.max(Some(now + hold));
        next
    }
}

/// None if the peer does not forward.
fn evidence(state: &AgentState<'_>, silence: &SilenceWatch, node: &str) -> Option<Evidence> {
    let forwarder = state.peers.get(node)?.forwarder?;
    let member = state.peers.members().get(node)?;
    let in_gossip = state.peers.view().members.get(node);
    let stage = in_gossip.map(|member| gossip_keys::stage(member));
    let speaker = match (is_live(state, node), stage) {
        (true, _) if member.alive => Speaker::Up {
            is_ready: forwarder == Forwarder::Ready,
        },
        (true, _) => Speaker::Unproven,
        (false, Some(Stage::Draining | Stage::Restarting)) => Speaker::Stopped,
        (false, _) => Speaker::Down,
    };
    Some(Evidence {
        speaker,
        generation: member.generation,
        kernel: silence.sign(node),
        silent_since: in_gossip.and_then(|member| member.silent_since),
    })
}

/// The probes on the LAN decide. Gossip decides only about a peer that we do not probe.
pub(super) fn is_live(state: &AgentState<'_>, node: &str) -> bool {
    match state.lan.of(node) {
        Reachability::Failed => false,
        Reachability::Reachable | Reachability::Probing => true,
        Reachability::Unknown => state
            .peers
            .members()
            .get(node)
            .is_some_and(|member| member.alive),
    }
}

/// A peer's addresses on the links where it replies.
fn addresses(state: &AgentState<'_>, lan: &Lan, node: &str, links: &[LanLink]) -> Vec<IpAddr> {
    let failed = state.lan.failed_on.get(node);
    let works = |link: &u32| failed.is_none_or(|failed| !failed.contains(link));
    let near = lan.links.iter().filter(|(link, _)| works(link));
    let near: Vec<&IpNet> = near.flat_map(|(_, networks)| networks).collect();
    by_stability(links.iter())
        .filter(|address| near.iter().any(|net| net.contains(address)))
        .collect()
}

/// The addresses of these links. Host addresses come last, since they often float between nodes.
fn by_stability<'a>(links: impl Iterator<Item = &'a LanLink>) -> impl Iterator<Item = IpAddr> {
    let mut all: Vec<IpNet> = links
        .flat_map(|link| link.subnets.iter().copied())
        .filter(is_network)
        .collect();
    all.sort_by_key(IpNet::prefix_len);
    all.into_iter().map(|net| net.addr())
}

fn networks(link: &LanLink) -> Vec<IpNet> {
    link.networks().filter(is_network).collect()
}
