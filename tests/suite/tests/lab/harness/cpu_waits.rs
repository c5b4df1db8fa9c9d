//! How long the kernel keeps the speakers waiting for a CPU. A pod has only a share of its node's share, so it can
//! wait for long while the suite's own threads wake in time.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::{Duration, Instant};

use ferrolb_lab::lab::Lab;

/// The kernel publishes only the sum of a thread's waits, so a sample must be too short to add up many.
const SAMPLE: Duration = Duration::from_millis(10);
/// Shorter than the start of a speaker.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);

/// The longest time for which a speaker's engine was runnable and did not run, for as long as `alive` lasts.
pub(super) fn longest(lab: &Lab, alive: &Weak<()>) -> Duration {
    let mut longest = Duration::ZERO;
    while alive.strong_count() > 0 {
        let (engines, searched) = (engines(lab), Instant::now());
        // A search can take long, so no sample spans one.
        let mut totals = BTreeMap::new();
        while searched.elapsed() < SEARCH_INTERVAL {
            for thread in &engines {
                let Some(total) = total_wait(thread) else {
                    continue;
                };
                let before = totals.insert(thread, total).unwrap_or(total);
                longest = longest.max(total.saturating_sub(before));
            }
            std::thread::sleep(SAMPLE);
        }
    }
    longest
}

/// The folders in `/proc` of the threads that detect stalls. Other threads give way on purpose.
fn engines(lab: &Lab) -> Vec<PathBuf> {
    let is_engine = |thread: &PathBuf| {
        std::fs::read_to_string(thread.join("comm")).is_ok_and(|name| name.trim() == "engine")
    };
    (1..=lab.nodes())
        .flat_map(|node| lab.pids(&format!("speaker-{node}")).unwrap_or_default())
        .filter_map(|pid| std::fs::read_dir(format!("/proc/{pid}/task")).ok())
        .flatten()
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(is_engine)
        .collect()
}

fn total_wait(thread: &Path) -> Option<Duration> {
    let counters = std::fs::read_to_string(thread.join("schedstat")).ok()?;
    let nanoseconds = counters.split(' ').nth(1)?.parse().ok()?;
    Some(Duration::from_nanos(nanoseconds))
}
