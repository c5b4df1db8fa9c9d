//! The cache of Services, with counts of refusals and the timers for Events. Pure.

mod condition_events;
mod disputes;
pub(super) mod entry;
pub(super) mod swaps;

use std::collections::btree_map::Entry as Slot;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::reason::Reason;
use ferrolb_core::class::Installation;
use ferrolb_core::deadlines::Deadlines;
use ferrolb_core::key::ObjectKey;

use super::action::{Action, Notice};
use super::waiting::debounce::Debounce;
use crate::allocator::Allocator;
use crate::decide::{Context, PARTNER_WAIT, is_ours, list};
use crate::service::ServiceView;
use condition_events::{REMINDER, warnings};
use disputes::{Disputes, known_provider};
use entry::Entry;

#[derive(Debug)]
pub(super) struct Services {
    entries: BTreeMap<ObjectKey, Entry>,
    /// The number of reconciliations since the process began.
    pub(super) decisions: u64,
    refused: BTreeMap<Reason, usize>,
    /// Services whose addresses another controller writes too.
    pub(super) disputes: Disputes,
    /// Services of another class that have no address.
    unserved: Debounce,
    /// Services that wait for their sharing partners to follow an edit.
    pub(super) guests: Debounce,
    /// When the warnings about a Service are repeated.
    reminders: Deadlines<ObjectKey, Duration>,
    /// When a Service forgets a former address.
    pub(super) expiries: Deadlines<ObjectKey, Duration>,
}

/// How long a Service of another class has no address before an Event reports that this
/// controller does not serve it.
const UNSERVED: Duration = Duration::from_secs(60);

impl Default for Services {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            decisions: 0,
            refused: BTreeMap::new(),
            disputes: Disputes::default(),
            unserved: Debounce::new(UNSERVED),
            guests: Debounce::new(PARTNER_WAIT),
            reminders: Deadlines::default(),
            expiries: Deadlines::default(),
        }
    }
}

impl Services {
    /// The Services whose status has one of these addresses.
    pub(super) fn with_addresses(&self, ips: &BTreeSet<IpAddr>) -> Vec<ObjectKey> {
        if ips.is_empty() {
            return Vec::new();
        }
        let views = self.entries.values().map(|entry| &entry.view);
        views
            .filter(|view| view.status.iter().any(|ip| ips.contains(ip)))
            .map(|view| view.key.clone())
            .collect()
    }

    /// An empty cache that keeps the counter.
    pub(super) fn cleared(&self) -> Self {
        Self {
            decisions: self.decisions,
            ..Self::default()
        }
    }

    pub(super) fn get(&self, key: &ObjectKey) -> Option<&Entry> {
        self.entries.get(key)
    }

    pub(super) fn get_mut(&mut self, key: &ObjectKey) -> Option<&mut Entry> {
        self.entries.get_mut(key)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values()
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.entries.keys()
    }

    pub(super) fn in_namespace(&self, name: &str) -> Vec<ObjectKey> {
        let first = ObjectKey::new(name, "");
        let keys = self.entries.range(first..).map(|(key, _)| key);
        let keys = keys.take_while(|key| &*key.namespace == name);
        keys.cloned().collect()
    }

    /// All Services, the oldest first.
    pub(super) fn by_age(&self) -> Vec<&Entry> {
        let mut order: Vec<_> = self.iter().collect();
        order.sort_by_key(|entry| entry.view.seniority());
        order
    }

    /// The Services that are not among these.
    pub(super) fn missing_from(&self, listed: &BTreeSet<&ObjectKey>) -> BTreeSet<ObjectKey> {
        let missing = self.keys().filter(|key| !listed.contains(key));
        missing.cloned().collect()
    }

    /// Stores a version. Returns the Service if this version is the first to show its new
    /// addresses.
    pub(super) fn update(&mut self, view: ServiceView) -> Option<&Entry> {
        match self.entries.entry(view.key.clone()) {
            Slot::Vacant(slot) => {
                slot.insert(Entry::new(view));
                None
            }
            Slot::Occupied(slot) => {
                let entry = slot.into_mut();
                entry.update(view).then_some(&*entry)
            }
        }
    }

