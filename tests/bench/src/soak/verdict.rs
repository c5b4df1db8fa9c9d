//! Decides whether a client was harmed, or whether a known limit explains what it saw. Pure.

use super::evidence::Evidence;
use super::excuses::{self, Case, Excuse, PINNED, SUBSTITUTE, Site, is_substitute};
use crate::ingress::records::{Outcome, Path, Request};

/// Seconds without an answer. After a death, the grace time and TCP's retransmissions take up to 14.
const HANG: f64 = 20.0;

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
    /// Failed new requests beyond their bound.
    Outage,
}

#[derive(Debug, Clone)]
pub(super) struct Answer {
    at: f64,
    /// The first answer with this connection and this path.
    opened: f64,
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
    pub(super) site: Site,
    pub(super) habit: Habit,
    pub(super) last: Option<Answer>,
    state: State,
    /// The start of the first failed request since the last answer.
    failing_since: f64,
}

impl Client {
    pub(super) fn new(site: Site, habit: Habit) -> Self {
        Self {
            site,
            habit,
            last: None,
            state: State::Served,
            failing_since: 0.0,
        }
    }

    pub(super) fn may_be_pinned(&self) -> bool {
        self.habit == Habit::SamePort && self.state != State::Served
    }

    /// A symptom without an excuse is harm.
    pub(super) fn judge(
        &mut self,
        request: &Request,
        evidence: &Evidence,
    ) -> Option<(Symptom, Option<Excuse>)> {
        let Some(path) = request
            .path
            .as_ref()
            .filter(|_| request.outcome == Outcome::Answered)
        else {
            return self.judge_failure(request, evidence);
        };
        let same = (self.last.as_ref())
            .filter(|last| last.connection == request.connection && last.path == *path);
        let answer = Answer {
            at: request.began,
            opened: same.map_or(request.began, |last| last.opened),
            connection: request.connection.clone(),
            path: path.clone(),
        };
        let was_intact = matches!(self.state, State::Served | State::Waiting { .. });
        self.state = State::Served;
        if !path.pod.starts_with(self.site.host) {
            let excuse = self.case(&answer, request, evidence).of_wrong_answer(path);
            self.last = Some(answer);
            return Some((Symptom::WrongAnswer, excuse));
        }
        let last = self.last.replace(answer)?;
        let has_changed = match self.habit {
            Habit::New | Habit::Burst => false,
            Habit::Sticky => last.path.pod != path.pod,
            Habit::Udp => last.path != *path,
            _ => last.connection != request.connection,
        };
        (was_intact && has_changed)
            .then(|| (Symptom::Break, self.excuse_break(&last, request, evidence)))
    }

    fn judge_failure(
        &mut self,
        request: &Request,
        evidence: &Evidence,
    ) -> Option<(Symptom, Option<Excuse>)> {
        let last = self.last.as_ref()?;
        let (since, is_intact) = match self.state {
            State::Served => {
                self.failing_since = request.began;
                (request.began, true)
            }
            State::Waiting { since } => (since, true),
            State::Broken { since } => (since, false),
            State::Hanging => return None,
        };
        let has_ended =
            self.habit != Habit::Udp && request.is_break() && request.connection == last.connection;
        // A reset ends an excused hang, so that the next connection's failures are judged by themselves.
        if has_ended
            && self.habit != Habit::SamePort
            && request.ended - self.failing_since >= HANG
            && !is_intact
        {
            self.failing_since = request.ended;
            self.state = State::Broken {
                since: request.ended,
            };
            return None;
        }
        if is_intact {
            self.state = State::Waiting { since };
            if has_ended {
                self.state = State::Broken {
                    since: request.ended,
                };
                return Some((Symptom::Break, self.excuse_break(last, request, evidence)));
            }
        }
        if request.ended - since < HANG {
            return None;
        }
        let excuse = (self.excuse_hang(last, request, evidence))
            .or_else(|| self.excuse_unlucky(last, request, since, evidence));
        if excuse == Some(PINNED) {
            // The pod's absence need not explain this time too.
            self.failing_since = request.ended;
        }
        self.state = match excuse {
            Some(_) => State::Broken {
                since: request.ended,
            },
            None => State::Hanging,
        };
        Some((Symptom::Hang, excuse))
    }

    fn excuse_break(
        &self,
        last: &Answer,
        request: &Request,
        evidence: &Evidence,
    ) -> Option<Excuse> {
        let case = self.kept_case(last, request, evidence);
        (case.of_break())
            .or(case
                .of_moved_session()
                .filter(|_| self.habit == Habit::Sticky))
            .or(case.of_new_source().filter(|_| self.habit == Habit::Udp))
            .or((self.habit != Habit::Http2 && is_substitute(&last.path)).then_some(SUBSTITUTE))
    }

    fn excuse_hang(&self, last: &Answer, request: &Request, evidence: &Evidence) -> Option<Excuse> {
        let case = self.case(last, request, evidence);
        let keeps_connection = self.keeps_connection(last, request);
        let only_listens = keeps_connection && self.habit == Habit::Listener;
        (case
            .of_single_pod(self.failing_since)
            .filter(|_| !only_listens))
        .or(case
            .of_sticky_hang()
            .filter(|_| self.habit == Habit::Sticky))
        .or(case
            .of_same_port(request.ended - HANG)
            .filter(|_| self.habit == Habit::SamePort))
        .or(case
            .of_missing_reset(only_listens)
            .or(case.of_move(self.failing_since))
            .filter(|_| keeps_connection))
    }

    fn excuse_unlucky(
        &self,
        last: &Answer,
        request: &Request,
        since: f64,
        evidence: &Evidence,
    ) -> Option<Excuse> {
        let case = self.kept_case(last, request, evidence);
        let requests = (since.min(request.began), request.began);
        case.of_unlucky_requests(requests, self.keeps_connection(last, request))
    }

    fn keeps_connection(&self, last: &Answer, request: &Request) -> bool {
        (matches!(self.state, State::Waiting { .. })
            || (request.connection.is_some() && request.connection == last.connection))
            && !matches!(
                self.habit,
                Habit::New | Habit::Burst | Habit::Sticky | Habit::Udp
            )
    }

    /// The case with only those hops that the client's connection or session depends on.
    fn kept_case<'a>(&self, last: &Answer, request: &Request, evidence: &'a Evidence) -> Case<'a> {
        let mut case = self.case(last, request, evidence);
        match self.habit {
            // A cookie names only the pod, and HTTP/2 ends at the proxy.
            Habit::Sticky => case.hops.truncate(1),
            Habit::Http2 if last.path.forwarded.is_some() => drop(case.hops.remove(0)),
            _ => {}
        }
        case
    }

    fn case<'a>(&self, last: &Answer, request: &Request, evidence: &'a Evidence) -> Case<'a> {
        Case {
            evidence,
            site: self.site,
            hops: excuses::hops(self.site.workload, &last.path),
            opened: last.opened,
            since: last.at,
            until: request.ended,
        }
    }
}

#[cfg(test)]
mod tests;
