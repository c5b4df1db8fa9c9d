//! Lets an IP follow its pods, so that its connections depend on no further node. Pure.
//!
//! An owner offers the IP in gossip while its verdict is a move for the pods' sake. The best node with a pod
//! takes the offer. A move needs both nodes to agree, so a stale view can delay it, but cannot send an IP back and forth.
//!
//! Between a single pod and its replacement, the owner offers the IP in advance. The new pod's node then takes the IP
//! before kube-proxy can lead the returning clients through the owner, on which their connections would depend for good.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::forwarding::Lan;
use ferrolb_core::key::NodeName;
use ferrolb_core::stay::Stay;
use ferrolb_eligibility::Placement;

use super::eligible::Eligible;
use super::verdict::{Facts, Harm, Verdict, verdict};
use super::workload::Workload;
use super::{Action, Cause, Election, ElectionInput, LanState, Members, Reachability, Touched};

#[derive(Debug, Default)]
pub struct Following {
    /// All live speakers follow pods. Otherwise none does, because all must compute one order of successors.
    is_agreed: bool,
    /// Its peers are the nodes that would pass our connections to us.
    passing: Lan,
    /// Boxed, because the map has spare capacity.
    workloads: BTreeMap<IpAddr, Box<Workload>>,
    offers: BTreeSet<IpAddr>,
    /// When the verdict about an IP can change without any news.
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
        self.followed(ip).ok()
    }

    fn followed(&self, ip: IpAddr) -> Result<&Placement, Stay> {
        let workload = self.workloads.get(&ip).filter(|_| self.is_agreed);
        let placement = &workload.ok_or(Stay::AnyNode)?.placement;
        placement.exemption.map_or(Ok(placement), Err)
    }

    /// Why we keep an IP; none if it should move to its pods.
    #[must_use]
    pub fn stay(&self, ip: IpAddr) -> Option<Stay> {
        let workload = self.workloads.get(&ip);
        workload.map_or(Some(Stay::AnyNode), |workload| workload.stay)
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
                self.take_from(owner, ip, Cause::Pods, actions, now);
            }
        }
    }

    /// The unreachable node that has all pods of an IP, unless the IP has a working owner. No other node takes that IP:
    /// it could serve no client, and would break the connections that can outlast a pause. Even a brief move gives UDP
    /// sessions another source address, and breaks TCP where nodes cannot forward.
    #[must_use]
    pub fn awaited_node<'a>(
        &self,
        ip: IpAddr,
        members: &Members,
        lan: &'a LanState,
    ) -> Option<&'a NodeName> {
        let placement = self.following.placement(ip)?;
        let node = lan.paused.iter().find(|node| placement.is_only_on(node))?;
        let is_cut_off = lan.of(node) == Reachability::Failed
            || lan.failed_on.contains_key(node)
            || members.get(node)?.isolated;
        let claim = members.claims_on(ip).live;
        let lacks_owner =
            self.epoch(ip).is_none() && claim.is_none_or(|claim| claim.node == node && is_cut_off);
        lacks_owner.then_some(node)
    }

    /// What every verdict about an IP starts from.
    pub(super) fn facts<'a>(
        &'a self,
        ip: IpAddr,
        owner: Option<&'a NodeName>,
        eligible: &'a Eligible,
        input: &ElectionInput<'a>,
    ) -> Facts<'a> {
        Facts {
            ip,
            owner,
            eligible,
            placement: self.following.followed(ip),
            absent: self.awaited_node(ip, input.members, input.lan),
            harm: Harm::Unknown,
            load: None,
            timing: &self.timing,
        }
    }

    /// Records the verdict about an IP that we own, and returns whether the IP should move.
    fn should_offer(&mut self, ip: IpAddr, input: &ElectionInput<'_>, now: Instant) -> bool {
        if self.epoch(ip).is_none() {
            return false;
        }
        let eligible = self.eligible(ip, input);
        let Some(workload) = self.following.workloads.get(&ip) else {
            return false;
        };
        let (verdict, until) = verdict(&Facts {
            harm: Harm::Judged(workload, &self.following.passing, now),
            ..self.facts(ip, Some(&self.me), &eligible.nodes, input)
        });
        let stay = match verdict {
            Verdict::Stay(stay) => Some(stay),
            Verdict::Move(..) | Verdict::Await(_) | Verdict::Elect => None,
        };
        self.following.timers.extend(until.map(|at| (at, ip)));
        self.following
            .workloads
            .get_mut(&ip)
            .is_some_and(|workload| {
                workload.stay = stay;
                stay.is_none() || (stay == Some(Stay::NoEligiblePod) && workload.awaits_new_pod())
            })
    }

    /// The owner of an IP, if we should take its offer. A speaker that has exited cannot retract its offers.
    fn offered_by(&mut self, ip: IpAddr, input: &ElectionInput<'_>) -> Option<NodeName> {
        let owner = input.members.claims_on(ip).live?.node;
        let is_offered = input.members.get(owner)?.offers.as_ref()?.contains(&ip)
            && !input.members.is_restarting(owner)
            && self.epoch(ip).is_none();
        let eligible = is_offered.then(|| self.eligible(ip, input))?;
        let (verdict, _) = verdict(&Facts {
            harm: Harm::Offered,
            ..self.facts(ip, Some(owner), &eligible.nodes, input)
        });
        (verdict == Verdict::Move(&self.me, Cause::Pods)).then(|| owner.clone())
    }
}
