//! What the shipped planner and controller conclude about silent nodes, and when: detours, substitutes, resets,
//! reports and marks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_api::report::Report;
use ferrolb_core::forwarding::Detour;
use ferrolb_speaker::layer2::agent::Agent;

use crate::harness::controller::Controller;
use crate::harness::digest::Digest;
use crate::harness::forwarding::Forwarding;
use crate::harness::member::{Who, station_of};
use crate::harness::site::{Site, pod_at};
use crate::harness::world::World;

/// Stands for the controller in [`Span::by`].
const CONTROLLER: usize = usize::MAX;

/// What a station does about a silent node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    /// New connections to a Service's addresses avoid the node.
    Detour,
    /// A proxy's connections to the node's pods go to substitutes.
    Substitute,
    /// The connections to the node's pods with this last byte of their addresses are reset.
    Reset(u8),
    /// The station reports the node to the controller.
    Report,
    /// The controller marks the node's pods.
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
#[derive(Debug)]
pub(crate) struct Verdicts {
    pub(crate) site: Site,
    engines: BTreeMap<Who, Engine>,
    controller: Controller,
    spans: Vec<Span>,
}

/// What a speaker's engine has beside its agent.
#[derive(Debug)]
struct Engine {
    forwarding: Option<Forwarding>,
    /// The last report about silent nodes.
    report: Option<Report>,
}

impl Engine {
    /// The verdicts in the plans for the forwarder.
    fn planned(&self) -> BTreeSet<(usize, Verdict)> {
        let Some(plans) = &self.forwarding else {
            return BTreeSet::new();
        };
        let around = |detours: &[Detour], verdict| {
            let lost = detours.iter().flat_map(|detour| &detour.lost);
            Vec::from_iter(lost.map(|pod| (pod_at(pod.ip()).0, verdict)))
        };
        let resets = plans.resets.of_services.iter();
        resets
            .map(|(_, pod)| pod_at(*pod))
            .map(|(about, host)| (about, Verdict::Reset(host)))
            .chain(around(&plans.external.rules.services, Verdict::Detour))
            .chain(around(&plans.pods.rules.substitutes, Verdict::Substitute))
            .collect()
    }
}

impl Verdicts {
    pub(crate) fn new(stations: usize) -> Self {
        Self {
            site: Site::new(stations),
            engines: BTreeMap::new(),
            controller: Controller::new(stations),
            spans: Vec::new(),
        }
    }

    /// Records what a speaker concludes now; it has a `grace` time if it forwards.
    pub(crate) fn note(
        &mut self,
        who: Who,
        agent: &mut Agent,
        grace: Option<Duration>,
        digest: &mut Digest,
        now: Instant,
    ) {
        let (by, _) = who;
        let engine = self.engines.entry(who).or_insert_with(|| Engine {
            forwarding: grace.map(|grace| Forwarding::new(by, grace, now)),
            report: None,
        });
        let report = agent.state().silence_report(|| true);
        let has_plans = engine.forwarding.as_mut().is_some_and(|forwarding| {
            forwarding.poll(
                agent,
                &self.site,
                |update| digest.add_update(by, update, now),
                now,
            )
        });
        if has_plans || engine.report.as_ref() != Some(&report) {
            engine.report = Some(report.clone());
            let mut held = engine.planned();
            held.extend(
                report
                    .silent_nodes
                    .iter()
                    .map(|node| (station_of(node), Verdict::Report)),
            );
            self.controller.report(by, report);
            self.hold(by, held, now);
        }
    }

    fn hold(&mut self, by: usize, mut held: BTreeSet<(usize, Verdict)>, now: Instant) {
        for span in &mut self.spans {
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
        self.spans.extend(new);
    }

    pub(crate) fn of(&self, verdict: Verdict) -> impl DoubleEndedIterator<Item = &Span> {
        self.spans
            .iter()
            .filter(move |span| span.verdict == verdict)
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
    pub(crate) fn note_verdicts(&mut self, station: usize) {
        if let Some(process) = self.hosts[station].awake() {
            let grace = self.mode.grace(station);
            self.verdicts.note(
                (station, process.start),
                &mut process.speaker.agent,
                grace,
                &mut self.digest,
                self.now,
            );
        }
    }

    pub(crate) fn note_marks(&mut self) {
        let Verdicts {
            controller, site, ..
        } = &mut self.verdicts;
        let marked = controller.marked(site, |station| self.hosts[station].kernel_runs(), self.now);
        let held = marked.into_iter().map(|about| (about, Verdict::Mark));
        self.verdicts.hold(CONTROLLER, held.collect(), self.now);
    }
}
