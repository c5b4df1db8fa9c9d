//! The inputs of the reconciler: what watches and writes report. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_api::bgp_status::BgpWarning;
use ferrolb_api::history::AddressChange;
use ferrolb_api::report::ReportKind;
use ferrolb_core::change::Change;
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::selector::Labels;

use super::action::{Action, BackgroundWrite, ConfigState, Notice, StatusWrite, WriteOutcome};
use super::announcements::Announcement;
use super::announcements::bgp::BgpReport;
use super::pools::PoolObject;
use super::pools::cluster::{self, ClusterChange};
use super::role::List;
use super::{Gauges, Reconciler};
use crate::allocator::Source;
use crate::decide::{assigned, is_ours, unmet_request};
use crate::service::ServiceView;

impl Reconciler {
    /// The configuration was read, or has changed.
    pub fn config_changed(&mut self, state: ConfigState) {
        let applied = self.configuration.apply(state, self.role.leads());
        self.actions
            .extend(applied.rejected.map(Action::NotifyConfig));
        // Without the user's configuration, the cause that waiting Services name may have changed.
        let is_new = applied.is_new || !self.configuration.is_provided();
        if let Some(config) = self.configuration.active().filter(|_| is_new) {
            cluster::configure(
                &mut self.allocator,
                config,
                self.configuration.api_address(),
            );
            self.announcements.bgp.configure(config);
            if self.role.is_active() {
                self.reconcile_all();
            }
        }
        self.list_arrived(List::Configuration);
    }

    pub fn services_changed(&mut self, change: Change<ServiceView>) {
        match change {
            Change::Apply(view) => self.service_changed(view),
            Change::Delete(key) => self.service_deleted(&key),
            Change::Reset(mut views) => {
                // Delete the Services that the list lacks, also Services that only reserve addresses.
                let listed: BTreeSet<&ObjectKey> = views.iter().map(|view| &view.key).collect();
                let mut missing = self.services.missing_from(&listed);
                let gone = self.allocator.reserved.sources_where(
                    |source| matches!(source, Source::Service(key) if !listed.contains(key)),
                );
                missing.extend(gone.into_iter().filter_map(Source::service));
                missing.iter().for_each(|key| self.service_deleted(key));
                views.sort_by_key(ServiceView::precedence);
                views
                    .into_iter()
                    .for_each(|view| self.service_changed(view));
                self.list_arrived(List::Services);
            }
        }
    }

    fn service_changed(&mut self, mut view: ServiceView) {
        if let Some(known) = self.services.get(&view.key) {
            // Reuse the key's strings, which several maps share.
            view.key = known.view.key.clone();
        }
        let key = view.key.clone();
        let known = self.services.get(&key);
        if known.is_some_and(|entry| entry.is_newer_than(&view)) {
            return;
        }
        let replaced = known.is_some_and(|entry| entry.view.uid != view.uid);
        let overwritten = known.is_some_and(|entry| entry.is_overwritten_by(&view));
        // Reserve the addresses that the Service's fields name. Other Services may have to give them up.
        let installation = self.scope.context().installation;
        let mut assignees = self
            .allocator
            .reserve([cluster::of_service(&view, installation)]);
        assignees.remove(&key);
        let irrelevant = !view.is_relevant();
        if replaced || irrelevant {
            self.entry_deleted(&key);
        }
        assignees
            .iter()
            .for_each(|assignee| self.reconcile(assignee));
        if irrelevant {
            return;
        }
        if overwritten {
            let notice = self.services.overwritten(&view, self.now);
            self.actions.extend(notice);
        }
        if self.scope.record_deletion(&view) {
            self.allocator.announce_leaving(&key);
        }
        self.services
            .update_unserved(&view, self.scope.context().installation, self.now);
        // The conditions of Services that share an address by inheritance name each other.
        for heir in self.allocator.inherited_partners(&key) {
            self.deferred.set(&heir, true);
        }
        let events = self
            .services
            .condition_events(&view, self.scope.context().installation);
        let unmet = unmet_request(&view, self.scope.context().installation);
        let holders = self.allocator.set_request(&key, &unmet);
        let formers = Vec::from_iter(view.formers.iter().map(|former| former.ip));
        self.allocator.set_remembered(&key, &formers);
        self.note_addresses(&key, &view.status);
        // The Event about new addresses waits until the API server shows them.
        if let Some(entry) = self.services.update(view) {
            let view = &entry.view;
            let context = self.scope.context();
            let text = assigned(view, &view.status, &self.allocator, &context);
            self.actions.push(entry.notice(Notice::Assigned(text)));
        }
        self.actions.extend(events);
        self.reconcile(&key);
        self.reconcile_in_turn(&holders);
    }

    /// Notes for the history that a known Service of ours will show other addresses.
    fn note_addresses(&mut self, key: &ObjectKey, to: &[IpAddr]) {
        if let Some(known) = self.services.get(key).map(|entry| &entry.view)
            && known.status != to
            && is_ours(known, self.scope.context().installation)
        {
            let (from, to) = (known.status.clone(), to.to_vec());
            self.address_changes.push(AddressChange {
                service: key.to_string(),
                from,
                to,
            });
        }
    }

    fn service_deleted(&mut self, key: &ObjectKey) {
        let no_reservation = cluster::no_reservation(Source::Service(key.clone()));
        let assignees = self.allocator.reserve([no_reservation]);
        self.entry_deleted(key);
        assignees
            .iter()
            .for_each(|assignee| self.reconcile(assignee));
    }

