//! What gossip publishes to the rest of the speaker: plain values. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use ferrolb_core::key::NodeName;

/// One speaker as gossip knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub node: NodeName,
    /// Increases with each restart of the node's speaker.
    pub generation: u64,
    /// Where it receives gossip.
    pub addr: SocketAddr,
    /// Whether its heartbeats still arrive and it is not deaf. Always true for the speaker itself.
    pub alive: bool,
    /// The member's heartbeats arrive, but the member does not hear this speaker. Excludes `alive`.
    pub deaf: bool,
    /// When its last heartbeat came, if it is dead.
    pub silent_since: Option<Instant>,
    /// The keys it published. For a dead member the last ones received.
    pub state: BTreeMap<String, String>,
}

/// All known speakers, the viewing one included, by node name. Dead members stay,
/// with `alive` false, until gossip forgets them.
///
/// From one view to the next an unchanged member keeps its `Arc`, so that a reader finds
/// the changed ones with [`Arc::ptr_eq`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The members by node name, one per node.
    pub members: BTreeMap<NodeName, Arc<Member>>,
    /// The nodes' other incarnations, by node and generation, until gossip deletes them.
    pub former: Vec<Arc<Member>>,
}

impl View {
    /// Where the live members receive gossip.
    #[must_use]
    pub fn live_addresses(&self) -> BTreeSet<SocketAddr> {
        let alive = self.members.values().filter(|member| member.alive);
        alive.map(|member| member.addr).collect()
    }
}
