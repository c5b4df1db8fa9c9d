//! The plan for one table of detours: when it is due, and whether the forwarder has it. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Detour, DetourPlan, DetourRules};
use ferrolb_core::key::ObjectKey;

use super::affected::Affected;
use super::outage::Outage;
use super::planner::Planner;
use crate::forwarding::endpoint_index::{EndpointIndex, Entries};

/// Resets outlast the detours by up to a day. Meanwhile, unchanged slices are scanned only this often.
const IDLE_REFRESH: Duration = Duration::from_secs(60);

/// The detours for one kind of client.
#[derive(Debug, Default)]
pub(crate) struct Table {
    affected: Affected,
    /// The detours around absent nodes; none until the API server has listed the Services and their endpoints.
    pub(super) current: Option<DetourPlan>,
    /// The detours around terminating pods. They avoid absent nodes too, and are newer, so they take precedence.
    around_terminating: DetourRules,
    /// The Services that need a detour, but do not fit into [`MAX_RULES`](super::MAX_RULES).
    pub(crate) over_limit: BTreeSet<ObjectKey>,
    pub(super) is_unsent: bool,
    /// None while no node is silent.
    next_refresh: Option<Instant>,
    /// The index's count of changes at the last refresh; none if the absent nodes have changed since.
    planned_for: Option<u64>,
}

impl Table {
    /// The plan, if it has changed since the last call or if the forwarder `needs_all`.
    pub(super) fn take(&mut self, needs_all: bool) -> Option<DetourPlan> {
        let is_due = std::mem::take(&mut self.is_unsent) || needs_all;
        let DetourPlan { rules, dead } = self.current.as_ref().filter(|_| is_due)?;
        let first = &self.around_terminating.services;
        Some(DetourPlan {
            rules: DetourRules {
                services: one_per_port([&**first, &rules.services].concat()),
                ..rules.clone()
            },
            dead: dead.clone(),
        })
    }

    pub(super) fn avoid_terminating(&mut self, rules: DetourRules) {
        self.is_unsent |= self.around_terminating != rules;
        self.around_terminating = rules;
    }

    /// Whether this pod stands in for a pod on an absent node.
    pub(super) fn has_substitute(&self, ip: IpAddr) -> bool {
        let mut detours = self.current.iter().flat_map(|plan| &plan.rules.substitutes);
        detours.any(|detour| detour.live.iter().any(|pod| pod.ip() == ip))
    }

    /// Whether every Service that needs a detour has one.
    pub(crate) fn is_complete(&self) -> bool {
        self.current.is_some() && self.over_limit.is_empty()
    }

    pub(super) fn set(&mut self, mut plan: DetourPlan) {
        if plan.rules.all().next().is_none() {
            plan = DetourPlan::default();
        }
        self.is_unsent |= self.current.as_ref() != Some(&plan);
        self.current = Some(plan);
    }

    pub(super) fn clear(&mut self) {
        self.set(DetourPlan::default());
        self.affected = Affected::default();
        self.over_limit.clear();
        self.next_refresh = None;
    }

    pub(crate) fn refresh_at(&mut self, time: Instant) {
        self.next_refresh = Some(time);
        self.planned_for = None;
    }

    /// Returns whether a refresh is due, and then schedules the next one.
    pub(super) fn begin_refresh(
        &mut self,
        index: &EndpointIndex,
        interval: Duration,
        now: Instant,
    ) -> bool {
        let is_idle = self.affected.is_empty() && self.planned_for == Some(index.changes());
        let delay = if is_idle {
            IDLE_REFRESH
        } else {
            Duration::ZERO
        };
        let is_due = self.next_refresh.is_some_and(|due| now >= due + delay);
        if is_due {
            self.next_refresh = Some(now + interval);
            self.planned_for = Some(index.changes());
        }
        is_due
    }

    pub(super) fn planner<'a>(
        &'a mut self,
        entries: &Entries<'_>,
        outage: &'a Outage,
        room: usize,
        now: Instant,
    ) -> Planner<'a> {
        self.affected.update(entries, outage, now);
        self.over_limit.clear();
        Planner {
            outage,
            affected: &self.affected,
            room,
            over_limit: &mut self.over_limit,
        }
    }
}

/// The kernel would refuse the whole table for a duplicate.
pub(super) fn one_per_port(detours: Vec<Detour>) -> Vec<Detour> {
    let mut by_port = BTreeMap::new();
    for detour in detours {
        by_port.entry(detour.port).or_insert(detour);
    }
    by_port.into_values().collect()
}
