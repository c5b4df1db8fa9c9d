//! Finds the nodes that shut down, including this node. Pure.
//!
//! Unless its kubelet has a graceful shutdown, a node ends its programs without notice, and its kernel can stay
//! for a minute and more. Only a kubelet restarts a speaker. So if a speaker has ended and the kubelet's port
//! has closed too, that is no restart. A closed port proves nothing unless we have seen it open.
//!
//! Only a kubelet starts a pod, so the same port shows from when an absent node may use its pods' addresses again.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_core::names::KUBELET_PORT;

use super::restart::{PortAnswer, PortState};
use super::silence::{KernelSign, SilenceWatch};
use super::timers::{
    FIRST_PORT_BACKOFF, KUBELET_HASTE, MAX_KUBELET_BACKOFF, RETRY_INTERVAL, SLOW_INTERVAL,
};
use crate::gossip::Member;
use crate::layer2::gossip_keys::{self, Stage};
use crate::layer2::peers::Peers;

/// A port that has failed this many checks is behind a firewall, or the kubelet has another port.
const HIDDEN_AFTER: u32 = 6;

#[derive(Debug, Default)]
pub struct ShutdownWatch {
    /// The nodes whose Node says that they shut down.
    pub reported: BTreeSet<NodeName>,
    /// Without an API server, proxies go on using a dead node's pods for longer than gossip remembers that node.
    pub lacks_api: bool,
    /// The nodes that have lost both their speaker and their kubelet.
    halted: BTreeSet<NodeName>,
    nodes: BTreeMap<NodeName, NodeState>,
    /// None means at once.
    next_poll: Option<Instant>,
}

/// What we know about the speaker and the kubelet of one node.
#[derive(Debug, Default)]
struct NodeState {
    generation: u64,
    address: Option<SocketAddr>,
    /// The speaker's port is closed, and the speaker has not replied since.
    seems_exited: bool,
    /// Since when the speaker has been stopping or gone.
    ended: Option<Instant>,
    kubelet: Kubelet,
    /// The checks since the kubelet's port was last open.
    failed_checks: u32,
    last_check: Option<Instant>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Kubelet {
    #[default]
    Unseen,
    Seen,
    /// The port was open until the kernel fell silent. A kernel that boots has its ports closed too, so a refusal
    /// does not show a shutdown.
    Lost,
    /// The port has closed while the speaker was stopping or gone.
    Gone,
    /// The port is open again, but no new speaker runs.
    Back,
}

impl NodeState {
    fn follow(&mut self, member: &Member, peers: &Peers, kernel: KernelSign, now: Instant) {
        let is_new_speaker =
            std::mem::replace(&mut self.generation, member.generation) != member.generation;
        self.address = Some(SocketAddr::new(member.addr.ip(), KUBELET_PORT));
        self.seems_exited &= !is_new_speaker;
        let has_ended = match gossip_keys::stage(member) {
            Stage::Restarting | Stage::Draining => true,
            Stage::Starting if member.alive => false,
            Stage::Starting | Stage::Running => {
                let is_missed = || {
                    !member.alive
                        || matches!(self.kubelet, Kubelet::Gone | Kubelet::Back)
                        || peers.reported_failures().any(|node| *node == member.node)
                };
                (peers.restarting().contains(&member.node)
                    && !peers.late.contains_key(&member.node))
                    || (self.seems_exited && is_missed())
            }
        };
        self.ended = has_ended.then(|| self.ended.unwrap_or(now));
        self.kubelet = match self.kubelet {
            Kubelet::Back if has_ended && !is_new_speaker => Kubelet::Back,
            _ if gossip_keys::has_halted(member) => Kubelet::Gone,
            Kubelet::Gone | Kubelet::Back if is_new_speaker => Kubelet::Unseen,
            Kubelet::Gone | Kubelet::Back if !has_ended => Kubelet::Seen,
            Kubelet::Seen if kernel == KernelSign::Silent => Kubelet::Lost,
            Kubelet::Lost if member.alive && kernel != KernelSign::Silent => Kubelet::Unseen,
            known => known,
        };
        if self.kubelet != Kubelet::Unseen {
            self.failed_checks = 0;
        }
    }

    /// The time between two checks of the kubelet, if we need any. Urgent checks have the interval `pace`.
    fn interval(&self, is_alive: bool, pace: Duration, now: Instant) -> Option<Duration> {
        match (self.kubelet, self.ended) {
            (Kubelet::Unseen, None) if is_alive => {
                let backoff = FIRST_PORT_BACKOFF * (1 << self.failed_checks.min(8));
                Some(backoff.min(MAX_KUBELET_BACKOFF))
            }
            (Kubelet::Seen, Some(since)) if now < since + KUBELET_HASTE => Some(pace),
            (Kubelet::Seen | Kubelet::Gone | Kubelet::Back, Some(_)) => {
                Some(pace.max(SLOW_INTERVAL))
            }
            (Kubelet::Lost, _) => Some(SLOW_INTERVAL),
            _ => None,
        }
    }

    const fn lacks_kubelet(&self) -> bool {
        matches!(self.kubelet, Kubelet::Lost | Kubelet::Gone)
    }
}

impl ShutdownWatch {
    /// Gossip has changed.
    pub const fn wake(&mut self) {
        self.next_poll = None;
    }

