//! What the reconciler keeps of one Service. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_api::reason::Reason;
use ferrolb_api::tenure::Tenure;
use ferrolb_core::announcement::ForeignHost;

use super::condition_events::EventFlags;
use crate::allocator::Allocator;
use crate::decide::{ConditionChange, Decision, Refusal, ReleaseReason, Released, forget_all};
use crate::reconcile::action::{Action, Notice, PoolAnnotation, ServiceNotice, StatusWrite};
use crate::reconcile::waiting::waits::Turn;
use crate::service::{ConditionStatus, ServiceView};

/// One Service of type `LoadBalancer`, or one whose status still has addresses.
#[derive(Debug)]
pub(in crate::reconcile) struct Entry {
    pub(in crate::reconcile) view: ServiceView,
    /// A status write is in flight. The next decision waits for the result.
    writing: bool,
    /// Addresses in writes with an unknown result, which stay reserved for this Service. The next
    /// resource version shows whether a write succeeded.
    unconfirmed: Vec<IpAddr>,
    /// Written addresses that no resource version has shown yet. The Event `IPAllocated` waits for
    /// that version.
    pending: Vec<IpAddr>,
    /// The addresses that were decided upon and written last.
    written: Option<Vec<IpAddr>>,
    /// Failed writes in a row.
    failures: u32,
    /// How often a conflict has taken an address away under the present configuration.
    pub(in crate::reconcile) moves: u8,
    /// Whether no write of this leader has succeeded yet. What an earlier controller left is corrected
    /// only then, so that two controllers never answer each other without end.
    is_unwritten: bool,
    /// The causes in the latest Events, to avoid repeats.
    refused: Option<Refusal>,
    released: Vec<Released>,
    conflicts: BTreeMap<IpAddr, ForeignHost>,
    pub(in crate::reconcile) event_flags: EventFlags,
}

/// What the status of a Service should be, and what to report.
#[derive(Debug)]
pub(in crate::reconcile) struct Desired {
    pub(in crate::reconcile) decision: Decision,
    pub(in crate::reconcile) announced: ConditionChange,
    pub(in crate::reconcile) pool: PoolAnnotation,
    pub(in crate::reconcile) tenures: Vec<(IpAddr, Tenure)>,
    /// A BGP advertisement selects an address.
    pub(in crate::reconcile) is_routed: bool,
    /// The addresses that the user requests and another host uses or tests, with that host.
    pub(in crate::reconcile) conflicts: BTreeMap<IpAddr, ForeignHost>,
}

impl Entry {
    pub(in crate::reconcile) fn new(view: ServiceView) -> Self {
        Self {
            view,
            writing: false,
            unconfirmed: Vec::new(),
            pending: Vec::new(),
            written: None,
            failures: 0,
            moves: 0,
            is_unwritten: true,
            refused: None,
            released: Vec::new(),
            conflicts: BTreeMap::new(),
            event_flags: EventFlags::default(),
        }
    }

    /// Stores a newer version. Returns true for the first version that shows the pending addresses.
    pub(in crate::reconcile) fn update(&mut self, view: ServiceView) -> bool {
        if self.view.version != view.version {
            self.unconfirmed.clear();
        }
        self.view = view;
        let shown = self.pending.iter().all(|ip| self.view.status.contains(ip));
        shown && !std::mem::take(&mut self.pending).is_empty()
    }

    /// Whether another client has replaced the addresses that were written.
    pub(in crate::reconcile) fn is_overwritten_by(&self, view: &ServiceView) -> bool {
        let was_shown = self.written.as_ref() == Some(&self.view.status);
        was_shown && self.view.uid == view.uid && self.view.status != view.status
    }

    /// Whether `view` is an older version of the same Service. The answer to a
    /// write may overtake the watch, which must not undo it.
    pub(in crate::reconcile) fn is_newer_than(&self, view: &ServiceView) -> bool {
        let versions = self.view.version_number().zip(view.version_number());
        self.view.uid == view.uid && versions.is_some_and(|(known, other)| known > other)
    }

