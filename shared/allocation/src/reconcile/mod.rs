//! The controller's state machine: changes of Services, configuration, Nodes and
//! reports of speakers come in; status writes and Events go out. Pure: time is
//! passed in, no client, no await.
//!
//! The reconciler assigns addresses only as leader, with a valid configuration, and with lists of
//! Services, Nodes and endpoints from its own term. First it claims every address that a status shows.
//! An address becomes free only when the API server confirms that no status shows the address.
//!
//! Addresses are written at once. A condition of which only the text changes, or
//! which reports the announcing node, is deferred until the writer is idle, and
//! decided only then, on what is known by then.

mod action;
mod announcements;
mod configuration;
pub mod effect;
mod inputs;
mod pools;
mod role;
mod scope;
mod services;
mod state;
#[cfg(test)]
mod tests;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ferrolb_api::history::AddressChange;
use ferrolb_api::reason::Reason;
use ferrolb_core::class::Installation;
use ferrolb_core::key::ObjectKey;

use crate::allocator::{Allocator, Usage};
use crate::decide::homes::{self, Wish};
use crate::decide::{Context, decide, is_ours, replay, without_configuration};
use crate::service::Precedence;
use announcements::Announcements;
use configuration::Configuration;
use pools::quarantine::Quarantine;
use pools::{Pools, cluster};
use role::{List, Role};
use scope::Scope;
use services::Services;
use services::swaps::Swaps;
use waiting::deferred::Deferred;
use waiting::waits::{Pass, Waits};

pub use action::{
    Action, BackgroundWrite, ConfigState, InvalidConfig, Notice, PoolAnnotation, PoolNotice,
    ServiceNotice, StatusWrite, WriteOutcome,
};
pub use announcements::Announcement;
pub use announcements::bgp::BgpReport;
pub use configuration::ApiAddress;
pub use pools::PoolObject;
pub use pools::cluster::{ClusterChange, EndpointsView, NodeView, ServiceCidrView};

/// The state of one controller.
#[derive(Debug, Default)]
pub struct Reconciler {
    role: Role,
    scope: Scope,
    configuration: Configuration,
    allocator: Allocator,
    services: Services,
    /// Services that wait for something to become available.
    waits: Waits,
    announcements: Announcements,
    quarantine: Quarantine,
    pools: Pools,
    deferred: Deferred,
    /// Time since the process began, as of the last [`Reconciler::tick`].
    now: Duration,
    actions: Vec<Action>,
    /// The changes that the API server has shown since the caller last took them.
    pub address_changes: Vec<AddressChange>,
}

/// Numbers for the metrics. A follower has no Services.
#[derive(Debug)]
pub struct Gauges<'a> {
    /// Services that wait for something to become available.
    pub waiting: usize,
    /// Services whose address request is not met, by reason.
    pub refused: &'a BTreeMap<Reason, usize>,
    /// The usage of each pool and family; `None` if unchanged since the caller's revision.
    pub usage: Option<Vec<(&'a str, Usage)>>,
    pub revision: u64,
    /// How often a Service was looked at since the process began.
    pub decisions: u64,
}

impl Reconciler {
    /// A follower that serves the Services of this installation.
    #[must_use]
    pub fn new(installation: Installation, api_address: Option<ApiAddress>) -> Self {
        Self {
            configuration: Configuration::new(api_address),
            scope: Scope::new(installation),
            ..Self::default()
        }
    }

    /// Becomes the leader, or stops assigning at once. Either way the Services are
    /// forgotten: a view from before may lack what the last leader wrote, so
    /// complete new lists must come first.
    pub fn set_leading(&mut self, leads: bool) {
        *self = Self {
            role: Role::new(leads),
            scope: self.scope.take(),
            configuration: std::mem::take(&mut self.configuration),
            services: self.services.cleared(),
            now: self.now,
            ..Self::default()
        };
    }

    /// Sets the time of day, in seconds since 1970, which dates the records in the cluster.
    pub fn set_time(&mut self, time: i64) {
        self.scope.time = time;
    }

