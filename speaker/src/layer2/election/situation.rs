//! Derives the situation of one IP: its claims, its eligible nodes, and the state of its owner.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::NodeName;

use super::context::{OwnerState, PeerContact, Rival, Situation};
use super::eligible::{Eligible, EligibleSets, SharedSet};
use super::inputs::LanOfIp;
use super::ip_state::IpState;
use super::members::{Claim, Claims, outranks};
use super::orphans::Loads;
use super::verdict::{Verdict, verdict};
use super::{
    Candidates, Election, ElectionInput, FLAP_LIMIT, MemberState, Preference, Reachability,
};

/// The stored data of one IP. We look it up once, because a node change visits thousands of IPs.
struct IpLookup<'a> {
    ip: IpAddr,
    candidates: Option<&'a Arc<Candidates>>,
    state: Option<&'a IpState>,
}

impl<'a> IpLookup<'a> {
    fn of(ip: IpAddr, ips: &'a BTreeMap<IpAddr, Box<IpState>>, input: &ElectionInput<'a>) -> Self {
        Self {
            ip,
            candidates: input.candidates.get(&ip),
            state: ips.get(&ip).map(|state| &**state),
        }
    }

    /// The nodes that may take the IP now.
    fn eligible(
        &self,
        sets: &mut EligibleSets,
        me: &str,
        input: &ElectionInput<'_>,
    ) -> Arc<SharedSet> {
        let eligible = |candidates| sets.of(self.ip, candidates, me, input);
        self.candidates.map(eligible).unwrap_or_default()
    }
}

/// The owner of an IP according to the claims, this node's included.
struct Owner<'a> {
    claims: Claims<'a>,
    /// This node's claim is the highest.
    is_me: bool,
    /// Policy lets the peer with the highest claim keep the IP.
    is_candidate: bool,
    /// Flap damping: the owner keeps the IP although it is down on the LAN.
    is_protected: bool,
    /// The IP has an owner, and that owner may keep it.
    is_eligible: bool,
}

impl Election {
    /// The nodes that may take an IP now.
    pub(super) fn eligible(&mut self, ip: IpAddr, input: &ElectionInput<'_>) -> Arc<SharedSet> {
        let lookup = IpLookup::of(ip, &self.ips, input);
        lookup.eligible(&mut self.eligible, &self.me, input)
    }

    /// Adds the IP to the orphans or removes it. Returns whether the IP needs a step.
    pub(super) fn classify(&mut self, ip: IpAddr, input: &ElectionInput<'_>) -> bool {
        let lookup = IpLookup::of(ip, &self.ips, input);
        let eligible = lookup.eligible(&mut self.eligible, &self.me, input);
        let owner = self.owner(&lookup, &eligible.nodes, input);
        let is_orphan = !owner.is_eligible
            && !eligible.nodes.is_empty()
            && verdict(&self.facts(ip, None, &eligible.nodes, input)).0 == Verdict::Elect;
        if !is_orphan {
            self.orphans.remove(ip);
        } else {
            self.orphans
                .insert(ip, &eligible, self.following.placement(ip));
        }
        // Skip the step only if the owner stays and the state machine has nothing to record.
        let can_keep =
            || input.links.contains_key(&ip) && peer_contact(ip, input) == PeerContact::Alive;
        let stays = owner.is_eligible && (!owner.is_me || can_keep());
        let state = lookup.state.filter(|_| stays);
        !state.is_some_and(|state| state.is_at_rest(&owner.claims))
    }

    /// Gathers the input for one step of an IP's state machine.
    pub(super) fn situation(&mut self, ip: IpAddr, input: &ElectionInput<'_>) -> Situation {
        let lookup = IpLookup::of(ip, &self.ips, input);
        let eligible = lookup.eligible(&mut self.eligible, &self.me, input);
        let owner = self.owner(&lookup, &eligible.nodes, input);
        let rival = owner.claims.live.map(|claim| claim.node);
        let last_owner = owner.claims.dead.map(|claim| claim.node);
        let answered_by = lookup
            .state
            .and_then(|state| state.candidate()?.answered_by.as_ref());
        let foreign = lookup.state.and_then(|state| state.foreign_host());
        let foreign_speaker = foreign.and_then(|host| input.members.with_mac(host.mac));
        let lan = input.lan_of(ip);
        Situation {
            desired: lookup.candidates.is_some(),
            reachable: input.links.contains_key(&ip),
            eligible: !eligible.nodes.is_empty(),
            unserved: (!input.draining && input.unserved.contains(&ip))
                .then_some(input.informed_since),
            peer_contact: peer_contact(ip, input),
            rival: rival.map(|node| Rival {
                node: node.clone(),
                outranks: !owner.is_me,
                is_candidate: owner.is_candidate,
                listed_at: input.listed_at,
                steps_down: steps_down(node, input),
                failed: !owner.is_protected && lan.of(node) == Reachability::Failed,
                isolated: is_isolated(node, input),
                forced_takeovers: forced_takeovers(node, ip, input),
            }),
            last_owner: last_owner.cloned(),
            owner_state: owner_state(rival.or(answered_by).or(last_owner), lan),
            used_by_foreign_host: owner.claims.has_conflict,
            used_by_speaker: foreign_speaker.is_some() && !self.unclaimed.is_foreign(ip),
            position: self.orphans.position(ip),
            highest_epoch: ferrolb_core::epoch::highest(
                owner.claims.highest_epoch(),
                lookup.state.and_then(IpState::epoch).unwrap_or(0),
            ),
        }
    }

