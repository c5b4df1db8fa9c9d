//! The tables of the bench, and the timeline from which `tools/chart.sh` draws.

use super::records::{Failures, Times};
use super::rows::Row;
use crate::figures::Table;
use crate::figures::cell;

const BALANCERS: [&str; 2] = ["FerroLB", "MetalLB"];
/// The row whose timeline is printed.
const CHARTED: Row = Row::Power20;

type Figure = fn(&Group) -> Option<f64>;

const COLUMNS: [(&str, Figure); 6] = [
    ("failed", |group| Some(group.failures.count as f64)),
    ("after the return", |group| {
        Some(group.failures.after_return as f64)
    }),
    ("last sent, s", |group| Some(group.failures.last_sent)),
    ("last failed, s", |group| Some(group.failures.last_failed)),
    ("last of all, s", |group| Some(group.failures.last_of_all)),
    ("broken", |group| Some(group.broken? as f64)),
];

/// What a group of busy clients saw.
pub(super) struct Group {
    pub(super) name: String,
    pub(super) failures: Failures,
    /// None for clients that keep no connection.
    pub(super) broken: Option<usize>,
}

/// What the clients of one load balancer saw. All trials of a row have the same names in the same order.
pub(super) struct Side {
    pub(super) groups: Vec<Group>,
    pub(super) counts: Vec<(String, usize)>,
}

/// The result of a trial.
pub(super) struct Outcome {
    pub(super) times: Times,
    /// FerroLB's comes first, and may have more counts.
    pub(super) sides: Vec<Side>,
}

#[derive(Default)]
pub(super) struct Report {
    trials: Vec<(Row, Outcome)>,
}

impl Report {
    /// Adds a trial, and returns the tables of that trial alone.
    pub(super) fn add(&mut self, row: Row, outcome: Outcome) -> Vec<String> {
        let trial = [(row, outcome)];
        let lines = tables(&trial);
        self.trials.extend(trial);
        lines
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = tables(&self.trials);
        lines.push(
            "A cell of several trials has the median, and in brackets the largest value."
                .to_owned(),
        );
        let failed = |outcome: &Outcome| -> usize {
            outcome.sides[0]
                .groups
                .iter()
                .map(|group| group.failures.count)
                .sum()
        };
        let charted = self.trials.iter().filter(|(row, _)| *row == CHARTED);
        if let Some((_, worst)) = charted.max_by_key(|(_, outcome)| failed(outcome)) {
            lines.extend(timeline(worst));
        }
        lines
    }
}

fn tables(trials: &[(Row, Outcome)]) -> Vec<String> {
    let mut head = vec!["row", "clients", "load balancer", "trials"];
    head.extend(COLUMNS.map(|(name, _)| name));
    let mut requests = Table::new(3, &head);
    let mut counts = Table::new(2, &["row", "count", BALANCERS[0], BALANCERS[1]]);
    for trials in trials.chunk_by(|(row, _), (next, _)| row == next) {
        let (row, first) = &trials[0];
        let sides = |side: usize| trials.iter().map(move |(_, outcome)| &outcome.sides[side]);
        for (index, group) in first.sides[0].groups.iter().enumerate() {
            for (side, balancer) in BALANCERS.into_iter().enumerate() {
                let mut cells = vec![
                    row.name(),
                    group.name.clone(),
                    balancer.to_owned(),
                    trials.len().to_string(),
                ];
                cells.extend(COLUMNS.map(|(_, figure)| {
                    summary(sides(side).map(|side| figure(&side.groups[index])))
                }));
                requests.row(cells);
            }
        }
        for (index, (name, _)) in first.sides[0].counts.iter().enumerate() {
            let count = |side: &Side| side.counts.get(index).map(|(_, count)| *count as f64);
            let [ours, theirs] = [0, 1].map(|side| summary(sides(side).map(count)));
            counts.row(vec![row.name(), name.clone(), ours, theirs]);
        }
    }
    let gap = || vec![String::new()];
    [requests.lines(), gap(), counts.lines(), gap()].concat()
}

fn summary(values: impl Iterator<Item = Option<f64>>) -> String {
    let values = Vec::from_iter(values);
    match values[..] {
        [Some(only)] => ((only * 10.0).round() / 10.0).to_string(),
        _ => cell(values.into_iter()),
    }
}

fn timeline(outcome: &Outcome) -> Vec<String> {
    let times = outcome.times;
    let mut lines = vec![
        String::new(),
        format!(
            "Failed requests in each second of FerroLB's worst trial of {}:",
            CHARTED.name()
        ),
        format!(
            "moment  the kernel is back  {:.1}",
            times.returned - times.fault
        ),
        format!(
            "moment  the pods are back  {:.1}",
            times.pods_back - times.fault
        ),
    ];
    for (balancer, side) in BALANCERS.into_iter().zip(&outcome.sides) {
        for group in &side.groups {
            let counts = Vec::from_iter(group.failures.per_second.iter().map(usize::to_string));
            lines.push(format!(
                "timeline  {}  {balancer}  {}",
                group.name,
                counts.join(" ")
            ));
        }
    }
    lines
}
