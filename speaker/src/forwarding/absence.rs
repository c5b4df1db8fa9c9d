//! The state machine of an absent peer, with the speaker's only clock of the grace time. Passing, detours,
//! substitutes and resets follow from its states. Pure.
//!
//! No detect time can tell a pause from a death. So new connections avoid a silent node at once, but no
//! established connection is reset before the grace time is over.

mod standing;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

pub(super) use self::standing::{Lapse, Standing};
use super::evidence::{Evidence, Gap, Speaker, Start};
use crate::layer2::agent::AgentState;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::silence::Silence;
use crate::layer2::peers::Peers;

/// How long a rebooted node's kubelet may need to report its pods, once it has started the speaker.
pub(super) const POD_START: Duration = Duration::from_secs(60);
/// The longest time between the start of a kernel and the start of its speaker.
const BOOT_TIME: Duration = Duration::from_secs(10 * 60);
/// How long a death matters. With kube-proxy's settings, conntrack forgets an idle connection after a day.
pub(super) const MEMORY: Duration = Duration::from_secs(24 * 60 * 60);
/// A node that was cut off hears its peers again one by one, within this time.
const REJOIN: Duration = Duration::from_secs(2);

/// The state of a peer that is not simply present. `start` identifies the speaker that the peer had.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    /// The speaker is down, but the kernel may still serve the node's pods.
    Suspect { grace_ends: Instant, start: Start },
    /// The node shuts down. Its kernel still replies, and its pods may be draining their connections.
    Leaving { grace_ends: Instant, start: Start },
    /// The shutdown is over, but no speaker is up. The pods may have stopped, or may never have.
    Resuming { until: Instant, start: Start },
    /// A new speaker is up, without proof of a reboot. The pods may have stopped, or may never have.
    Resumed { until: Instant },
    /// The kernel is unreachable.
    Away {
        grace_ends: Instant,
        silence: Silence,
        start: Start,
    },
    /// The kernel is back within the grace time, but no speaker has said whether the node has booted.
    Waking { grace_ends: Instant, start: Start },
    /// The kernel has been unreachable for the whole grace time.
    Dead { start: Start },
    /// Gossip has forgotten the dead peer, so we no longer probe its kernel.
    Forgotten { start: Start, until: Instant },
    /// The dead peer's kernel replies again, but no speaker does.
    Booting { start: Start },
    /// The peer has rebooted, and Kubernetes may still list its former pods as ready.
    Rebooted { until: Instant },
}

/// What an absence means for the peer's pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pods {
    /// New connections avoid all pods, and established connections wait.
    Waiting(Silence),
    /// The same, except for the pods that Kubernetes lists anew.
    Doubtful,
    /// New connections avoid all pods, and established connections go on.
    Stopping,
    /// The same, but the grace time is over for UDP sessions, which no pod can close.
    Stopped,
    /// Like `Stopping`, except for the pods that Kubernetes lists anew.
    Restarting,
    /// New connections avoid all pods, and established connections are reset.
    Dead,
    /// The same, except for the pods that Kubernetes lists anew.
    Unproven,
    /// Like `Unproven`, but the former pods are known never to return.
    Replaced,
}

