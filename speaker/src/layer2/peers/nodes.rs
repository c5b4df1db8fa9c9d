//! Which members of gossip have lost their Node. Gossip itself remembers a dead member for ten minutes. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ferrolb_core::key::NodeName;

use crate::gossip::View;

/// The Nodes that exist, each with its identity if it is Ready.
pub type ListedNodes = BTreeMap<NodeName, Option<u64>>;

#[derive(Debug, Default)]
pub(in crate::layer2) struct Nodes {
    /// Each Node with the identity that it had when it was last Ready.
    listed: ListedNodes,
    pub(in crate::layer2) not_ready: BTreeSet<NodeName>,
    of_members: BTreeMap<NodeName, Origin>,
}

/// What the list said when a member was last alive, or first known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// The member has joined, and no list has shown its Node yet.
    NewerThanList,
    /// We have seen neither the member alive, nor its Node.
    Unknown,
    Listed(Option<u64>),
}

impl Nodes {
    /// Takes the Nodes for the next view.
    pub(in crate::layer2) fn set(&mut self, mut listed: ListedNodes) {
        let not_ready = listed.iter().filter(|(_, identity)| identity.is_none());
        self.not_ready = not_ready.map(|(node, _)| node.clone()).collect();
        for (node, identity) in &mut listed {
            *identity = identity.or(self.listed.get(node).copied().flatten());
        }
        self.listed = listed;
    }

    /// Follows a view, and returns it without the dead members whose name belongs to another Node now.
    pub(super) fn without_replaced(&mut self, mut view: Arc<View>) -> Arc<View> {
        let is_known =
            |node: &NodeName| view.members.contains_key(node) || self.listed.contains_key(node);
        self.of_members.retain(|node, _| is_known(node));
        let mut replaced = Vec::new();
        for (node, member) in &view.members {
            let origin = match (self.of_members.get(node), self.listed.get(node)) {
                (Some(Origin::Listed(Some(former))), Some(current)) if !member.alive => {
                    replaced.extend(
                        current
                            .filter(|current| current != former)
                            .map(|_| node.clone()),
                    );
                    continue;
                }
                (_, Some(identity)) => Origin::Listed(*identity),
                (None | Some(Origin::Unknown), None) if member.alive => Origin::NewerThanList,
                (Some(_), None) => continue,
                (None, None) => Origin::Unknown,
            };
            self.of_members.insert(node.clone(), origin);
        }
        for node in replaced {
            Arc::make_mut(&mut view).members.remove(&node);
        }
        view
    }

    /// The members whose Node was deleted. A list that lacks node `me` proves nothing.
    pub(super) fn deleted(&self, me: &str) -> BTreeSet<NodeName> {
        let is_deleted = |(node, origin): &(&NodeName, &Origin)| {
            **origin != Origin::NewerThanList
                && self.listed.contains_key(me)
                && !self.listed.contains_key(*node)
        };
        self.of_members
            .iter()
            .filter(is_deleted)
            .map(|(node, _)| node.clone())
            .collect()
    }
}
