//! A test, and the ways to run one.

use ferrolb_lab::lab::Options;

use crate::harness::failure::Failure;
use crate::harness::fixture::Fixture;

/// A test about a cluster with FerroLB.
#[derive(Clone, Copy)]
pub(crate) struct Test {
    pub(crate) name: &'static str,
    pub(crate) check: Check,
    pub(crate) stalls: Stalls,
    pub(crate) layout: fn() -> Options,
    pub(crate) needs: Needs,
    pub(crate) leaves: Leaves,
}

/// The lab in which a test can start.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Any lab with the test's layout.
    AnyLab,
    /// The test reads counters or logs that a reset keeps.
    NewLab,
}

/// What a test leaves behind, apart from its Events and its configuration.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Leaves {
    Nothing,
    /// Speakers and kubelets remember faults: by a longer failure timeout, by flap damping, or by the
    /// back-off before a restart. The next test gets new speakers.
    FaultHistory,
    /// A reset does not undo the test's changes. The next test gets a new lab.
    SpoiledLab,
}

impl Test {
    pub(crate) const fn without_fault(self) -> Self {
        Self {
            leaves: Leaves::Nothing,
            ..self
        }
    }

    pub(crate) const fn needs_new_lab(self) -> Self {
        Self {
            needs: Needs::NewLab,
            ..self
        }
    }

    pub(crate) const fn spoils_lab(self) -> Self {
        Self {
            leaves: Leaves::SpoiledLab,
            ..self
        }
    }
}

type Check = fn(&Fixture) -> Result<(), Failure>;

/// Whether a test can judge a run in which a speaker got no CPU time.
#[derive(Clone, Copy)]
pub(crate) enum Stalls {
    Tolerated,
    /// For tests that no address moves or no connection breaks.
    /// Peers rightly take the addresses of a speaker that got
    /// no CPU time, so a run in which both a speaker and the machine stalled proves nothing about that.
    MissPremise,
}

pub(crate) const fn once(name: &'static str, check: Check) -> Test {
    Test {
        name,
        check,
        stalls: Stalls::Tolerated,
        layout: Options::default,
        needs: Needs::AnyLab,
        leaves: Leaves::FaultHistory,
    }
}

pub(crate) const fn unless_stalled(name: &'static str, check: Check) -> Test {
    Test {
        stalls: Stalls::MissPremise,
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
    in_layout(name, check, layout).needs_new_lab().spoils_lab()
}
