//! What gossip and the probes on the LAN say about a peer. Pure.

use std::time::Instant;

use crate::layer2::agent::AgentState;
use crate::layer2::election::Reachability;
use crate::layer2::forwarder_key::Forwarder;
use crate::layer2::gossip_keys::{self, Stage};
use crate::layer2::liveness::silence::{KernelSign, Silence};

/// The state of a peer's speaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Speaker {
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
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Start {
    pub(super) generation: u64,
    pub(super) boot: Option<u64>,
}

/// What lies between two starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gap {
    /// Both are the same start.
    None,
    /// Only the speaker has restarted.
    Restart,
    Reboot,
    /// A restart or a reboot: one of the speakers does not name its boot.
    Unknown,
}

impl Start {
    pub(super) fn gap_to(self, later: Self) -> Gap {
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
pub(super) struct Evidence {
    pub(super) speaker: Speaker,
    pub(super) start: Start,
    pub(super) kernel: KernelSign,
    /// None unless the kernel fails to reply.
    pub(super) silence: Option<Silence>,
    /// The speaker's last heartbeat, if it is dead in gossip. A restart can delay the verdict by minutes.
    pub(super) silent_since: Option<Instant>,
    /// The node shuts down, and its pods should be avoided.
    pub(super) shuts_down: bool,
}

impl Evidence {
    pub(super) const PRESENT: Self = Self {
        speaker: Speaker::Up { is_ready: true },
        start: Start {
            generation: 1,
            boot: None,
        },
        kernel: KernelSign::Unprobed,
        silence: None,
        silent_since: None,
        shuts_down: false,
    };

    /// None if gossip does not know the peer.
    pub(super) fn about(node: &str, state: &AgentState<'_>) -> Option<Self> {
        let member = state.peers.members().get(node)?;
        let in_gossip = state.peers.view().members.get(node);
        let stage = in_gossip.map(|member| gossip_keys::stage(member));
        let is_known = state.peers.restarting().contains(node)
            || in_gossip.is_some_and(|member| gossip_keys::has_introduced_itself(member));
        let speaker = match (is_live(state, node), stage) {
            (true, _) if member.alive && is_known => Speaker::Up {
                is_ready: state.peers.get(node)?.forwarder == Some(Forwarder::Ready),
            },
            (true, _) => Speaker::Unproven,
            (false, Some(Stage::Draining | Stage::Restarting))
                if !state.shutdowns.is_kubelet_back(node) =>
            {
                Speaker::Stopped
            }
            (false, _)
                if state.shutdowns.contains(node)
                    || state.peers.members().deleted.contains(node) =>
            {
                Speaker::Stopped
            }
            (false, _) => Speaker::Down,
        };
        Some(Self {
            speaker,
            start: Start {
                generation: member.generation,
                boot: state.peers.get(node)?.boot,
            },
            kernel: state.silence.sign(node),
            silence: state.silence.of(node),
            silent_since: in_gossip.and_then(|member| member.silent_since),
            shuts_down: shuts_down(state, node),
        })
    }

    /// This node's own proxy can outlive the other pods in a graceful shutdown.
    pub(super) fn about_self(me: &str, state: &AgentState<'_>) -> Self {
        Self {
            shuts_down: shuts_down(state, me),
            ..Self::PRESENT
        }
    }
}

/// The switch for the probes of kernels turns all detours off.
fn shuts_down(state: &AgentState<'_>, node: &str) -> bool {
    state.silence.is_on() && state.shutdowns.contains(node)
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
