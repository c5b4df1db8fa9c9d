//! Gossip: which speakers are alive, and what each publishes about itself.
//! Membership and state come from chitchat over UDP, each datagram sealed.
//!
//! Modules:
//! - `seal`, `session`, `fragments` and `message` define what a datagram contains and which
//!   ones are accepted (pure);
//! - `admission`, `inbox` and `interval` limit what chitchat learns and how often it speaks
//!   (pure);
//! - `key_store` decides which key seals (pure), `sync_keys` follows the Secret;
//! - `udp` makes the socket and `link` sends and receives on it;
//! - `transport` and `cluster` adapt chitchat, and are the only files that name it;
//! - `roster` turns chitchat's node states into a [`View`] (pure);
//! - `heartbeats` and `echo` supply the roster's evidence, and `rounds` schedules exchanges (pure);
//! - `driver` is the task that owns the roster and keeps the members in touch;
//! - [`Gossip`] is the handle for the rest of the speaker.
//!
//! Gossip interprets no published key except `sealing-keys`, elects no owner, and does not read the
//! API server.

mod admission;
mod cluster;
mod counters;
mod driver;
mod echo;
mod fragments;
mod handle;
mod heartbeats;
mod inbox;
mod interval;
mod key_store;
mod link;
mod message;
mod roster;
mod rounds;
mod seal;
mod session;
mod signals;
mod sync_keys;
mod transport;
mod udp;
mod view;

#[cfg(test)]
mod tests;

pub use counters::{DropReason, GossipCounters};
pub use handle::{Gossip, GossipError, GossipOptions, Publisher};
pub use heartbeats::HeartbeatHistory;
pub use interval::Interval;
pub use key_store::{KeyStore, SecretKeys};
pub use link::Filter;
pub use roster::{
    Incarnation, LEAST_SILENCE, Observation, PACE_BY_SIZE, PACE_KEY, Roster, Version,
};
pub use rounds::{Partners, Rounds};
pub use seal::{Key, KeyBytes, KeyError, Keyring, OVERHEAD as SEAL_OVERHEAD, OpenError};
pub use seal::{Purpose, SealError, cluster_key};
pub use sync_keys::{sync_keys, watch_other_keys};
pub use transport::is_message;
pub use view::{Member, View};
