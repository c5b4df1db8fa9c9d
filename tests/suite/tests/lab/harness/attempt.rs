//! One attempt of a test, with the premises and the promises that all tests share.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use ferrolb_lab::stalls::{self, Wait};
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
    let ((result, stalls, waits), delays) = while_watching(fixture, || match test.stalls {
        Stalls::Tolerated => (check(), Vec::new(), Vec::new()),
        Stalls::MissPremise => speakers::watch_for_stalls(&fixture.lab, check),
    });
    if let Err(failure) = result {
        // No stall excuses a panic.
        fixture.logs().show_no_panic()?;
        let of_client = delays.iter().map(|wait| wait.length).max();
        let of_speaker = stalls::longest_cause(&stalls, &[waits, delays].concat());
        let excuse = (of_client.filter(|delay| *delay >= CLIENT_STALL))
            .or(of_speaker.filter(|delay| *delay >= SPEAKER_STALL));
        premise(failure.kind != Kind::Timing || excuse.is_none(), || {
            format!(
                "the machine stalled for {:.1?}; {failure}",
                excuse.unwrap_or_default()
            )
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

/// Runs `work` and follows the logs. Also returns the times by which an idle thread woke late on any CPU.
fn while_watching<T>(fixture: &Fixture, work: impl FnOnce() -> T) -> (T, Vec<Wait>) {
    let cpus = sched_getaffinity(Pid::from_raw(0)).unwrap_or_default();
    let cpus = (0..CpuSet::count()).filter(|cpu| cpus.is_set(*cpu) == Ok(true));
    std::thread::scope(|scope| {
        // A panic drops this too, which ends the threads.
        let running = Arc::new(());
        let alive = Arc::downgrade(&running);
        let watchers = Vec::from_iter(cpus.map(|cpu| {
            let alive = alive.clone();
            scope.spawn(move || delays_of(cpu, &alive))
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
        (result, delays.flatten().collect())
    })
}

/// A hypervisor can stop one CPU alone.
fn delays_of(cpu: usize, alive: &Weak<()>) -> nix::Result<Vec<Wait>> {
    let mut only = CpuSet::new();
    only.set(cpu)?;
    sched_setaffinity(Pid::from_raw(0), &only)?;
    let mut delays = Vec::new();
    while alive.strong_count() > 0 {
        let due = Instant::now() + TICK;
        std::thread::sleep(TICK);
        let length = due.elapsed();
        delays.extend((length >= TICK).then(|| Wait {
            node: None,
            ended: Instant::now(),
            length,
        }));
    }
    Ok(delays)
}
