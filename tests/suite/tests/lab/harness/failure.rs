//! Why a test failed: an observation, or an error with all its causes.

use std::error::Error;
use std::fmt;

use ferrolb_core::text::Chain;

/// A test that does not hold or could not be checked.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) kind: Kind,
    text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The product may be at fault. An error of unknown cause counts as this kind.
    BrokenPromise,
    /// A broken promise that a stalled machine can cause: a late answer, or a takeover and its effects.
    Timing,
    /// The test lacked what it needs to judge: a placement, a fault that took effect, or a client that ran.
    MissedPremise,
}

impl Failure {
    /// A failure with the observation that contradicts the test.
    pub(crate) fn new(what: impl Into<String>) -> Self {
        Self {
            kind: Kind::BrokenPromise,
            text: what.into(),
        }
    }

    pub(crate) fn missed_premise(what: impl Into<String>) -> Self {
        Self {
            kind: Kind::MissedPremise,
            text: what.into(),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl<E: Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::new(Chain(&error).to_string())
    }
}

/// Fails with a message unless the condition holds.
pub(crate) fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), Failure> {
    if holds {
        Ok(())
    } else {
        Err(Failure::new(otherwise()))
    }
}

/// Like [`ensure`], for a promise that holds only while the machine runs its programs in time.
pub(crate) fn timely(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), Failure> {
    ensure(holds, otherwise).map_err(|failure| Failure {
        kind: Kind::Timing,
        ..failure
    })
}

/// Like [`ensure`], for a condition that does not depend on the product.
pub(crate) fn premise(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), Failure> {
    ensure(holds, otherwise).map_err(|failure| Failure::missed_premise(failure.text))
}
