//! The gossip keys by which a node takes part in forwarding. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::key::NodeName;

use crate::gossip::View;

/// The key with the forwarder's state.
pub const KEY: &str = "forwarder";
/// The key that a node has while it can send new connections around a silent node.
pub const DETOURS: &str = "detours";

/// The key that a node has while it answers probes for a source filter.
pub const ANSWERS_PROBES: &str = "answers-probes";
/// The key that a node has while kube-proxy's rules are gone.
pub const PROXY_RULES_LOST: &str = "proxy-rules-lost";
/// The key that a node has while its forwarder hangs.
pub const FORWARDER_SILENT: &str = "forwarder-silent";
/// The key with the IPs for whose pods this node's kube-proxy has no current rules.
pub const PROXY_LAGS: &str = "proxy-lags";
/// The key with the first address of each pool whose gateway this node cannot use.
pub const WITHOUT_GATEWAY: &str = "without-gateway";

/// A key that a node either has or lacks.
#[must_use]
pub fn flag(key: &str, is_set: bool) -> (String, Option<String>) {
    (key.to_owned(), is_set.then(|| "1".to_owned()))
}

/// The keys `forwarder` and `detours`; a key without a value is deleted.
#[must_use]
pub fn keys(forwarder: Option<Forwarder>, detours: bool) -> [(String, Option<String>); 2] {
    let state = forwarder.map(|state| state.label().to_owned());
    [(KEY.to_owned(), state), flag(DETOURS, detours)]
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

/// The live nodes that have such a key.
pub fn with_flag(view: &View, key: &str) -> impl Iterator<Item = NodeName> {
    view.members
        .values()
        .filter(move |member| member.alive && member.state.contains_key(key))
        .map(|member| member.node.clone())
}

/// A key with a list of addresses.
#[must_use]
pub fn address_list(key: &str, ips: &BTreeSet<IpAddr>) -> (String, Option<String>) {
    let list = Vec::from_iter(ips.iter().map(IpAddr::to_string)).join(",");
    (key.to_owned(), (!list.is_empty()).then_some(list))
}

/// Each address in such a key of each live node.
pub fn read_address_lists(view: &View, key: &str) -> impl Iterator<Item = (IpAddr, NodeName)> {
    let live = view.members.values().filter(|member| member.alive);
    live.flat_map(move |member| {
        let ips = member
            .state
            .get(key)
            .into_iter()
            .flat_map(|list| list.split(','));
        ips.filter_map(|ip| Some((ip.parse().ok()?, member.node.clone())))
    })
}
