//! A test, and the ways to run one.

use ferrolb_lab::lab::Options;

use crate::failure::Failure;
use crate::fixture::Fixture;

/// A test about a cluster with FerroLB.
#[derive(Clone, Copy)]
pub(crate) struct Test {
    pub(crate) name: &'static str,
    pub(crate) check: Check,
    pub(crate) repeat: Repeat,
    pub(crate) layout: fn() -> Options,
    pub(crate) sharing: Sharing,
}

/// Whether other tests use the same lab.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sharing {
    /// Consecutive tests with the same layout share a lab.
    Shared,
    /// The test changes what a reset does not restore, or reads counters that a reset keeps.
    Exclusive,
}

type Check = fn(&Fixture) -> Result<(), Failure>;

/// Whether a test is checked again after it has failed.
#[derive(Clone, Copy)]
pub(crate) enum Repeat {
    Never,
    /// For tests that no address moves or no connection breaks.
    /// Peers rightly take the addresses of a speaker that got
    /// no CPU time, so a run in which `ferrolb_speaker_stalls_total` rose proves nothing.
    AfterStall,
}

pub(crate) const fn once(name: &'static str, check: Check) -> Test {
    Test {
        name,
        check,
        repeat: Repeat::Never,
        layout: Options::default,
        sharing: Sharing::Shared,
    }
}

pub(crate) const fn unless_stalled(name: &'static str, check: Check) -> Test {
    Test {
        repeat: Repeat::AfterStall,
        ..once(name, check)
    }
}

pub(crate) const fn in_layout(name: &'static str, check: Check, layout: fn() -> Options) -> Test {
    Test {
        layout,
        ..once(name, check)
    }
}

pub(crate) const fn in_own_lab(name: &'static str, check: Check, layout: fn() -> Options) -> Test {
    Test {
        sharing: Sharing::Exclusive,
        ..in_layout(name, check, layout)
    }
}
