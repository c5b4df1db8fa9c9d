//! Totals and timers over all IPs. They are updated when one IP changes, so that no step has to
//! visit every IP.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::deadlines::Deadlines;

use super::Timing;
use super::ip_state::{IpState, Published};

/// Derived from the states of the IPs.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// The next timer of each IP's state machine.
    timeouts: Deadlines<IpAddr, Instant>,
    /// IPs to step again at once, because our own claim decides whether they need an owner.
    rechecks: Deadlines<IpAddr, Instant>,
    /// The number of IPs that we claim.
    pub(super) owned: usize,
    /// The number of IPs that we probe.
    pub(super) probing: usize,
    /// How often we have stepped an IP.
    pub(super) decisions: u64,
    /// The IPs whose published state has changed.
    pub(super) changed: BTreeSet<IpAddr>,
}

/// The part of an IP's state that the index counts.
pub(super) struct Snapshot {
    is_probing: bool,
    published: Published,
}

impl Snapshot {
    pub(super) fn of(state: &IpState) -> Self {
        Self {
            is_probing: state.is_probing() && !state.answers(),
            published: state.published(),
        }
    }
}

impl Index {
    /// Records that an IP has changed from `before` to `state`.
    pub(super) fn update(
        &mut self,
        ip: IpAddr,
        before: &Snapshot,
        state: &IpState,
        timing: &Timing,
        now: Instant,
    ) {
        let after = Snapshot::of(state);
        match state.timeout(timing) {
            Some(at) => self.timeouts.set(ip, at),
            None => self.timeouts.remove(&ip),
        }
        self.probing += usize::from(after.is_probing);
        self.probing -= usize::from(before.is_probing);
        if after.published == before.published {
            return;
        }
        self.owned += usize::from(after.published.epoch.is_some());
        self.owned -= usize::from(before.published.epoch.is_some());
        self.changed.insert(ip);
        if !self.rechecks.contains(&ip) {
            self.rechecks.set(ip, now);
        }
    }

    /// Removes and returns the IPs that are due.
    pub(super) fn take_due(&mut self, now: Instant) -> BTreeSet<IpAddr> {
        let due = self.timeouts.take_due(now).into_iter();
        due.chain(self.rechecks.take_due(now)).collect()
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        let both = [self.timeouts.next_timeout(), self.rechecks.next_timeout()];
        both.into_iter().flatten().min()
    }
}
