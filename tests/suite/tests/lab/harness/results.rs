//! Records each attempt with its duration in `lab.tsv`, and keeps the logs of the failed attempts beside that file.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::PathBuf;
use std::time::{Instant, SystemTime};

use ferrolb_lab::pod_logs::Logs;
use ferrolb_lab::{files, tools};

use crate::harness::failure::Failure;
use crate::harness::fixture::note;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Passed,
    BrokenPromise,
    /// A missed premise in the first attempt.
    RepeatedPremise,
    /// A missed premise in the second attempt.
    MissedPremise,
    /// The lab did not recover after a test that had passed.
    FailedReset,
    FailedStart,
}

impl Verdict {
    const fn label(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::BrokenPromise => "broken-promise",
            Self::RepeatedPremise => "repeated-premise",
            Self::MissedPremise => "missed-premise",
            Self::FailedReset => "failed-reset",
            Self::FailedStart => "failed-start",
        }
    }
}

/// The verdicts of this run, each with the name of its test.
pub(crate) struct Results(Vec<(&'static str, Verdict)>);

impl Results {
    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }

    pub(crate) fn record(
        &mut self,
        test: &'static str,
        verdict: Verdict,
        start: Instant,
    ) -> Result<(), Failure> {
        self.0.push((test, verdict));
        let seconds = start.elapsed().as_secs();
        note(&format!("{seconds} s"));
        files::create_dir(&folder())?;
        let mut file = OpenOptions::new()
            .create(true)
            .append(true)
            .open(folder().join("lab.tsv"))?;
        Ok(file.write_all(format!("{test}\t{}\t{seconds}\n", verdict.label()).as_bytes())?)
    }

    /// Prints the failure too, because the suite's summary comes only after its last test.
    pub(crate) fn record_failure(
        &mut self,
        test: &'static str,
        verdict: Verdict,
        start: Instant,
        failure: &Failure,
        logs: &mut Logs,
    ) -> Result<(), Failure> {
        note(&format!("{} of {test}: {failure}", verdict.label()));
        let now = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
        let saved = folder().join(format!("{test}-{}-{now}", verdict.label()));
        match logs.save(&saved) {
            Ok(()) => note(&format!("the logs are in {}", saved.display())),
            Err(error) => note(&format!("cannot save the logs: {error}")),
        }
        self.record(test, verdict, start)
    }

    pub(crate) fn tests_with(&self, wanted: Verdict) -> Vec<&'static str> {
        self.0
            .iter()
            .filter(|(_, verdict)| *verdict == wanted)
            .map(|(test, _)| *test)
            .collect()
    }
}

fn folder() -> PathBuf {
    let name = std::env::var_os("TEST_RESULTS").unwrap_or_else(|| "target/test-results".into());
    tools::checkout().join(name)
}
