//! The orphans, desired IPs without an eligible owner, and the order of their successors. Pure.
//!
//! Successors are ordered by their standing, then by how little they exceed their share, then
//! by rendezvous rank. All nodes with the same input compute the same order.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::NodeName;
use ferrolb_eligibility::{Placement, even_share, succession_key};

use super::Preference;
use super::eligible::{Eligible, SetId, SharedSet};
use super::rank::Ranker;
use super::verdict::Standing;

/// The IPs to be taken.
#[derive(Debug, Default)]
pub(super) struct Orphans(BTreeMap<IpAddr, Orphan>);

#[derive(Debug)]
struct Orphan {
    eligible: Arc<SharedSet>,
    /// The rank of each eligible node, in the order of `eligible`.
    ranks: Vec<u64>,
    /// In the same order, the standing of each node.
    standings: Vec<Standing>,
    /// Our position among the successors.
    position: Option<usize>,
}

/// A set of nodes that are eligible for the same orphans.
#[derive(Debug)]
struct Group {
    /// Each node's index in the loads, in name order.
    nodes: Vec<usize>,
    /// Our index in `nodes`.
    me: Option<usize>,
    /// The least number of IPs that each node owns after an even spread.
    share: usize,
}

/// The number of IPs that each node owns, before orphans are handed out.
#[derive(Debug, Clone, Default)]
pub(super) struct Loads(BTreeMap<NodeName, usize>);

impl Orphans {
    /// An IP has no eligible owner, and these nodes may take it.
    pub(super) fn insert(
        &mut self,
        ip: IpAddr,
        eligible: &Arc<SharedSet>,
        placement: Option<&Placement>,
    ) {
        let standing = |(node, preference): (&NodeName, &Preference)| {
            Standing::of(node, *preference, placement)
        };
        let standings = eligible.nodes.iter().map(standing).collect();
        if let Some(known) = self.0.get_mut(&ip)
            && known.eligible.id == eligible.id
        {
            known.standings = standings;
            return;
        }
        let ranker = Ranker::new(ip);
        let orphan = Orphan {
            eligible: Arc::clone(eligible),
            ranks: eligible
                .nodes
                .keys()
                .map(|node| ranker.rank(node))
                .collect(),
            standings,
            position: None,
        };
        self.0.insert(ip, orphan);
    }

    /// An IP has an eligible owner, or is not desired.
    pub(super) fn remove(&mut self, ip: IpAddr) {
        self.0.remove(&ip);
    }

    /// The position of this node among the successors of an IP, from 0.
    pub(super) fn position(&self, ip: IpAddr) -> Option<usize> {
        self.0.get(&ip)?.position
    }

    /// The standing of a node for an IP, if it is among the successors.
    pub(super) fn standing(&self, ip: IpAddr, node: &str) -> Option<Standing> {
        let orphan = self.0.get(&ip)?;
        let mut nodes = orphan.eligible.nodes.keys().zip(&orphan.standings);
        nodes.find_map(|(name, standing)| (name == node).then_some(*standing))
    }

    /// Determines the position of node `me` for each IP, and returns the IPs whose position has changed.
    /// Each IP adds to the load of its first successor.
    pub(super) fn arrange(&mut self, me: &str, mut loads: Loads) -> Vec<IpAddr> {
        let groups = self.groups(me, &mut loads);
        let mut owned: Vec<usize> = loads.0.into_values().collect();
        let mut changed = Vec::new();
        for (ip, orphan) in &mut self.0 {
            let Some(group) = groups.get(&orphan.eligible.id) else {
                continue;
            };
            let nodes = group
                .nodes
                .iter()
                .zip(orphan.standings.iter().zip(&orphan.ranks));
            let order = |(index, (standing, rank)): (&usize, (&Standing, &u64))| {
                succession_key(*standing, owned[*index], group.share, *rank)
            };
            // Our position is the number of nodes that come before us.
            let mine = group.me.and_then(|me| nodes.clone().nth(me)).map(order);
            let position =
                mine.map(|mine| nodes.clone().filter(|node| order(*node) < mine).count());
            let first = nodes.min_by_key(|node| order(*node));
            if let Some((index, _)) = first {
                owned[*index] += 1;
            }
            if position != orphan.position {
                orphan.position = position;
                changed.push(*ip);
            }
        }
        changed
    }

    /// The group of each set of eligible nodes. Adds all of these nodes to `loads`.
    fn groups(&self, me: &str, loads: &mut Loads) -> BTreeMap<SetId, Group> {
        // Count the orphans of each set.
        let mut sets: BTreeMap<SetId, (&Eligible, usize)> = BTreeMap::new();
        for orphan in self.0.values() {
            let set = sets.entry(orphan.eligible.id);
            set.or_insert((&orphan.eligible.nodes, 0)).1 += 1;
        }
        // Equal sets may have several ids.
        let mut ips: BTreeMap<&Eligible, usize> = BTreeMap::new();
        for (eligible, count) in sets.values() {
            *ips.entry(*eligible).or_default() += *count;
        }
        for node in ips.keys().flat_map(|eligible| eligible.keys()) {
            loads.0.entry(node.clone()).or_default();
        }
        let indices: BTreeMap<&str, usize> = loads.0.keys().map(String::as_str).zip(0..).collect();
        let group = |eligible: &Eligible| {
            let nodes = eligible
                .keys()
                .filter_map(|node| indices.get(&**node).copied());
            Group {
                nodes: nodes.collect(),
                me: eligible.keys().position(|node| node == me),
                share: ips
                    .get(eligible)
                    .map_or(0, |ips| loads.share(eligible, *ips)),
            }
        };
        let sets = sets.into_iter();
        sets.map(|(id, (eligible, _))| (id, group(eligible)))
            .collect()
    }
}

