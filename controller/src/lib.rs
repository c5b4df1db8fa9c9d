//! The controller: allocates external IPs from pools to Services of type
//! LoadBalancer and writes them to their status.
//!
//! Decisions are pure and in the crate `ferrolb-allocation`, and in `failed_nodes`, `api_address`,
//! `history`, `lease` and `key_rotation`; `k8s` talks to the API server, `engine` joins the two.

pub mod api_address;
pub mod args;
pub mod config_log;
pub mod engine;
pub mod error;
pub mod failed_nodes;
pub mod history;
pub mod k8s;
pub mod key_rotation;
pub mod lease;
pub mod metrics;
mod run;

pub use run::run;
