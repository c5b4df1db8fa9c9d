//! Everything that talks to the API server: watches, conversions and writes. All
//! decisions are made elsewhere.

mod accepted_writer;
pub mod api_address;
mod api_server;
pub mod background_writer;
mod bgp;
mod bgp_passwords;
mod cluster_ranges;
pub mod config_sources;
mod endpoints;
pub mod events;
pub mod failed_nodes;
mod failure;
pub mod input;
pub mod leadership;
pub mod lease;
pub mod nodes;
pub mod providers;
mod queue;
mod reports;
pub mod secret;
pub mod status;
mod status_objects;
pub mod view;
pub mod watches;
