//! Frames in which another host claims or probes one of the desired IPs.

use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use super::context::ClaimSource;
use super::{Action, Election, LanState, Members, Reachability, YIELDING, rank};

impl Election {
    /// Another host has answered for an IP, has announced the IP, or probes the IP at the same time as
    /// we do.
    pub fn claim_seen(
        &mut self,
        ip: IpAddr,
        host: ForeignHost,
        members: &Members,
        lan: &LanState,
        now: Instant,
    ) -> Vec<Action> {
        let mut actions = Vec::new();
        let Some(state) = self.ips.get(&ip) else {
            return actions;
        };
        // Identify the host by its MAC address.
        let node = members.with_mac(host.mac);
        let source = match node.and_then(|node| Some((node, members.get(node)?))) {
            None => ClaimSource::ForeignHost,
            Some((node, peer)) if peer.alive => {
                if self
                    .unclaimed
                    .record_frame(ip, members.has_claimed(ip, node), now)
                {
                    ClaimSource::ForeignHost
                } else {
                    ClaimSource::Member(node.clone())
                }
            }
            Some((node, peer)) => {
                let failed = lan.of(node) == Reachability::Failed;
                let is_firm = state.epoch() != Some(YIELDING) && !lan.cut_off;
                // A peer that only hellos have found has no generation.
                let was_in_gossip = peer.generation > 0;
                // If the peer knew our claim and still took the IP, it must have lost the LAN as
                // well as gossip.
                let was_cut_off = state.history.is_known(now) || lan.may_return(node, now);
                ClaimSource::DeadMember {
                    node: node.clone(),
                    failed,
                    yields: failed || (is_firm && rank(ip, node) < rank(ip, &self.me)),
                    may_return: is_firm && was_in_gossip && was_cut_off,
                }
            }
        };
        self.change(ip, now, &mut actions, |state, ctx| {
            state.claim_seen(host, source, ctx);
        });
        actions
    }

    /// Forgets that a foreign host has answered our probes, and returns the IPs that we may probe again.
    pub fn disregard(&mut self, host: Mac, now: Instant) -> Vec<IpAddr> {
        let is_blocked = |ip: &IpAddr| {
            self.foreign_host(*ip)
                .is_some_and(|other| other.mac == host)
        };
        let blocked = Vec::from_iter(self.ips.keys().copied().filter(is_blocked));
        for ip in &blocked {
            self.change(*ip, now, &mut Vec::new(), |state, _| {
                if let Some(candidate) = state.candidate_mut() {
                    candidate.forget_obstacles();
                }
            });
        }
        blocked
    }

    /// The peer `node` probes a new IP while we do. Returns true if we give way.
    ///
    /// While Services arrive, two nodes can see different sets of IPs without an owner, and both find
    /// that they come first. Standing and rank do not depend on those sets, so they break the tie.
    pub fn break_tie(&mut self, ip: IpAddr, node: &str, now: Instant) -> bool {
        let order = |node: &str| Some((self.orphans.standing(ip, node)?, rank(ip, node)));
        let mut gave_way = false;
        if order(node) > order(&self.me) {
            self.change(ip, now, &mut Vec::new(), |state, ctx| {
                gave_way = state
                    .candidate_mut()
                    .is_some_and(|candidate| candidate.yield_new_ip(ctx));
            });
        }
        gave_way
    }

    /// A foreign host that claims or probes an IP is the speaker of a node that neither gossip nor
    /// hellos reach.
    pub fn unheard_peer_seen(
        &mut self,
        ip: IpAddr,
        node: &NodeName,
        host: ForeignHost,
        now: Instant,
    ) -> Vec<Action> {
        let is_outranked = rank(ip, node) > rank(ip, &self.me);
        let mut actions = Vec::new();
        self.change(ip, now, &mut actions, |state, ctx| {
            state.unheard_peer_seen(node, host, is_outranked, ctx);
        });
        actions
    }
}
