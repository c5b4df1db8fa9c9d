//! Gives each test a lab in the same state, so that the order of the tests does not matter,
//! and decides whether a failed test is repeated.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::{interrupt, progress};

use crate::harness::definition::{Leaves, Needs, Repeat, Test};
use crate::harness::failure::Failure;
use crate::harness::fixture::{Fixture, directory, note};
use crate::harness::{logs, speakers};

/// How often a test is repeated at most. Each repetition needs a stall of its own.
const MAX_REPEATS: usize = 2;

static STATE: Mutex<State> = Mutex::new(State::NotStarted);

/// The suite's lab between two tests.
enum State {
    NotStarted,
    /// This test passed, so a reset is enough for a test with the same layout.
    Reusable(Fixture, Test),
    /// The last test failed, or changed the lab for good; the next test gets a new lab.
    Spoiled,
    /// The remaining tests fail at once, for this reason.
    Unavailable(&'static str),
}

/// Checks a test, and prints how long that took.
pub(crate) fn check(test: Test) -> Result<(), Failure> {
    let mut state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
    let start = Instant::now();
    let mut repeats = 0;
    loop {
        let fixture = state.take_fixture(test)?;
        let run = || (test.check)(&fixture).and_then(|()| left_in_order(&fixture, test.leaves));
        let (result, stalled) = match test.repeat {
            Repeat::Never => (run(), false),
            Repeat::AfterStall => speakers::watch_for_stalls(&fixture.lab, run),
        };
        match result {
            Ok(()) => {
                if test.leaves != Leaves::SpoiledLab {
                    *state = State::Reusable(fixture, test);
                }
                note(&format!("{} s", start.elapsed().as_secs()));
                return Ok(());
            }
            Err(failure) if stalled && repeats < MAX_REPEATS => {
                note(&format!("repeating, since a speaker stalled: {failure}"));
                repeats += 1;
            }
            Err(failure) => {
                // The suite's own summary comes only after its last test.
                note(&format!("failed: {failure}"));
                match logs::save(&fixture, test.name) {
                    Ok(folder) => note(&format!("the logs are in {}", folder.display())),
                    Err(error) => note(&format!("cannot save the logs: {error}")),
                }
                note(&format!("{} s", start.elapsed().as_secs()));
                if is_kept() {
                    *state = State::Unavailable("LAB_KEEP keeps the lab of the first failure");
                }
                return Err(failure);
            }
        }
    }
}

/// What must hold after every test.
fn left_in_order(fixture: &Fixture, leaves: Leaves) -> Result<(), Failure> {
    logs::are_clean(fixture)?;
    match leaves {
        Leaves::Nothing | Leaves::FaultHistory => fixture.has_only_its_own_service(),
        Leaves::SpoiledLab => Ok(()),
    }
}

impl State {
    /// A lab for the next test. The state is `Spoiled` until that test has passed.
    fn take_fixture(&mut self, test: Test) -> Result<Fixture, Failure> {
        interrupt::check()?;
        let options = (test.layout)();
        match std::mem::replace(self, Self::Spoiled) {
            Self::Reusable(fixture, last)
                if test.needs == Needs::AnyLab && (last.layout)() == options =>
            {
                fixture.reset(last.leaves).map(|()| fixture)
            }
            Self::Reusable(..) | Self::NotStarted | Self::Spoiled => Fixture::up(&options)
                .inspect_err(|_| {
                    *self = Self::Unavailable("the lab did not start; see the first failure");
                }),
            Self::Unavailable(reason) => {
                *self = Self::Unavailable(reason);
                Err(Failure::new(reason))
            }
        }
    }
}

/// With `LAB_KEEP` set the lab stays up, for inspection with `cargo lab --dir`.
fn is_kept() -> bool {
    std::env::var_os("LAB_KEEP").is_some()
}

/// Removes the lab, if any test was checked.
pub(crate) fn finish() -> Result<(), Failure> {
    let state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
    match *state {
        State::NotStarted => {}
        _ if is_kept() => note(&format!("the lab stays up: {}", directory().display())),
        _ => Lab::open(&directory())?.down(&progress::Silent)?,
    }
    Ok(())
}
