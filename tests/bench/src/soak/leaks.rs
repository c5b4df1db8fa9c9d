//! What each process of FerroLB holds in the course of a soak. Nothing may grow.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_lab::lab::Lab;

use crate::proc;
use crate::scrape::Metrics;

const INTERVAL: Duration = Duration::from_secs(10);
/// A process with fewer samples still takes memory for the first time.
const SAMPLES: usize = 20;
/// The values of [`proc::held`], and how much more of each means nothing.
const COLUMNS: [(&str, f64); 3] = [("MiB", 2.0), ("descriptors", 8.0), ("threads", 2.0)];

#[derive(Default)]
pub(super) struct Course {
    /// By role, node and pid.
    samples: BTreeMap<(&'static str, u8, i32), Vec<[f64; 3]>>,
    sampled_at: Option<Instant>,
}

impl Course {
    pub(super) fn sample(&mut self, lab: &Lab) {
        if self.sampled_at > Instant::now().checked_sub(INTERVAL) {
            return;
        }
        self.sampled_at = Some(Instant::now());
        for program in ["ferrolb-speaker", "ferrolb-forwarder", "ferrolb-controller"] {
            for node in 1..=lab.nodes() {
                for pid in lab.node(node).pids(program) {
                    if let Some(role) = role(program, pid) {
                        let samples = self.samples.entry((role, node, pid)).or_default();
                        samples.extend(proc::held(pid));
                    }
                }
            }
        }
    }

    /// Compares the minima of the second and the last quarter of each long life, because a leak raises the floor.
    pub(super) fn growth(&self) -> Vec<String> {
        let mut judged = Vec::from_iter(&self.samples);
        judged.retain(|(_, samples)| samples.len() >= SAMPLES);
        if !judged.iter().any(|(key, _)| key.0 == "ferrolb-speaker") {
            return vec![
                "no speaker ran for long enough to show a leak; add minutes, or the event `rest`"
                    .to_owned(),
            ];
        }
        let mut grown = Vec::new();
        for ((program, node, _), samples) in judged {
            let quarters = Vec::from_iter(samples.chunks_exact(samples.len() / 4));
            for (column, (unit, slack)) in COLUMNS.into_iter().enumerate() {
                let [before, after] = [quarters[1], quarters[3]].map(|quarter| {
                    let values = quarter.iter().map(|held| held[column]);
                    values.fold(f64::INFINITY, f64::min)
                });
                if after > before + slack {
                    grown.push(format!(
                        "{program} on node-{node} grew from {before:.1} to {after:.1} {unit}"
                    ));
                }
            }
        }
        grown
    }
}

/// The active controller has more connections than the standby, so each role has its own samples.
fn role(program: &'static str, pid: i32) -> Option<&'static str> {
    if program != "ferrolb-controller" {
        return Some(program);
    }
    let metrics = Metrics::of_process(pid).ok()?;
    let is_active = metrics.sum("ferrolb_controller_leader", "") > 0.5;
    Some(if is_active {
        "the active controller"
    } else {
        "the standby controller"
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leak_of_three_mib_an_hour_shows_after_ninety_minutes() {
        for (minutes, is_noticed) in [(40, false), (90, true)] {
            let held = (0..minutes * 6).map(|sample| [20.0 + f64::from(sample) / 120.0, 30.0, 5.0]);
            let course = Course {
                samples: [(("ferrolb-speaker", 1, 1), held.collect())].into(),
                sampled_at: None,
            };
            assert_eq!(!course.growth().is_empty(), is_noticed, "{minutes}");
        }
    }
}
