//! Finds nodes whose kernel is silent on every path. Pure.
//!
//! A peer is `down` as soon as its speaker stops replying, but its pods may still serve. The
//! controller needs more than that before it marks pods not ready. So the watchers of a peer that is
//! dead in gossip probe the peer's kernel, by TCP at each of its addresses and by ARP or NDP on each
//! shared link. A kernel replies even if its speaker is frozen, has exited or is behind a firewall.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use super::targets::{Adjacency, WATCHERS, adjacencies};
use super::timers::{
    Misses, SILENCE_DETECT_MULT, SILENCE_RETRY_INTERVAL, SLOW_INTERVAL, detect_time,
};
use crate::layer2::election::pair_rank;
use crate::layer2::links::LanLink;
use crate::layer2::peers::Peers;
use crate::layer2::wire::frame::FrameKind;
use crate::layer2::wire::sightings::Sighting;

/// One probe of a node's kernel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KernelProbe {
    /// A TCP connection. A refusal is a reply too.
    Connect(NodeName, SocketAddr),
    /// An ARP or NDP request for the node's own address.
    Request(Adjacency),
}

/// Which dead peers a node probes. A node reports only the peers that it watches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Coverage {
    /// The peers whose watcher it is.
    Watched,
    /// All peers that share a link with it.
    All,
}

/// Probes the kernels of the peers that are dead in gossip.
#[derive(Debug)]
pub struct SilenceWatch {
    me: NodeName,
    /// The least silence that is reported; none turns the watch off.
    silence_time: Option<Duration>,
    coverage: Coverage,
    kernels: BTreeMap<NodeName, Kernel>,
}

#[derive(Debug)]
struct Kernel {
    state: KernelState,
    next_probe: Instant,
    /// The requests to which we expect replies.
    requested: Vec<Adjacency>,
    is_watched: bool,
}

#[derive(Debug, Clone, Copy)]
enum KernelState {
    Unprobed,
    /// The kernel has missed these probes since its last reply.
    Probing(Misses),
    Silent,
}

/// What the watch knows about a node's kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KernelSign {
    /// The watch does not probe the kernel.
    Unprobed,
    /// The kernel has replied, or has not been silent for long enough.
    MayReply,
    /// The kernel does not reply.
    Silent,
}

/// Where a kernel is probed, and how long it may be silent.
struct Paths {
    adjacencies: Vec<Adjacency>,
    ports: BTreeSet<SocketAddr>,
    detect_time: Duration,
    /// Whether we are among the highest ranked live nodes that share a link with the kernel.
    is_watched: bool,
}

impl Kernel {
    fn new(next_probe: Instant) -> Self {
        Self {
            state: KernelState::Unprobed,
            next_probe,
            requested: Vec::new(),
            is_watched: false,
        }
    }

    /// Counts a round of probes that is sent now. Returns whether the round includes requests. The
    /// first round does not, so a kernel that replies to TCP causes no ARP traffic.
    fn probe(&mut self, silence_time: Duration, now: Instant) -> bool {
        if let KernelState::Unprobed = self.state {
            self.state = KernelState::Probing(Misses::default());
        }
        if let KernelState::Probing(misses) = &mut self.state
            && !misses.reached(SILENCE_DETECT_MULT, silence_time, now)
        {
            misses.probe_sent(now);
            self.next_probe = now + SILENCE_RETRY_INTERVAL;
            return misses.count > 1;
        }
        (self.state, self.next_probe) = (KernelState::Silent, now + SLOW_INTERVAL);
        true
    }
}

impl SilenceWatch {
    #[must_use]
    pub const fn new(me: NodeName, silence_time: Option<Duration>, coverage: Coverage) -> Self {
        Self {
            me,
            silence_time,
            coverage,
            kernels: BTreeMap::new(),
        }
    }

