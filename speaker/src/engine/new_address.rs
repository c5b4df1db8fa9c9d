//! The port checks of a node that gossip no longer reaches. Without its address, the node checks its kubelet. With
//! another address, it looks for a peer that can take its IPs.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::names::KUBELET_PORT;

use super::Engine;
use crate::host::neighbours::neighbours;
use crate::layer2::liveness::restart::{PortAnswer, PortState};
use crate::report::events;

const OWN_KUBELET: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), KUBELET_PORT);
const INTERVAL: Duration = Duration::from_secs(1);
/// The most peers that we try.
const PEERS: usize = 8;
/// Rounds between two Events. The first Event may be lost with the node's former connections.
const EVENT_ROUNDS: u32 = 30;

/// The search, while the node has another address.
pub(super) struct PeerSearch {
    next_round: Instant,
    rounds: u32,
    /// The speakers that have accepted a connection in this round.
    replies: Vec<PortAnswer>,
}

impl Engine {
    pub(super) fn check_own_kubelet(&mut self, now: Instant) {
        if self.links.own_address.begin_kubelet_check(now) {
            self.port_checks
                .check(self.reporter.node().clone(), OWN_KUBELET);
        }
    }

    pub(super) fn port_answered(&mut self, answer: PortAnswer) {
        if answer.address == OWN_KUBELET {
            let is_listening = answer.state == PortState::Listening;
            self.links
                .own_address
                .kubelet_checked(is_listening, answer.at);
            return;
        }
        self.agent.port_answered(&answer);
        if let Some(search) = &mut self.peer_search
            && answer.state == PortState::Listening
            && !answer.is_of_kubelet()
        {
            search.replies.push(answer);
        }
    }

    /// Returns whether a link has become unusable.
    pub(super) async fn search_unchanged_peer(&mut self, now: Instant) -> bool {
        if !self.links.own_address.is_replaced(now) {
            self.peer_search = None;
            return false;
        }
        let search = self.peer_search.get_or_insert(PeerSearch {
            next_round: now,
            rounds: 0,
            replies: Vec::new(),
        });
        if now < search.next_round {
            return false;
        }
        let me = self.reporter.node();
        if search.rounds.is_multiple_of(EVENT_ROUNDS) {
            let event = events::address_changed(me, self.links.own_address.ip);
            tracing::warn!(reason = event.reason, "{}", event.note);
            self.reporter.event(event);
        }
        search.rounds += 1;
        search.next_round = now + INTERVAL;
        let replies = std::mem::take(&mut search.replies);
        let mut speakers = self.cluster.speakers();
        speakers.retain(|_, node| node != me);
        for (address, node) in speakers.iter().take(PEERS) {
            self.port_checks.check(node.clone(), *address);
        }

        // A router that forgets its leases can also give each node the address of another node.
        let neighbours = neighbours().await;
        let members = self.agent.state().peers.members();
        let is_unchanged = |reply: &PortAnswer| {
            speakers.contains_key(&reply.address)
                && neighbours.iter().any(|(ip, mac)| {
                    *ip == reply.address.ip()
                        && members
                            .with_mac(*mac)
                            .is_none_or(|node| *node == reply.node)
                })
        };
        let before = self.links.own_address.lost_on();
        if replies.iter().any(is_unchanged) {
            self.links.own_address.unchanged_peer_replied(now);
        }
        self.links.own_address.lost_on() != before
    }
}
