//! Decides whether a client has seen a broken promise, or only a loss that MetalLB must judge. Pure.

use std::net::{IpAddr, SocketAddrV4};

use super::events::Workload::{self, Traefik};
use super::events::{Event, OnCluster, OnNode};
use super::evidence::{Evidence, LAG, Setup, node_of};
use crate::ingress::records::{Outcome, Path, Request};

/// Seconds without an answer. After a death, the grace time and TCP's retransmissions take up to 14.
const FROZEN: f64 = 20.0;
/// The seconds that a client needs to notice a break and to connect again.
const RECONNECT: f64 = 4.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Habit {
    New,
    Burst,
    Sticky,
    Http2,
    WebSocket,
    Idle,
    SamePort,
    Listener,
    Udp,
}

/// What a client visits.
#[derive(Debug, Clone, Copy)]
pub(super) struct Site {
    pub(super) workload: Workload,
    /// The name of each pod that may answer begins with this.
    pub(super) host: &'static str,
    pub(super) entrance: IpAddr,
    pub(super) is_phone: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// One case fails the run.
    Broken(Promise),
    /// A connection or session has ended, and the comparison counts it.
    Lost,
    /// The report counts the case, and the comparison does not.
    Exempt(Exemption),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Promise {
    /// Another application or member has answered.
    WrongAnswer,
    FrozenStream,
    /// A connection to a single pod has broken, although that pod and its node have lived.
    SinglePodBreak,
    /// A TCP connection has broken, although no node has failed.
    NeedlessBreak,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Exemption {
    /// The first trade: a pause beyond the grace time takes connections and sticky sessions from that node's replicas.
    ResetInLongPause,
    /// The second trade: a node's pause moves the UDP sessions of replicas.
    UdpSessionInPause,
    /// The pod or the proxy of the connection has ended, which no load balancer prevents.
    PodEnded,
    /// The wrong pod has the very address that Traefik has dialled, so no rule has redirected the connection.
    DialledByProxy,
}

#[derive(Debug, Clone)]
pub(super) struct Answer {
    at: f64,
    connection: Option<String>,
    path: Path,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum State {
    Served,
    Waiting {
        since: f64,
    },
    /// The connection or session of the last answer has had its verdict.
    Ended,
}

#[derive(Debug, Clone)]
pub(super) struct Client {
    pub(super) site: Site,
    pub(super) habit: Habit,
    pub(super) last: Option<Answer>,
    /// When the connection of the last answer was first used.
    opened: f64,
    state: State,
}

impl Habit {
    pub(super) fn keeps_connection(self) -> bool {
        !matches!(self, Self::New | Self::Burst | Self::Sticky | Self::Udp)
    }
}

impl Client {
    pub(super) fn new(site: Site, habit: Habit) -> Self {
        Self {
            site,
            habit,
            last: None,
            opened: 0.0,
            state: State::Served,
        }
    }

    pub(super) fn judge(&mut self, request: &Request, evidence: &Evidence) -> Option<Verdict> {
        let (Some(path), Outcome::Answered) = (&request.path, request.outcome) else {
            return self.judge_failure(request, evidence);
        };
        let was_intact = std::mem::replace(&mut self.state, State::Served) != State::Ended;
        let last = self.last.replace(Answer {
            at: request.began,
            connection: request.connection.clone(),
            path: path.clone(),
        });
        if !path.pod.starts_with(self.site.host) {
            let dialled = path.host.parse::<SocketAddrV4>();
            return Some(if dialled.is_ok_and(|pod| *pod.ip() == path.address) {
                Verdict::Exempt(Exemption::DialledByProxy)
            } else {
                Verdict::Broken(Promise::WrongAnswer)
            });
        }
        let last = last.filter(|_| was_intact);
        let has_changed = |last: &Answer| match self.habit {
            Habit::New | Habit::Burst => false,
            Habit::Sticky => last.path.pod != path.pod,
            Habit::Udp => last.path != *path,
            _ => last.connection != request.connection,
        };
        let is_new = last.as_ref().is_none_or(has_changed);
        let broken = last.filter(|_| is_new);
        let verdict = broken.map(|last| self.judge_break(&last, request.ended, evidence));
        self.opened = if is_new { request.began } else { self.opened };
        verdict
    }

    fn judge_failure(&mut self, request: &Request, evidence: &Evidence) -> Option<Verdict> {
        let last = self.last.as_ref()?;
        let since = match self.state {
            _ if !self.habit.keeps_connection() || request.connection != last.connection => {
                return None;
            }
            State::Ended => return None,
            State::Served => request.began,
            State::Waiting { since } => since,
        };
        if request.is_break() {
            self.state = State::Ended;
            return Some(self.judge_break(last, request.ended, evidence));
        }
        // An HTTP status shows that the connection works.
        if request.outcome != Outcome::Timeout {
            self.state = State::Served;
            return None;
        }
        // TCP doubles its intervals, so a client can wait twice as long as the only pod was away.
        let away = evidence.away(self.site.host, since - LAG, request.ended);
        if request.ended - since < FROZEN.max(2.0 * away + RECONNECT) {
            self.state = State::Waiting { since };
            return None;
        }
        self.state = State::Ended;
        // A rule can reset only a client that sends.
        let is_beyond_rules = evidence.has_renumbered(since)
            || (self.habit == Habit::Listener && self.gets_no_fin(last, request.ended, evidence));
        Some(if is_beyond_rules || evidence.setup != Setup::Forwarding {
            Verdict::Lost
        } else {
            Verdict::Broken(Promise::FrozenStream)
        })
    }

    /// A node without power sends nothing, and a deleted pod does not repeat the FIN that its peer's node has missed.
    fn gets_no_fin(&self, last: &Answer, until: f64, evidence: &Evidence) -> bool {
        let has_met = |address, is_meant| evidence.has_met(address, last.at, is_meant);
        let (pod, peer) = (last.path.address.into(), (*last.path.peer.ip()).into());
        (self.hops(&last.path)).any(|(_, address)| has_met(address, OnNode::boots))
            || (evidence.has_stopped(self.site.workload, pod, last.at, until)
                && has_met(peer, |kind| kind.pause().is_some()))
    }

    fn judge_break(&self, last: &Answer, until: f64, evidence: &Evidence) -> Verdict {
        let has_met = |address, is_meant| evidence.has_met(address, last.at, is_meant);
        let pods = || {
            self.hops(&last.path)
                .filter_map(|(pod, address)| Some((pod?, address)))
        };
        let any_event = |is_meant: &dyn Fn(Event) -> bool| evidence.events(last.at).any(is_meant);
        let (is_single, forwards) = (
            self.site.workload.front().is_single(),
            evidence.setup == Setup::Forwarding,
        );
        let has_ended = pods().any(|(pod, address)| {
            has_met(address, OnNode::boots)
                || evidence.has_stopped(pod, address, last.at, until + LAG)
        });
        let has_paused_replica = pods()
            .any(|(pod, address)| !pod.is_single() && has_met(address, OnNode::outlasts_grace));
        let on_node = |is_meant: fn(OnNode) -> bool| {
            any_event(&|event| matches!(event, Event::Node(kind, _) if is_meant(kind)))
        };
        let has_pause = on_node(|kind| kind.pause().is_some());
        let has_long_pause = on_node(OnNode::outlasts_grace);
        let has_cause = any_event(&|event| match event {
            Event::Node(kind, _) if kind.boots() || kind.outlasts_grace() => true,
            // Without forwarding, a move breaks connections. These events change ready endpoints, and so move addresses.
            Event::Node(OnNode::Drain | OnNode::Kubelet, _)
            | Event::Rollout(Traefik)
            | Event::Scale(Traefik)
            | Event::Cluster(OnCluster::EditServices) => !forwards,
            _ => false,
        });
        // kube-proxy on another node accepts a pod's clients while the pod's node has no speaker, or nodes cannot forward.
        let (pod, peer) = (last.path.address.into(), (*last.path.peer.ip()).into());
        let was_relayed = node_of(peer) != node_of(pod)
            && (!forwards || evidence.lacked_speaker(pod, self.opened))
            && has_met(peer, |kind| kind.boots() || kind.outlasts_grace());
        match self.habit {
            _ if has_ended => Verdict::Exempt(Exemption::PodEnded),
            Habit::Udp if forwards && has_pause && !is_single => {
                Verdict::Exempt(Exemption::UdpSessionInPause)
            }
            Habit::Sticky if forwards && has_long_pause => {
                Verdict::Exempt(Exemption::ResetInLongPause)
            }
            Habit::Udp | Habit::Sticky => Verdict::Lost,
            _ if evidence.has_renumbered(last.at) => Verdict::Lost,
            _ if is_single && !was_relayed => Verdict::Broken(Promise::SinglePodBreak),
            _ if forwards && has_paused_replica => Verdict::Exempt(Exemption::ResetInLongPause),
            _ if has_cause => Verdict::Lost,
            _ => Verdict::Broken(Promise::NeedlessBreak),
        }
    }

    /// What the connection or session depends on: the pod, the proxy, and a node that has masqueraded it.
    fn hops(&self, path: &Path) -> impl Iterator<Item = (Option<Workload>, IpAddr)> {
        let proxy = path.forwarded.map(|_| Traefik);
        // A cookie names only the pod, and HTTP/2 ends at the proxy.
        let (skipped, taken) = match self.habit {
            Habit::Sticky => (0, 1),
            Habit::Http2 if proxy.is_some() => (1, 2),
            _ => (0, 3),
        };
        let hops = [
            (Some(self.site.workload), path.address.into()),
            (proxy, (*path.peer.ip()).into()),
        ];
        let source = path.forwarded.map(|source| (None, source));
        hops.into_iter().chain(source).skip(skipped).take(taken)
    }
}

#[cfg(test)]
mod tests;
