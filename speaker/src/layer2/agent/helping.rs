//! Answers ARP and NDP for a node whose speaker is restarting or late.
//!
//! The node's kernel keeps forwarding, so only the answers are missing. One peer, the helper,
//! answers with the owner's MAC address, and no IP moves.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use super::published::OnBehalf;
use crate::layer2::candidates::CandidateTable;
use crate::layer2::election::{Election, LanState, Reachability, Touched};
use crate::layer2::links::LanLink;
use crate::layer2::liveness::targets::{adjacencies, helper_of};
use crate::layer2::peers::Peers;

/// The inputs that decide which nodes we help.
pub(super) struct Helping<'a> {
    pub(super) node: &'a NodeName,
    /// We are running and not isolated.
    pub(super) able: bool,
    pub(super) lan: &'a LanState,
    pub(super) links: &'a [LanLink],
    pub(super) peers: &'a Peers,
    pub(super) election: &'a Election,
    pub(super) candidates: &'a mut CandidateTable,
}

impl Helping<'_> {
    /// Our new answers on behalf of peers for the `touched` IPs; `before` has the current
    /// answers.
    pub(super) fn answers(&mut self, touched: &Touched, before: &OnBehalf) -> OnBehalf {
        let owners = self.owners();
        if owners.is_empty() && before.is_empty() {
            return OnBehalf::new();
        }
        let ips: BTreeSet<IpAddr> = if touched.nodes {
            let theirs = owners.iter().flat_map(|node| self.peers.claimed_by(node));
            theirs.chain(before.keys().copied()).collect()
        } else {
            touched.ips.clone()
        };
        let answers = ips.into_iter().map(|ip| (ip, self.answer(ip, &owners)));
        answers.collect()
    }

    /// The nodes whose helper we are.
    fn owners(&self) -> BTreeSet<NodeName> {
        let restarting = self.peers.restarting();
        let lan = &self.candidates.lan().links;
        let reported: BTreeSet<&NodeName> = self.peers.reported_failures().collect();
        let helper = |node| helper_of(node, lan, |other| self.is_able(other, &reported));
        let owners = restarting.iter();
        let owners = owners.filter(|node| helper(node) == Some(self.node));
        owners.cloned().collect()
    }

    fn is_able(&self, node: &NodeName, reported: &BTreeSet<&NodeName>) -> bool {
        if node == self.node {
            return self.able;
        }
        // Hellos detect a dead helper sooner than gossip does. A false report is harmless, because
        // two helpers give the same answers.
        if self.lan.of(node) == Reachability::Failed || reported.contains(node) {
            return false;
        }
        let member = self.peers.members().get(node);
        member.is_some_and(|member| {
            member.alive && !member.starting && !member.draining && !member.isolated
        }) && self.peers.get(node).is_some_and(|peer| peer.helps)
            && !self.peers.restarting().contains(node)
    }

    /// The links on which we answer for an IP, each with the owner's MAC address there.
    fn answer(&mut self, ip: IpAddr, owners: &BTreeSet<NodeName>) -> Vec<(u32, Mac)> {
        let claim = self.peers.members().claims_on(ip).live;
        let owner = claim
            .map(|claim| claim.node)
            .filter(|node| owners.contains(*node));
        let Some(owner) = owner.filter(|_| self.election.epoch(ip).is_none()) else {
            return Vec::new();
        };
        let indices = self.candidates.links_of(owner, ip);
        let links = self.candidates.lan().links.get(owner);
        let mut links = links.cloned().unwrap_or_default();
        links.retain(|link| indices.contains(&link.index));
        let adjacencies = adjacencies(self.links, &links).into_iter();
        let mut answers: Vec<(u32, Mac)> = adjacencies
            .map(|adjacency| (adjacency.link, adjacency.mac))
            .collect();
        // One answer per link, even if the owner has two ports on that link.
        answers.sort_unstable();
        answers.dedup_by_key(|(link, _)| *link);
        answers
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::Arc;

    use super::{BTreeSet, CandidateTable, Election, Helping, LanState, NodeName, Peers};
    use crate::gossip::{Member, View};
    use crate::layer2::candidates::{AnsweredOn, LiveLan};
    use crate::layer2::election::Timing;
    use crate::layer2::gossip_keys;
    use crate::layer2::links::{Lan, LanLink};
    use crate::layer2::liveness::targets::helper_of;
    use ferrolb_core::mac::Mac;

    fn link(number: u8) -> LanLink {
        LanLink {
            index: 2,
            name: "eth0".to_owned(),
            mac: Mac([2, 0, 0, 0, 0, number]),
            subnets: vec![format!("192.0.2.{number}/24").parse().unwrap()],
        }
    }

    /// A speaker that offers help, and reports `failed` as down.
    fn speaker(node: &NodeName, failed: Option<&NodeName>) -> Arc<Member> {
        let reports = failed.map(|node| gossip_keys::failed(node, true));
        let keys = reports.into_iter().chain([gossip_keys::helper()]);
        Arc::new(Member {
            node: node.clone(),
            generation: 1,
            addr: (Ipv4Addr::LOCALHOST, 9618).into(),
            alive: true,
            deaf: false,
            silent_since: None,
            state: keys
                .filter_map(|(key, value)| Some((key, value?)))
                .collect(),
        })
    }

    #[test]
    fn helper_that_another_node_reports_to_have_failed_is_replaced() {
        let names = ["a", "b", "c", "d"].map(str::to_owned);
        let links = names.iter().zip(1..);
        let lan: Lan = links
            .map(|(node, number)| (node.clone(), vec![link(number)]))
            .collect();
        let owner = &names[3];
        let first = helper_of(owner, &lan, |_| true).unwrap();
        let me = helper_of(owner, &lan, |node| node != first).unwrap();
        let mut candidates = CandidateTable::new(me.clone());
        let links = lan.clone();
        let live = LiveLan {
            links,
            ..LiveLan::default()
        };
        candidates.set_lan(live, &AnsweredOn::new());
        for failed in [None, Some(first)] {
            let others = names.iter().filter(|node| *node != me);
            let members = others.map(|node| (node.clone(), speaker(node, failed)));
            let mut peers = Peers::new(me.clone());
            peers.update(Arc::new(View {
                members: members.collect(),
                ..View::default()
            }));
            peers.set_restarting([owner.clone()].into());
            let helping = Helping {
                node: me,
                able: true,
                lan: &LanState::default(),
                links: &[],
                peers: &peers,
                election: &Election::new(me.clone(), Timing::default()),
                candidates: &mut candidates,
            };
            let expected = failed.map(|_| owner.clone());
            assert_eq!(
                helping.owners(),
                expected.into_iter().collect::<BTreeSet<_>>()
            );
        }
    }
}
