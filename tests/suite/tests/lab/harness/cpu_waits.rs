//! How long the kernel keeps the speakers waiting for a CPU. A pod has only a share of its node's share, so it can
//! wait for long while the suite's own threads wake in time.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::{Duration, Instant};

use ferrolb_lab::lab::Lab;
use ferrolb_lab::stalls::Wait;

/// The kernel publishes only the sum of a thread's waits, so a sample must be too short to add up many.
const SAMPLE: Duration = Duration::from_millis(10);
/// Shorter than the start of a speaker.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);

/// The times for which a speaker's engine was runnable and did not run, for as long as `alive` lasts.
pub(super) fn of_speakers(lab: &Lab, alive: &Weak<()>) -> Vec<Wait> {
    let mut waits = Vec::new();
    while alive.strong_count() > 0 {
        let of_node = |node| {
            engines(lab, node)
                .into_iter()
                .map(move |thread| (node, thread))
        };
        let (engines, searched) = (
            Vec::from_iter((1..=lab.nodes()).flat_map(of_node)),
            Instant::now(),
        );
        // A search can take long, so no sample spans one.
        let mut totals = BTreeMap::new();
        while searched.elapsed() < SEARCH_INTERVAL {
            for (node, thread) in &engines {
                let Some(total) = total_wait(thread) else {
                    continue;
                };
                let before = totals.insert(thread, total).unwrap_or(total);
                let length = total.saturating_sub(before);
                waits.extend((length >= SAMPLE).then(|| Wait {
                    node: Some(*node),
                    ended: Instant::now(),
                    length,
                }));
            }
            std::thread::sleep(SAMPLE);
        }
    }
    waits
}

/// The folders in `/proc` of the threads that detect stalls. Other threads give way on purpose.
fn engines(lab: &Lab, node: u8) -> Vec<PathBuf> {
    let is_engine = |thread: &PathBuf| {
        std::fs::read_to_string(thread.join("comm")).is_ok_and(|name| name.trim() == "engine")
    };
    lab.pids(&format!("speaker-{node}"))
        .unwrap_or_default()
        .into_iter()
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
