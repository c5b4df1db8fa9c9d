//! Says where an IP belongs: whether it stays, waits or moves, and why. Pure: values in, one value out.
//!
//! Each speaker asks [`verdict`] with what it knows. The election then only carries the verdict out: it probes
//! before a takeover, paces preemptions, and exchanges offers in gossip.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::forwarding::Lan;
use ferrolb_core::key::NodeName;
use ferrolb_core::stay::Stay;
use ferrolb_eligibility::{Placement, PodSet, Sessions};

use super::eligible::Eligible;
use super::workload::Workload;
use super::{Cause, Preference, Timing, rank};

/// The one order of the eligible nodes for an IP; the greatest is the best. Only ties are broken differently:
/// by load where IPs are shared out, and otherwise by rank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Standing {
    pub(super) preference: Preference,
    /// The number of the IP's Services with a ready pod on the node.
    pods: u16,
}

impl Standing {
    pub(super) fn of(node: &str, preference: Preference, placement: Option<&Placement>) -> Self {
        let pods = pods_on(node, placement);
        Self { preference, pods }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict<'a> {
    /// No node takes the IP until this node is back.
    Await(&'a NodeName),
    /// The IP has no owner that may keep it. The eligible nodes get their turns by their [`Standing`].
    Elect,
    Stay(Stay),
    /// This node takes the IP from a working owner.
    Move(&'a NodeName, Cause),
}

/// What one speaker knows about one IP.
#[derive(Clone, Copy)]
pub(super) struct Facts<'a> {
    pub(super) ip: IpAddr,
    pub(super) owner: Option<&'a NodeName>,
    pub(super) eligible: &'a Eligible,
    /// Where the pods are, or why the IP does not follow them.
    pub(super) placement: Result<&'a Placement, Stay>,
    /// The node of all pods, if that node is unreachable and no other node announces the IP.
    pub(super) absent: Option<&'a NodeName>,
    pub(super) harm: Harm<'a>,
    /// The number of IPs that a node owns; none while no preemption is due.
    pub(super) load: Option<&'a dyn Fn(&str) -> usize>,
    pub(super) timing: &'a Timing,
}

/// What the speaker knows of the harm that a move for the pods' sake would do.
#[derive(Clone, Copy)]
pub(super) enum Harm<'a> {
    /// We own the IP, and judge by the pods' history and by the nodes that would pass our connections to us.
    Judged(&'a Workload, &'a Lan, Instant),
    /// The owner has found no harm, and offers the IP.
    Offered,
    Unknown,
}

/// The verdict, and the time at which it can change without any news.
pub(super) fn verdict<'a>(facts: &Facts<'a>) -> (Verdict<'a>, Option<Instant>) {
    if let Some(node) = facts.absent {
        return (Verdict::Await(node), None);
    }
    let Some(owner) = facts.owner else {
        return (Verdict::Elect, None);
    };
    let (stay, until) = match node_with_pods(facts, owner) {
        Err(stay) => (stay, None),
        Ok(node) => match harm(facts, node) {
            (None, until) => return (Verdict::Move(node, Cause::Pods), until),
            (Some(stay), until) => (stay, until),
        },
    };
    (
        preemption(facts, owner).unwrap_or(Verdict::Stay(stay)),
        until,
    )
}

/// The best node, if that node is healthy and serves the IP better than the owner does.
fn node_with_pods<'a>(facts: &Facts<'a>, owner: &str) -> Result<&'a NodeName, Stay> {
    let placement = facts.placement?;
    let own = placement.services_on(owner);
    let no_better = if own > 0 {
        Stay::WithPods
    } else {
        Stay::NoEligiblePod
    };
    let with_pods = standings(facts).filter(|(_, standing)| standing.pods > own);
    let (node, standing) = with_pods
        .max_by_key(|(node, standing)| (*standing, rank(facts.ip, node)))
        .filter(|(_, standing)| standing.preference >= Preference::NEUTRAL)
        .ok_or(no_better)?;
    if facts
        .eligible
        .values()
        .any(|other| *other > standing.preference)
    {
        return Err(Stay::Preferred);
    }
    Ok(node)
}

/// Why a move to `node` would harm clients. Such a move is optional, so any doubt cancels it.
fn harm(facts: &Facts<'_>, node: &NodeName) -> (Option<Stay>, Option<Instant>) {
    let (workload, passing, now) = match facts.harm {
        Harm::Judged(workload, passing, now) => (workload, passing, now),
        Harm::Offered => return (None, None),
        Harm::Unknown => return (Some(Stay::Unknown), None),
    };
    let Placement {
        pods,
        sessions,
        is_incomplete,
        ..
    } = workload.placement;
    let has_sessions = sessions != Sessions::None;
    if let Some(end) = workload.unused_until().filter(|end| now < *end) {
        return (None, Some(end));
    }
    // The pod that is left is not new, and has its sessions.
    if has_sessions && is_incomplete {
        return (Some(Stay::Sessions), None);
    }
    let lasting = if pods.unready != PodSet::Empty {
        // Replicas that crash or start in turn would pull the IP back and forth.
        Some(Stay::UnreadyPod)
    } else if passing.hop(facts.ip, node).is_none() {
        Some(Stay::Connections)
    } else {
        (has_sessions && pods.serving == PodSet::Several).then_some(Stay::Sessions)
    };
    if lasting.is_some() {
        return (lasting, None);
    }
    let upset = (workload.upset)
        .filter(|(stay, _)| has_sessions || *stay != Stay::LostReplica)
        .map(|(stay, since)| (stay, since + facts.timing.stabilization_window));
    upset.filter(|(_, end)| now < *end).unzip()
}

/// A move to a preferred node or, with rebalancing, to a node with fewer IPs. Only the best node may preempt, so two
/// nodes never take an IP at once. An owner that is the last successor still keeps its IPs.
fn preemption<'a>(facts: &Facts<'a>, owner: &str) -> Option<Verdict<'a>> {
    let load = facts.load?;
    let theirs = *facts.eligible.get(owner)?;
    let (node, best) = standings(facts)
        .max_by_key(|(node, standing)| (*standing, Reverse((load(node), *node))))?;
    let is_uneven = facts.timing.rebalance && load(owner) >= load(node) + 2;
    let cause = match theirs {
        Preference::Last => return None,
        _ if best.preference > theirs => Cause::Preferred,
        _ if is_uneven => Cause::Rebalance,
        _ => return None,
    };
    Some(Verdict::Move(node, cause))
}

fn standings<'a>(facts: &Facts<'a>) -> impl Iterator<Item = (&'a NodeName, Standing)> + use<'a> {
    let placement = facts.placement.ok();
    let nodes = facts.eligible.iter();
    nodes.map(move |(node, preference)| (node, Standing::of(node, *preference, placement)))
}

fn pods_on(node: &str, placement: Option<&Placement>) -> u16 {
    placement.map_or(0, |placement| placement.services_on(node))
}

#[cfg(test)]
mod tests;