impl Absence {
    /// The transition function. No state means that the peer is present, and no evidence that gossip has
    /// forgotten the peer.
    fn next(
        state: Option<Self>,
        evidence: Option<Evidence>,
        grace: Duration,
        now: Instant,
    ) -> Option<Self> {
        use Absence::{
            Away, Booting, Dead, Forgotten, Leaving, Rebooted, Resumed, Resuming, Suspect, Waking,
        };
        let Some(evidence) = evidence else {
            return state?.without_gossip(now);
        };
        let start = state.and_then(Self::start).unwrap_or(evidence.start);
        if let Some(silence) = evidence.silence {
            return Some(Self::silent(state, start, silence, grace, now));
        }
        let is_up = matches!(evidence.speaker, Speaker::Up { .. });
        let is_down = matches!(evidence.speaker, Speaker::Down | Speaker::Stopped);
        let grace_ends = state.and_then(Self::grace_ends).unwrap_or(now + grace);
        let gap = is_up.then(|| start.gap_to(evidence.start));
        match (state, gap) {
            (_, Some(Gap::Reboot)) => Some(Self::rebooted(now)),
            (Some(Dead { .. } | Forgotten { .. } | Booting { .. }), None) => {
                Some(Booting { start })
            }
            (Some(Dead { .. } | Forgotten { .. } | Booting { .. }), Some(Gap::Unknown)) => {
                Some(Self::rebooted(now))
            }
            _ if evidence.shuts_down => Some(Leaving { grace_ends, start }),
            (Some(Leaving { .. }), None) if evidence.speaker == Speaker::Down => Some(Resuming {
                until: now + POD_START,
                start,
            }),
            (Some(Leaving { .. }), None) => state,
            (Some(Resuming { until, .. }), None) if now < until => state,
            (Some(Leaving { .. } | Resuming { .. }), Some(Gap::Restart | Gap::Unknown))
            | (Some(Away { .. } | Waking { .. }), Some(Gap::Unknown)) => Some(Resumed {
                until: now + POD_START,
            }),
            (Some(Away { silence, .. }), None) if is_down && silence >= Silence::Long => {
                Some(Waking { grace_ends, start })
            }
            (Some(Waking { .. }), None) if now < grace_ends + BOOT_TIME => state,
            (Some(Rebooted { until } | Resumed { until }), _) if !is_down => {
                state.filter(|_| now < until)
            }
            (_, Some(_)) => None,
            (None, None) if !is_down => None,
            (_, None) => Some(Suspect { grace_ends, start }),
        }
    }

    /// The next state while the kernel does not reply.
    fn silent(
        state: Option<Self>,
        start: Start,
        silence: Silence,
        grace: Duration,
        now: Instant,
    ) -> Self {
        let grace_ends = match state {
            Some(Self::Dead { .. } | Self::Forgotten { .. } | Self::Booting { .. }) => {
                return Self::Dead { start };
            }
            Some(leaving @ Self::Leaving { .. }) if silence < Silence::Long => return leaving,
            // A node that shuts down is not expected back.
            Some(Self::Leaving { .. }) => now,
            Some(Self::Away { grace_ends, .. }) => grace_ends,
            _ => now + grace,
        };
        if silence >= Silence::Long && now >= grace_ends {
            Self::Dead { start }
        } else {
            Self::Away {
                grace_ends,
                silence,
                start,
            }
        }
    }

    const fn start(self) -> Option<Start> {
        match self {
            Self::Suspect { start, .. }
            | Self::Leaving { start, .. }
            | Self::Resuming { start, .. }
            | Self::Away { start, .. }
            | Self::Waking { start, .. }
            | Self::Dead { start }
            | Self::Forgotten { start, .. }
            | Self::Booting { start } => Some(start),
            Self::Resumed { .. } | Self::Rebooted { .. } => None,
        }
    }

    fn without_gossip(self, now: Instant) -> Option<Self> {
        match self {
            Self::Suspect { .. }
            | Self::Away { .. }
            | Self::Waking { .. }
            | Self::Leaving { .. }
            | Self::Resuming { .. } => None,
            Self::Dead { start } => Some(Self::Forgotten {
                start,
                until: now + MEMORY,
            }),
            // The node runs no speaker any more.
            Self::Booting { .. } => Some(Self::rebooted(now)),
            Self::Forgotten { until, .. } | Self::Rebooted { until } | Self::Resumed { until } => {
                (now < until).then_some(self)
            }
        }
    }

    fn rebooted(now: Instant) -> Self {
        Self::Rebooted {
            until: now + POD_START,
        }
    }

    /// None unless the grace time has begun, and has not ended in the peer's death.
    pub(super) const fn grace_ends(self) -> Option<Instant> {
        match self {
            Self::Suspect { grace_ends, .. }
            | Self::Away { grace_ends, .. }
            | Self::Waking { grace_ends, .. }
            | Self::Leaving { grace_ends, .. } => Some(grace_ends),
            _ => None,
        }
    }

    fn pods(self, now: Instant) -> Option<Pods> {
        match self {
            Self::Suspect { .. } => None,
            Self::Away { silence, .. } => Some(Pods::Waiting(silence)),
            Self::Leaving { grace_ends, .. } if now < grace_ends => Some(Pods::Stopping),
            Self::Leaving { .. } => Some(Pods::Stopped),
            Self::Resuming { .. } | Self::Resumed { .. } => Some(Pods::Restarting),
            Self::Waking { .. } => Some(Pods::Doubtful),
            Self::Dead { .. } => Some(Pods::Dead),
            Self::Forgotten { .. } | Self::Booting { .. } => Some(Pods::Unproven),
            Self::Rebooted { .. } => Some(Pods::Replaced),
        }
    }
}

