//! What differs between two views of gossip. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::layer2::election::MemberState;

/// What differs between two views.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PeerChanges {
    /// The claims on these IPs, or conflicts about them.
    pub ips: BTreeSet<IpAddr>,
    /// The set of nodes that can take IPs has changed.
    pub nodes: bool,
    /// The links of live nodes, or the addresses of any node.
    pub links: bool,
    /// Whom to watch: who owns anything, or is reported to have failed.
    pub owners: bool,
}

impl PeerChanges {
    /// Adds what a change of a member's state affects.
    pub(super) fn add(&mut self, before: &MemberState, now: &MemberState) {
        let conflicts = before.conflicts.symmetric_difference(&now.conflicts);
        self.ips.extend(conflicts);
        let offers = |state: &MemberState| state.offers.clone().unwrap_or_default();
        self.ips.extend(offers(now).difference(&offers(before)));
        let forced = |state: &MemberState| state.forced_takeovers.clone().into_iter().collect();
        let old: BTreeSet<_> = forced(before);
        let new: BTreeSet<_> = forced(now);
        let forced = old.symmetric_difference(&new);
        self.ips.extend(forced.map(|(ip, _)| *ip));
        let about_itself = |state: &MemberState| {
            let flags = (
                state.alive,
                state.draining,
                state.starting,
                state.isolated,
                state.outdated,
                state.offers.is_some(),
            );
            (state.generation, flags, state.macs.clone())
        };
        self.nodes |= about_itself(before) != about_itself(now);
    }
}
