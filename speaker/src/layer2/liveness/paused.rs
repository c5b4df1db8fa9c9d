//! Finds the peers that may be paused: their speaker is down, and nothing shows that their kernel runs. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

/// After a pause, a kernel replies sooner than its speaker. The speaker gets this multiple of the kernel's silence to
/// return, so a speaker that has failed alone gets almost no time.
const WAKE_FACTOR: u32 = 3;
const LONGEST_WAKE: Duration = Duration::from_secs(5);

/// The first and the last moment of each peer's silence.
#[derive(Debug, Default)]
pub struct PausedPeers(BTreeMap<NodeName, (Instant, Instant)>);

impl PausedPeers {
    /// Returns the `silent` peers, and the peers that may still be waking up.
    pub fn update<'a>(
        &mut self,
        silent: impl Iterator<Item = &'a NodeName>,
        now: Instant,
    ) -> BTreeSet<NodeName> {
        for node in silent {
            self.0.entry(node.clone()).or_insert((now, now)).1 = now;
        }
        self.0.retain(|_, (first, last)| {
            now <= *last + LONGEST_WAKE.min((*last - *first) * WAKE_FACTOR)
        });
        self.0.keys().cloned().collect()
    }
}
