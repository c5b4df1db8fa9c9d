//! The recent history of one IP's pods, and of our takeovers. Pure.

use std::time::{Duration, Instant};

use ferrolb_core::stay::Stay;
use ferrolb_eligibility::{Placement, PodSet};

/// For how long a new pod counts as having no connections. All speakers learn of the pod within this time.
const UNUSED: Duration = Duration::from_millis(500);
/// Two pods that serve together for longer are replicas, and not the two sides of a rolling update.
const LONGEST_OVERLAP: Duration = Duration::from_secs(60);
/// A second failover within this time shows that the pods' node is unstable.
const FAILOVER_MEMORY: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(super) struct Workload {
    pub(super) placement: Placement,
    /// When a pod began to serve beside at most one other.
    arrival: Option<Instant>,
    /// The pods that had served until then; several if they may still run outside the Service.
    former: PodSet,
    failover: Option<Instant>,
    /// A reason to wait that has arisen since the last arrival, and when it arose.
    pub(super) upset: Option<(Stay, Instant)>,
    /// The last verdict while we own the IP; none if the IP should move.
    pub(super) stay: Option<Stay>,
}

impl Workload {
    pub(super) const fn new(placement: Placement) -> Self {
        Self {
            placement,
            arrival: None,
            former: PodSet::Empty,
            failover: None,
            upset: None,
            stay: None,
        }
    }

    /// Returns whether the placement has changed.
    pub(super) fn update(&mut self, placement: Placement, now: Instant) -> bool {
        if self.placement == placement {
            return false;
        }
        let (before, after) = (self.placement.pods, placement.pods);
        let is_recent = self.arrival.is_some_and(|at| now < at + LONGEST_OVERLAP);
        match (before.serving, after.serving) {
            (before, after) if before == after => {}
            (PodSet::Empty, _) => (self.arrival, self.upset) = (Some(now), None),
            // A rolling update has ended.
            (PodSet::Several, after @ PodSet::One(..)) if is_recent && after != self.former => {}
            (PodSet::Several, _) => {
                (self.arrival, self.former) = (None, PodSet::Several);
                self.upset = Some((Stay::LostReplica, now));
            }
            (before, _) => (self.arrival, self.former, self.upset) = (Some(now), before, None),
        }
        // A pod that leaves the slices while it is ready goes on running, as after a change of the selector.
        let is_listed = after.listed == PodSet::Several || after.listed.is_same_pod(before.serving);
        if self.placement.has_ready_pod() && !is_listed {
            self.former = PodSet::Several;
        }
        self.placement = placement;
        true
    }

    /// We have taken the IP.
    pub(super) fn taken(&mut self, is_failover: bool, now: Instant) {
        let last = std::mem::replace(&mut self.failover, is_failover.then_some(now));
        let is_repeated = is_failover && last.is_some_and(|at| now < at + FAILOVER_MEMORY);
        self.upset = is_repeated.then_some((Stay::RepeatedFailover, now));
    }

    /// Whether the only pod has ended, so that no client has a connection, and the next pod to serve will be new.
    pub(super) fn awaits_new_pod(&self) -> bool {
        let pods = self.placement.pods;
        pods.serving == PodSet::Empty
            && matches!(self.former, PodSet::One(..))
            && ![self.former, PodSet::Several].contains(&pods.listed)
    }

    /// Until when no client can have a connection: the only pod is new, and its predecessors have ended.
    pub(super) fn unused_until(&self) -> Option<Instant> {
        let pods = self.placement.pods;
        let is_new = matches!(pods.serving, PodSet::One(..))
            && pods.listed == pods.serving
            && ![pods.serving, PodSet::Several].contains(&self.former);
        Some(self.arrival.filter(|_| is_new)? + UNUSED)
    }
}
