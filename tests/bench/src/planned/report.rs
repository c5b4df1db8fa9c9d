//! The result of each trial, and the table of all.

use std::collections::BTreeMap;

use super::losses::{self, Burst, Kept};
use super::site::Entrance;
use super::work::{Row, Timeline};
use crate::figures::Table;
use crate::ingress::records::Request;
use crate::ingress::site::Balancer;

/// A trial's result names at most so many hanging connections of a group.
const NAMED: usize = 3;

/// What the clients of one kind saw at one address.
pub(super) struct Group {
    entrance: Entrance,
    name: &'static str,
    sent: usize,
    bursts: Vec<Burst>,
    kept: Option<Kept>,
}

impl Group {
    /// The name of the clients that keep no connection.
    pub(super) const NEW: &str = "new";

    pub(super) fn of(
        entrance: Entrance,
        name: &'static str,
        requests: &[Request],
        began: f64,
        timeline: &Timeline,
    ) -> Self {
        Self {
            entrance,
            name,
            sent: requests.iter().filter(|sent| sent.ended >= began).count(),
            bursts: losses::bursts(requests, began),
            kept: (name != Self::NEW).then(|| Kept::of(requests, &timeline.turns)),
        }
    }

    fn failed(&self) -> usize {
        self.bursts
            .iter()
            .flat_map(|burst| burst.causes.values())
            .sum()
    }

    fn lines(&self, began: f64) -> Vec<String> {
        let Entrance {
            balancer, policy, ..
        } = self.entrance;
        let (name, failed, sent) = (self.name, self.failed(), self.sent);
        let mut lines = vec![format!(
            "  {balancer:?}, {policy}, {name}: {failed} of {sent} failed"
        )];
        if let Some(kept) = &self.kept {
            let (breaks, twice, hangs) = (kept.breaks, kept.broken_twice, kept.hangs.len());
            lines[0] += &format!("; {breaks} breaks, {twice} break twice, {hangs} hang");
            for (address, (from, to)) in kept.hangs.iter().take(NAMED) {
                let (from, to) = (from - began, to - began);
                lines.push(format!("      {from:.2} to {to:.2} s: {address} hangs"));
            }
        }
        for Burst {
            first,
            last,
            causes,
        } in &self.bursts
        {
            let causes = causes
                .iter()
                .map(|(cause, count)| format!("{count} × {cause}"));
            let causes = Vec::from_iter(causes).join(", ");
            lines.push(format!("      {first:.2} to {last:.2} s: {causes}"));
        }
        lines
    }
}

pub(super) struct Outcome {
    pub(super) began: f64,
    pub(super) timeline: Timeline,
    /// The share of all processors' time that was used.
    pub(super) load: f64,
    pub(super) groups: Vec<Group>,
}

impl Outcome {
    pub(super) fn lines(&self) -> Vec<String> {
        let step = |(time, name): &(f64, String)| format!("{:.1} s {name}", time - self.began);
        let steps = Vec::from_iter(self.timeline.steps.iter().map(step)).join(", ");
        let clock = crate::say::clock(self.began);
        let load = self.load * 100.0;
        let mut lines = vec![format!("  from {clock}, CPUs {load:.0} % busy: {steps}")];
        lines.extend(self.groups.iter().flat_map(|group| group.lines(self.began)));
        lines
    }
}

/// By row, policy and load balancer: the figures of each trial, in the order of the columns.
#[derive(Default)]
pub(super) struct Report(BTreeMap<(Row, &'static str, Balancer), Vec<Vec<usize>>>);

impl Report {
    pub(super) fn add(&mut self, row: Row, outcome: Outcome) {
        let figures = |group: &Group| match &group.kept {
            Some(kept) => vec![kept.hangs.len(), kept.broken_twice],
            None => vec![group.failed()],
        };
        for groups in outcome
            .groups
            .chunk_by(|one, next| one.entrance.ip == next.entrance.ip)
        {
            let entrance = groups[0].entrance;
            let trials = self.0.entry((row, entrance.policy, entrance.balancer));
            trials
                .or_default()
                .push(groups.iter().flat_map(figures).collect());
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let head = [
            "each trial of",
            "policy",
            "",
            "failed new requests",
            "HTTP/2: hang",
            "break twice",
            "WebSockets: hang",
            "break twice",
        ];
        let mut table = Table::new(3, &head);
        for (&(row, policy, balancer), trials) in &self.0 {
            let mut cells = vec![row.name(), policy.to_owned(), format!("{balancer:?}")];
            for column in 0..trials[0].len() {
                let figures = trials.iter().map(|trial| trial[column].to_string());
                cells.push(Vec::from_iter(figures).join(", "));
            }
            table.row(cells);
        }
        table.lines()
    }
}
