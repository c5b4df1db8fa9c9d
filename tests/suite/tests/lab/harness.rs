//! What all tests stand on: a lab in a known state, and the checks after each test.

mod attempt;
pub(crate) mod commands;
mod cpu_waits;
pub(crate) mod definition;
pub(crate) mod failure;
pub(crate) mod fixture;
mod results;
pub(crate) mod runner;
pub(crate) mod speakers;
