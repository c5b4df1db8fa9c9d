//! Whether the other speakers are alive on the LAN: whom to ask, and what their silence
//! means. Pure.

mod arp_hellos;
mod excuses;
mod health;
pub mod last_seen;
mod link_health;
pub mod monitor;
pub mod paths;
pub mod restarts;
mod tables;
pub mod targets;
