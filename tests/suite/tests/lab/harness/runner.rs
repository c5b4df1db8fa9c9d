//! Gives each test a lab in the same state, so that the order of the tests does not matter,
//! and repeats a test once after a missed premise.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::pod_logs::Logs;
use ferrolb_lab::{interrupt, progress};

use crate::harness::attempt;
use crate::harness::definition::{Leaves, Needs, Test};
use crate::harness::failure::{Failure, Kind, ensure};
use crate::harness::fixture::{Fixture, directory, note};
use crate::harness::results::{Results, Verdict};

static RUNNER: Mutex<Runner> = Mutex::new(Runner {
    state: State::NotStarted,
    results: Results::new(),
});

struct Runner {
    state: State,
    results: Results,
}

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

pub(crate) fn check(test: Test) -> Result<(), Failure> {
    let mut runner = RUNNER.lock().unwrap_or_else(PoisonError::into_inner);
    match runner.attempt(test, Verdict::RepeatedPremise) {
        Err(failure) if failure.kind == Kind::MissedPremise => {
            runner.attempt(test, Verdict::MissedPremise)
        }
        result => result,
    }
}

impl Runner {
    fn attempt(&mut self, test: Test, if_missed: Verdict) -> Result<(), Failure> {
        let start = Instant::now();
        let fixture = self.take_fixture(test)?;
        let Err(failure) = attempt::run(&fixture, test) else {
            if test.leaves != Leaves::SpoiledLab {
                self.state = State::Reusable(fixture, test);
            }
            return self.results.record(test.name, Verdict::Passed, start);
        };
        let verdict = match failure.kind {
            Kind::BrokenPromise | Kind::Timing => Verdict::BrokenPromise,
            Kind::MissedPremise => if_missed,
        };
        self.results
            .record_failure(test.name, verdict, start, &failure, &mut fixture.logs())?;
        if is_kept() && verdict != Verdict::RepeatedPremise {
            self.state = State::Unavailable("LAB_KEEP keeps the lab of the first failure");
        }
        Err(failure)
    }

    /// A lab for the next test. The state is `Spoiled` until that test has passed.
    fn take_fixture(&mut self, test: Test) -> Result<Fixture, Failure> {
        interrupt::check()?;
        if let State::Unavailable(reason) = self.state {
            return Err(Failure::new(reason));
        }
        let (options, start) = ((test.layout)(), Instant::now());
        if let State::Reusable(fixture, last) = std::mem::replace(&mut self.state, State::Spoiled)
            && test.needs == Needs::AnyLab
            && (last.layout)() == options
        {
            let Err(failure) = fixture.reset(last.leaves) else {
                return Ok(fixture);
            };
            self.results.record_failure(
                last.name,
                Verdict::FailedReset,
                start,
                &failure,
                &mut fixture.logs(),
            )?;
        }
        Fixture::up(&options).or_else(|failure| {
            self.state = State::Unavailable("the lab did not start; see the first failure");
            let logs = &mut Logs::new(directory());
            self.results
                .record_failure(test.name, Verdict::FailedStart, start, &failure, logs)?;
            Err(failure)
        })
    }
}

/// With `LAB_KEEP` set the lab stays up, for inspection with `cargo lab --dir`.
fn is_kept() -> bool {
    std::env::var_os("LAB_KEEP").is_some()
}

/// Removes the lab, if any test was checked. A failed reset fails the run, though it has failed no test.
pub(crate) fn finish() -> Result<(), Failure> {
    let runner = RUNNER.lock().unwrap_or_else(PoisonError::into_inner);
    match runner.state {
        State::NotStarted => return Ok(()),
        _ if is_kept() => note(&format!("the lab stays up: {}", directory().display())),
        _ => Lab::open(&directory())?.down(&progress::Silent)?,
    }
    let repeated = runner.results.tests_with(Verdict::RepeatedPremise);
    note(&format!(
        "repeated premises: {} {}",
        repeated.len(),
        repeated.join(" ")
    ));
    let resets = runner.results.tests_with(Verdict::FailedReset);
    ensure(resets.is_empty(), || {
        format!("the reset of the lab failed after {}", resets.join(", "))
    })
}
