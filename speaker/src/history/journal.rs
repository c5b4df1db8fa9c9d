//! The facts that one speaker keeps, and the outages that it is still timing. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::ops::Range;

use ferrolb_api::history::{
    End, Fact, MAX_NAMED, Millis, MoveCause, Moved, Repeats, SKEW, Sign, Subject, What,
};
use ferrolb_core::key::{NodeName, ObjectKey};

/// A shorter outage is no fact, unless a node was unreachable.
pub(super) const SHORTEST: Millis = 1_000;
/// A node that is cut off sees its peers fail before it finds the cause. So an outage becomes a fact only after this time,
/// or at its end. Reports wait as long, so that they are never in the way of a failover's own writes.
const DELAY: Millis = 2_000;
/// After so many facts about one subject within [`FLAP_TIME`], the last one counts the repeats.
const FLAPS: usize = 10;
const FLAP_TIME: Millis = 60 * 60 * 1_000;
/// The facts and the moved addresses in one report.
const CAPACITY: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Node(NodeName),
    Down(IpAddr, ObjectKey),
    MoreDown,
}

#[derive(Debug, Default)]
pub(super) struct Journal {
    /// Whether this speaker is one of the witnesses of what all speakers see.
    pub(super) is_on_duty: bool,
    facts: VecDeque<Fact>,
    spans: BTreeMap<Key, Span>,
    /// When the next report is due.
    due: Option<Millis>,
    /// When the next span becomes a fact.
    next_entry: Option<Millis>,
    /// Some spans are [`Stage::Unwatched`].
    was_blind: bool,
}

/// An outage that has not ended.
#[derive(Debug)]
struct Span {
    what: What,
    began: Millis,
    stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// It becomes a fact at this time.
    Waiting(Millis),
    Entered,
    /// It may have ended while this node was absent itself.
    Unwatched,
}

impl Journal {
    /// Begins an outage of a peer or a Service, or adds to what is known about it.
    pub(super) fn open(&mut self, key: Key, what: What, began: Millis, now: Millis) {
        if self.is_on_duty || self.spans.contains_key(&key) {
            self.open_own(key, what, began, now);
        }
    }

    /// The same for what only this speaker can see.
    pub(super) fn open_own(&mut self, key: Key, what: What, began: Millis, now: Millis) {
        let Some(span) = self.spans.get_mut(&key) else {
            self.next_entry.get_or_insert(now + DELAY);
            self.spans.insert(
                key,
                Span {
                    what,
                    began,
                    stage: Stage::Waiting(now + DELAY),
                },
            );
            return;
        };
        // The cause can turn out later than its effect.
        if matches!(span.stage, Stage::Waiting(_)) {
            span.began = span.began.min(began);
        }
        let before = span.what.clone();
        span.what.absorb(&what);
        if span.what != before
            && let Some(fact) = open_fact(&mut self.facts, what.subject())
        {
            fact.what.absorb(&what);
            self.due.get_or_insert(now + DELAY);
        }
    }

    pub(super) fn close(&mut self, key: &Key, now: Millis) {
        let Some(span) = self.spans.remove(key) else {
            return;
        };
        let was_unreachable =
            matches!(&span.what, What::Node { signs, .. } if signs.contains(&Sign::KernelSilent));
        if matches!(span.stage, Stage::Waiting(_))
            && now - span.began < SHORTEST
            && !was_unreachable
        {
            return;
        }
        if open_fact(&mut self.facts, span.what.subject()).is_none() {
            self.enter(span.what.clone(), span.began);
        }
        if let Some(fact) = open_fact(&mut self.facts, span.what.subject()) {
            let end = now.max(span.began);
            fact.end = if span.stage == Stage::Unwatched {
                End::By(end)
            } else {
                End::At(end)
            };
            if let Some(repeats) = &mut fact.repeats {
                repeats.total += end - span.began;
            }
        }
        self.due.get_or_insert(now + DELAY);
    }

    /// We will never see the end. Without our report, the controller takes it from the Node.
    pub(super) fn abandon(&mut self, key: &Key) {
        if let Some(span) = self.spans.remove(key) {
            self.facts
                .retain(|fact| fact.end != End::Open || fact.what.subject() != span.what.subject());
            self.due = Some(0);
        }
    }

    /// This node is absent itself, which may explain the latest outages.
    pub(super) fn lose_sight(&mut self) {
        self.spans
            .retain(|_, span| !matches!(span.stage, Stage::Waiting(_)));
        self.spans
            .values_mut()
            .for_each(|span| span.stage = Stage::Unwatched);
        self.was_blind = true;
    }

