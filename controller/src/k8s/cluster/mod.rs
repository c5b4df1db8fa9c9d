//! Watches the objects that show which addresses the cluster itself uses.

pub(super) mod api_server;
pub(super) mod endpoints;
pub mod nodes;
pub(super) mod service_cidrs;
