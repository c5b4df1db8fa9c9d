//! Compares the plan with what BIRD really exports. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_api::bgp_status::BgpState;
use ferrolb_core::bgp::{Export, Group, Obstacle, Outcome, Side};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;

use crate::plan::{Decision, Offer, Plan};
use crate::replies::BirdSession;
use crate::sessions::Session;

/// The peers to which each Service is exported, by the Service's uid.
pub(crate) type ServicePeers = BTreeMap<String, (ObjectKey, Vec<String>)>;

/// The node's state. `seen` has one entry for each of `sessions`; `error` is BIRD's.
pub(crate) fn state(
    plan: &Plan,
    sessions: &[Session<'_>],
    seen: &[BirdSession],
    error: Option<&str>,
) -> BgpState {
    let mut groups: BTreeMap<Outcome, BTreeSet<IpAddr>> = BTreeMap::new();
    for (ip, decision) in &plan.decisions {
        groups
            .entry(outcome(*ip, decision, sessions, seen, error))
            .or_default()
            .insert(*ip);
    }
    let config = plan.cluster.config.iter();
    BgpState {
        node: plan.cluster.node.clone(),
        error: error.map(str::to_owned),
        settings: None,
        awaited: BTreeSet::new(),
        warnings: config
            .flat_map(|config| plan.lan.warnings(config))
            .collect(),
        sessions: seen.iter().map(|shown| shown.session.clone()).collect(),
        groups: groups
            .into_iter()
            .map(|(outcome, addresses)| Group { outcome, addresses })
            .collect(),
    }
}

fn outcome(
    ip: IpAddr,
    decision: &Decision,
    sessions: &[Session<'_>],
    seen: &[BirdSession],
    error: Option<&str>,
) -> Outcome {
    let mut exports = BTreeSet::new();
    let mut of_session = None;
    let of_node = match &decision.offer {
        Offer::Nothing(why) | Offer::LastResort(why) => Some(why.clone()),
        Offer::After(_) => Some(Obstacle::ProxyPending),
        Offer::Route => None,
    };
    for (session, seen) in sessions.iter().zip(seen) {
        for (prefix, _) in session.prefixes(ip, decision) {
            let peer = session.peer.name.clone();
            if seen.exported.contains(&prefix) {
                exports.insert(Export {
                    peer,
                    length: prefix.prefix_len(),
                });
                continue;
            }
            of_session = Some(match error {
                Some(error) => Obstacle::Bird {
                    error: error.to_owned(),
                },
                None if seen.dropped.contains(&Family::of(ip)) => Obstacle::NoNextHop { peer },
                None if seen.session.is_established() => Obstacle::NotExported { peer },
                None => Obstacle::SessionDown {
                    peer,
                    error: seen.session.state.to_string(),
                    side: match session.transport {
                        Ok(_) => Side::Router,
                        Err(_) => Side::Node,
                    },
                },
            });
        }
    }
    // Other nodes must learn that an export is a last resort, whatever else is wrong.
    let obstacle = if exports.is_empty() {
        of_session.or(of_node).or(Some(Obstacle::NoPeer))
    } else {
        of_node.or(of_session)
    };
    Outcome { exports, obstacle }
}

/// The Services with an exported address.
pub(crate) fn service_peers(plan: &Plan, state: &BgpState) -> ServicePeers {
    let mut all = ServicePeers::new();
    for group in state
        .groups
        .iter()
        .filter(|group| !group.outcome.exports.is_empty())
    {
        for service in group
            .addresses
            .iter()
            .flat_map(|ip| plan.cluster.eligibility.services_of(*ip))
        {
            let (_, peers) = all
                .entry(service.uid.clone())
                .or_insert_with(|| (service.key.clone(), Vec::new()));
            peers.extend(
                group
                    .outcome
                    .exports
                    .iter()
                    .map(|export| export.peer.clone()),
            );
            peers.sort();
            peers.dedup();
        }
    }
    all
}