    /// Once we have looked at everything again, the remaining outages are known to go on.
    pub(super) fn regain_sight(&mut self, is_current: bool) {
        if is_current && std::mem::take(&mut self.was_blind) {
            let unwatched = self
                .spans
                .values_mut()
                .filter(|span| span.stage == Stage::Unwatched);
            unwatched.for_each(|span| span.stage = Stage::Entered);
        }
    }

    /// Node `me` has taken an address. The moves of one moment are one fact.
    pub(super) fn moved<'a>(
        &mut self,
        (from, cause): (Option<&str>, MoveCause),
        (ip, me): (IpAddr, &NodeName),
        services: impl Iterator<Item = &'a ObjectKey>,
        time: Range<Millis>,
    ) {
        let subject = Subject::Moves(from, cause);
        let is_running = latest(&mut self.facts, subject)
            .is_some_and(|fact| fact.end >= End::At(time.start - 2 * SKEW));
        if !is_running {
            let from = from.map(str::to_owned);
            self.enter(
                What::Moves {
                    from,
                    cause,
                    to: [].into(),
                    first: [].into(),
                },
                time.start,
            );
        }
        let Some(fact) = latest(&mut self.facts, subject) else {
            return;
        };
        if let Some(repeats) = &mut fact.repeats {
            repeats.total += time.end - fact.end.time().unwrap_or(time.start);
        }
        fact.end = End::At(time.end);
        if let What::Moves { to, first, .. } = &mut fact.what {
            *to.entry(me.clone()).or_default() += 1;
            let named = services.take(MAX_NAMED - first.len());
            first.extend(named.map(|service| Moved {
                ip,
                service: service.to_string(),
                to: me.clone(),
            }));
        }
        self.due.get_or_insert(time.end + DELAY);
    }

    pub(super) fn take_report(&mut self, now: Millis) -> Option<Box<[Fact]>> {
        if self.next_entry.is_some_and(|time| time <= now) {
            self.enter_due(now);
        }
        self.due.take_if(|due| *due <= now)?;
        Some(self.facts.iter().cloned().collect())
    }

    fn enter_due(&mut self, now: Millis) {
        let mut due = Vec::new();
        self.next_entry = None;
        for span in self.spans.values_mut() {
            match span.stage {
                Stage::Waiting(time) if time <= now => {
                    span.stage = Stage::Entered;
                    due.push((span.what.clone(), span.began));
                }
                Stage::Waiting(time) => {
                    self.next_entry = Some(self.next_entry.map_or(time, |next| next.min(time)))
                }
                Stage::Entered | Stage::Unwatched => {}
            }
        }
        for (what, began) in due {
            self.enter(what, began);
            self.due.get_or_insert(now + DELAY);
        }
    }

    /// Adds an open fact, or reopens the last one of a subject that flaps. Two facts that follow each other closely become one
    /// too, because the controller could not tell them from two accounts of one fact.
    fn enter(&mut self, what: What, began: Millis) {
        let is_recent = |fact: &Fact| fact.end.time() >= Some(began - FLAP_TIME);
        let recent = self
            .facts
            .iter()
            .filter(|fact| fact.what.subject() == what.subject() && is_recent(fact));
        let times: usize = recent
            .map(|fact| fact.repeats.map_or(1, |repeats| repeats.times as usize))
            .sum();
        let continues =
            |fact: &&mut Fact| times >= FLAPS || fact.end.time() >= Some(began - 2 * SKEW);
        if let Some(fact) = latest(&mut self.facts, what.subject()).filter(continues) {
            let once = Repeats {
                times: 1,
                total: fact.end.time().map_or(0, |end| end - fact.began),
            };
            fact.repeats.get_or_insert(once).times += 1;
            fact.end = End::Open;
            fact.what.absorb(&what);
            return;
        }
        self.facts.push_back(Fact::new(began, End::Open, what));
        while self.facts.iter().map(weight).sum::<usize>() > CAPACITY {
            self.facts.pop_front();
        }
    }
}

fn weight(fact: &Fact) -> usize {
    match &fact.what {
        What::Moves { first, .. } => 1 + first.len(),
        _ => 1,
    }
}

fn latest<'a>(facts: &'a mut VecDeque<Fact>, subject: Subject<'_>) -> Option<&'a mut Fact> {
    facts
        .iter_mut()
        .rfind(|fact| fact.what.subject() == subject)
}

fn open_fact<'a>(facts: &'a mut VecDeque<Fact>, subject: Subject<'_>) -> Option<&'a mut Fact> {
    latest(facts, subject).filter(|fact| fact.end == End::Open)
}
