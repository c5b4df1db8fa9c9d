//! Keeps an owned IP for a while when its Services have no endpoints.
//!
//! Pods are often unready for only a moment, and their connections continue. An IP that we withdrew
//! could return on another node, which would break those connections. The timer does not run while
//! the API server is down, because the API server cannot report then that a pod is ready again.

use std::time::{Duration, Instant};

use super::super::context::Situation;

/// How long we keep the IP. By default, readiness probes are ten seconds apart, and a kubelet
/// corrects a pod's status equally often.
const HOLD_TIME: Duration = Duration::from_secs(15);

/// The beginning and the end of the wait for an endpoint; none while there are endpoints.
#[derive(Debug, Default)]
pub(super) struct Unserved(Option<(Instant, Instant)>);

impl Unserved {
    pub(super) fn until(&self) -> Option<Instant> {
        self.0.map(|(_, until)| until)
    }

    /// Whether we keep answering. If another node can serve the IP, we answer until we see that
    /// node's claim (make before break).
    pub(super) fn keeps(&mut self, situation: &Situation, now: Instant) -> bool {
        let Some(informed) = situation.unserved.filter(|_| !situation.eligible) else {
            self.0 = None;
            return situation.eligible;
        };
        let since = self.0.map_or(now, |(since, _)| since);
        let until = since.max(informed) + HOLD_TIME;
        self.0 = Some((since, until));
        now < until
    }
}
