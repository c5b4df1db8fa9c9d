//! Finds the peers whose speaker is down, but may be back soon: their node may be paused, or the speaker stalled. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

/// After a pause, a kernel replies sooner than its speaker. The speaker gets this multiple of the kernel's silence to
/// return, so a speaker that has failed alone gets almost no time.
const WAKE_FACTOR: u32 = 3;
const LONGEST_WAKE: Duration = Duration::from_secs(5);
/// A speaker on a busy node gets no CPU for some tenths of a second at most.
const LONGEST_STALL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub struct PausedPeers {
    /// The first and the last moment of each kernel's silence.
    silences: BTreeMap<NodeName, (Instant, Instant)>,
    down_since: BTreeMap<NodeName, Instant>,
}

impl PausedPeers {
    /// Returns the `silent` peers, and the peers that may still be waking up.
    pub fn update<'a>(
        &mut self,
        silent: impl Iterator<Item = &'a NodeName>,
        now: Instant,
    ) -> BTreeSet<NodeName> {
        for node in silent {
            self.silences.entry(node.clone()).or_insert((now, now)).1 = now;
        }
        self.silences.retain(|_, (first, last)| {
            now <= *last + LONGEST_WAKE.min((*last - *first) * WAKE_FACTOR)
        });
        self.silences.keys().cloned().collect()
    }

    /// Returns the peers that have been `down` so briefly that their speaker may only have stalled.
    pub fn stalled<'a>(
        &mut self,
        down: impl Iterator<Item = &'a NodeName>,
        now: Instant,
    ) -> BTreeSet<NodeName> {
        let since = |node: &NodeName| (node.clone(), *self.down_since.get(node).unwrap_or(&now));
        self.down_since = down.map(since).collect();
        let recent = self
            .down_since
            .iter()
            .filter(|(_, since)| now < **since + LONGEST_STALL);
        recent.map(|(node, _)| node.clone()).collect()
    }
}
