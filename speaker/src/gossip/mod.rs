//! Gossip: which speakers are alive, and what each publishes about itself.
//! Membership and state come from chitchat over UDP, each datagram sealed.
//!
//! Modules:
//! - `datagram` seals and opens datagrams, and `exchange` carries chitchat's messages in them;
//! - `membership` turns the results into a [`View`];
//! - `sync_keys` follows the Secret;
//! - `driver` is the task that owns the roster and keeps the members in touch;
//! - [`Gossip`] is the handle for the rest of the speaker.
//!
//! Gossip interprets no published key except `sealing-keys`, elects no owner, and does not read the
//! API server.

mod counters;
mod datagram;
mod driver;
mod exchange;
mod handle;
mod membership;
mod sync_keys;

#[cfg(test)]
mod tests;

pub use counters::{DropReason, GossipCounters};
pub use datagram::seal::{Key, KeyBytes, KeyError, Keyring, OVERHEAD as SEAL_OVERHEAD, OpenError};
pub use datagram::seal::{Purpose, SealError, cluster_key};
pub use exchange::link::Filter;
pub use exchange::transport::is_message;
pub use handle::{Gossip, GossipError, GossipOptions, Publisher};
pub use membership::heartbeats::HeartbeatHistory;
pub use membership::interval::Interval;
pub use membership::key_store::{KeyStore, SecretKeys};
pub use membership::roster::{Incarnation, LEAST_SILENCE, Observation, Roster, Version};
pub use membership::rounds::{Partners, Rounds};
pub use membership::view::{Member, View};
pub use sync_keys::{sync_keys, watch_other_keys};