    /// Sets the time since the process began, and does what is due. To be called
    /// before the inputs of that time.
    pub fn tick(&mut self, now: Duration) {
        self.now = now;
        self.allocator.tick(now);
        self.quarantine.end_due(&mut self.allocator, now);
        let mut due = self.announcements.debounce.take_due(now);
        due.extend(self.services.disputes.take_due(now));
        due.extend(self.services.guests.take_due(now));
        due.extend(self.services.expiries.take_due(now));
        due.extend(
            self.services
                .with_addresses(&self.announcements.bgp.expire(now)),
        );
        due.iter().for_each(|key| self.reconcile(key));
        let unserved = self
            .services
            .take_unserved(now, self.scope.context().installation);
        self.actions.extend(unserved);
        self.actions.extend(self.services.take_reminders(now));
        if self.role.is_active() {
            let writes = self.announcements.delete_orphans(now).into_iter();
            self.actions.extend(writes.map(Action::Background));
        }
    }

    /// When [`Reconciler::tick`] is to be called even without any input.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Duration> {
        let timeouts = [
            self.quarantine.next_timeout(),
            self.announcements.next_timeout(),
            self.pools.next_timeout(),
            self.services.next_timeout(),
        ];
        timeouts.into_iter().flatten().min()
    }

    /// Reconciles the Services that wait for something that has become available.
    /// To be called when there is no other input.
    pub fn settle(&mut self) {
        loop {
            let openings = self.allocator.take_openings();
            if openings.is_empty() {
                break;
            }
            let mut pass = Pass::new(openings, &self.waits);
            while let Some(key) = pass.next(&self.waits, &mut self.allocator) {
                self.reconcile(&key);
            }
        }
        if self.role.is_active() {
            for key in self.allocator.groups.take_changed() {
                self.deferred.set(&key, true);
            }
            for (mac, ips) in self.quarantine.take_proxies() {
                let warning = self.pools.proxy_arp_warning(&mac, &ips, &self.allocator);
                self.actions.push(warning);
            }
            let actions = self.pools.report(&mut self.allocator, self.now);
            self.actions.extend(actions);
        }
    }

    /// Reconciles the next Service of which only the text of a condition is to be
    /// written; false if there is none. To be called only while the writer is idle.
    pub fn reconcile_deferred(&mut self) -> bool {
        let key = self.deferred.next();
        if let Some(key) = &key {
            self.reconcile_one(key, true);
        }
        key.is_some()
    }

    /// Takes the pending actions, in order.
    pub fn take_actions(&mut self) -> Vec<Action> {
        std::mem::take(&mut self.actions)
    }

    /// Whether every list that the present role needs has arrived.
    #[must_use]
    pub fn is_listed(&self) -> bool {
        self.role.is_listed()
    }

    /// Whether there is an active configuration.
    #[must_use]
    pub fn is_configured(&self) -> bool {
        self.configuration.is_provided()
    }

    /// Records a first list, and starts assigning once all lists have arrived.
    fn list_arrived(&mut self, list: List) {
        self.role.list_arrived(list);
        let Some(config) = self.configuration.active() else {
            // Pending Services get the reason `NoConfiguration`.
            let keys: Vec<_> = self.services.keys().cloned().collect();
            keys.iter().for_each(|key| self.reconcile(key));
            return;
        };
        if !self.role.activate() {
            return;
        }
        cluster::configure(
            &mut self.allocator,
            config,
            self.configuration.api_address(),
        );
        self.announcements.bgp.configure(config);
        self.reconcile_all();
        let others = self
            .services
            .other_providers(self.scope.context().installation);
        self.actions.extend(others);
        // Start the timers of the reports whose Service is gone.
        let reported: Vec<_> = self.announcements.services().cloned().collect();
        let orphaned = reported
            .iter()
            .filter(|key| self.services.get(key).is_none());
        let orphaned: Vec<_> = orphaned.collect();
        orphaned.into_iter().for_each(|key| self.reconcile(key));
    }

    /// First claims every address that a status shows, then chooses.
    fn reconcile_all(&mut self) {
        self.services.reset_moves();
        let mut order = self.services.by_age();
        // A guest of the last leader must not displace the partners that nobody has edited.
        order.sort_by_key(|entry| entry.may_be_guest());
        for entry in &order {
            replay(&entry.view, entry.unconfirmed(), &mut self.allocator);
        }
        // Displaced Services are placed together, so that none takes an address to which another has a stronger claim.
        for wish in Wish::ALL {
            for entry in order
                .iter()
                .filter(|entry| self.configuration.missing(&entry.view.key).is_none())
            {
                homes::claim(
                    &entry.view,
                    &[wish],
                    &self.scope.context(),
                    &mut self.allocator,
                );
            }
        }
        let keys: Vec<_> = order.iter().map(|entry| entry.view.key.clone()).collect();
        self.reconcile_in_turn(&keys);
    }

    /// Decides about several Services, requests first.
    fn reconcile_in_turn(&mut self, keys: &[ObjectKey]) {
        let entries = keys.iter().filter_map(|key| self.services.get(key));
        let turns: BTreeSet<_> = entries.map(|entry| entry.turn()).collect();
        turns.iter().for_each(|(.., key)| self.reconcile(key));
    }

    /// Offers released addresses to the Services that request them.
    fn serve_requests(&mut self) {
        loop {
            let openings = self.allocator.take_address_openings();
            if openings.is_empty() {
                break;
            }
            let mut pass = Pass::new(openings, &self.waits);
            while let Some(key) = pass.next(&self.waits, &mut self.allocator) {
                self.reconcile_one(&key, false);
            }
        }
    }

    /// Claims what a Service asks for while its write is in flight, so that the Service does not lose its
    /// turn. The decision after that write puts the addresses into the status.
    fn claim_ahead(&mut self, key: &ObjectKey) {
        let Some(entry) = self.services.get(key).filter(|entry| !entry.is_idle()) else {
            return;
        };
        let asks = match entry.view.precedence() {
            Precedence::Address => true,
            Precedence::HintedAddress | Precedence::Pool => {
                self.allocator.addresses_of(key).is_empty()
            }
            Precedence::Automatic => false,
        };
        if asks && self.configuration.missing(key).is_none() {
            let decision = decide(&entry.view, &self.scope.context(), &mut self.allocator);
            self.waits.set(&entry.turn(), decision.waits);
        }
    }

    /// Decides about a Service. To be called for a failed write too, after its pause.
    pub fn reconcile(&mut self, key: &ObjectKey) {
        if !self.role.is_ready() {
            return;
        }
        self.serve_requests();
        // Quarantine the addresses that a foreign host uses, and move the Services that share them.
        if let Some(entry) = self.services.get(key) {
            let conflicts = self.announcements.movable_conflicts(&entry.view);
            let mut assignees = self
                .quarantine
                .add(conflicts, &mut self.allocator, self.now);
            assignees.remove(key);
            assignees
                .iter()
                .for_each(|other| self.reconcile_one(other, false));
        }
        self.reconcile_one(key, false);
    }

    /// Decides about a Service. Writes that are not urgent need `is_writer_idle`.
    fn reconcile_one(&mut self, key: &ObjectKey, is_writer_idle: bool) {
        self.services.decisions += 1;
        self.claim_ahead(key);
        let is_overdue = self.services.time_guest(key, &self.allocator, self.now);
        let swaps = Swaps::new(&self.services, &self.allocator, self.scope.context());
        let vacated = swaps.to_vacate(key).unwrap_or_default();
        let dispute = self.services.disputes.paused(key, self.now).cloned();
        if let Some(entry) = self.services.get_mut(key).filter(|entry| entry.is_idle()) {
            let context = Context {
                moves: entry.moves,
                is_overdue,
                vacated: &vacated,
                ..self.scope.context()
            };
            let is_other_class =
                entry.view.load_balancer && !is_ours(&entry.view, context.installation);
            // Decide the addresses, and release each address that no status shows or is about to show.
            let missing = self.configuration.missing(key);
            let mut decision = match missing {
                Some(why) => without_configuration(&entry.view, context.installation, why),
                None => decide(&entry.view, &context, &mut self.allocator),
            };
            let gained = decision.write.as_deref().unwrap_or_default();
            let keep = [&entry.addresses(), gained, &decision.suspended].concat();
            self.allocator.retain(key, &keep);
            self.waits.set(&entry.turn(), decision.waits.clone());
            if let Some(dispute) = dispute.filter(|_| decision.write.is_some()) {
                decision = dispute.postpone(decision, &entry.view);
            }
            // Complete the status, and turn it into a write and Events.
            let desired = self.announcements.desired(
                &entry.view,
                context.installation,
                decision,
                missing,
                &self.allocator,
                self.now,
            );
            let before = entry.refused_for();
            let (actions, deferred) = entry.apply(desired, is_writer_idle);
            let after = entry.refused_for();
            if is_other_class {
                self.actions.extend(entry.abandon(&self.allocator));
            }
            self.services.count_refusal(before, after);
            self.services.schedule(key, &context, self.now);
            self.actions.extend(actions);
            self.deferred.set(key, deferred);
        }
        self.services.time_guest(key, &self.allocator, self.now);
        let entry = self.services.get(key);
        let addresses = entry.map(|entry| entry.addresses()).unwrap_or_default();
        self.announcements
            .update_orphan_timer(key, &addresses, self.now);
    }
}
