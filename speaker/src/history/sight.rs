//! Reads the agent's state as a witness does. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_api::history::Sign;
use ferrolb_core::key::NodeName;

use crate::layer2::agent::AgentState;
use crate::layer2::liveness::life::Life;

/// So many speakers report what all of them see.
const WITNESSES: usize = 3;

/// What the speaker sees at one moment.
pub struct Sight<'a> {
    /// Why this node is absent itself.
    pub own: Option<Sign>,
    pub peers: BTreeMap<&'a NodeName, Absence>,
    pub is_on_duty: bool,
    /// Whether gossip still knows a peer.
    pub is_member: &'a dyn Fn(&str) -> bool,
}

#[derive(Debug, Clone, Copy)]
pub struct Absence {
    pub sign: Option<Sign>,
    pub silent_for: Duration,
    /// The peer's pods cannot answer.
    pub loses_pods: bool,
    /// The peer is back, and the sign says how.
    pub is_over: bool,
}

impl<'a> Sight<'a> {
    #[must_use]
    pub fn of(
        me: &str,
        state: &AgentState<'a>,
        is_member: &'a dyn Fn(&str) -> bool,
        now: Instant,
    ) -> Self {
        // A router that replies shows that the silent majority has really failed.
        let is_outvoted = state.lives.is_majority() && state.silence.router_link.is_none();
        let is_isolated = state.silence.may_be_cut_off || is_outvoted;
        // The peers may still reply on a second NIC, but their claims and this node's watches are outdated.
        let lacks_link = state.links.is_empty() || state.delayed.has_gossip_link(me, state.peers);
        let peers = state.lives.all().filter(|(node, _)| *node != me);
        let before_me = state
            .peers
            .members()
            .running()
            .filter(|(node, _)| node.as_str() < me);
        Self {
            own: lacks_link
                .then_some(Sign::LinkDown)
                .or(is_isolated.then_some(Sign::Isolated)),
            peers: peers
                .filter_map(|(node, life)| {
                    Some((node, absence(life, silent_for(state, node, now))?))
                })
                .collect(),
            is_on_duty: before_me.take(WITNESSES).count() < WITNESSES,
            is_member,
        }
    }
}

fn silent_for(state: &AgentState<'_>, node: &str, now: Instant) -> Duration {
    let on_lan = state
        .monitor
        .table
        .session(node)
        .and_then(|session| session.last_reply);
    let in_gossip = state
        .peers
        .view()
        .members
        .get(node)
        .and_then(|member| member.silent_since);
    // A node that has lost the cluster's network can still answer hellos on another NIC.
    let starts = [on_lan.max(in_gossip), state.silence.since(node)];
    let began = starts.into_iter().flatten().min();
    began.map_or_default(|began| now.saturating_duration_since(began))
}

/// A late or restarting speaker costs clients nothing, so it is no absence.
const fn absence(life: Life, silent_for: Duration) -> Option<Absence> {
    let (sign, loses_pods) = match life {
        Life::Up | Life::Late(_) | Life::Restarting | Life::Resumed { .. } => return None,
        Life::Mute { .. } | Life::Resuming { .. } => (Some(Sign::SpeakerSilent), false),
        Life::Leaving { .. } => (Some(Sign::Shutdown), false),
        Life::Away { .. } | Life::Dead | Life::Forgotten { .. } => (Some(Sign::KernelSilent), true),
        Life::Waking { .. } | Life::Booting => (None, true),
        Life::Rebooted { .. } => (Some(Sign::NewBoot), false),
    };
    Some(Absence {
        sign,
        silent_for,
        loses_pods,
        is_over: matches!(life, Life::Rebooted { .. }),
    })
}
