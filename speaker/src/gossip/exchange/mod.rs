//! The exchange of messages with other speakers.
//!
//! - `udp` makes the socket, and `link` sends and receives on it.
//! - `message` is chitchat's format; `admission` and `inbox` limit what chitchat learns.
//! - `transport` and `cluster` adapt chitchat, and are the only files that name it.

pub(super) mod admission;
pub(super) mod cluster;
pub(super) mod inbox;
pub(super) mod link;
pub(super) mod message;
pub(super) mod signals;
pub(super) mod transport;
pub(super) mod udp;
