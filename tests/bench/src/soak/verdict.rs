//! Decides whether a client was harmed, or whether a limit in the book explains what it saw. Pure.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::events::{Event, OnNode, REUSING, Step, Workload};
use crate::ingress::records::{Outcome, Path, Request};

/// Seconds without an answer. After a death, the grace time and TCP's retransmissions take up to 14.
const HANG: f64 = 20.0;
/// Seconds for which conntrack keeps the entry of an unanswered SYN.
const SYN_MEMORY: f64 = 120.0;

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

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Symptom {
    WrongAnswer,
    Hang,
    Break,
}

/// A page of the book, and its words for a limit.
pub(super) type Excuse = (&'static str, &'static str);
const ENDED: Excuse = (
    "forwarding.md",
    "A connection still ends when its pod stops or its old node goes down",
);
const PAUSED: Excuse = ("limits.md", "A pause looks like a death");
const SINGLE: Excuse = ("one-pod.md", "a single pod dies with its node");
const LISTENS: Excuse = ("limits.md", "Only a client that sends gets a reset");
const REUSED: Excuse = (
    "corner-cases.md",
    "That pod gets no substitute, in a failure either",
);
const SUBSTITUTE: Excuse = (
    "detours.md",
    "after another pod has got the address, or after a restart of the speaker",
);

const STALE: Excuse = ("corner-cases.md", "the proxy reaches the wrong application");
const UNREADY: Excuse = ("corner-cases.md", "proxies move their sticky sessions");
const PINNED: Excuse = ("corner-cases.md", "to the former pod for two minutes");

/// A step, with the clients' clock. It ends where the next step begins.
#[derive(Debug, Clone)]
pub(super) struct Span {
    pub(super) step: Step,
    pub(super) began: f64,
    pub(super) ended: f64,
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
    /// The connection or session of the last answer has ended.
    Broken {
        since: f64,
    },
    /// Reported once, until the next answer.
    Hanging,
}

#[derive(Debug, Clone)]
pub(super) struct Client {
    pub(super) workload: Workload,
    host: &'static str,
    pub(super) habit: Habit,
    pub(super) last: Option<Answer>,
    state: State,
}

impl Client {
    pub(super) fn new(workload: Workload, host: &'static str, habit: Habit) -> Self {
        Self {
            workload,
            host,
            habit,
            last: None,
            state: State::Served,
        }
    }

    /// A symptom without an excuse is harm.
    pub(super) fn judge(
        &mut self,
        request: &Request,
        spans: &[Span],
    ) -> Option<(Symptom, Option<Excuse>)> {
        let Some(path) = request
            .path
            .as_ref()
            .filter(|_| request.outcome == Outcome::Answered)
        else {
            return self.judge_failure(request, spans);
        };
        let answer = Answer {
            at: request.began,
            connection: request.connection.clone(),
            path: path.clone(),
        };
        let was_intact = matches!(self.state, State::Served | State::Waiting { .. });
        self.state = State::Served;
        let last = self.last.replace(answer);
        if !path.pod.starts_with(self.host) {
            let is_stale = is_direct(path) && has_met(spans, request.began, path, OnNode::boots);
            return Some((Symptom::WrongAnswer, is_stale.then_some(STALE)));
        }
        let last = last?;
        let has_changed = match self.habit {
            Habit::New | Habit::Burst => false,
            Habit::Sticky => last.path.pod != path.pod,
            Habit::Udp => last.path != *path,
            _ => last.connection != request.connection,
        };
        (was_intact && has_changed).then(|| {
            let was_unready = self.habit == Habit::Sticky
                && is_direct(path)
                && has_met(spans, last.at, &last.path, |kind| kind == OnNode::Kubelet);
            let excuse = self.excuse_break(&last, spans);
            (Symptom::Break, excuse.or(was_unready.then_some(UNREADY)))
        })
    }

    fn judge_failure(
        &mut self,
        request: &Request,
        spans: &[Span],
    ) -> Option<(Symptom, Option<Excuse>)> {
        let last = self.last.as_ref()?;
        let (since, is_intact) = match self.state {
            State::Served => (request.began, true),
            State::Waiting { since } => (since, true),
            State::Broken { since } => (since, false),
            State::Hanging => return None,
        };
        if is_intact {
            self.state = State::Waiting { since };
            if self.habit != Habit::Udp
                && request.is_break()
                && request.connection == last.connection
            {
                self.state = State::Broken {
                    since: request.ended,
                };
                return Some((Symptom::Break, self.excuse_break(last, spans)));
            }
        }
        if request.ended - since < HANG {
            return None;
        }
        let excuse = self.excuse_hang(last, since, spans);
        self.state = match excuse {
            Some(_) => State::Broken {
                since: request.ended,
            },
            None => State::Hanging,
        };
        Some((Symptom::Hang, excuse))
    }