    /// Follows the peers, and returns the probes to send now on our `links`.
    pub fn poll(&mut self, peers: &Peers, links: &[LanLink], now: Instant) -> Vec<KernelProbe> {
        let Some(silence_time) = self.silence_time else {
            return Vec::new();
        };
        let members = peers.members();
        (self.kernels).retain(|node, _| members.get(node).is_some_and(|member| !member.alive));
        for (node, _) in members.iter().filter(|(_, member)| !member.alive) {
            if !self.kernels.contains_key(node) {
                self.kernels.insert(node.clone(), Kernel::new(now));
            }
        }
        let mut probes = Vec::new();
        for (node, kernel) in &mut self.kernels {
            if now < kernel.next_probe {
                continue;
            }
            let is_covered = |paths: &Paths| paths.is_watched || self.coverage == Coverage::All;
            let Some(paths) = paths(&self.me, node, peers, links).filter(is_covered) else {
                *kernel = Kernel::new(now + SLOW_INTERVAL);
                continue;
            };
            kernel.is_watched = paths.is_watched;
            if kernel.probe(silence_time.max(paths.detect_time), now) {
                kernel.requested = paths.adjacencies;
                probes.extend(kernel.requested.iter().copied().map(KernelProbe::Request));
            }
            let connect = |port| KernelProbe::Connect(node.clone(), port);
            probes.extend(paths.ports.into_iter().map(connect));
        }
        probes
    }

    /// A node replied to a TCP probe or to a hello.
    pub fn heard(&mut self, node: &str, at: Instant) {
        if let Some(kernel) = self.kernels.get_mut(node) {
            kernel.state = KernelState::Probing(Misses::default());
            kernel.next_probe = at + SLOW_INTERVAL;
        }
    }

    /// Takes a frame from the LAN. Returns true if the frame is a kernel's reply to our request. Such
    /// a reply says nothing about the speaker, so the neighbour table must not get it.
    pub fn take_reply(&mut self, seen: &Sighting) -> bool {
        let is_answered = |adjacency: &Adjacency| {
            seen.kind != FrameKind::Request
                && (adjacency.link, adjacency.mac, adjacency.address)
                    == (seen.link, seen.mac, Some(seen.ip))
        };
        let node = self.kernels.iter_mut().find_map(|(node, kernel)| {
            let index = kernel.requested.iter().position(is_answered)?;
            kernel.requested.swap_remove(index);
            Some(node.clone())
        });
        node.inspect(|node| self.heard(node, seen.at)).is_some()
    }

    pub fn silent(&self) -> impl Iterator<Item = &NodeName> {
        let is_watched = |node: &&NodeName| {
            self.kernels
                .get(*node)
                .is_some_and(|kernel| kernel.is_watched)
        };
        self.unreachable().filter(is_watched)
    }

    /// All nodes whose kernel does not reply to us.
    pub fn unreachable(&self) -> impl Iterator<Item = &NodeName> {
        let kernels = self.kernels.iter();
        let silent = kernels.filter(|(_, kernel)| matches!(kernel.state, KernelState::Silent));
        silent.map(|(node, _)| node)
    }

    /// What is known about the kernel of `node`.
    #[must_use]
    pub fn sign(&self, node: &str) -> KernelSign {
        match self.kernels.get(node).map(|kernel| kernel.state) {
            None | Some(KernelState::Unprobed) => KernelSign::Unprobed,
            Some(KernelState::Probing(_)) => KernelSign::MayReply,
            Some(KernelState::Silent) => KernelSign::Silent,
        }
    }

    /// When to poll again at the latest.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        self.kernels.values().map(|kernel| kernel.next_probe).min()
    }
}

/// The paths to `node`, if `me` shares a link with it.
fn paths(me: &NodeName, node: &NodeName, peers: &Peers, links: &[LanLink]) -> Option<Paths> {
    let peer = peers.get(node)?;
    let own = adjacencies(links, &peer.links);
    let running = peers.members().running().map(|(other, _)| other);
    let higher = running.filter(|other| pair_rank(node, other) > pair_rank(node, me));
    let higher = higher.filter_map(|other| peers.get(other));
    let mut higher = higher.filter(|other| !adjacencies(&other.links, &peer.links).is_empty());
    if own.is_empty() {
        return None;
    }
    let gossip = peers.view().members.get(node)?.addr;
    let on_links = own.iter().filter_map(|adjacency| adjacency.address);
    let ports = on_links.map(|ip| SocketAddr::new(ip, gossip.port()));
    Some(Paths {
        ports: ports.chain([gossip]).collect(),
        adjacencies: own,
        detect_time: detect_time(peer.mute_after),
        is_watched: higher.nth(WATCHERS - 1).is_none(),
    })
}

#[cfg(test)]
mod tests;
