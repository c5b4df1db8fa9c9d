//! Everything that talks to the API server: watches, conversions and writes. All
//! decisions are made elsewhere.

pub mod api_address;
mod bgp;
pub mod cluster;
pub mod config_sources;
pub mod failed_nodes;
pub mod input;
pub mod leadership;
pub mod providers;
mod reports;
mod status_objects;
pub mod watches;
pub mod writers;
