//! Chooses the probes that are due: those of the sessions, of the witnesses while a peer is late, and of
//! the suspect paths. Pure.

use std::collections::BTreeSet;
use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::Monitor;
use crate::layer2::liveness::method::PeerProbe;
use crate::layer2::liveness::session::Session;
use crate::layer2::liveness::targets::{Adjacency, Role};
use crate::layer2::liveness::timers::{
    HELLO_INTERVAL, URGENT_REQUEST_DELAY, URGENT_REQUEST_INTERVAL,
};
use crate::layer2::wire::hello::HelloForm;

impl Monitor {
    /// The probes to send now.
    pub fn due(&mut self, now: Instant) -> Vec<(NodeName, Adjacency, PeerProbe)> {
        let mut probes = Vec::new();
        let urgent = self.urgent_witnesses(now);
        let is_any_due =
            (self.table.sessions()).any(|(_, session)| session.schedule.is_due(false, now));
        for (node, session) in self.table.sessions_mut() {
            // Each moment of sending costs a wake-up, so probes that are due soon go out early.
            let horizon = if is_any_due && session.misses.count == 0 {
                now + session.target.hello_interval().min(HELLO_INTERVAL * 2) / 2
            } else {
                now
            };
            if !session.schedule.is_due(urgent.contains(node), horizon) {
                continue;
            }
            self.nonce = self.nonce.wrapping_add(1);
            let probe = session.probe(self.nonce, &mut self.budget, self.is_port_crowded, now);
            let Some((adjacency, frames)) = probe else {
                continue;
            };
            session.paths.hello_sent(adjacency.link);
            let frames = frames.into_iter().flatten();
            let is_plain = |frame| matches!(frame, PeerProbe::Hello(HelloForm::Plain, _));
            let is_futile = session.are_hellos_dropped() && frames.clone().all(is_plain);
            if session.target.tests_link()
                && !is_futile
                && let Some(link) = self.links.get_mut(&adjacency.link)
            {
                link.misses.probe_sent(now);
            }
            probes.extend(frames.map(|frame| (node.clone(), adjacency, frame)));
        }
        probes.extend(self.rounds.due(&mut self.table, &mut self.budget, now));
        probes
    }

    /// The links on which a live peer is late. We probe the witnesses there to test the link.
    pub(super) fn doubtful_links(&self, now: Instant) -> BTreeSet<u32> {
        let sessions = self.table.sessions().map(|(_, session)| session);
        let late = sessions.filter(|session| session.target.tests_link() && session.is_late(now));
        let adjacencies = late.flat_map(|session| &session.target.adjacencies);
        adjacencies.map(|adjacency| adjacency.link).collect()
    }

    /// The prime witnesses on the doubtful links. Witnesses that need ARP take turns, and only while
    /// a probe on their link is overdue.
    fn urgent_witnesses(&mut self, now: Instant) -> BTreeSet<NodeName> {
        let links = self.doubtful_links(now);
        let witnesses = self.table.sessions().filter(|(_, Session { target, .. })| {
            target.role == Role::Witness
                && !target.is_spare
                && links.iter().any(|link| target.is_on(*link))
        });
        let (by_arp, by_hello): (Vec<_>, Vec<_>) =
            witnesses.partition(|(_, session)| session.are_hellos_dropped());
        let is_overdue = |adjacency: &Adjacency| {
            let link = self.links.get(&adjacency.link);
            link.is_some_and(|link| link.misses.reached(1, URGENT_REQUEST_DELAY, now))
        };
        let next_in_turn = by_arp
            .into_iter()
            .filter(|(_, session)| session.target.adjacencies.iter().any(is_overdue))
            .min_by_key(|(_, session)| session.schedule.last_sent())
            .filter(|_| self.next_urgent_request <= Some(now));
        if next_in_turn.is_some() {
            self.next_urgent_request = Some(now + URGENT_REQUEST_INTERVAL);
        }
        by_hello
            .into_iter()
            .chain(next_in_turn)
            .map(|(node, _)| node.clone())
            .collect()
    }
}
