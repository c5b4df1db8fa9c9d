//! The speaker's part of forwarding between nodes: which nodes serve each address, and which ports need a
//! detour. The forwarder, a container of its own, writes the rules. Only `exchange`, which talks to that
//! container, does I/O.

pub(crate) mod agent;
pub(crate) mod detours;
mod endpoint_index;
pub(crate) mod exchange;
pub(crate) mod health;
mod members;
mod passing;
mod ping;
pub(crate) mod pools;
mod presence;
mod proxy_lag;
pub(crate) mod routes;
pub(crate) mod shared_ports;
mod source_ranges;
#[cfg(test)]
mod tests;
pub(crate) mod warnings;

use std::path::PathBuf;
use std::time::Duration;

/// The settings of a speaker whose pod has a forwarder.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Where the forwarder listens.
    pub socket: PathBuf,
    /// How long the connections of an absent node wait.
    pub grace: Duration,
}
