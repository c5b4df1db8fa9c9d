//! Types and rules that all programs share: object keys, MAC addresses, address ranges, label selectors
//! and the configuration.
//!
//! Pure: values in, values out; no clock, sockets, files, async or Kubernetes client.

pub mod announcement;
pub mod bgp;
pub mod change;
pub mod class;
pub mod config;
pub mod deadlines;
pub mod epoch;
pub mod forwarding;
pub mod ineligible;
pub mod ingress;
pub mod key;
pub mod mac;
pub mod names;
pub mod providers;
pub mod proxy;
pub mod range;
pub mod selector;
pub mod special_use;
pub mod stay;
pub mod switch;
pub mod text;
