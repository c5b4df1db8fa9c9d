//! Decides when a problem with forwarding becomes an Event. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::ObjectKey;

/// A start or a joining node causes problems that end sooner.
const DELAY: Duration = Duration::from_secs(8);
/// The API server deletes an Event after an hour.
const REPEAT: Duration = Duration::from_secs(30 * 60);

/// What a problem is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Node,
    /// The node cannot use this gateway of this pool.
    Gateway(String, IpAddr),
    /// The address is not spread.
    Address(IpAddr),
    /// The Service gets no detour.
    Service(ObjectKey),
}

/// The current problems, each with the time of its next Event.
#[derive(Debug, Default)]
pub(crate) struct Warnings(BTreeMap<(Subject, String), Instant>);

impl Warnings {
    /// Takes all current problems, and returns the problems to report now.
    pub(crate) fn update(
        &mut self,
        problems: Vec<(Subject, String)>,
        now: Instant,
    ) -> Vec<(Subject, String)> {
        let known = std::mem::take(&mut self.0);
        let mut due = Vec::new();
        for problem in problems {
            let mut at = known.get(&problem).copied().unwrap_or(now + DELAY);
            if now >= at {
                due.push(problem.clone());
                at = now + REPEAT;
            }
            self.0.insert(problem, at);
        }
        due
    }
}