    fn excuse_break(&self, last: &Answer, spans: &[Span]) -> Option<Excuse> {
        let mut hops = self.hops(&last.path);
        match self.habit {
            // A cookie names only the pod, and HTTP/2 ends at the proxy.
            Habit::Sticky => hops.truncate(1),
            Habit::Http2 if last.path.forwarded.is_some() => drop(hops.remove(0)),
            _ => {}
        }
        let found = events_since(spans, last.at).find_map(|event| match event {
            _ if !touches(event, &hops) => None,
            Event::Node(OnNode::Pause, _) => (self.habit == Habit::Udp).then_some(PAUSED),
            Event::Node(OnNode::LongPause, _) => Some(PAUSED),
            _ => Some(ENDED),
        });
        found.or((self.habit != Habit::Http2 && is_substitute(&last.path)).then_some(SUBSTITUTE))
    }

    fn excuse_hang(&self, last: &Answer, since: f64, spans: &[Span]) -> Option<Excuse> {
        let hops = self.hops(&last.path);
        // TCP doubles its intervals, so a client can wait twice as long as the pod was away.
        let recent = spans
            .iter()
            .filter(|span| span.ended + (span.ended - span.began) > since);
        let is_pod_away = recent
            .flat_map(|span| &span.step.0)
            .any(|event| touches(*event, &hops[..1]));
        let only_waits =
            self.habit == Habit::Listener && matches!(self.state, State::Waiting { .. });
        if is_pod_away && self.workload.is_single() && !only_waits {
            return Some(SINGLE);
        }
        let has_booted = has_met(spans, since - SYN_MEMORY, &last.path, OnNode::boots);
        if has_booted && self.workload.is_single() && self.habit == Habit::SamePort {
            return Some(PINNED);
        }
        if is_pod_away && self.habit == Habit::Sticky && REUSING.map(Some).contains(&hops[0].1) {
            return Some(REUSED);
        }
        let is_lost = |event| {
            matches!(event, Event::Node(kind, _) if kind.boots() || kind == OnNode::LongPause)
                && touches(event, &hops)
        };
        (only_waits && events_since(spans, last.at).any(is_lost)).then_some(LISTENS)
    }

    /// The pod, the proxy, and the node that has masqueraded the connection.
    fn hops(&self, path: &Path) -> Vec<Hop> {
        let mut hops = vec![(Some(self.workload), node_of(path.address))];
        hops.push((
            path.forwarded.map(|_| Workload::Traefik),
            node_of(*path.peer.ip()),
        ));
        hops.extend(path.forwarded.map(|source| (None, node_of(source))));
        hops
    }
}

type Hop = (Option<Workload>, Option<u8>);

/// With flannel, a node masquerades to an address of its own pod range.
fn node_of(address: Ipv4Addr) -> Option<u8> {
    match address.octets() {
        [10, 78, node, _] => Some(node),
        _ => None,
    }
}

pub(super) fn is_substitute(path: &Path) -> bool {
    path.host
        .parse()
        .is_ok_and(|dialled: SocketAddrV4| *dialled.ip() != path.address)
}

/// Whether the proxy has dialled the answering pod itself, so that no redirection has chosen that pod.
fn is_direct(path: &Path) -> bool {
    path.host
        .parse()
        .is_ok_and(|dialled: SocketAddrV4| *dialled.ip() == path.address)
}

/// Whether the pod's node has had such an event since `time`.
fn has_met(spans: &[Span], time: f64, path: &Path, is_meant: fn(OnNode) -> bool) -> bool {
    events_since(spans, time).any(|event| {
        matches!(event, Event::Node(kind, node) if is_meant(kind) && node_of(path.address) == Some(node))
    })
}

fn events_since(spans: &[Span], time: f64) -> impl Iterator<Item = Event> {
    let recent = spans.iter().filter(move |span| span.ended > time);
    recent.flat_map(|span| span.step.0.iter().copied())
}

fn touches(event: Event, hops: &[Hop]) -> bool {
    hops.iter().any(|&(pod, place)| match event {
        Event::Rollout(workload) | Event::Scale(workload) => pod == Some(workload),
        Event::Node(OnNode::Kubelet | OnNode::ApiServer, _) | Event::Cluster(_) => false,
        Event::Node(OnNode::Drain, node) => pod.is_some() && place == Some(node),
        Event::Node(_, node) => place == Some(node),
    })
}

#[cfg(test)]
mod tests;
