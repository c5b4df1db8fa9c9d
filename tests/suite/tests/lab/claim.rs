//! A claim, and the ways to run one.

use ferrolb_lab::lab::Options;

use crate::failure::Failure;
use crate::fixture::Fixture;

/// A claim about a cluster with FerroLB.
#[derive(Clone, Copy)]
pub(crate) struct Claim {
    pub(crate) name: &'static str,
    pub(crate) check: Check,
    pub(crate) repeat: Repeat,
    /// The options of a lab that no other claim uses.
    pub(crate) own_lab: Option<fn() -> Options>,
}

type Check = fn(&Fixture) -> Result<(), Failure>;

/// Whether a claim is checked again after it has failed.
#[derive(Clone, Copy)]
pub(crate) enum Repeat {
    Never,
    /// For claims that no address moves or no connection breaks.
    /// Peers rightly take the addresses of a speaker that got
    /// no CPU time, so a run in which `ferrolb_speaker_stalls_total` rose proves nothing.
    AfterStall,
}

pub(crate) const fn once(name: &'static str, check: Check) -> Claim {
    Claim {
        name,
        check,
        repeat: Repeat::Never,
        own_lab: None,
    }
}

pub(crate) const fn unless_stalled(name: &'static str, check: Check) -> Claim {
    Claim {
        repeat: Repeat::AfterStall,
        ..once(name, check)
    }
}

pub(crate) const fn in_own_lab(
    name: &'static str,
    check: Check,
    options: fn() -> Options,
) -> Claim {
    Claim {
        own_lab: Some(options),
        ..once(name, check)
    }
}