/// The absent peers of this node.
#[derive(Debug)]
pub(crate) struct Absences {
    grace: Duration,
    peers: BTreeMap<NodeName, AbsentPeer>,
    /// With most nodes silent, the network or this node is the likelier cause.
    is_majority: bool,
    /// The default router votes with the silent nodes.
    is_router_silent: bool,
}

#[derive(Debug)]
struct AbsentPeer {
    absence: Absence,
    /// The node's own addresses.
    addresses: Vec<IpAddr>,
}

impl Absences {
    pub(crate) const fn new(grace: Duration) -> Self {
        Self {
            grace,
            peers: BTreeMap::new(),
            is_majority: false,
            is_router_silent: false,
        }
    }

    /// Follows the agent of node `me`.
    pub(crate) fn update(&mut self, me: &str, state: &AgentState<'_>, now: Instant) {
        self.is_router_silent = state.silence.may_be_cut_off;
        let members = state.peers.members();
        let dead = members
            .iter()
            .filter(|(_, member)| !member.alive)
            .map(|(node, _)| node);
        let silent = state.silence.to_detour().map(|(node, _)| node);
        self.judge(
            dead.chain(silent)
                .chain(state.lan.reachability.keys())
                .chain(state.shutdowns.all()),
            members.iter().count() + 1,
            |node| {
                if node == me {
                    Some(Evidence::about_self(me, state))
                } else {
                    Evidence::about(node, state)
                }
            },
            |node| addresses(node, state.peers),
            now,
        );
    }

    /// Judges the `suspects` and the absent peers. Gossip knows `nodes` nodes, including this one.
    pub(super) fn judge<'a>(
        &mut self,
        suspects: impl Iterator<Item = &'a NodeName>,
        mut nodes: usize,
        evidence: impl Fn(&str) -> Option<Evidence>,
        addresses: impl Fn(&str) -> Vec<IpAddr>,
        now: Instant,
    ) {
        let names = BTreeSet::from_iter(suspects.cloned().chain(self.peers.keys().cloned()));
        // Count the silent nodes. A node that left in order is no sign of a broken network.
        let mut silent = 0;
        for peer in names.iter().filter_map(|node| evidence(node)) {
            match (peer.silence, peer.speaker) {
                (Some(_), Speaker::Stopped) => nodes -= 1,
                (Some(_), _) => silent += 1,
                (None, _) => {}
            }
        }
        let was_majority = std::mem::replace(&mut self.is_majority, silent * 2 > nodes);
        // While we may be cut off ourselves, no grace time runs out.
        let is_cut_off = was_majority || self.is_majority || self.is_router_silent;
        let grace = if was_majority || self.is_majority {
            self.grace.max(REJOIN)
        } else {
            self.grace
        };
        for node in names {
            let known = self.peers.remove(&node);
            let mut state = known.as_ref().map(|peer| peer.absence);
            if is_cut_off && let Some(Absence::Away { grace_ends, .. }) = &mut state {
                *grace_ends = now + grace.max(Duration::from_millis(1));
            }
            if let Some(absence) = Absence::next(state, evidence(&node), grace, now) {
                let addresses = known.map_or_else(|| addresses(&node), |peer| peer.addresses);
                self.peers.insert(node, AbsentPeer { absence, addresses });
            }
        }
    }

    pub(super) const fn is_majority(&self) -> bool {
        self.is_majority
    }

    pub(super) fn of(&self, node: &str) -> Option<Absence> {
        Some(self.peers.get(node)?.absence)
    }

    /// The nodes with lost pods, each with its own addresses.
    pub(super) fn with_lost_pods(
        &self,
        now: Instant,
    ) -> impl Iterator<Item = (&NodeName, Pods, &[IpAddr])> {
        let peers = self.peers.iter();
        peers
            .filter_map(move |(node, peer)| Some((node, peer.absence.pods(now)?, &*peer.addresses)))
    }
}

fn addresses(node: &str, peers: &Peers) -> Vec<IpAddr> {
    let links = peers.get(node).into_iter().flat_map(|peer| &peer.links);
    let on_links = links.flat_map(LanLink::own_addresses).map(|net| net.addr());
    let of_gossip = peers
        .view()
        .members
        .get(node)
        .map(|member| member.addr.ip());
    on_links.chain(of_gossip).collect()
}