    /// Finds the highest claim, and whether its node may keep the IP.
    fn owner<'a>(
        &self,
        lookup: &IpLookup<'_>,
        eligible: &Eligible,
        input: &ElectionInput<'a>,
    ) -> Owner<'a> {
        let ip = lookup.ip;
        let claims = input.members.claims_on(ip);
        let mine = lookup.state.and_then(IpState::epoch);
        let mine = mine.map(|epoch| Claim {
            epoch,
            node: &self.me,
        });
        let is_me =
            mine.is_some_and(|mine| claims.live.is_none_or(|rival| outranks(ip, mine, rival)));
        let rival = claims.live.map(|claim| claim.node);
        let candidate = rival.filter(|node| is_candidate(node, lookup, eligible));
        let is_protected = candidate.is_some_and(|node| is_flap_protected(node, ip, input));
        let is_eligible = match rival {
            _ if is_me => eligible.contains_key(&self.me),
            // A node keeps its IPs while its speaker restarts.
            Some(node) => {
                let is_restarting = candidate.is_some() && input.members.is_restarting(node);
                is_protected || eligible.contains_key(node) || is_restarting
            }
            None => false,
        };
        Owner {
            claims,
            is_me,
            is_candidate: candidate.is_some(),
            is_protected,
            is_eligible,
        }
    }
}

/// The number of IPs that each live node owns. `own` is the number of this node, `me`.
pub(super) fn loads(me: &NodeName, own: usize, input: &ElectionInput<'_>) -> Loads {
    let live = input.members.live();
    let owned = live.map(|(node, _)| (node.clone(), input.members.owned(node)));
    Loads::new(owned.chain([(me.clone(), own)]).collect())
}

/// What the LAN shows about an owner. If a peer that is dead in gossip replies on the LAN, gossip
/// is partitioned, and that peer may have taken any IP over.
fn owner_state(owner: Option<&NodeName>, lan: LanOfIp<'_>) -> OwnerState {
    match owner.map(|node| lan.of(node)) {
        None | Some(Reachability::Unknown) => return OwnerState::Unknown,
        Some(Reachability::Reachable) => return OwnerState::Up,
        Some(Reachability::Probing) => return OwnerState::Undecided,
        Some(Reachability::Failed) => {}
    }
    // The owner is down. The verdict also depends on the other peers that gossip has lost.
    let any = |wanted| lan.all().any(|reachability| reachability == wanted);
    if any(Reachability::Reachable) {
        OwnerState::Unknown
    } else if any(Reachability::Probing) {
        OwnerState::Undecided
    } else {
        OwnerState::Down
    }
}

/// If we reach none of several peers, we are more likely cut off than the last node alive. With a
/// single peer we cannot tell.
fn peer_contact(ip: IpAddr, input: &ElectionInput<'_>) -> PeerContact {
    let on_lan = || input.lan_of(ip).all();
    let all_failed = || on_lan().all(|reachability| reachability == Reachability::Failed);
    let peers = input
        .lan
        .reachability
        .keys()
        .filter(|node| !input.members.deleted.contains(*node));
    match input.members.live().next() {
        Some(_) => PeerContact::Alive,
        None if peers.count() > 1 && all_failed() => PeerContact::OutOfReach,
        None => PeerContact::Absent,
    }
}

/// Whether policy lets an owner keep an IP. No eligible node may be of a higher tier.
fn is_candidate(node: &str, lookup: &IpLookup<'_>, eligible: &Eligible) -> bool {
    let preference = lookup.candidates.and_then(|all| all.get(node));
    preference.is_some_and(|preference| {
        *preference >= Preference::Last
            || eligible.values().all(|other| other.tier() <= *preference)
    })
}

/// Whether a peer asks for a successor in gossip. An outdated node is no successor for another.
fn steps_down(node: &str, input: &ElectionInput<'_>) -> bool {
    let peer = input.members.get(node);
    peer.is_some_and(|peer| peer.draining || peer.isolated || (peer.outdated && !input.outdated))
}

/// Whether a peer reports that it is isolated on the LAN, and is not leaving.
fn is_isolated(node: &str, input: &ElectionInput<'_>) -> bool {
    let other = input.members.get(node);
    other.is_some_and(|other| other.isolated && !other.draining)
}

/// The IP's count of forced takeovers in quick succession, as `node` publishes it.
fn forced_takeovers(node: &str, ip: IpAddr, input: &ElectionInput<'_>) -> u32 {
    let other = input.members.get(node);
    let times = other.and_then(|other| other.forced_takeovers.get(&ip));
    times.copied().unwrap_or(0)
}

/// Whether flap damping lets `node` keep an IP although the node is down on the LAN. A node that
/// reports its own isolation is not protected.
fn is_flap_protected(node: &str, ip: IpAddr, input: &ElectionInput<'_>) -> bool {
    let is_healthy = |member: &MemberState| member.alive && !member.draining && !member.isolated;
    forced_takeovers(node, ip, input) >= FLAP_LIMIT
        && input.members.get(node).is_some_and(is_healthy)
}