    /// A kernel responded at the port of its speaker or of its kubelet.
    pub fn port_answered(&mut self, answer: &PortAnswer) {
        let Some(known) = self.nodes.get_mut(&answer.node) else {
            return;
        };
        self.next_poll = None;
        match (answer.state, known.kubelet) {
            (state, _) if !answer.is_of_kubelet() => {
                known.seems_exited = state == PortState::Closed;
            }
            (PortState::Listening, Kubelet::Unseen | Kubelet::Lost) => {
                known.kubelet = Kubelet::Seen
            }
            // An answer from before the kubelet's end can arrive after the speaker's own report.
            (PortState::Listening, Kubelet::Gone)
                if known
                    .ended
                    .is_some_and(|since| answer.at > since + 2 * SLOW_INTERVAL) =>
            {
                known.kubelet = Kubelet::Back
            }
            (PortState::Closed, Kubelet::Seen | Kubelet::Back) if known.ended.is_some() => {
                known.kubelet = Kubelet::Gone;
                known.seems_exited = true;
                self.halted.insert(answer.node.clone());
            }
            _ => {}
        }
    }

    /// A speaker replied to a hello. Any host can forge a refused connection, but not that reply.
    pub fn speaker_replied(&mut self, node: &str) {
        if let Some(known) = self.nodes.get_mut(node)
            && std::mem::take(&mut known.seems_exited)
        {
            self.wake();
        }
    }

    /// Follows gossip, and returns the kubelets to check now.
    pub fn poll(
        &mut self,
        peers: &Peers,
        silence: &SilenceWatch,
        now: Instant,
    ) -> Vec<(NodeName, SocketAddr)> {
        if self.next_poll > Some(now) {
            return Vec::new();
        }
        let members = &peers.view().members;
        self.nodes.retain(|node, known| {
            let is_member = members.contains_key(node);
            if !is_member && known.lacks_kubelet() {
                known.kubelet = Kubelet::Lost;
            }
            is_member || (self.lacks_api && known.lacks_kubelet())
        });
        for (node, member) in members {
            let known = self.nodes.entry(node.clone()).or_default();
            known.follow(member, peers, silence.sign(node), now);
        }
        let gone = self
            .nodes
            .iter()
            .filter(|(_, known)| known.kubelet == Kubelet::Gone);
        self.halted = gone.map(|(node, _)| node.clone()).collect();
        self.due_checks(peers, silence, now)
    }

    fn due_checks(
        &mut self,
        peers: &Peers,
        silence: &SilenceWatch,
        now: Instant,
    ) -> Vec<(NodeName, SocketAddr)> {
        let members = &peers.view().members;
        // A rollout of many speakers causes no more checks than one restart.
        let is_urgent =
            |known: &&NodeState| known.ended.is_some() && known.kubelet == Kubelet::Seen;
        let pace = self
            .nodes
            .values()
            .filter(is_urgent)
            .map(|_| RETRY_INTERVAL)
            .sum();
        let forgotten = u32::try_from(self.nodes.len() - members.len()).unwrap_or(u32::MAX);
        let mut next_poll = now + SLOW_INTERVAL;
        let mut checks = Vec::new();
        for (node, known) in &mut self.nodes {
            let interval = match members.get(node) {
                // The kernel repeats its ARP request for each check of a dead node, so those nodes take turns.
                None => Some(SLOW_INTERVAL * forgotten),
                Some(_)
                    if known.kubelet == Kubelet::Lost
                        && silence.sign(node) == KernelSign::Silent =>
                {
                    None
                }
                Some(member) => known.interval(member.alive, pace, now),
            };
            let Some(interval) = interval else {
                continue;
            };
            if known.last_check.is_none_or(|last| now >= last + interval) {
                known.last_check = Some(now);
                known.failed_checks = known.failed_checks.saturating_add(1);
                checks.extend(known.address.map(|address| (node.clone(), address)));
            }
            next_poll = next_poll.min(known.last_check.unwrap_or(now) + interval);
        }
        self.next_poll = Some(next_poll);
        checks
    }

    /// The nodes that have lost both their speaker and their kubelet. The return of either ends that.
    #[must_use]
    pub const fn halted(&self) -> &BTreeSet<NodeName> {
        &self.halted
    }

    /// The nodes that shut down, by either sign.
    pub fn all(&self) -> impl Iterator<Item = &NodeName> {
        self.reported.union(&self.halted)
    }

    #[must_use]
    pub fn contains(&self, node: &str) -> bool {
        self.reported.contains(node) || self.halted.contains(node)
    }

    /// Whether a halted node has a kubelet again, but no speaker yet.
    #[must_use]
    pub fn is_kubelet_back(&self, node: &str) -> bool {
        self.nodes
            .get(node)
            .is_some_and(|known| known.kubelet == Kubelet::Back)
    }

    /// Whether the node's kubelet has been seen, and has not accepted a connection since the node went away.
    #[must_use]
    pub fn lacks_kubelet(&self, node: &str) -> bool {
        self.nodes.get(node).is_some_and(NodeState::lacks_kubelet)
    }

    /// Whether a check could show that the node's kubelet has gone.
    #[must_use]
    pub fn sees_kubelet(&self, node: &str) -> bool {
        self.nodes
            .get(node)
            .is_some_and(|known| known.kubelet == Kubelet::Seen)
    }

    /// True for one check: the node's kubelet has now been unreachable for long enough to say so.
    #[must_use]
    pub fn should_report_hidden_kubelet(&self, node: &str) -> bool {
        self.nodes.get(node).is_some_and(|known| {
            known.kubelet == Kubelet::Unseen && known.failed_checks == HIDDEN_AFTER
        })
    }
}

#[cfg(test)]
mod tests;
