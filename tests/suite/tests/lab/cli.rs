//! Tests of `kubectl ferrolb` on a real cluster.

pub(crate) mod dashboard;
pub(crate) mod moves;
pub(crate) mod questions;
pub(crate) mod rights;
pub(crate) mod shell;
pub(crate) mod verdicts;
