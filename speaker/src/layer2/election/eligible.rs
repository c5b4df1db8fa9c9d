//! The candidates that may take an IP now: alive, not down on the LAN, and neither starting nor
//! leaving. IPs with the same candidates share one set.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::NodeName;

use super::{Candidates, ElectionInput, Preference, Reachability};

/// The most cached sets.
const MAX_SETS: usize = 1024;

/// The nodes that may take an IP, each with its preference.
pub(super) type Eligible = BTreeMap<NodeName, Preference>;

/// A set that many IPs share. Comparing ids is cheaper than comparing nodes, but equal sets may have several ids.
#[derive(Debug, Default)]
pub(super) struct SharedSet {
    pub(super) id: SetId,
    pub(super) nodes: Eligible,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SetId(u64);

/// A cache of sets, keyed by the memory address of their candidates. Each entry keeps its
/// candidates alive, so that the address is not reused.
#[derive(Debug, Default)]
pub(super) struct EligibleSets {
    sets: HashMap<usize, (Arc<Candidates>, Arc<SharedSet>)>,
    last_id: SetId,
}

impl EligibleSets {
    /// Empties the cache after a change of nodes.
    pub(super) fn clear(&mut self) {
        self.sets.clear();
    }

    /// The eligible nodes among the candidates of an IP, for node `me`. IPs that share their
    /// candidates are on the same links, too.
    pub(super) fn of(
        &mut self,
        ip: IpAddr,
        candidates: &Arc<Candidates>,
        me: &str,
        input: &ElectionInput<'_>,
    ) -> Arc<SharedSet> {
        if self.sets.len() >= MAX_SETS {
            self.clear();
        }
        let key = Arc::as_ptr(candidates).addr();
        let set = self.sets.entry(key).or_insert_with(|| {
            self.last_id.0 += 1;
            let set = SharedSet {
                id: self.last_id,
                nodes: eligible(ip, candidates, me, input),
            };
            (Arc::clone(candidates), Arc::new(set))
        });
        Arc::clone(&set.1)
    }
}

/// What speaks against a node, the gravest first. The least value is the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Defects {
    is_isolated: bool,
    tier: Reverse<Preference>,
    is_outdated: bool,
}

/// Keeps only the best class of available nodes. From best to worst: healthy, outdated, in reserve,
/// serving fewer Services, unfit, isolated.
fn eligible(ip: IpAddr, candidates: &Candidates, me: &str, input: &ElectionInput<'_>) -> Eligible {
    let available = candidates.iter();
    let available = available.filter(|(node, _)| is_available(node, ip, me, input));
    let defects = |node: &str, preference: Preference| Defects {
        is_isolated: is_isolated(node, ip, me, input),
        tier: Reverse(preference.tier()),
        is_outdated: is_outdated(node, me, input),
    };
    let available: Vec<_> = available
        .map(|(node, preference)| (defects(node, *preference), (node, preference)))
        .collect();
    let least = available.iter().map(|(defects, _)| *defects).min();
    let best = available.into_iter();
    let best = best.filter(|(defects, _)| Some(*defects) == least);
    best.map(|(_, (node, preference))| (node.clone(), *preference))
        .collect()
}

fn is_available(node: &str, ip: IpAddr, me: &str, input: &ElectionInput<'_>) -> bool {
    if node == me {
        return !input.draining;
    }
    let other = input.members.get(node);
    other.is_some_and(|other| other.alive && !other.draining && !other.starting)
        && !input.members.is_restarting(node)
        && input.lan_of(ip).of(node) != Reachability::Failed
}

fn is_isolated(node: &str, ip: IpAddr, me: &str, input: &ElectionInput<'_>) -> bool {
    if node == me {
        return input.lan_of(ip).is_isolated();
    }
    let other = input.members.get(node);
    other.is_some_and(|other| other.isolated)
}

fn is_outdated(node: &str, me: &str, input: &ElectionInput<'_>) -> bool {
    if node == me {
        return input.outdated;
    }
    let other = input.members.get(node);
    other.is_some_and(|other| other.outdated)
}
