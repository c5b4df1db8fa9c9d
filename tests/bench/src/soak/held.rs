//! What the programs hold in the course of a soak: nothing may grow.

use anyhow::Result;

use crate::figures::{Figures, Table};
use crate::members::{Members, Rig};
use crate::proc::Held;

/// So many moments are shown.
const ROWS: usize = 20;

/// A quarter has so many minutes at least, or there is no verdict: a program that has just started
/// still takes memory for the first time.
const QUARTER: usize = 15;

type Value = fn(&Held) -> f64;

/// What is compared: its name, its value, and how much more of it means nothing.
const COLUMNS: [(&str, Value, f64); 3] = [
    ("MiB", |held| held.resident, 2.0),
    ("descriptors", |held| held.descriptors as f64, 8.0),
    ("threads", |held| held.threads as f64, 2.0),
];

/// For each minute: the most that any speaker holds, and the controller.
#[derive(Debug, Default)]
pub(super) struct Course(Vec<[Held; 2]>);

impl Course {
    pub(super) fn add(&mut self, rig: &Rig, members: &Members<'_>) -> Result<()> {
        let speakers = members.pids().into_iter().map(Held::of);
        let speakers = speakers.collect::<Result<Vec<_>>>()?;
        let most = speakers.into_iter().fold(Held::default(), Held::most);
        self.0.push([most, Held::of(rig.controller.pid())?]);
        Ok(())
    }

    /// What was a tenth more in the last quarter than in the second, by the middle minute of each.
    pub(super) fn growth(&self) -> Vec<String> {
        let quarter = self.0.len() / 4;
        if quarter < QUARTER {
            return Vec::new();
        }
        let mut grown = Vec::new();
        for (program, of) in [("a speaker", 0), ("the controller", 1)] {
            for (name, value, slack) in COLUMNS {
                let middle = |from: usize| {
                    let minutes = self.0[from..from + quarter].iter();
                    let values: Vec<f64> = minutes.map(|held| value(&held[of])).collect();
                    Figures::of(&values).map_or(0.0, |figures| figures.median)
                };
                let (before, after) = (middle(quarter), middle(quarter * 3));
                if after > before * 1.1 + slack {
                    let text = format!("{program} holds more {name}: {before:.1}, then {after:.1}");
                    grown.push(text);
                }
            }
        }
        grown
    }

    /// A row for some of the minutes, the last one included.
    pub(super) fn table(&self) -> Table {
        let head = [
            "minute",
            "speaker MiB",
            "descriptors",
            "threads",
            "controller MiB",
            "descriptors",
            "threads",
        ];
        let mut table = Table::new(0, &head);
        let step = self.0.len().div_ceil(ROWS).max(1);
        for (minute, held) in self.0.iter().enumerate().rev().step_by(step).rev() {
            let cells = held.iter().flat_map(|held| {
                let counts = [held.descriptors, held.threads].map(|count| count.to_string());
                std::iter::once(format!("{:.1}", held.resident)).chain(counts)
            });
            table.row(std::iter::once(minute.to_string()).chain(cells).collect());
        }
        table
    }
}

#[cfg(test)]
mod tests {
    use super::{Course, Held, QUARTER, ROWS};

    #[test]
    fn what_grows_to_the_end_is_named_and_what_has_settled_is_not() {
        let held = |minute: usize| Held {
            resident: minute.min(20) as f64,
            descriptors: minute,
            threads: 5,
        };
        let course = |minutes| {
            Course(
                (0..minutes)
                    .map(|minute| [held(minute), held(20)])
                    .collect(),
            )
        };
        assert!(course(QUARTER * 4 - 1).growth().is_empty(), "too short");
        let expected = "a speaker holds more descriptors: 44.0, then 104.0";
        assert_eq!(course(120).growth(), [expected]);
    }

    #[test]
    fn of_many_minutes_some_are_shown_and_the_last_one() {
        let held = |threads| Held {
            threads,
            ..Held::default()
        };
        let minutes = (0..=120).map(|minute| [held(minute), held(1)]);
        let lines = Course(minutes.collect()).table().lines();
        assert!(lines.len() <= ROWS + 1, "{lines:?}");
        let last: Vec<&str> = lines[lines.len() - 1].split_whitespace().collect();
        assert_eq!(last, ["120", "0.0", "0", "120", "0.0", "0", "1"]);
    }
}
