//! The known limits that can explain a symptom, each with the evidence that it needs. Pure.

use std::net::{IpAddr, SocketAddrV4};

use super::events::{OnNode, Workload};
use super::evidence::{Evidence, LAG, PROXY_LAG, PodState, node_of};
use crate::ingress::records::Path;

/// A limit, as the report names it.
pub(super) type Excuse = &'static str;
pub(super) const ENDED: Excuse = "the pod or a node of the connection has ended";
pub(super) const PAUSED: Excuse = "a pause looks like a death";
pub(super) const SINGLE: Excuse = "a single pod is away with its node";
pub(super) const LISTENS: Excuse = "only a client that sends gets a reset";
pub(super) const REUSED: Excuse = "a pod at a reused address gets no substitute";
pub(super) const SUBSTITUTE: Excuse = "a connection to a substitute is reset";
pub(super) const STALE: Excuse = "Kubernetes still lists a reused pod address";
pub(super) const UNREADY: Excuse = "a sticky session leaves a pod that is not ready";
pub(super) const MOVED: Excuse = "without forwarding, a move breaks connections";
pub(super) const APART: Excuse = "without forwarding, an address stays away from its pod";
pub(super) const EARLY: Excuse = "the connection depends on a former owner";
pub(super) const SOURCE: Excuse = "a move gives a UDP session another source";
pub(super) const PINNED: Excuse = "a conntrack entry leads to the former pod";
pub(super) const REPEATED: Excuse = "a retry from the same port goes to the lost pod";
pub(super) const NO_RESETS: Excuse = "without forwarding, nothing is reset";

/// The seconds that a client needs to notice a break and to connect again.
const RECONNECT: f64 = 4.0;
/// The seconds in which an address must follow its only pod after the first answer through another node.
const FOLLOW: f64 = 5.0;

/// What a client visits.
#[derive(Debug, Clone, Copy)]
pub(super) struct Site {
    pub(super) workload: Workload,
    /// The name of each pod that may answer begins with this.
    pub(super) host: &'static str,
    pub(super) entrance: IpAddr,
}

/// A pod or a masquerading node that a connection depends on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Hop {
    pod: Option<Workload>,
    address: IpAddr,
}

/// One symptom: what the client depended on at its last answer, and the time from then to the symptom.
pub(super) struct Case<'a> {
    pub(super) evidence: &'a Evidence,
    pub(super) site: Site,
    pub(super) hops: Vec<Hop>,
    /// The first answer on these hops.
    pub(super) opened: f64,
    pub(super) since: f64,
    pub(super) until: f64,
}

/// The pod, the proxy, and the node that has masqueraded the connection.
pub(super) fn hops(workload: Workload, path: &Path) -> Vec<Hop> {
    let hop = |pod, address| Hop { pod, address };
    let proxy = path.forwarded.map(|_| Workload::Traefik);
    let mut hops = vec![
        hop(Some(workload), path.address.into()),
        hop(proxy, (*path.peer.ip()).into()),
    ];
    hops.extend(path.forwarded.map(|source| hop(None, source)));
    hops
}

/// The pod that the proxy has dialled.
fn dialled(path: &Path) -> Option<SocketAddrV4> {
    path.host.parse().ok()
}

pub(super) fn is_substitute(path: &Path) -> bool {
    dialled(path).is_some_and(|pod| *pod.ip() != path.address)
}

