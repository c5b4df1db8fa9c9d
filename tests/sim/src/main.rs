//! Many speakers in virtual time: the shipped agent, over a gossip network and a LAN
//! that lose, delay, duplicate and reorder messages and are partitioned and healed, on
//! machines that freeze, die and return. Tests of the whole cluster, each checked
//! with many seeds.

#![allow(
    clippy::expect_used,
    clippy::panic,
    reason = "every line here is a test"
)]
#![allow(
    clippy::print_stdout,
    reason = "`--nocapture` shows the figures of the book"
)]

mod harness;
mod scenarios;
