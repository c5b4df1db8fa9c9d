//! The gossip keys by which a node takes part in forwarding. Pure.

use std::collections::BTreeMap;

/// The key with the forwarder's state.
pub const KEY: &str = "forwarder";
/// The key that a node has while it can send new connections around a silent node.
pub const DETOURS: &str = "detours";

/// Both keys of this node; a key without a value is deleted.
#[must_use]
pub fn keys(forwarder: Option<Forwarder>, detours: bool) -> [(String, Option<String>); 2] {
    let values = [
        (KEY, forwarder.map(Forwarder::label)),
        (DETOURS, detours.then_some("1")),
    ];
    values.map(|(key, value)| (key.to_owned(), value.map(str::to_owned)))
}

/// The state of a node's forwarder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forwarder {
    /// The forwarder has not answered yet. A node that already serves connections goes on doing so.
    Starting,
    /// The node's tables are up to date.
    Ready,
}

impl Forwarder {
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Ready => "ready",
        }
    }

    /// Reads the key of a member.
    #[must_use]
    pub fn read(keys: &BTreeMap<String, String>) -> Option<Self> {
        let label = keys.get(KEY)?;
        [Self::Starting, Self::Ready]
            .into_iter()
            .find(|state| state.label() == label)
    }
}
