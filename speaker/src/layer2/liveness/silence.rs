//! Finds nodes whose kernel is silent on the cluster's network. Pure.
//!
//! A peer is `down` as soon as its speaker stops replying, but its pods may still serve. So we also
//! probe the peer's kernel, by TCP and by ARP or NDP; `paths` says where. A
//! kernel replies even if its speaker is frozen, has exited or is behind a firewall.
//!
//! The more a false alarm costs, the more evidence we wait for: see [`Silence`].

mod kernel;
mod paths;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use self::kernel::Kernel;
use self::paths::Paths;
use super::method::ArpProbes;
use super::restart::PortAnswer;
use super::state::State;
use super::table::Neighbours;
use super::targets::Adjacency;
use super::timers::{SILENCE_DETECT_MULT, SLOW_INTERVAL, detect_time};
use crate::layer2::arp_budget::{ArpBudget, ArpLimit, Share};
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

/// The evidence against a kernel, from the weakest to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Silence {
    /// The peer is down on the LAN, and its kernel has missed the first probes. That is enough for the
    /// detour of a Service's address, which ends without a trace.
    Brief,
    /// The kernel has been silent for the silence time. Substitutes for pods and sticky clients wait
    /// for this.
    Long,
    /// The peer has also been dead in gossip for that time. The controller may mark its pods.
    Confirmed,
}

/// Probes the kernels of all peers on our links that miss hellos or are dead in gossip. We report only the peers that
/// we watch.
#[derive(Debug)]
pub struct SilenceWatch {
    me: NodeName,
    /// The least silence that is [`Silence::Long`]; none turns the watch off.
    silence_time: Option<Duration>,
    kernels: BTreeMap<NodeName, Kernel>,
    budget: ArpBudget,
    /// Our default router is silent too, so the fault may be our own.
    pub may_be_cut_off: bool,
    /// The link on which that router has answered, while we have no live peer.
    pub router_link: Option<u32>,
}

/// What the watch knows about a node's kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KernelSign {
    /// The watch does not probe the kernel, or the speaker still gossips, perhaps over another network.
    Unprobed,
    /// The kernel has replied, or has not been silent for long enough.
    MayReply,
    /// The kernel does not reply.
    Silent,
}

impl SilenceWatch {
    #[must_use]
    pub fn new(me: NodeName, silence_time: Option<Duration>, arp_limit: Option<ArpLimit>) -> Self {
        Self {
            me,
            silence_time,
            kernels: BTreeMap::new(),
            budget: ArpBudget::new(Share::Kernels, arp_limit),
            may_be_cut_off: false,
            router_link: None,
        }
    }

    #[must_use]
    pub const fn is_on(&self) -> bool {
        self.silence_time.is_some()
    }

    /// Judges the kernels, and returns the probes to send now on our `links`. A peer's detect time allows for a pause,
    /// so it does not apply to a peer that `shuts_down`.
    pub fn poll(
        &mut self,
        peers: &Peers,
        table: &Neighbours,
        links: &[LanLink],
        shuts_down: impl Fn(&str) -> bool,
        now: Instant,
    ) -> Vec<KernelProbe> {
        let Some(least) = self.silence_time else {
            return Vec::new();
        };
        self.choose_kernels(peers, table, now);
        let mut probes = Vec::new();
        for (node, kernel) in &mut self.kernels {
            let silence_time = peers
                .get(node)
                .filter(|_| !shuts_down(node))
                .map_or(least, |peer| least.max(detect_time(peer.mute_after)));
            let lan = table
                .session(node)
                .map_or(State::Init, |session| session.status.state);
            kernel.silence = kernel.silence.max(kernel.judge(lan, silence_time, now));
            if kernel.next_probe > Some(now) {
                continue;
            }
            let Some(paths) = Paths::new(&self.me, node, peers, links) else {
                *kernel = Kernel {
                    next_probe: Some(now + SLOW_INTERVAL),
                    ..Kernel::default()
                };
                continue;
            };
            kernel.paths = paths;
            if kernel.probe(silence_time, now) && self.budget.take(1, now) {
                probes.extend(kernel.request(now).map(KernelProbe::Request));
            }
            let ports = kernel.paths.ports.iter().map(|port| (node.clone(), *port));
            let witness = kernel
                .paths
                .witness
                .clone()
                .filter(|_| kernel.dead_since.is_some() && !kernel.is_witnessed);
            probes.extend(
                ports
                    .chain(witness)
                    .map(|(node, port)| KernelProbe::Connect(node, port)),
            );
        }
        probes
    }

    /// A verdict lasts until the node replies or returns to gossip. Hellos alone would not sustain it:
    /// our own stall discards their misses, and a watcher withdraws its report once gossip has lost the peer.
    fn choose_kernels(&mut self, peers: &Peers, table: &Neighbours, now: Instant) {
        let sessions = table.sessions().filter(|(_, session)| {
            session.target.role.is_judged()
                && matches!(session.status.state, State::Suspect | State::Down)
        });
        let suspects: BTreeSet<&NodeName> = sessions.map(|(node, _)| node).collect();
        let members = peers.members();
        self.kernels.retain(|node, kernel| {
            let is_suspect = kernel.silence.is_some() || suspects.contains(node);
            members
                .get(node)
                .is_some_and(|member| !member.alive || (is_suspect && kernel.dead_since.is_none()))
        });
        for node in suspects {
            self.kernels.entry(node.clone()).or_default();
        }
        for (node, _) in members.iter().filter(|(_, member)| !member.alive) {
            let kernel = self.kernels.entry(node.clone()).or_default();
            kernel.dead_since.get_or_insert(now);
        }
    }

