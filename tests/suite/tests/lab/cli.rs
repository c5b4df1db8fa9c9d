//! Tests of `kubectl ferrolb` and with Chromium, on a real cluster.

mod browser;
pub(crate) mod dashboard;
pub(crate) mod history;
pub(crate) mod moves;
pub(crate) mod plan;
pub(crate) mod questions;
pub(crate) mod rights;
pub(crate) mod shell;
pub(crate) mod verdicts;
pub(crate) mod visitor;
