//! The speakers' reports, one per Service and node, and the resulting state of each address. Pure.

mod announced;
pub(super) mod bgp;
mod nodes;
mod orphans;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrolb_api::announcers;
use ferrolb_api::reason::Reason;
use ferrolb_api::report::ReportKind;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::change::Change;
use ferrolb_core::config::Protocols;
use ferrolb_core::ineligible::{Unannounced, UnannouncedReason};
use ferrolb_core::key::ObjectKey;

use super::action::BackgroundWrite;
use super::waiting::debounce::Debounce;
use crate::allocator::{Allocator, Role};
use crate::service::{ConditionStatus, ServiceView};
use bgp::{BgpReports, BgpState};
use nodes::Nodes;
use orphans::Orphans;

/// The status of the condition `Announced` with this reason. The status is `False` unless some node
/// claims to serve the addresses.
pub(super) fn status_of(reason: Reason) -> ConditionStatus {
    match reason {
        Reason::Announced | Reason::AnsweredByNode => ConditionStatus::True,
        Reason::NodeNotReady => ConditionStatus::Unknown,
        _ => ConditionStatus::False,
    }
}

/// What one speaker reports about one Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Announcement {
    /// `metadata.name` of the object; long, and in several maps.
    pub name: Arc<str>,
    pub uid: String,
    pub version: String,
    pub service: ObjectKey,
    /// The node; `None` while the object has no status yet.
    pub node: Option<String>,
    /// The interfaces on which the node answers; empty means all.
    pub interfaces: Vec<String>,
    /// The IPs for which the node answers, and the epoch of its claim on each.
    pub announces: BTreeMap<IpAddr, u64>,
    /// The IPs that another host uses or tests, and that host.
    pub conflicts: BTreeMap<IpAddr, ForeignHost>,
    /// The IPs that no node may announce, and why.
    pub unannounced: BTreeMap<IpAddr, Unannounced>,
}

