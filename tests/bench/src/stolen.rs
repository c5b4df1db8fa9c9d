//! On a virtual machine, the hypervisor now and then stops a processor for a while. Whatever runs
//! there stands still, speakers included, and no setting of theirs changes that. `/proc/stat`
//! counts the time (proc(5), "steal").

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

const EVERY: Duration = Duration::from_millis(100);
/// What counts: so much within two looks, in hundredths of a second.
const LONG: u64 = 6;

/// Counts how often a processor stood still for 60 ms or more, until this is dropped.
pub(crate) struct Standstills(Arc<AtomicUsize>);

impl Standstills {
    pub(crate) fn watch() -> Self {
        let count = Arc::<AtomicUsize>::default();
        let shared = Arc::downgrade(&count);
        thread::spawn(move || {
            let mut looks = Looks::default();
            while let Some(count) = shared.upgrade() {
                let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
                count.fetch_add(looks.add(stolen(&stat)), Ordering::Relaxed);
                thread::sleep(EVERY);
            }
        });
        Self(count)
    }

    pub(crate) fn count(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

/// The time that was stolen from each processor until the last looks.
#[derive(Default)]
struct Looks {
    last: Vec<u64>,
    before: Vec<u64>,
    /// The processors that stood still at the last look.
    still: Vec<bool>,
}

impl Looks {
    /// Returns how many processors stand still now that did not at the last look.
    fn add(&mut self, now: Vec<u64>) -> usize {
        let pairs = now.iter().zip(&self.before);
        let still: Vec<bool> = pairs
            .map(|(now, before)| now.saturating_sub(*before) >= LONG)
            .collect();
        let was_still = self.still.iter().copied().chain(std::iter::repeat(false));
        let new = still
            .iter()
            .zip(was_still)
            .filter(|(now, was)| **now && !was);
        let new = new.count();
        self.before = std::mem::replace(&mut self.last, now);
        self.still = still;
        new
    }
}

/// The eighth number of each processor's line.
fn stolen(stat: &str) -> Vec<u64> {
    let lines = stat
        .lines()
        .skip(1)
        .take_while(|line| line.starts_with("cpu"));
    lines
        .filter_map(|line| line.split_whitespace().nth(8)?.parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standstill_counts_once_and_small_ones_do_not() {
        let mut looks = Looks::default();
        let stolen = [
            [10, 0],
            [11, 0],
            [12, 1],
            [17, 1],
            [22, 2],
            [22, 9],
            [22, 9],
            [22, 9],
            [30, 20],
        ];
        let counts = stolen.map(|now| looks.add(now.to_vec()));
        assert_eq!(counts, [0, 0, 0, 1, 0, 1, 0, 0, 2]);
    }

    #[test]
    fn reads_what_was_stolen_from_each_processor() {
        let stat =
            "cpu  9 9 9 9 9 9 9 9 0 0\ncpu0 1 2 3 4 5 6 7 8 0 0\ncpu1 1 2 3 4 5 6 7 80 0 0\nintr 5";
        assert_eq!(stolen(stat), [8, 80]);
    }
}
