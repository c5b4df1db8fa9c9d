//! Keeps an owned IP for a while when its Services have no endpoints.
//!
//! Pods are often unready for only a moment, and their connections continue. An IP that we withdrew
//! could return on another node, which would break those connections. The timer does not run while
//! the API server is down, because the API server cannot report then that a pod is ready again.

use std::time::{Duration, Instant};

use super::super::context::Situation;

/// How long we keep the IP. By default, readiness probes are ten seconds apart, and a kubelet
/// corrects a pod's status equally often.
const KEEP_TIME: Duration = Duration::from_secs(15);

/// The wait for an endpoint; none while there are endpoints.
#[derive(Debug, Default)]
pub(super) struct Unserved(Option<Wait>);

#[derive(Debug, Clone, Copy)]
struct Wait {
    since: Instant,
    until: Instant,
}

impl Unserved {
    pub(super) fn until(&self) -> Option<Instant> {
        self.0.map(|wait| wait.until)
    }

    /// Whether we keep answering. If another node can serve the IP, we answer until we see that
    /// node's claim (make before break).
    pub(super) fn keeps_answering(&mut self, situation: &Situation, now: Instant) -> bool {
        let Some(informed_since) = situation.unserved.filter(|_| !situation.eligible) else {
            self.0 = None;
            return situation.eligible;
        };
        let since = self.0.map_or(now, |wait| wait.since);
        let until = since.max(informed_since) + KEEP_TIME;
        self.0 = Some(Wait { since, until });
        now < until
    }
}
