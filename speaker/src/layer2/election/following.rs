//! Lets an IP follow its pods, so that its connections depend on no further node. Pure.
//!
//! An owner without a pod offers the IP in gossip, for as long as a move harms no client. The best node with a pod
//! takes the offer. A move needs both nodes to agree, so a stale view can delay it, but cannot send an IP back and forth.

mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::forwarding::Lan;
use ferrolb_core::key::NodeName;
use ferrolb_eligibility::{Placement, Sessions};

use self::workload::{Window, Workload};
use super::{
    Action, Cause, Election, ElectionInput, LanState, Members, Preference, Reachability, Touched,
    rank,
};

#[derive(Debug, Default)]
pub struct Following {
    /// All live speakers follow pods. Otherwise none does, because all must compute one order of successors.
    is_agreed: bool,
    /// Its peers are the nodes that would pass our connections to us.
    passing: Lan,
    /// Boxed, because the map has spare capacity.
    workloads: BTreeMap<IpAddr, Box<Workload>>,
    offers: BTreeSet<IpAddr>,
    /// When the window of an IP opens or closes.
    timers: BTreeSet<(Instant, IpAddr)>,
}

impl Following {
    /// Returns whether the placement has changed.
    pub fn place(&mut self, ip: IpAddr, placement: Option<Placement>, now: Instant) -> bool {
        match (placement, self.workloads.get_mut(&ip)) {
            (None, _) => self.workloads.remove(&ip).is_some(),
            (Some(placement), Some(workload)) => workload.update(placement, now),
            (Some(placement), None) => {
                self.workloads
                    .insert(ip, Box::new(Workload::new(placement)));
                true
            }
        }
    }

    /// Returns whether the change can affect an IP.
    pub fn set_peers(&mut self, members: &Members, passing: Lan) -> bool {
        let is_agreed = members.live().all(|(_, member)| member.offers.is_some());
        let has_changed = is_agreed != self.is_agreed || passing != self.passing;
        self.is_agreed = is_agreed;
        self.passing = passing;
        has_changed && !self.workloads.is_empty()
    }

    /// None unless the IP follows its pods.
    #[must_use]
    pub fn placement(&self, ip: IpAddr) -> Option<&Placement> {
        let workload = self.workloads.get(&ip).filter(|_| self.is_agreed)?;
        Some(&workload.placement)
    }

    /// The number of the IP's Services with a ready pod on `node`; zero unless the IP follows its pods.
    pub(super) fn services_on(&self, ip: IpAddr, node: &str) -> u16 {
        self.placement(ip)
            .map_or(0, |placement| placement.services_on(node))
    }

    /// Whether we offer the IP to a node with its pods.
    #[must_use]
    pub fn offers(&self, ip: IpAddr) -> bool {
        self.offers.contains(&ip)
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.timers.first().map(|(at, _)| *at)
    }
}

impl Election {
    /// Updates our offers after the `actions` of a step, and takes the peers' offers that are meant for us.
    pub fn follow_pods(
        &mut self,
        input: &ElectionInput<'_>,
        touched: &Touched,
        actions: &mut Vec<Action>,
        now: Instant,
    ) {
        let following = &mut self.following;
        let mut ips = Vec::from_iter(touched.ips.iter().copied());
        for action in &*actions {
            if let Action::TakeOver { ip, cause, .. } = action
                && let Some(workload) = following.workloads.get_mut(ip)
            {
                workload.taken(*cause == Cause::Failover, now);
                ips.push(*ip);
            }
        }
        while following.next_timeout().is_some_and(|at| at <= now) {
            ips.extend(following.timers.pop_first().map(|(_, ip)| ip));
        }
        if touched.nodes {
            let peers = input.members.running();
            ips.extend(peers.flat_map(|(_, member)| member.offers.iter().flatten()));
            ips.extend(&following.offers);
            ips.extend(self.answering());
        }
        for ip in ips {
            let has_changed = if self.should_offer(ip, input, now) {
                self.following.offers.insert(ip)
            } else {
                self.following.offers.remove(&ip)
            };
            self.index.changed.extend(has_changed.then_some(ip));
            if let Some(owner) = self.offered_by(ip, input) {
                self.change(ip, now, actions, |state, ctx| {
                    state.take_over(Cause::Pods, Some(owner), true, ctx);
                });
            }
        }
    }

    /// The unreachable node that has all pods of an IP, unless the IP has a working owner. No other node takes that IP:
    /// it could serve no client, and would break the connections that can outlast a pause. Even a brief move gives UDP
    /// sessions another source address, so their IP also waits for a stalled speaker, whose kernel still serves them.
    #[must_use]
    pub fn awaited_node<'a>(
        &self,
        ip: IpAddr,
        members: &Members,
        lan: &'a LanState,
    ) -> Option<&'a NodeName> {
        let placement = self.following.placement(ip)?;
        let has_udp = placement.sessions == Sessions::Udp;
        let mut absent = lan
            .paused
            .iter()
            .chain(lan.stalled.iter().filter(|_| has_udp));
        let node = absent.find(|node| placement.is_only_on(node))?;
        let is_cut_off = lan.of(node) == Reachability::Failed || members.get(node)?.isolated;
        let claim = members.claims_on(ip).live;
        let lacks_owner =
            self.epoch(ip).is_none() && claim.is_none_or(|claim| claim.node == node && is_cut_off);
        lacks_owner.then_some(node)
    }

    fn should_offer(&mut self, ip: IpAddr, input: &ElectionInput<'_>, now: Instant) -> bool {
        if self.epoch(ip).is_none() || self.following.services_on(ip, &self.me) > 0 {
            return false;
        }
        let next = self.best_with_pods(ip, input);
        let following = &mut self.following;
        let Some((next, workload)) = next.zip(following.workloads.get(&ip)) else {
            return false;
        };
        let keeps_tcp = following.passing.hop(ip, &next).is_some();
        let window = workload.window(keeps_tcp, self.timing.stabilization_window, now);
        if let Window::OpensAt(at) | Window::OpenUntil(at) = window {
            following.timers.insert((at, ip));
        }
        matches!(window, Window::Open | Window::OpenUntil(_))
    }

    /// The owner of an IP, if we should take its offer. A speaker that has exited cannot retract its offers.
    fn offered_by(&mut self, ip: IpAddr, input: &ElectionInput<'_>) -> Option<NodeName> {
        let owner = input.members.claims_on(ip).live?.node;
        let is_for_us = input.members.get(owner)?.offers.as_ref()?.contains(&ip)
            && !input.members.is_restarting(owner)
            && self.epoch(ip).is_none()
            && self.following.services_on(ip, owner) == 0
            && self.best_with_pods(ip, input)? == self.me;
        is_for_us.then(|| owner.clone())
    }

    /// The most preferred eligible node, if that node is healthy and has a ready pod.
    fn best_with_pods(&mut self, ip: IpAddr, input: &ElectionInput<'_>) -> Option<NodeName> {
        let eligible = self.eligible(ip, input);
        let placement = self.following.placement(ip)?;
        let best = eligible.nodes.values().max()?.max(&Preference::NEUTRAL);
        let preferred = eligible
            .nodes
            .iter()
            .filter(|(_, preference)| *preference == best);
        preferred
            .map(|(node, _)| node)
            .filter(|node| placement.services_on(node) > 0)
            .max_by_key(|node| (placement.services_on(node), rank(ip, node)))
            .cloned()
    }
}