impl Loads {
    /// Starts from the number of IPs that each live node owns.
    pub(super) fn new(owned: BTreeMap<NodeName, usize>) -> Self {
        Self(owned)
    }

    fn owned(&self, node: &str) -> usize {
        self.0.get(node).copied().unwrap_or_default()
    }

    /// The least number of IPs that each of the most preferred `nodes` owns after `ips` more are
    /// spread evenly over them.
    fn share(&self, nodes: &Eligible, ips: usize) -> usize {
        let most = nodes.values().max();
        let preferred = nodes
            .iter()
            .filter(|(_, preference)| Some(*preference) == most);
        even_share(preferred.map(|(node, _)| self.owned(node)).collect(), ips)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::{IpAddr, Ipv4Addr};
    use std::sync::Arc;

    use super::{Eligible, Loads, Orphans, Preference, SharedSet};

    fn ip(last: u8) -> IpAddr {
        IpAddr::V4(Ipv4Addr::new(192, 0, 2, last))
    }

    fn nodes(count: usize) -> Eligible {
        (1..=count)
            .map(|i| (format!("node-{i}"), Preference::NEUTRAL))
            .collect()
    }

    fn shared(nodes: Eligible) -> Arc<SharedSet> {
        Arc::new(SharedSet {
            nodes,
            ..SharedSet::default()
        })
    }

    /// The order of the successors of each IP, as the nodes themselves see it.
    fn orders(loads: &Loads, ips: u8, eligible: &Eligible) -> Vec<Vec<String>> {
        let mut orders = vec![BTreeMap::new(); usize::from(ips)];
        let eligible = shared(eligible.clone());
        for node in eligible.nodes.keys() {
            let mut orphans = Orphans::default();
            (0..ips).for_each(|last| orphans.insert(ip(last), &eligible, None));
            orphans.arrange(node, loads.clone());
            for last in 0..ips {
                let position = orphans.position(ip(last)).unwrap();
                orders[usize::from(last)].insert(position, node.clone());
            }
        }
        let orders = orders.into_iter();
        orders.map(|order| order.into_values().collect()).collect()
    }

    /// What three nodes own.
    fn loads(owned: [usize; 3]) -> Loads {
        Loads::new(nodes(3).into_keys().zip(owned).collect())
    }

    /// What three nodes own once the first successors of this many IPs have taken them.
    fn spread(mut owned: [usize; 3], ips: u8) -> [usize; 3] {
        for order in orders(&loads(owned), ips, &nodes(3)) {
            assert_eq!(order.len(), 3, "no two nodes have the same position");
            let first = nodes(3).into_keys().position(|node| node == order[0]);
            owned[first.unwrap()] += 1;
        }
        owned
    }

    #[test]
    fn successor_ends_with_at_most_one_ip_more_than_any_node() {
        for (owned, ips) in [
            ([0, 0, 0], 20),
            ([0, 5, 4], 4),
            ([30, 0, 31], 30),
            // One node owns more than the others will.
            ([50, 0, 0], 50),
            ([0, 3, 9], 1),
        ] {
            let after = spread(owned, ips);
            let most = after.iter().min().unwrap() + 1;
            let mut nodes = owned.iter().zip(&after);
            let even = nodes.all(|(before, after)| after == before || *after <= most);
            assert!(even, "{owned:?} and {ips} more: {after:?}");
        }
    }

    /// Otherwise two nodes would take one IP until they see each other's claims.
    #[test]
    fn node_that_has_taken_its_ips_comes_first_for_no_other() {
        let (eligible, owned) = (shared(nodes(3)), [7, 0, 2]);
        for (index, me) in eligible.nodes.keys().enumerate() {
            let mut orphans = Orphans::default();
            (0..40).for_each(|last| orphans.insert(ip(last), &eligible, None));
            orphans.arrange(me, loads(owned));
            let is_first = |orphans: &Orphans, last: u8| orphans.position(ip(last)) == Some(0);
            let mine: Vec<u8> = (0..40).filter(|last| is_first(&orphans, *last)).collect();
            let mut owned = owned;
            owned[index] += mine.len();
            mine.iter().for_each(|last| orphans.remove(ip(*last)));
            orphans.arrange(me, loads(owned));
            assert!(!mine.is_empty() && !(0..40).any(|last| is_first(&orphans, last)));
        }
    }

    #[test]
    fn full_node_still_takes_what_no_other_may_have() {
        let loads = Loads::new(BTreeMap::from([("node-1".into(), 9)]));
        assert_eq!(orders(&loads, 1, &nodes(1)), [["node-1"]]);
    }

    #[test]
    fn preferred_node_goes_first_even_when_it_is_full() {
        let mut eligible = nodes(3);
        eligible.insert("node-2".into(), Preference::Score(10));
        let loads = loads([0, 9, 0]);
        assert_eq!(orders(&loads, 1, &eligible)[0][0], "node-2");
    }

    #[test]
    fn losing_a_node_leaves_the_order_of_the_others() {
        let loads = Loads::default();
        let all = orders(&loads, 1, &nodes(5)).remove(0);
        let mut fewer = nodes(5);
        fewer.remove(&all[2]);
        let mut expected = all.clone();
        expected.remove(2);
        assert_eq!(orders(&loads, 1, &fewer)[0], expected);
    }

    #[test]
    fn only_changed_positions_are_reported() {
        let (mut orphans, eligible) = (Orphans::default(), shared(nodes(1)));
        orphans.insert(ip(1), &eligible, None);
        assert_eq!(orphans.arrange("node-1", Loads::default()), [ip(1)]);
        orphans.insert(ip(1), &eligible, None);
        assert!(orphans.arrange("node-1", Loads::default()).is_empty());
    }
}