impl Case<'_> {
    pub(super) fn of_break(&self) -> Option<Excuse> {
        let has_ended = |hop: &Hop| self.has_stopped(hop) || self.has_met(hop, OnNode::boots);
        // A single pod's connections outlast any pause, unless they depend on the proxy's replicas.
        let has_replicas = !self.site.workload.front().is_single();
        let is_paused = |hop: &Hop| {
            has_replicas
                && !hop.pod.is_some_and(Workload::is_single)
                && self.has_met(hop, |kind| self.breaks_replicas(kind))
        };
        (self.hops.iter().any(has_ended).then_some(ENDED))
            .or(self.hops.iter().any(is_paused).then_some(PAUSED))
            .or(self.of_move(self.until))
            .or(self.is_apart_in_a_pause().then_some(APART))
            .or(self.is_early_in_a_pause().then_some(EARLY))
    }

    /// Without forwarding, the address of replicas has moved between the last answer and `until`. The new owner sends
    /// no reset if it still has a conntrack entry of an earlier connection from the same port.
    pub(super) fn of_move(&self, until: f64) -> Option<Excuse> {
        let may_break = self.evidence.lacks_forwarding && !self.site.workload.front().is_single();
        (may_break && self.has_moved(self.since, until + LAG)).then_some(MOVED)
    }

    /// The node that has accepted a connection to a single pod on another node.
    fn owner_apart(&self) -> Option<&Hop> {
        let [pod, owner] = &self.hops[..] else {
            return None;
        };
        (node_of(pod.address) != node_of(owner.address)).then_some(owner)
    }

    /// The same, if the client came just before the address followed the pod.
    fn former_owner(&self) -> Option<&Hop> {
        self.owner_apart()
            .filter(|_| self.has_moved(self.opened, self.opened + FOLLOW))
    }

    /// Without forwarding, an address can stay away from its only pod, whose connections then depend on the owner.
    fn is_apart_in_a_pause(&self) -> bool {
        let is_paused = |owner| self.has_met(owner, |kind| kind.pause().is_some());
        self.evidence.lacks_forwarding && self.owner_apart().is_some_and(is_paused)
    }

    fn is_early_in_a_pause(&self) -> bool {
        self.former_owner()
            .is_some_and(|owner| self.has_met(owner, |kind| kind == OnNode::LongPause))
    }

    /// A UDP session has begun just before the address followed its pod.
    pub(super) fn of_new_source(&self) -> Option<Excuse> {
        (self.former_owner().is_some() && self.until <= self.opened + FOLLOW).then_some(SOURCE)
    }

    /// The owner's conntrack entry has sent the client to a former pod at some time after `since`. A forwarder must
    /// delete such an entry if the pod's node has booted.
    pub(super) fn of_same_port(&self, since: f64) -> Option<Excuse> {
        let (pod, site) = (self.hops.first()?, self.site);
        let may_stay = self.evidence.lacks_forwarding
            || (self.has_stopped(pod) && !self.has_met(pod, OnNode::boots));
        (may_stay && self.evidence.was_pinned(site.host, site.entrance, since)).then_some(PINNED)
    }

    /// Kubernetes has taken the pod of a sticky session for not ready, and FerroLB has not marked that pod.
    pub(super) fn of_moved_session(&self) -> Option<Excuse> {
        let mut states = self.states(self.hops.first()?, self.since - PROXY_LAG)?;
        let is_ours = states.clone().any(|state| state == Some(PodState::Marked));
        (!is_ours && states.any(|state| state == Some(PodState::Unready))).then_some(UNREADY)
    }

    /// The proxy has dialled the wrong pod itself, at an address that Kubernetes still listed for the right
    /// application. No substitute is owed on a node that can start pods.
    pub(super) fn of_wrong_answer(&self, path: &Path) -> Option<Excuse> {
        let hop = Hop {
            pod: Some(self.site.workload),
            address: path.address.into(),
        };
        let is_direct = dialled(path).is_some_and(|pod| *pod.ip() == path.address);
        let is_listed = self
            .states(&hop, self.until - PROXY_LAG)?
            .any(|state| state.is_some());
        (is_direct && is_listed && self.has_met(&hop, OnNode::boots)).then_some(STALE)
    }

    /// TCP doubles its intervals, so a client can wait twice as long as the only pod was away.
    pub(super) fn of_single_pod(&self, failing_since: f64) -> Option<Excuse> {
        let away = self
            .evidence
            .away(self.site.host, failing_since - LAG, self.until);
        (self.site.workload.is_single() && self.until - failing_since <= 2.0 * away + RECONNECT)
            .then_some(SINGLE)
    }

    pub(super) fn of_sticky_hang(&self) -> Option<Excuse> {
        let pod = self.hops.first()?;
        let is_reused = self
            .evidence
            .was_reused(self.site.workload, pod.address, self.since);
        (is_reused && self.is_lost(pod)).then_some(REUSED)
    }

    /// Each request from `first` to `last` can have met a replica without a substitute, at a live proxy. A kept
    /// connection through a lost node is owed a reset.
    pub(super) fn of_unlucky_requests(
        &self,
        (first, last): (f64, f64),
        keeps_connection: bool,
    ) -> Option<Excuse> {
        let workload = self.site.workload;
        let is_stuck = keeps_connection && self.hops.iter().any(|hop| self.is_lost(hop));
        let seconds = self
            .evidence
            .without_substitute(workload, first, last + LAG);
        (!workload.is_single() && !is_stuck && seconds > last - first).then_some(REUSED)
    }

    /// A connection to a lost node gets no reset if its client only listens, or if the nodes do not forward.
    pub(super) fn of_missing_reset(&self, only_listens: bool) -> Option<Excuse> {
        let excuse = only_listens
            .then_some(LISTENS)
            .or(self.evidence.lacks_forwarding.then_some(NO_RESETS));
        let has_lost_owner = self.is_apart_in_a_pause() || self.is_early_in_a_pause();
        excuse.filter(|_| has_lost_owner || self.hops.iter().any(|hop| self.is_lost(hop)))
    }

    fn has_moved(&self, since: f64, until: f64) -> bool {
        let mut moves = self.evidence.moves.iter();
        moves.any(|(at, ip)| *ip == self.site.entrance && (since..until).contains(at))
    }

    fn is_lost(&self, hop: &Hop) -> bool {
        let is_replica =
            !self.site.workload.front().is_single() && !hop.pod.is_some_and(Workload::is_single);
        self.has_met(hop, |kind| {
            kind.boots() || (is_replica && self.breaks_replicas(kind))
        })
    }

    fn breaks_replicas(&self, kind: OnNode) -> bool {
        kind == OnNode::LongPause || (kind == OnNode::Pause && self.evidence.lacks_forwarding)
    }

    fn has_stopped(&self, hop: &Hop) -> bool {
        let states = self.states(hop, self.since);
        states.is_some_and(|mut states| {
            states.any(|state| state.is_none_or(|state| state == PodState::Terminating))
        })
    }

    fn states(
        &self,
        hop: &Hop,
        since: f64,
    ) -> Option<impl Iterator<Item = Option<PodState>> + Clone> {
        Some(
            self.evidence
                .states(hop.pod?, hop.address, since, self.until + LAG),
        )
    }

    fn has_met(&self, hop: &Hop, is_meant: impl Fn(OnNode) -> bool) -> bool {
        self.evidence
            .has_met(node_of(hop.address), self.since, is_meant)
    }
}
