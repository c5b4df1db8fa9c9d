//! Compares the plan with what BIRD really exports. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_api::bgp_status::{BgpState, SessionState};
use ferrolb_core::bgp::{Export, Group, Obstacle, Outcome};
use ferrolb_core::key::ObjectKey;
use ipnet::IpNet;

use crate::plan::{Decision, Offer, Plan};
use crate::sessions::Session;

/// What BIRD shows of one session.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Seen {
    pub(crate) session: SessionState,
    pub(crate) exported: BTreeSet<IpNet>,
}

/// The peers to which each Service is exported, by the Service's uid.
pub(crate) type ServicePeers = BTreeMap<String, (ObjectKey, Vec<String>)>;

/// Reads the reply to `show protocols all NAME`.
pub(crate) fn read_session(peer: &str, reply: &str) -> SessionState {
    let values = |name: &'static str| {
        reply
            .lines()
            .filter_map(move |line| Some(line.trim().strip_prefix(name)?.trim()))
    };
    let state = match (values("BGP state:").next(), values("Last error:").next()) {
        (Some(state @ "Established"), _) => state,
        // The state changes with each attempt, and every change would rewrite conditions.
        (_, Some(error)) => error,
        (Some(_), None) => "no reply yet",
        (None, None) => "not configured in BIRD",
    };
    let exported = values("Routes:")
        .flat_map(|it| it.split(", "))
        .filter_map(|it| it.strip_suffix(" exported")?.parse::<usize>().ok());
    SessionState {
        peer: peer.to_owned(),
        state: state.to_owned(),
        bfd: None,
        prefixes: exported.sum(),
    }
}

/// Reads the state of one neighbour in the reply to `show bfd sessions`.
pub(crate) fn read_bfd(neighbour: IpAddr, reply: &str) -> Option<String> {
    reply.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        words.next().filter(|it| it.parse() == Ok(neighbour))?;
        words.nth(1).map(str::to_owned)
    })
}

/// Reads the reply to `show route`.
pub(crate) fn read_prefixes(reply: &str) -> BTreeSet<IpNet> {
    reply
        .lines()
        .filter_map(|line| line.split_whitespace().next()?.parse().ok())
        .collect()
}

/// The node's state. `seen` has one entry for each of `sessions`; `error` is BIRD's.
pub(crate) fn state(
    plan: &Plan,
    sessions: &[Session<'_>],
    seen: &[Seen],
    error: Option<&str>,
) -> BgpState {
    let mut groups: BTreeMap<Outcome, BTreeSet<IpAddr>> = BTreeMap::new();
    for (ip, decision) in &plan.decisions {
        groups
            .entry(outcome(*ip, decision, sessions, seen, error))
            .or_default()
            .insert(*ip);
    }
    BgpState {
        node: plan.cluster.node.clone(),
        error: error.map(str::to_owned),
        settings: None,
        sessions: seen.iter().map(|it| it.session.clone()).collect(),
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
    seen: &[Seen],
    error: Option<&str>,
) -> Outcome {
    let mut exports = BTreeSet::new();
    let mut obstacle = match &decision.offer {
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
            obstacle = Some(match error {
                Some(error) => Obstacle::Bird {
                    error: error.to_owned(),
                },
                None if seen.session.is_established() => Obstacle::NotExported { peer },
                None => Obstacle::SessionDown {
                    peer,
                    error: seen.session.state.clone(),
                },
            });
        }
    }
    Outcome {
        obstacle: obstacle.or(exports.is_empty().then_some(Obstacle::NoPeer)),
        exports,
    }
}

/// The Services with an exported address.
pub(crate) fn service_peers(plan: &Plan, state: &BgpState) -> ServicePeers {
    let mut all = ServicePeers::new();
    for group in state
        .groups
        .iter()
        .filter(|it| !it.outcome.exports.is_empty())
    {
        for service in group
            .addresses
            .iter()
            .flat_map(|ip| plan.cluster.eligibility.services_of(*ip))
        {
            let (_, peers) = all
                .entry(service.uid.clone())
                .or_insert_with(|| (service.key.clone(), Vec::new()));
            peers.extend(group.outcome.exports.iter().map(|it| it.peer.clone()));
            peers.sort();
            peers.dedup();
        }
    }
    all
}
