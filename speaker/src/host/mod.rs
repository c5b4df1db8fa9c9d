//! The node this speaker runs on: the kernel's links and settings.
//!
//! `interfaces`, `own_address` and `strict_arp` are pure. `links` follows rtnetlink events, `boot` and
//! `neighbours` ask once, and the other modules read `/proc`.

pub mod boot;
pub mod carrier_wait;
mod default_routes;
pub mod interfaces;
pub mod links;
pub mod neighbours;
pub mod own_address;
mod reverse_path;
pub mod strict_arp;
pub mod strict_arp_watch;

pub use ferrolb_cluster::proxy_watch;
