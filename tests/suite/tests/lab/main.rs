//! End-to-end tests on a real cluster: the suite starts its own lab (`target/lab-test`), checks
//! the tests one after another, and removes the lab at the end. Needs root; an error names
//! missing programs. `LAB_SHUFFLE=SEED` checks the tests in a random order.

mod addresses;
mod announcing;
mod bgp;
mod cli;
mod control_plane;
mod forwarding;
mod groups;
mod harness;
mod hosts;
mod installation;
mod outages;

use std::error::Error;
use std::process::ExitCode;

use libtest_mimic::{Arguments, Failed, Trial};
use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_xorshift::XorShiftRng;

use crate::groups::GROUPS;
use crate::harness::definition::Test;
use crate::harness::runner;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let mut arguments = Arguments::from_args();
    // There is one lab, and the tests break it on purpose, so they run in sequence.
    arguments.test_threads = Some(1);
    let mut trials = Vec::new();
    for (group, tests) in GROUPS {
        trials.extend(tests.iter().map(|test| trial(group, *test)));
    }
    if let Ok(seed) = std::env::var("LAB_SHUFFLE") {
        let not_a_number = |_| format!("LAB_SHUFFLE is {seed:?}; set it to a whole number");
        let seed = seed.parse().map_err(not_a_number)?;
        trials.shuffle(&mut XorShiftRng::seed_from_u64(seed));
    }
    let conclusion = libtest_mimic::run(&arguments, trials);
    runner::finish().map_err(|failure| format!("cannot remove the lab: {failure}"))?;
    Ok(conclusion.exit_code())
}

fn trial(group: &str, test: Test) -> Trial {
    Trial::test(format!("{group}::{}", test.name), move || {
        runner::check(test).map_err(Failed::from)
    })
}
