//! The lists of all tests, by the make target that runs them. Neighbours with the same layout share a lab.

mod bgp;
mod cli;
mod forwarding;
mod hosts;
mod long;
mod migration;
mod short;

use crate::harness::definition::Test;

/// Each group with the prefix of its test names, by which the Makefile selects the group.
pub(crate) const GROUPS: [(&str, &[Test]); 7] = [
    ("short", short::TESTS),
    ("long", long::TESTS),
    ("hosts", hosts::TESTS),
    ("bgp", bgp::TESTS),
    ("forwarding", forwarding::TESTS),
    ("cli", cli::TESTS),
    ("migration", migration::TESTS),
];
