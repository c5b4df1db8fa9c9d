//! What gossip and the probes on the LAN say about a peer. Pure.

use std::time::Instant;

use super::shutdown::ShutdownWatch;
use super::silence::{KernelSign, Silence, SilenceWatch};
use super::table::{Backlog, Neighbours};
use crate::layer2::election::{LanState, Reachability};
use crate::layer2::forwarder_key::Forwarder;
use crate::layer2::gossip_keys::{self, Stage};
use crate::layer2::peers::Peers;

/// The state of a peer's speaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Speaker {
    /// The speaker runs. With `is_ready`, its forwarder runs too.
    Up {
        is_ready: bool,
    },
    /// The speaker is dead in gossip or has sent no keys yet, but has not failed on the LAN.
    Unproven,
    Down,
    /// The speaker is not expected back: it has said that it stops, its kubelet is gone, or its Node is.
    Stopped,
}

/// Identifies one start of a speaker, and the boot in which that speaker runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Start {
    pub generation: u64,
    pub boot: Option<u64>,
}

/// What lies between two starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gap {
    /// Both are the same start.
    None,
    /// Only the speaker has restarted.
    Restart,
    Reboot,
    /// A restart or a reboot: one of the speakers does not name its boot.
    Unknown,
}

impl Start {
    #[must_use]
    pub fn gap_to(self, later: Self) -> Gap {
        match self.boot.zip(later.boot) {
            _ if self.generation == later.generation => Gap::None,
            Some((before, after)) if before == after => Gap::Restart,
            Some(_) => Gap::Reboot,
            None => Gap::Unknown,
        }
    }
}

/// All that is known about a peer.
#[derive(Debug, Clone, Copy)]
pub struct Signs {
    pub speaker: Speaker,
    pub start: Start,
    pub kernel: KernelSign,
    /// None unless the kernel fails to reply.
    pub silence: Option<Silence>,
    /// The speaker's last heartbeat, if it is dead in gossip. A restart can delay the verdict by minutes.
    pub silent_since: Option<Instant>,
    /// The node shuts down, and its pods should be avoided.
    pub shuts_down: bool,
    pub is_restarting: bool,
    pub backlog: Option<Backlog>,
    pub is_reported_late: bool,
    /// The peer's Node is not Ready, or is deleted.
    pub is_given_up: bool,
}

impl Signs {
    pub const PRESENT: Self = Self {
        speaker: Speaker::Up { is_ready: true },
        start: Start {
            generation: 1,
            boot: None,
        },
        kernel: KernelSign::Unprobed,
        silence: None,
        silent_since: None,
        shuts_down: false,
        is_restarting: false,
        backlog: None,
        is_reported_late: false,
        is_given_up: false,
    };
}

/// Where the signs come from.
#[derive(Debug, Clone, Copy)]
pub struct Sensors<'a> {
    pub peers: &'a Peers,
    pub lan: &'a LanState,
    pub table: &'a Neighbours,
    pub silence: &'a SilenceWatch,
    pub shutdowns: &'a ShutdownWatch,
}

impl Sensors<'_> {
    /// None if gossip does not know the peer.
    #[must_use]
    pub fn about(&self, node: &str, now: Instant) -> Option<Signs> {
        let member = self.peers.members().get(node)?;
        let in_gossip = self.peers.view().members.get(node);
        let stage = in_gossip.map(|member| gossip_keys::stage(member));
        let is_known = self.peers.restarting().contains(node)
            || in_gossip.is_some_and(|member| gossip_keys::has_introduced_itself(member));
        let speaker = match (self.is_live(node), stage) {
            (true, _) if member.alive && is_known => Speaker::Up {
                is_ready: self.peers.get(node)?.forwarder == Some(Forwarder::Ready),
            },
            (true, _) => Speaker::Unproven,
            (false, Some(Stage::Draining | Stage::Restarting))
                if !self.shutdowns.is_kubelet_back(node) =>
            {
                Speaker::Stopped
            }
            (false, _)
                if self.shutdowns.contains(node) || self.peers.members().deleted.contains(node) =>
            {
                Speaker::Stopped
            }
            (false, _) => Speaker::Down,
        };
        Some(Signs {
            speaker,
            start: Start {
                generation: member.generation,
                boot: self.peers.get(node)?.boot,
            },
            kernel: self.silence.sign(node),
            silence: self.silence.of(node),
            silent_since: in_gossip.and_then(|member| member.silent_since),
            shuts_down: self.shuts_down(node),
            is_restarting: self.peers.restarting().contains(node)
                && !self.peers.late.contains_key(node),
            backlog: self.table.backlog(node, now),
            is_reported_late: self.peers.reporting().any(|peer| peer.late.contains(node)),
            is_given_up: self.peers.nodes.not_ready.contains(node)
                || self.peers.members().deleted.contains(node),
        })
    }

    /// This node's own proxy can outlive the other pods in a graceful shutdown.
    pub(super) fn about_self(&self, me: &str) -> Signs {
        Signs {
            shuts_down: self.shuts_down(me),
            ..Signs::PRESENT
        }
    }

    /// The switch for the probes of kernels turns all detours off.
    fn shuts_down(&self, node: &str) -> bool {
        self.silence.is_on() && self.shutdowns.contains(node)
    }

    /// The probes on the LAN decide. Gossip decides only about a peer that we do not probe.
    #[must_use]
    pub fn is_live(&self, node: &str) -> bool {
        match self.lan.of(node) {
            Reachability::Failed => false,
            Reachability::Reachable | Reachability::Probing => true,
            Reachability::Unknown => self
                .peers
                .members()
                .get(node)
                .is_some_and(|member| member.alive),
        }
    }
}
