//! The node this speaker runs on: the kernel's links and settings.
//!
//! `interfaces`, `proxy` and `strict_arp` are pure. `links` follows rtnetlink events, `neighbours`
//! asks once, `proxy_watch` polls kube-proxy, and the other modules read `/proc`.

pub mod interfaces;
pub mod links;
pub mod neighbours;
pub mod proxy;
pub mod proxy_watch;
mod reverse_path;
pub mod strict_arp;
pub mod strict_arp_watch;
