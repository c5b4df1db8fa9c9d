//! One attempt of a test, with the premises and the promises that all tests share.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

use crate::harness::definition::{Leaves, Stalls, Test};
use crate::harness::failure::{Failure, Kind, premise};
use crate::harness::fixture::Fixture;
use crate::harness::speakers;

/// Shorter than the life of any pod.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The suite's process is also the client. If it wakes this late, its own timeouts prove nothing.
const CLIENT_STALL: Duration = Duration::from_secs(1);
/// The shortest delay that a speaker counts as a stall, less [`TICK`].
const SPEAKER_STALL: Duration = Duration::from_millis(35);
const TICK: Duration = Duration::from_millis(10);

pub(super) fn run(fixture: &Fixture, test: Test) -> Result<(), Failure> {
    let check = || (test.check)(fixture);
    let ((result, speakers_wait), delay) = while_watching(fixture, || match test.stalls {
        Stalls::Tolerated => (check(), None),
        Stalls::MissPremise => speakers::watch_for_stalls(&fixture.lab, check),
    });
    if let Err(failure) = result {
        // No stall excuses a panic.
        fixture.logs().show_no_panic()?;
        let (delay, excusing) = match speakers_wait {
            Some(wait) => (delay.max(wait), SPEAKER_STALL),
            None => (delay, CLIENT_STALL),
        };
        premise(failure.kind != Kind::Timing || delay < excusing, || {
            format!("the machine stalled for {delay:.1?}; {failure}")
        })?;
        return Err(failure);
    }
    fixture.settle()?;
    fixture.logs().show_no_panic()?;
    // A fault can cause a denial: an API server that starts has no roles yet.
    if test.leaves == Leaves::Nothing {
        fixture.logs().show_no_denial()?;
    }
    match test.leaves {
        Leaves::Nothing | Leaves::FaultHistory => fixture.has_only_its_own_service(),
        Leaves::SpoiledLab => Ok(()),
    }
}

/// Runs `work` and follows the logs. Also returns the longest time by which an idle thread woke late on any CPU.
fn while_watching<T>(fixture: &Fixture, work: impl FnOnce() -> T) -> (T, Duration) {
    let cpus = sched_getaffinity(Pid::from_raw(0)).unwrap_or_default();
    let cpus = (0..CpuSet::count()).filter(|cpu| cpus.is_set(*cpu) == Ok(true));
    std::thread::scope(|scope| {
        // A panic drops this too, which ends the threads.
        let running = Arc::new(());
        let alive = Arc::downgrade(&running);
        let watchers = Vec::from_iter(cpus.map(|cpu| {
            let alive = alive.clone();
            scope.spawn(move || longest_delay(cpu, &alive))
        }));
        scope.spawn(move || {
            while alive.strong_count() > 0 {
                fixture.logs().discover();
                std::thread::sleep(LOOK_INTERVAL);
            }
        });
        let result = work();
        drop(running);
        let delays = watchers
            .into_iter()
            .filter_map(|watcher| watcher.join().ok()?.ok());
        (result, delays.max().unwrap_or_default())
    })
}

/// A hypervisor can stop one CPU alone.
fn longest_delay(cpu: usize, alive: &Weak<()>) -> nix::Result<Duration> {
    let mut only = CpuSet::new();
    only.set(cpu)?;
    sched_setaffinity(Pid::from_raw(0), &only)?;
    let mut longest = Duration::ZERO;
    while alive.strong_count() > 0 {
        let due = Instant::now() + TICK;
        std::thread::sleep(TICK);
        longest = longest.max(due.elapsed());
    }
    Ok(longest)
}