    pub(in crate::reconcile) fn turn(&self) -> Turn {
        (
            self.view.precedence(),
            self.view.created,
            self.view.key.clone(),
        )
    }

    /// Whether the status is that of a Service that waits for its sharing partners.
    pub(in crate::reconcile) fn may_be_guest(&self) -> bool {
        let reason = self.view.allocated.as_ref().and_then(|shown| shown.reason);
        self.view.terms.is_some() && reason == Some(Reason::RequestedAddressUnavailable)
    }

    /// Whether the last decision gives an address up to begin a swap.
    pub(in crate::reconcile) fn is_making_way(&self) -> bool {
        self.released
            .iter()
            .any(|released| released.why == ReleaseReason::Swap)
    }

    /// Whether no status write is in flight.
    pub(in crate::reconcile) fn is_idle(&self) -> bool {
        !self.writing
    }

    /// The addresses that the status shows or may show.
    pub(in crate::reconcile) fn addresses(&self) -> Vec<IpAddr> {
        [&self.view.status[..], &self.unconfirmed].concat()
    }

    /// Addresses that the status may show after a write with an unknown outcome.
    pub(in crate::reconcile) fn unconfirmed(&self) -> &[IpAddr] {
        &self.unconfirmed
    }

    /// Notes that the write in flight has ended.
    pub(in crate::reconcile) fn write_ended(&mut self) {
        self.writing = false;
    }

    /// Records a successful write.
    pub(in crate::reconcile) fn write_succeeded(&mut self) {
        self.failures = 0;
        self.is_unwritten = false;
    }

    /// Records a failed write, and returns the number of consecutive failures.
    pub(in crate::reconcile) fn write_failed(&mut self) -> u32 {
        self.failures = self.failures.saturating_add(1);
        self.failures
    }

    /// Returns the status write and the new Events, and whether the write was deferred. A write
    /// that is not urgent is deferred unless `is_writer_idle`.
    pub(in crate::reconcile) fn apply(
        &mut self,
        desired: Desired,
        is_writer_idle: bool,
    ) -> (Vec<Action>, bool) {
        let mut actions = self.notices(&desired);
        let Desired {
            decision,
            announced,
            pool,
            conflicts,
            tenures,
            is_routed,
        } = desired;
        self.event_flags = EventFlags {
            has_caveat: decision.caveats.needs_warning,
            is_routed,
        };
        let tenures = self.tenure_changes(&tenures);
        let urgent = self.is_urgent(&decision);
        let changes = decision.changes_status()
            || announced != ConditionChange::Keep
            || !tenures.is_empty()
            || (self.is_unwritten && pool != PoolAnnotation::Keep);
        // Count a conflict as a move only once, and remember what the Events have said.
        let is_move =
            |released: &Released| released.why.is_conflict() && !self.released.contains(released);
        self.moves = self
            .moves
            .saturating_add(decision.released.iter().any(is_move).into());
        self.released = decision.released;
        self.refused = decision.refusal;
        self.conflicts = conflicts;
        if changes && (urgent || is_writer_idle) {
            if decision.write.is_some() {
                self.written.clone_from(&decision.write);
            }
            let write = StatusWrite {
                formers: decision.formers,
                ..self.write(decision.write, decision.condition, announced, tenures, pool)
            };
            actions.push(Action::Write(write));
        }
        (actions, changes && !urgent && !is_writer_idle)
    }

    /// Removes FerroLB's conditions from a Service of a class that FerroLB does not serve.
    pub(in crate::reconcile) fn abandon(&mut self, allocator: &Allocator) -> Vec<Action> {
        // Conditions belong to another installation if they appear later, or if no address is in our pools.
        self.is_unwritten &= self.view.has_condition();
        let is_foreign = |ip: &IpAddr| allocator.pool_of(*ip).is_none();
        let addresses = &self.view.status;
        if !self.is_unwritten || (!addresses.is_empty() && addresses.iter().all(is_foreign)) {
            return Vec::new();
        }
        let write = self.write(
            None,
            ConditionChange::Remove,
            ConditionChange::Remove,
            self.tenure_changes(&[]),
            PoolAnnotation::Keep,
        );
        let formers = forget_all(&self.view);
        vec![
            Action::Write(StatusWrite { formers, ..write }),
            self.notice(Notice::Abandoned),
        ]
    }