    pub(super) fn remove(&mut self, key: &ObjectKey) -> Option<Entry> {
        let entry = self.entries.remove(key)?;
        self.count_refusal(entry.refused_for(), None);
        self.disputes.end(key);
        self.unserved.end(key);
        self.guests.end(key);
        self.reminders.remove(key);
        self.expiries.remove(key);
        Some(entry)
    }

    /// Records that another client has replaced the addresses, and returns the Event if one is due.
    pub(super) fn overwritten(&mut self, view: &ServiceView, now: Duration) -> Option<Action> {
        let entry = self.entries.get(&view.key)?;
        let writer = view.status_writer.as_deref();
        let dispute = self.disputes.overwritten(&view.key, writer, now)?;
        let text = dispute.text(&list(&entry.view.status), &list(&view.status));
        Some(entry.notice(Notice::OtherProvider(text)))
    }

    /// Starts, continues or ends a Service's wait for its sharing partners. Returns whether the time is up.
    pub(super) fn time_guest(
        &mut self,
        key: &ObjectKey,
        allocator: &Allocator,
        now: Duration,
    ) -> bool {
        if allocator.guest_addresses(key).is_empty() {
            self.guests.end(key);
            return false;
        }
        self.guests.has_expired(key, &[], now)
    }

    /// Notes whether a Service waits for a controller of another class.
    pub(super) fn update_unserved(
        &mut self,
        view: &ServiceView,
        installation: &Installation,
        now: Duration,
    ) {
        let is_other_class = view.load_balancer && !is_ours(view, installation);
        if is_other_class && !view.has_ingress() && !view.deleting {
            self.unserved.has_expired(&view.key, &[], now);
        } else {
            self.unserved.end(&view.key);
        }
    }

    /// The Events for Services of another class that have waited too long for an address.
    pub(super) fn take_unserved(
        &mut self,
        now: Duration,
        installation: &Installation,
    ) -> Vec<Action> {
        let due = self.unserved.take_due(now).into_iter();
        let entries = due.filter_map(|key| self.entries.get(&key));
        let notice = |entry: &Entry| {
            entry.notice(Notice::OtherClass {
                requested: entry.view.class.clone(),
                served: installation.classes.name().map(str::to_owned),
            })
        };
        entries.map(notice).collect()
    }

    /// The Events for the conditions in a new version of a Service.
    pub(super) fn condition_events(
        &self,
        view: &ServiceView,
        installation: &Installation,
    ) -> Vec<Action> {
        let Some(entry) = self.get(&view.key).filter(|_| is_ours(view, installation)) else {
            return Vec::new();
        };
        let notices = condition_events::changed(&entry.view, view, entry.event_flags).into_iter();
        notices.map(|notice| entry.notice(notice)).collect()
    }

    /// Starts or stops repeating the warnings about a Service, and times its former addresses.
    pub(super) fn schedule(&mut self, key: &ObjectKey, context: &Context<'_>, now: Duration) {
        let entry = self
            .entries
            .get(key)
            .filter(|entry| is_ours(&entry.view, context.installation));
        let formers = entry.into_iter().flat_map(|entry| &entry.view.formers);
        let mut left = formers.map(|former| former.expiry() - context.time);
        if let Some(seconds) = left.find(|seconds| *seconds > 0) {
            self.expiries.set(
                key.clone(),
                now + Duration::from_secs(seconds.unsigned_abs()),
            );
        }
        let warning = entry.and_then(|entry| warnings(&entry.view, entry.event_flags).next());
        if warning.is_none() {
            self.reminders.remove(key);
        } else if !self.reminders.contains(key) {
            self.reminders.set(key.clone(), now + REMINDER);
        }
    }

    /// The warnings that are due again.
    pub(super) fn take_reminders(&mut self, now: Duration) -> Vec<Action> {
        let mut actions = Vec::new();
        for key in self.reminders.take_due(now) {
            if let Some(entry) = self.entries.get(&key) {
                let notices = warnings(&entry.view, entry.event_flags);
                actions.extend(notices.map(|notice| entry.notice(notice)));
                self.reminders.set(key, now + REMINDER);
            }
        }
        actions
    }

