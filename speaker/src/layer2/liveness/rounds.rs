//! Probes all suspect paths together, in rounds. `paths` explains what a round proves. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::method::PeerProbe;
use super::paths::Suspicion;
use super::table::Neighbours;
use super::targets::Adjacency;
use super::timers::{RETRY_INTERVAL, SLOW_INTERVAL};
use crate::layer2::arp_budget::ArpBudget;
use crate::layer2::election::FailedOn;
use crate::layer2::wire::hello::HelloForm;

/// The most witnesses that a round probes on one link.
const WITNESSES: usize = 3;
/// Any fresh reply proves a path, so rounds use a nonce that no session has.
const HELLO: PeerProbe = PeerProbe::Hello(HelloForm::Plain, 0);

/// The schedule of the rounds.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    /// When the current round began.
    began: Option<Instant>,
}

impl Rounds {
    /// We dropped hellos: discards the replies of the current round, which makes it inconclusive.
    pub(super) fn discard_current(&self, table: &mut Neighbours) {
        let Some(began) = self.began else { return };
        for (_, session) in table.sessions_mut() {
            session.paths.discard_replies_after(began);
        }
    }

    /// When the next round is due. The first round needs no timer, because a reply triggers it.
    pub(super) fn next_timeout(&self, table: &Neighbours) -> Option<Instant> {
        let began = self.began?;
        if suspects(table).any(|(.., suspicion)| suspicion.is_urgent()) {
            Some(began + RETRY_INTERVAL)
        } else {
            Some(began + SLOW_INTERVAL)
        }
    }

    /// Ends the current round if it is time, and returns the probes of the next one.
    pub(super) fn due(
        &mut self,
        table: &mut Neighbours,
        budget: &mut ArpBudget,
        now: Instant,
    ) -> Vec<(NodeName, Adjacency, PeerProbe)> {
        if suspects(table).next().is_none() {
            self.began = None;
            return Vec::new();
        }
        if self.next_timeout(table).is_some_and(|next| now < next) {
            return Vec::new();
        }
        let began = self.began.replace(now).unwrap_or(now);
        let sessions = table.sessions();
        let working = sessions.flat_map(|(_, session)| session.paths.replied_since(began));
        let working: BTreeSet<u32> = working.collect();
        for (_, it) in table.sessions_mut() {
            it.paths.end_round(began, &working, it.target.role);
        }
        probes(table, budget, now)
    }
}

/// The peers that are down on some of our links, with those links.
pub(super) fn failed(table: &Neighbours) -> FailedOn {
    let mut failed = FailedOn::new();
    for (node, link, _) in suspects(table).filter(|(.., suspicion)| suspicion.is_down()) {
        failed.entry(node.clone()).or_default().insert(link);
    }
    failed
}

/// Our links on which no peer replies, although peers reply on our other links.
pub(super) fn silent_links(table: &Neighbours) -> BTreeSet<u32> {
    let silent = suspects(table).filter(|(.., suspicion)| suspicion.is_link_silent());
    silent.map(|(_, link, _)| link).collect()
}

fn suspects(table: &Neighbours) -> impl Iterator<Item = (&NodeName, u32, &Suspicion)> {
    table.sessions().flat_map(|(node, session)| {
        let suspects = session.paths.suspects();
        suspects.map(move |(link, suspicion)| (node, link, suspicion))
    })
}

/// The probes of one round.
fn probes(
    table: &Neighbours,
    budget: &mut ArpBudget,
    now: Instant,
) -> Vec<(NodeName, Adjacency, PeerProbe)> {
    let mut probes = Vec::new();
    let mut send = |node: &NodeName, link: Option<u32>, probe| {
        let Some(session) = table.session(node) else {
            return;
        };
        let all = session.target.adjacencies.iter();
        let chosen = all.filter(|adjacency| link.is_none_or(|link| adjacency.link == link));
        // ARP goes to all chosen links or to none, or a lack of budget would look like a dead path.
        let mut has_room = || budget.take(chosen.clone().count(), now);
        let frames: &[PeerProbe] = match probe {
            HELLO if session.has_only_arp() && has_room() => {
                &[PeerProbe::Hello(HelloForm::Arp, 0), HELLO]
            }
            HELLO => &[HELLO],
            request if has_room() => &[request],
            _ => &[],
        };
        for frame in frames {
            probes.extend(
                chosen
                    .clone()
                    .map(|adjacency| (node.clone(), *adjacency, *frame)),
            );
        }
    };
    let (peers, links): (BTreeSet<&NodeName>, BTreeSet<u32>) =
        suspects(table).map(|(node, link, _)| (node, link)).unzip();
    for node in &peers {
        send(node, None, HELLO);
    }
    for link in links {
        for node in witnesses(table, link).filter(|witness| !peers.contains(witness)) {
            send(node, Some(link), HELLO);
        }
    }
    for (node, link, _) in suspects(table).filter(|(.., suspicion)| suspicion.needs_request()) {
        send(node, Some(link), PeerProbe::KernelRequest);
    }
    probes
}

/// The peers that replied most recently on a link.
fn witnesses(table: &Neighbours, link: u32) -> impl Iterator<Item = &NodeName> {
    let sessions = table.sessions();
    let paths =
        sessions.filter_map(|(node, session)| Some((session.paths.last_hello_reply(link)?, node)));
    let mut paths: Vec<_> = paths.collect();
    paths.sort_by_key(|(replied, _)| Reverse(*replied));
    paths.into_iter().map(|(_, node)| node).take(WITNESSES)
}