    /// The records to set, and with `None` the records to remove.
    fn tenure_changes(&self, desired: &[(IpAddr, Tenure)]) -> BTreeMap<IpAddr, Option<Tenure>> {
        let recorded = &self.view.tenures;
        let old = recorded.iter().filter(|record| !desired.contains(record));
        let new = desired.iter().filter(|record| !recorded.contains(record));
        let mut changes: BTreeMap<_, _> = old.map(|(ip, _)| (*ip, None)).collect();
        changes.extend(new.map(|(ip, tenure)| (*ip, Some(*tenure))));
        changes
    }

    /// A write is urgent if it changes addresses, or flips or removes the condition `Allocated`.
    fn is_urgent(&self, decision: &Decision) -> bool {
        let observed = self
            .view
            .allocated
            .as_ref()
            .map(|condition| condition.status);
        let before = observed.unwrap_or(ConditionStatus::True);
        let flips_condition = match &decision.condition {
            ConditionChange::Keep => false,
            ConditionChange::Remove => true,
            ConditionChange::Set(condition) => condition.status != before,
        };
        flips_condition || decision.write.is_some()
    }

    /// The Events for releases, refusals and conflicts that are new since the last decision.
    fn notices(&self, desired: &Desired) -> Vec<Action> {
        let decision = &desired.decision;
        let released = decision.released.iter();
        let released = released.filter(|released| !self.released.contains(released));
        let released = released.map(|released| Notice::Released(released.clone()));
        let refusal = decision.refusal.iter();
        let refusal = refusal.filter(|_| self.refused != decision.refusal);
        let refusal = refusal.map(|refusal| Notice::Refused(refusal.clone()));
        let conflicts = desired.conflicts.iter();
        let conflicts = conflicts.filter(|(ip, host)| self.conflicts.get(*ip) != Some(*host));
        let conflicts = conflicts.map(|(ip, host)| Notice::Conflict {
            ip: *ip,
            host: *host,
        });
        let notices = released.chain(refusal).chain(conflicts);
        notices.map(|notice| self.notice(notice)).collect()
    }

    /// The reason of the present refusal.
    pub(in crate::reconcile) fn refused_for(&self) -> Option<Reason> {
        self.refused.as_ref().map(Refusal::reason)
    }

    pub(in crate::reconcile) fn refusal(&self) -> Option<&Refusal> {
        self.refused.as_ref()
    }

    /// Builds a status write, and records it as in flight.
    fn write(
        &mut self,
        addresses: Option<Vec<IpAddr>>,
        allocated: ConditionChange,
        announced: ConditionChange,
        tenures: BTreeMap<IpAddr, Option<Tenure>>,
        pool: PoolAnnotation,
    ) -> StatusWrite {
        self.writing = true;
        let ips = addresses.as_deref().unwrap_or_default();
        self.unconfirmed.extend(ips);
        let new = ips.iter().filter(|ip| !self.view.status.contains(ip));
        self.pending = new.copied().collect();
        StatusWrite {
            key: self.view.key.clone(),
            uid: self.view.uid.clone(),
            version: self.view.version.clone(),
            addresses,
            allocated,
            observed_allocated: self.view.allocated.clone(),
            announced,
            observed_announced: self.view.announced.clone(),
            tenures,
            formers: BTreeMap::new(),
            pool,
        }
    }

    /// An Event about the Service.
    pub(in crate::reconcile) fn notice(&self, notice: Notice) -> Action {
        Action::NotifyService(ServiceNotice {
            key: self.view.key.clone(),
            uid: self.view.uid.clone(),
            notice,
        })
    }
}
