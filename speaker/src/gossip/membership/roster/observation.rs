//! The roster's input: chitchat's node states as plain values. Pure.

use std::collections::BTreeMap;
use std::net::SocketAddr;

/// One run of a node's speaker: chitchat's `ChitchatId`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Incarnation {
    pub node: String,
    /// Increases with each restart.
    pub generation: u64,
    /// Where it receives gossip.
    pub addr: SocketAddr,
}

/// chitchat's `last_gc_version` and `max_version`. Changes whenever a key is set or deleted.
pub type Version = (u64, u64);

/// What chitchat knows about one incarnation at one moment.
#[derive(Debug, Clone)]
pub struct Observation {
    pub id: Incarnation,
    pub heartbeat: u64,
    /// The version of its keys.
    pub version: Version,
    /// Whether the member's last two heartbeats were close together; see [`HeartbeatHistory`](crate::gossip::HeartbeatHistory).
    pub is_regular: bool,
    /// Whether a complete version of the member's keys has arrived.
    pub complete: bool,
    /// The member has been dead for so long that digests omit it.
    pub scheduled_for_deletion: bool,
    /// A digest has shown a newer version of the member's keys.
    pub behind: bool,
    /// The member's keys; `None` if the roster has this version.
    pub state: Option<BTreeMap<String, String>>,
}
