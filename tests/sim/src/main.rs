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

mod access;
mod access_point;
mod arp_inspection;
mod bonds;
mod controller;
mod created;
mod crowd;
mod detours;
mod digest;
mod endpoints;
mod events;
mod fault;
mod filters;
mod hello;
mod host;
mod member;
mod moves;
mod net;
mod one_owner;
mod oracle;
mod outages;
mod pair;
mod partitions;
mod port;
mod ports;
mod replay;
mod rest;
mod restarts;
mod scene;
mod sequences;
mod silence;
mod site;
mod size;
mod speaker;
mod stale_views;
mod starved;
mod two_lans;
mod world;