    fn entry_deleted(&mut self, key: &ObjectKey) {
        self.note_addresses(key, &[]);
        self.scope.forget(key);
        if let Some(entry) = self.services.remove(key) {
            self.waits.set(&entry.turn(), BTreeSet::new());
            let holders = self.allocator.set_request(key, &[]);
            self.allocator.set_remembered(key, &[]);
            for heir in self.allocator.inherited_partners(key) {
                self.deferred.set(&heir, true);
            }
            self.allocator.retain(key, &[]);
            self.deferred.set(key, false);
            self.announcements.debounce.end(key);
            self.reconcile(key);
            self.reconcile_in_turn(&holders);
        }
    }

    pub fn namespaces_changed(&mut self, change: Change<(String, Labels), String>) {
        let is_list = matches!(change, Change::Reset(_));
        for name in self.scope.apply(change) {
            let labels = self.scope.context().namespaces.get(&name);
            self.allocator.label_namespace(&name, labels);
            self.reconcile_in_turn(&self.services.in_namespace(&name));
        }
        if is_list {
            self.list_arrived(List::Namespaces);
        }
    }

    /// Objects that use addresses themselves have changed.
    pub fn cluster_changed(&mut self, change: ClusterChange) {
        let list = match change {
            ClusterChange::Nodes(Change::Reset(_)) => Some(List::Nodes),
            ClusterChange::Endpoints(Change::Reset(_)) => Some(List::Endpoints),
            _ => None,
        };
        let mut keys = match &change {
            ClusterChange::Nodes(nodes) => {
                let ready = nodes.clone().map(|node| (node.name, node.ready));
                let (mut keys, ips) = self.announcements.nodes_changed(ready);
                keys.extend(self.services.with_addresses(&ips));
                keys
            }
            _ => BTreeSet::new(),
        };
        let reserved = cluster::reserved(change, &self.allocator);
        keys.extend(self.allocator.reserve(reserved));
        keys.iter().for_each(|key| self.reconcile(key));
        if let Some(list) = list {
            self.list_arrived(list);
        }
    }

    /// The reports of speakers have changed.
    pub fn announcements_changed(
        &mut self,
        kind: ReportKind,
        change: Change<Announcement, String>,
    ) {
        let is_list = matches!(change, Change::Reset(_));
        let mut keys = self.announcements.apply(kind, change);
        if is_list {
            // A Service without a report is unannounced.
            keys.extend(self.services.keys().cloned());
        }
        keys.iter().for_each(|key| self.reconcile(key));
    }

    /// These nodes have failed, although their Nodes may still be Ready.
    pub fn failed_nodes_changed(&mut self, failed: BTreeSet<NodeName>) {
        let keys = self.announcements.failed_nodes_changed(failed);
        keys.iter().for_each(|key| self.reconcile(key));
    }

    /// The number of speaker pods that report has changed.
    pub fn speakers_changed(&mut self, count: usize) {
        if self.announcements.lacks_speakers != (count == 0) {
            self.announcements.lacks_speakers = count == 0;
            let keys: Vec<_> = self.services.keys().cloned().collect();
            keys.iter().for_each(|key| self.reconcile(key));
        }
    }

    /// The reports of `ferrolb-bgp` have changed.
    pub fn bgp_changed(&mut self, change: Change<BgpReport, String>) {
        let ips = self.announcements.bgp.apply(change, self.now);
        for (node, warning) in std::mem::take(&mut self.announcements.bgp.new_warnings) {
            let Some((reason, message, next_step)) = warning.texts() else {
                continue;
            };
            let note = format!("{message} {next_step}");
            self.actions.push(match warning {
                BgpWarning::PoolInSubnet { pool, .. } => self.pools.notice(pool, reason, note),
                _ => Action::NotifyNode { node, reason, note },
            });
        }
        for key in self.services.with_addresses(&ips) {
            self.reconcile(&key);
        }
    }

    /// `IPAddressPool`s of our namespace have changed; an empty list without the CRD.
    pub fn pools_changed(&mut self, change: Change<PoolObject, String>) {
        self.pools.apply(change);
    }

    /// A status write has ended.
    pub fn written(&mut self, write: &StatusWrite, outcome: WriteOutcome) {
        let entry = self.services.get_mut(&write.key);
        let Some(entry) = entry.filter(|entry| entry.view.uid == write.uid) else {
            return;
        };
        entry.write_ended();
        match outcome {
            WriteOutcome::Done(view) => {
                entry.write_succeeded();
                self.service_changed(*view);
                // `service_changed` ignores the view if the watch has already delivered a newer version.
                self.reconcile(&write.key);
            }
            WriteOutcome::Outdated if entry.view.version != write.version => {
                self.reconcile(&write.key)
            }
            WriteOutcome::Outdated | WriteOutcome::Failed => {
                let failures = entry.write_failed();
                let key = write.key.clone();
                self.actions.push(Action::Retry { key, failures });
            }
        }
    }

    /// A background write succeeded or failed.
    pub fn background_ended(&mut self, write: &BackgroundWrite, done: bool) {
        match write {
            BackgroundWrite::PoolStatus { name, uid, counts } => {
                let written = done.then_some((uid.as_str(), *counts));
                self.pools.write_ended(name, written, self.now);
            }
            BackgroundWrite::DeleteOrphan { name, .. } => {
                self.announcements.orphans.done(name, self.now);
            }
        }
    }

    /// Numbers for the metrics. `shown` is the allocator's revision that the metrics show now.
    #[must_use]
    pub fn gauges(&self, shown: Option<u64>) -> Gauges<'_> {
        let revision = self.allocator.revision();
        let changed = shown != Some(revision);
        Gauges {
            waiting: self.waits.len(),
            refused: self.services.refused(),
            usage: changed.then(|| self.allocator.usage().collect()),
            revision,
            decisions: self.services.decisions,
        }
    }
}