    /// A node replied to a hello on one of our links.
    pub fn hello_answered(&mut self, node: &str, link: u32, at: Instant) {
        if self
            .kernels
            .get(node)
            .is_some_and(|kernel| !kernel.paths.has_others || kernel.paths.is_on(link))
        {
            self.heard(node, at);
        }
    }

    /// A node replied to a TCP probe.
    pub fn port_answered(&mut self, answer: &PortAnswer) {
        for kernel in self
            .kernels
            .values_mut()
            .filter(|kernel| kernel.dead_since.is_some())
        {
            kernel.is_witnessed |= kernel
                .paths
                .witness
                .as_ref()
                .is_some_and(|(_, port)| *port == answer.address);
        }
        let counts = |kernel: &Kernel| {
            !kernel.paths.has_others || kernel.paths.ports.contains(&answer.address)
        };
        if self.kernels.get(&answer.node).is_some_and(counts) {
            self.heard(&answer.node, answer.at);
        }
    }

    /// Whether a node with further networks has lost the cluster's network, while a witness or the router shows that we
    /// have not.
    #[must_use]
    pub fn is_cut_off(&self, node: &str) -> bool {
        self.blame(node, |kernel| kernel.silence == Some(Silence::Confirmed)) == Some(true)
    }

    /// Whether we miss a node on the cluster's network, and nothing shows that our own port works. This needs less
    /// evidence than [`Self::is_cut_off`], so that we are ready to yield before that node takes our addresses.
    #[must_use]
    pub fn may_have_lost(&self, node: &str) -> bool {
        self.blame(node, |kernel| {
            !kernel.has_replied || kernel.misses.count >= SILENCE_DETECT_MULT
        }) == Some(false)
    }

    fn blame(&self, node: &str, is_missed: impl Fn(&Kernel) -> bool) -> Option<bool> {
        let kernel = self
            .kernels
            .get(node)
            .filter(|kernel| kernel.paths.has_others && is_missed(kernel))?;
        Some(
            kernel.is_witnessed
                || self
                    .router_link
                    .is_some_and(|link| kernel.paths.is_on(link)),
        )
    }

    fn heard(&mut self, node: &str, at: Instant) {
        if let Some(kernel) = self.kernels.get_mut(node) {
            kernel.misses.reset();
            kernel.arp = ArpProbes::default();
            kernel.has_replied = true;
            kernel.is_witnessed = false;
            kernel.silence = None;
            kernel.next_probe = Some(at + SLOW_INTERVAL);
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

    /// All nodes whose kernel does not reply to us, each with the evidence.
    pub fn to_detour(&self) -> impl Iterator<Item = (&NodeName, Silence)> {
        let kernels = self.kernels.iter();
        kernels.filter_map(|(node, kernel)| Some((node, kernel.silence?)))
    }

    /// The nodes whose kernel has been silent for the silence time.
    pub fn long_silent(&self) -> impl Iterator<Item = &NodeName> {
        let long = self
            .to_detour()
            .filter(|(_, silence)| *silence >= Silence::Long);
        long.map(|(node, _)| node)
    }

    /// The nodes to report to the controller.
    pub fn to_report(&self) -> impl Iterator<Item = &NodeName> {
        let watched = self
            .kernels
            .iter()
            .filter(|(_, kernel)| kernel.paths.is_watched && !self.may_be_cut_off);
        let confirmed = watched.filter(|(_, kernel)| kernel.silence == Some(Silence::Confirmed));
        confirmed.map(|(node, _)| node)
    }

    /// The evidence against the kernel of `node`, if that kernel does not reply.
    #[must_use]
    pub fn of(&self, node: &str) -> Option<Silence> {
        self.kernels.get(node)?.silence
    }

    /// When the kernel of `node` missed its first probe, if that kernel does not reply.
    #[must_use]
    pub fn since(&self, node: &str) -> Option<Instant> {
        let kernel = self.kernels.get(node)?;
        kernel.silence.and(kernel.misses.since)
    }

    /// Whether we probe kernels, and the kernel of the failed peer `node` has yet to reply.
    #[must_use]
    pub fn awaits(&self, node: &str) -> bool {
        let replies = |kernel: &Kernel| kernel.has_replied && kernel.silence.is_none();
        self.is_on() && !self.kernels.get(node).is_some_and(replies)
    }

    /// What is known about the kernel of `node`.
    #[must_use]
    pub fn sign(&self, node: &str) -> KernelSign {
        let is_probed = |kernel: &Kernel| kernel.has_replied || kernel.misses.count > 0;
        match self.kernels.get(node) {
            Some(kernel) if kernel.silence >= Some(Silence::Long) => KernelSign::Silent,
            Some(kernel) if kernel.dead_since.is_some() && is_probed(kernel) => {
                KernelSign::MayReply
            }
            _ => KernelSign::Unprobed,
        }
    }

    /// When to poll again at the latest.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        self.kernels
            .values()
            .filter_map(|kernel| kernel.next_probe)
            .min()
    }
}

#[cfg(test)]
mod tests;
