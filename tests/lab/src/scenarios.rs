//! The steps that tests, benches and demos share, by subject.

pub mod api_address;
pub mod bgp;
pub mod conformance;
pub mod failed_nodes;
pub mod firewall;
pub mod forwarding;
pub mod metallb;
pub mod one_pod;
pub mod pauses;
pub mod policies;
pub mod router;
pub mod servers;
