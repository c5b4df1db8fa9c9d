//! Tests of nodes and speakers that fail, restart or are disturbed.

pub(crate) mod chaos;
pub(crate) mod failed_nodes;
pub(crate) mod failover;
pub(crate) mod idle_connections;
pub(crate) mod restarts;
