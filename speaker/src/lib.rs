//! The speaker: a member of a gossip cluster that owns external IPs and answers ARP
//! and NDP for them on the LAN.
//!
//! `layer2` (except `layer2::io`) is pure and decides; `gossip`,
//! `layer2::io`, `host`, `k8s` and `report` are at the edge. `engine` is the one
//! task between them, `run` wires everything together.

pub mod args;
pub mod checkpoint;
pub mod engine;
pub mod error;
mod forwarding;
pub mod gossip;
pub mod history;
pub mod host;
pub mod k8s;
mod keys;
pub mod layer2;
pub mod metrics;
pub mod report;
mod run;

pub use forwarding::agent::ForwardingAgent;
pub use run::run;