impl Announcement {
    /// The node and its interfaces, for a message.
    fn location(&self) -> String {
        let node = self.node.as_deref().unwrap_or_default();
        match &self.interfaces[..] {
            [] => node.to_owned(),
            interfaces => format!("{node} ({})", interfaces.join(", ")),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Announcements {
    /// Whether the first list has arrived; until then, and without the CRD, a
    /// missing report means nothing.
    pub(super) listed: bool,
    /// No speaker pod has a report about its node, so no helper answers for a missing speaker.
    pub(super) lacks_speakers: bool,
    by_name: BTreeMap<Arc<str>, Announcement>,
    by_service: BTreeMap<ObjectKey, BTreeSet<Arc<str>>>,
    pub(super) orphans: Orphans,
    nodes: Nodes,
    failed: BTreeSet<String>,
    pub(super) debounce: Debounce,
    pub(super) bgp: BgpReports,
}

impl Announcements {
    /// Stores a change, and returns the affected Services.
    pub(super) fn apply(
        &mut self,
        kind: ReportKind,
        change: Change<Announcement, String>,
    ) -> BTreeSet<ObjectKey> {
        let with_id = |report: Announcement| Announcement {
            name: kind.id(&report.name).into(),
            ..report
        };
        match change.map(with_id) {
            Change::Apply(announcement) => self.insert(announcement),
            Change::Delete(name) => self.remove(&kind.id(&name)).into_iter().collect(),
            // A list replaces only the reports of its own kind.
            Change::Reset(all) => {
                let names: BTreeSet<&str> = all.iter().map(|report| &*report.name).collect();
                let known = self.by_name.keys().filter(|name| !names.contains(&***name));
                let known = known.filter(|id| ReportKind::split(id).0 == kind);
                let gone: Vec<Arc<str>> = known.cloned().collect();
                let mut keys: BTreeSet<_> =
                    gone.iter().filter_map(|name| self.remove(name)).collect();
                self.listed |= kind == ReportKind::L2Status;
                keys.extend(all.into_iter().flat_map(|report| self.insert(report)));
                keys
            }
        }
    }

    fn insert(&mut self, announcement: Announcement) -> BTreeSet<ObjectKey> {
        let mut keys: BTreeSet<_> = self.remove(&announcement.name).into_iter().collect();
        let name = announcement.name.clone();
        let service = announcement.service.clone();
        keys.insert(service.clone());
        let names = self.by_service.entry(service).or_default();
        names.insert(name.clone());
        self.by_name.insert(name, announcement);
        keys
    }

    fn remove(&mut self, name: &str) -> Option<ObjectKey> {
        self.orphans.set(name, false, Duration::ZERO);
        let key = self.by_name.remove(name)?.service;
        if let Some(names) = self.by_service.get_mut(&key) {
            names.remove(name);
            if names.is_empty() {
                self.by_service.remove(&key);
            }
        }
        Some(key)
    }

    /// Stores which Nodes are Ready, and returns the affected Services and exported addresses.
    pub(super) fn nodes_changed(
        &mut self,
        change: Change<(String, bool), String>,
    ) -> (BTreeSet<ObjectKey>, BTreeSet<IpAddr>) {
        let nodes = self.nodes.apply(change);
        if nodes.is_empty() {
            return Default::default();
        }
        let all = self.by_name.values();
        let on_these_nodes = all.filter(|report| {
            report
                .node
                .as_ref()
                .is_some_and(|node| nodes.contains(node))
        });
        let services = on_these_nodes
            .map(|report| report.service.clone())
            .collect();
        (services, self.bgp.addresses_of(&nodes))
    }

    /// Stores which nodes have failed, and returns the Services whose owner may be overruled.
    pub(super) fn failed_nodes_changed(&mut self, failed: BTreeSet<String>) -> BTreeSet<ObjectKey> {
        if std::mem::replace(&mut self.failed, failed) == self.failed {
            return BTreeSet::new();
        }
        let objections = self
            .by_name
            .values()
            .filter(|report| !report.unannounced.is_empty());
        objections.map(|report| report.service.clone()).collect()
    }

    /// The Services that have a report.
    pub(super) fn services(&self) -> impl Iterator<Item = &ObjectKey> {
        self.by_service.keys()
    }

    /// Another host that uses or tests an address of a Service, and the node that saw it, which
    /// exists and is Ready. While any node announces the address there is no conflict: a speaker
    /// that has just started may not know all others yet. `ferrolb-bgp` would take a speaker for
    /// another host, so its reports count only for an address that no speaker announces.
    pub(super) fn foreign_host(
        &self,
        view: &ServiceView,
        ip: IpAddr,
    ) -> Option<(ForeignHost, &str)> {
        let key = &view.key;
        if self.bgp.protocols(view, ip) == Protocols::Bgp {
            return self.bgp.foreign_host(ip, &self.nodes);
        }
        if self.owner(key, ip).is_some() {
            return None;
        }
        let mut all = self
            .reports_with_status(key)
            .filter(|report| self.is_ready(report));
        all.find_map(|report| Some((*report.conflicts.get(&ip)?, report.node.as_deref()?)))
    }

    /// Why no node announces an address. The report of a Ready node wins, because another reporter
    /// may be dead.
    fn unannounced(&self, key: &ObjectKey, ip: IpAddr) -> Option<&Unannounced> {
        let reports = self.reports_with_status(key);
        let reports = reports.filter_map(|report| Some((report, report.unannounced.get(&ip)?)));
        let best = reports.max_by_key(|(report, _)| (self.is_ready(report), &report.node));
        best.map(|(_, why)| why)
    }

    /// The node whose own address the Service has on purpose, if speakers report no other obstacle.
    fn answering_node(
        &self,
        view: &ServiceView,
        ip: IpAddr,
        allocator: &Allocator,
    ) -> Option<String> {
        let is_in_use = self.unannounced(&view.key, ip)?.reason == UnannouncedReason::AddressInUse;
        match allocator.reserved.role(ip, None)? {
            Role::Node(node) if is_in_use && allocator.offers(ip) => Some(node),
            _ => None,
        }
    }

    /// An address counts as announced if either protocol announces it, unless another host uses it.
    pub(super) fn state_of(
        &self,
        view: &ServiceView,
        ip: IpAddr,
        allocator: &Allocator,
    ) -> (Reason, String) {
        let (reason, on_lan) = self.state_on_lan(view, ip, allocator);
        let protocols = self.bgp.protocols(view, ip);
        let bgp = (protocols != Protocols::Layer2).then(|| self.bgp.state_of(ip, &self.nodes));
        let (reason, text) = match (bgp, protocols) {
            (None, _) => (reason, on_lan),
            _ if reason == Reason::AddressConflict => (reason, on_lan),
            (Some(BgpState::Exported(routes)), Protocols::Bgp) => (Reason::Announced, routes),
            (Some(BgpState::Missing(reason, why)), Protocols::Bgp) => (reason, why),
            (Some(BgpState::Missing(_, why)), _) => {
                (reason, format!("{on_lan}; not by BGP: {why}"))
            }
            (Some(BgpState::Exported(routes)), _) => (
                Reason::Announced,
                if status_of(reason) != ConditionStatus::False {
                    format!("{on_lan} and {routes}")
                } else {
                    format!("{routes}; not on layer 2: {on_lan}")
                },
            ),
        };
        // After a rollback to format 1 or 2, the controller reads the tenure from these words.
        let text = if status_of(reason) != ConditionStatus::False {
            format!("{ip} {text}")
        } else if view.is_established(ip) {
            format!("{ip} is no longer announced: {text}")
        } else {
            format!("{ip} is not announced: {text}")
        };
        (reason, text)
    }

    /// The state on layer 2, with the answering node or the cause.
    fn state_on_lan(
        &self,
        view: &ServiceView,
        ip: IpAddr,
        allocator: &Allocator,
    ) -> (Reason, String) {
        let by = |reason, place: String, is_ready| {
            if is_ready {
                (reason, format!("by {place}"))
            } else {
                (
                    Reason::NodeNotReady,
                    format!("by {place}, which is not Ready"),
                )
            }
        };
        let because =
            |why: &Unannounced| (why.reason.into(), format!("{why}. {}", why.next_step()));
        if let Some(owner) = self.owner(&view.key, ip) {
            // A failed owner cannot withdraw its report. The owner of a shared address may serve only the other Services.
            let has_failed = !self.is_ready(owner)
                || owner
                    .node
                    .as_ref()
                    .is_some_and(|node| self.failed.contains(node));
            let objection = self.unannounced(&view.key, ip).filter(|_| has_failed);
            return objection.or(owner.unannounced.get(&ip)).map_or_else(
                || by(Reason::Announced, owner.location(), self.is_ready(owner)),
                because,
            );
        }
        if let Some(node) = self.answering_node(view, ip, allocator) {
            let place = format!("the kernel of {node}");
            return by(Reason::AnsweredByNode, place, self.nodes.is_ready(&node));
        }
        if let Some((host, node)) = self.foreign_host(view, ip) {
            let mac = host.mac;
            let does = host.does();
            let text = format!(
                "another host ({mac}) {does}, seen by {node}. \
                 Remove the address from that host, or request another one; \
                 if it is a router with proxy ARP, turn that off or set --ignore-macs"
            );
            return (Reason::AddressConflict, text);
        }
        match self.unannounced(&view.key, ip) {
            Some(why) => because(why),
            None => (
                Reason::NotAnnounced,
                "no speaker reports it; check the speaker pods".to_owned(),
            ),
        }
    }

    /// Starts the timer of each report about a Service that applies to none of its addresses `ips`.
    pub(super) fn update_orphan_timer(&mut self, key: &ObjectKey, ips: &[IpAddr], now: Duration) {
        for name in self.by_service.get(key).into_iter().flatten() {
            let report = self.by_name.get(name);
            let current = report.is_some_and(|report| self.is_current(report, ips));
            self.orphans.set(name, !current, now);
        }
    }

    /// Whether a report still applies to any of these addresses. A dead node's report outlives the
    /// failover.
    fn is_current(&self, report: &Announcement, ips: &[IpAddr]) -> bool {
        ips.iter().any(|ip| {
            if report.conflicts.contains_key(ip) {
                return true;
            }
            match self.owner(&report.service, *ip) {
                Some(owner) => owner.name == report.name,
                None => report.unannounced.contains_key(ip),
            }
        })
    }

    /// Deletes outdated reports of nodes that are not Ready. Ready nodes are exempt, because a
    /// compromised node could otherwise have their reports deleted by claiming a higher epoch.
    pub(super) fn delete_orphans(&mut self, now: Duration) -> Vec<BackgroundWrite> {
        let mut deletions = Vec::new();
        for name in self.orphans.take_due(now) {
            let report = self.by_name.get(name.as_str());
            match report.filter(|report| !self.is_ready(report)) {
                Some(report) => deletions.push(BackgroundWrite::DeleteOrphan {
                    uid: report.uid.clone(),
                    version: report.version.clone(),
                    name,
                }),
                None => self.orphans.done(&name, now),
            }
        }
        deletions
    }

    pub(super) fn next_timeout(&self) -> Option<Duration> {
        let timeouts = [
            self.orphans.next_timeout(),
            self.debounce.next_timeout(),
            self.bgp.next_timeout(),
        ];
        timeouts.into_iter().flatten().min()
    }

    /// The report of the node that announces an address.
    fn owner(&self, key: &ObjectKey, ip: IpAddr) -> Option<&Announcement> {
        let claims = self.reports_with_status(key).filter_map(|report| {
            Some((report.node.as_deref()?, *report.announces.get(&ip)?, report))
        });
        announcers::owner(claims, |node| self.nodes.is_ready(node))
    }

    fn is_ready(&self, report: &Announcement) -> bool {
        let node = report.node.as_deref();
        node.is_some_and(|node| self.nodes.is_ready(node))
    }

    /// The reports about a Service that have a status.
    fn reports_with_status(&self, key: &ObjectKey) -> impl Iterator<Item = &Announcement> {
        let names = self.by_service.get(key).into_iter().flatten();
        let all = names.filter_map(|name| self.by_name.get(name));
        all.filter(|report| report.node.is_some())
    }
}