    /// Resets each Service's count of moves, so that a conflict may move the Service again.
    pub(super) fn reset_moves(&mut self) {
        self.entries.values_mut().for_each(|entry| entry.moves = 0);
    }

    pub(super) fn next_timeout(&self) -> Option<Duration> {
        let timeouts = [
            self.disputes.next_timeout(),
            self.unserved.next_timeout(),
            self.guests.next_timeout(),
            self.reminders.next_timeout(),
            self.expiries.next_timeout(),
        ];
        timeouts.into_iter().flatten().min()
    }

    /// Warns of other load balancers, and counts the Services that each has written. An
    /// installation that serves only its own class needs no warning.
    pub(super) fn other_providers(&self, installation: &Installation) -> Option<Action> {
        let mut counts: BTreeMap<&'static str, usize> = BTreeMap::new();
        let is_concerned =
            |entry: &&Entry| entry.view.has_ingress() && is_ours(&entry.view, installation);
        for entry in self.iter().filter(is_concerned) {
            let writer = entry.view.status_writer.as_deref();
            if let Some(provider) = writer.and_then(known_provider) {
                *counts.entry(provider).or_default() += 1;
            }
        }
        let warning = Action::NotifyOtherProviders(counts);
        installation.classes.includes_unset().then_some(warning)
    }

    /// Moves one Service from the count of its old refusal to the count of its new one.
    pub(super) fn count_refusal(&mut self, before: Option<Reason>, now: Option<Reason>) {
        if let Some(count) = before.and_then(|before| self.refused.get_mut(&before)) {
            *count = count.saturating_sub(1);
        }
        if let Some(now) = now {
            *self.refused.entry(now).or_default() += 1;
        }
    }

    /// How many Services are refused, by reason.
    pub(super) fn refused(&self) -> &BTreeMap<Reason, usize> {
        &self.refused
    }
}

#[cfg(test)]
mod tests {
    use super::Reason::{InvalidRequest, UnknownPool};
    use super::{Installation, Services};
    use crate::reconcile::Action;
    use crate::service::ServiceView;
    use crate::tests::{key, service};
    use ferrolb_core::class::Classes;

    fn services(names: &[&str]) -> Services {
        let mut services = Services::default();
        for (name, age) in names.iter().zip(0..) {
            let mut view = service(name);
            view.created = -age;
            services.update(view);
        }
        services
    }

    #[test]
    fn lists_by_age_by_namespace_and_by_what_is_missing() {
        let services = services(&["a", "other/b", "c"]);
        let by_age: Vec<_> = services.by_age().iter().map(|e| &e.view.key).collect();
        assert_eq!(by_age, [&key("c"), &key("other/b"), &key("a")]);
        assert_eq!(services.in_namespace("other"), [key("other/b")]);
        let (a, c) = (key("a"), key("c"));
        let missing = services.missing_from(&[&a, &c].into());
        assert_eq!(missing, [key("other/b")].into());
    }

    #[test]
    fn other_providers_are_reported_only_for_services_that_are_served_here() {
        let mut services = Services::default();
        for (name, class) in [("a", None), ("b", None), ("c", Some("other".to_owned()))] {
            services.update(ServiceView {
                class,
                // A host name.
                ingress_is_canonical: false,
                status_writer: Some("k3s".to_owned()),
                ..service(name)
            });
        }
        let expected = Action::NotifyOtherProviders([("K3s ServiceLB", 2)].into());
        assert_eq!(
            services.other_providers(&Installation::default()),
            Some(expected)
        );
        assert_eq!(
            services.other_providers(&Installation::new("lb", Classes::Only("other".into()))),
            None
        );
    }

    #[test]
    fn a_refusal_is_counted_under_its_last_reason() {
        let mut services = services(&["a"]);
        services.count_refusal(None, Some(UnknownPool));
        services.count_refusal(Some(UnknownPool), Some(InvalidRequest));
        assert_eq!(
            services.refused(),
            &[(UnknownPool, 0), (InvalidRequest, 1)].into()
        );
        services.count_refusal(Some(InvalidRequest), None);
        assert_eq!(services.refused()[&InvalidRequest], 0);
    }
}
