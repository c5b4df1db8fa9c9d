//! The table of the bench, and the timelines from which `tools/chart.sh` draws.

use std::collections::BTreeMap;

use super::records::{Failures, Times};
use super::site::Balancer;
use crate::figures::{Figures, Table, cell};

type Figure = fn(&Failures) -> f64;

const COLUMNS: [(&str, Figure); 5] = [
    ("failed", |failures| failures.count as f64),
    ("after the return", |failures| failures.after_return as f64),
    ("last sent, s", |failures| failures.last_sent),
    ("last failed, s", |failures| failures.last_failed),
    ("last of all, s", |failures| failures.last_of_all),
];

#[derive(Default)]
pub(super) struct Report {
    times: Vec<Times>,
    /// The trials of each group of clients, from the best to the worst.
    groups: BTreeMap<(String, Balancer), Vec<Failures>>,
}

impl Report {
    pub(super) fn add(
        &mut self,
        balancer: Balancer,
        times: Times,
        groups: Vec<(String, Failures)>,
    ) {
        self.times.push(times);
        for (name, failures) in groups {
            let trials = self.groups.entry((name, balancer)).or_default();
            trials.push(failures);
            trials.sort_by_key(|trial| trial.count);
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut table = Table::new(
            2,
            &[
                &["median (worst)", "", "trials"][..],
                &COLUMNS.map(|(name, _)| name),
            ]
            .concat(),
        );
        let moment = |name, time: fn(&Times) -> f64| {
            let seconds = Vec::from_iter(self.times.iter().map(|times| time(times) - times.fault));
            format!(
                "moment  {name}  {:.1}",
                Figures::of(&seconds).map_or(0.0, |figures| figures.median)
            )
        };
        let mut timelines = vec![
            "\nFailed requests in each second of each median trial:".to_owned(),
            moment("the kernel is back", |times| times.returned),
            moment("the pods are back", |times| times.pods_back),
        ];
        for ((name, balancer), trials) in &self.groups {
            let mut cells = vec![
                name.clone(),
                format!("{balancer:?}"),
                trials.len().to_string(),
            ];
            cells.extend(COLUMNS.map(|(_, figure)| cell(trials.iter().map(figure).map(Some))));
            table.row(cells);
            let counts = Vec::from_iter(
                trials[trials.len() / 2]
                    .per_second
                    .iter()
                    .map(usize::to_string),
            );
            timelines.push(format!(
                "timeline  {name}  {balancer:?}  {}",
                counts.join(" ")
            ));
        }
        [table.lines(), timelines].concat()
    }
}
