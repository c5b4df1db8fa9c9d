//! What the speakers conclude about silent nodes, and when: detours, substitutes, reports and marks.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_speaker::all_peers_detour;
use ferrolb_speaker::layer2::agent::Agent;

use crate::member::station_of;
use crate::world::World;

/// What a station does about a silent node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    /// New connections to a Service's addresses avoid the node.
    Detour,
    /// A proxy's connections to the node's pods go to substitutes.
    Substitute,
    /// The station reports the node to the controller.
    Report,
    /// The report is older than its grace time, so the controller may mark the node's pods.
    Mark,
}

/// The time for which one station held a verdict about a node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    pub(crate) by: usize,
    pub(crate) about: usize,
    pub(crate) verdict: Verdict,
    pub(crate) start: Instant,
    pub(crate) end: Option<Instant>,
}

/// All verdicts of a run.
#[derive(Debug, Default)]
pub(crate) struct Verdicts(Vec<Span>);

impl Verdicts {
    /// Records what the agent of station `by` concludes now; it has a `grace` time if it forwards.
    pub(crate) fn note(&mut self, by: usize, agent: &Agent, grace: Option<Duration>, now: Instant) {
        let silence = agent.state().silence;
        let mut held = BTreeSet::new();
        if grace.is_some() {
            held.extend(
                silence
                    .lost()
                    .map(|(node, _)| (station_of(node), Verdict::Detour)),
            );
            held.extend(
                silence
                    .unreachable()
                    .map(|node| (station_of(node), Verdict::Substitute)),
            );
        }
        let reported: BTreeSet<NodeName> = silence.silent().cloned().collect();
        for about in reported.iter().map(|node| station_of(node)) {
            held.insert((about, Verdict::Report));
            let wait = grace.filter(|_| all_peers_detour(agent.state().peers, &reported));
            let report = self
                .of(Verdict::Report)
                .rfind(|span| span.by == by && span.about == about);
            let since = report
                .filter(|span| span.end.is_none())
                .map_or(now, |span| span.start);
            if now >= since + wait.unwrap_or_default() {
                held.insert((about, Verdict::Mark));
            }
        }
        for span in &mut self.0 {
            if span.by == by && span.end.is_none() && !held.remove(&(span.about, span.verdict)) {
                span.end = Some(now);
            }
        }
        let new = held.into_iter().map(|(about, verdict)| Span {
            by,
            about,
            verdict,
            start: now,
            end: None,
        });
        self.0.extend(new);
    }

    pub(crate) fn of(&self, verdict: Verdict) -> impl DoubleEndedIterator<Item = &Span> {
        self.0.iter().filter(move |span| span.verdict == verdict)
    }

    /// When the first and the last of `stations` reached a verdict about a node; none unless each of
    /// them has reached that verdict exactly once, and still holds it.
    pub(crate) fn reached(
        &self,
        verdict: Verdict,
        about: usize,
        stations: &[usize],
    ) -> Option<(Instant, Instant)> {
        let start = |by: &usize| {
            let mut spans = self
                .of(verdict)
                .filter(|span| span.by == *by && span.about == about);
            let first = spans.next().filter(|span| span.end.is_none());
            first.map(|span| span.start)
        };
        let starts: Vec<Instant> = stations.iter().map(start).collect::<Option<_>>()?;
        Some((*starts.iter().min()?, *starts.iter().max()?))
    }
}

impl World {
    pub(super) fn note_verdicts(&mut self, station: usize) {
        if let Some(process) = self.hosts[station].awake_ref() {
            let grace = self.mode.grace(station);
            self.verdicts
                .note(station, &process.speaker.agent, grace, self.now);
        }
    }
}
