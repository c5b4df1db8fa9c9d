//! `ferrolb-bgp` announces the addresses of Services to routers. Each node decides alone.
//!
//! `plan` decides which routes the node has, `sessions` to which peers, and `render` turns both into
//! BIRD's configuration. `bird` applies that file and reads back the exports, from which `report`
//! makes the node's state. `engine` connects these parts.

pub mod args;
mod bird;
mod engine;
mod errors;
mod health_checks;
mod history;
mod host;
mod k8s;
mod lost_rules;
pub mod metrics;
mod phase;
mod plan;
mod render;
mod replies;
mod report;
mod run;
mod sessions;
#[cfg(test)]
mod tests;

pub use run::run;
