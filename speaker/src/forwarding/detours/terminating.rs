//! Keeps new TCP connections from a pod that has just begun to terminate. Pure.
//!
//! The pod gets SIGTERM at once, but kube-proxy goes on using it for up to a second. These detours only do what
//! kube-proxy will do when it has caught up. A proxy gets no substitute: the pod's node can give the address to another
//! application at any time, and only a watch that may lag would tell us.
//!
//! With the policy `Local`, the clients then come to another node, whose kube-proxy drops them until it knows its own new
//! pod. So a node gets these rules wherever the pod terminates. An address or a shared port that has followed a new pod
//! to this node gets them too, while kube-proxy may lack that pod.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_cluster::backends::{Frontend, NodeId};
use ferrolb_core::forwarding::{Detour, DetourRules, Protocol};
use ferrolb_core::key::ObjectKey;

use super::addresses::{Addresses, MAX_RECORDS};
use super::outage::Outage;
use super::planner::detour;
use super::record::Record;
use crate::forwarding::endpoint_index::{EndpointIndex, Entries, Entry};

/// The most rules for terminating pods. They are written again with each change.
const MAX_TERMINATING_RULES: usize = 2_000;

#[derive(Debug, Default)]
pub(super) struct Terminating {
    /// When the time of the next pod in the last plan is up.
    expires: Option<Instant>,
    /// The index's count of changes at the last plan; none if anything else has changed since.
    planned_for: Option<u64>,
    /// The pods that this node's rules avoid.
    pub(super) avoided: BTreeSet<IpAddr>,
    /// The external addresses for which kube-proxy may be behind.
    behind: BTreeSet<IpAddr>,
    /// Whether the last plan was for any such address.
    was_behind: bool,
}

/// What a plan depends on, beside the terminating pods.
pub(super) struct Surroundings<'a> {
    pub(super) me: NodeId,
    pub(super) index: &'a EndpointIndex,
    pub(super) outage: &'a Outage,
}

impl Terminating {
    pub(super) const fn invalidate(&mut self) {
        self.planned_for = None;
    }

    pub(super) fn set_behind(&mut self, behind: BTreeSet<IpAddr>) {
        if self.behind != behind {
            self.behind = behind;
            self.invalidate();
        }
    }

    /// Returns whether a new plan is due, and then expects that plan.
    pub(super) fn begin_plan(
        &mut self,
        index: &EndpointIndex,
        addresses: &Addresses,
        now: Instant,
    ) -> bool {
        let has_changed = self.planned_for.replace(index.changes()) != Some(index.changes());
        let is_behind = !self.behind.is_empty();
        let was_behind = std::mem::replace(&mut self.was_behind, is_behind);
        match self.expires {
            Some(time) => has_changed || now >= time,
            None if is_behind || was_behind => has_changed,
            None => has_changed && terminating(addresses, now).next().is_some(),
        }
    }

    /// The rules for the clients of external addresses.
    pub(super) fn plan(&mut self, around: &Surroundings<'_>, now: Instant) -> DetourRules {
        let index = around.index;
        let is_ready = |ip| index.endpoints_at(ip).any(|pod| pod.is_ready);
        let mut pods = Vec::from_iter(terminating(&around.outage.addresses, now));
        self.expires = pods.iter().filter_map(|(_, pod)| pod.caught_up).min();
        pods.retain(|(ip, _)| !around.outage.is_majority() && !is_ready(*ip));
        let mut behind = Vec::new();
        if !self.behind.is_empty() {
            let is_behind =
                |service: &&Frontend| service.ips.iter().any(|ip| self.behind.contains(ip));
            behind.extend(
                index
                    .services()
                    .filter(is_behind)
                    .map(|service| &service.key),
            );
        }
        let of_pods = pods.iter().flat_map(|(_, pod)| pod.listings.services());
        let mut plan = Plan {
            entries: index.some_entries(of_pods.chain(behind.iter().copied())),
            around,
            pods,
            avoided: BTreeSet::new(),
        };
        let rules = plan.external(&behind);
        self.avoided = plan.avoided;
        rules
    }
}

fn terminating(addresses: &Addresses, now: Instant) -> impl Iterator<Item = (IpAddr, &Record)> {
    let pods = addresses
        .iter()
        .filter(move |(_, pod)| pod.is_terminating(now));
    pods.take(MAX_RECORDS)
}

struct Plan<'a> {
    around: &'a Surroundings<'a>,
    entries: Entries<'a>,
    /// The terminating pods that no Service lists as ready.
    pods: Vec<(IpAddr, &'a Record)>,
    avoided: BTreeSet<IpAddr>,
}

impl Plan<'_> {
    fn external(&mut self, behind: &[&ObjectKey]) -> DetourRules {
        let Surroundings { me, index, outage } = self.around;
        let mut by_service =
            BTreeMap::from_iter(behind.iter().map(|key| (*key, Vec::<IpAddr>::new())));
        for (ip, pod) in &self.pods {
            for service in pod.listings.services() {
                by_service.entry(service).or_default().push(*ip);
            }
        }
        let mut rules = DetourRules::default();
        let mut room = MAX_TERMINATING_RULES;
        for (key, pods) in by_service {
            let entry = self.entries.get(key);
            let Some(entry) = entry.filter(|entry| may_redirect(entry.service)) else {
                continue;
            };
            let cost = entry.backends().count() + entry.service.source_ranges.len();
            for (front, port) in index.ports(entry.service) {
                let ip = front.address.ip();
                if front.protocol == Protocol::Tcp
                    && cost <= room
                    && let Some(detour) = detour(entry, front, port, outage)
                    && let Some(detour) = within_policy(detour, entry, *me)
                {
                    room -= cost;
                    self.avoided.extend(&pods);
                    rules.services.push(Detour {
                        source_ranges: entry.service.clients_of(ip),
                        ..detour
                    });
                }
            }
        }
        rules
    }
}

/// With the policy `Local`, only this node's pods may get its external clients.
fn within_policy(mut detour: Detour, entry: &Entry<'_>, me: NodeId) -> Option<Detour> {
    if entry.service.is_local() {
        let local = entry.backends().filter(|pod| pod.node == me);
        let local = BTreeSet::from_iter(local.map(|pod| pod.ip));
        detour.live.retain(|pod| local.contains(&pod.ip()));
        detour.is_local = true;
    }
    (!detour.live.is_empty()).then_some(detour)
}

/// A sticky session may stay with a terminating pod on purpose.
fn may_redirect(service: &Frontend) -> bool {
    service.avoids_silent_nodes() && !service.is_sticky
}
