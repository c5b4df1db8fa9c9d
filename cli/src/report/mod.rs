//! The result of a command, independent of its format. Terminal, JSON and dashboard all render a
//! [`Report`], and the exit code follows from the report alone. Pure.

pub(crate) mod cell;
pub(crate) mod finding;
pub(crate) mod json;
pub(crate) mod text;

use cell::Cell;
use finding::{Finding, Level};

pub(crate) struct Report {
    pub(crate) kind: &'static str,
    pub(crate) sections: Vec<Section>,
    pub(crate) findings: Vec<Finding>,
    /// Why cells show `?`.
    pub(crate) gaps: Vec<String>,
    /// The level, unless a finding is worse.
    least: Level,
}

/// The kind of a command's report, and the key of its main list.
pub(crate) type Shape = (&'static str, Option<&'static str>);

/// Rows with the same columns. `key` and `columns` are the field names in JSON.
pub(crate) struct Section {
    pub(crate) key: &'static str,
    pub(crate) layout: Layout,
    pub(crate) columns: Vec<&'static str>,
    pub(crate) rows: Vec<Vec<Cell>>,
}

#[derive(Clone, Copy)]
pub(crate) enum Layout {
    /// The first `narrow` columns are shown without `-o wide`.
    Table { narrow: usize },
    /// Each row is a block with one line per column.
    Records,
}

/// Whether warnings count as a failure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Strictness {
    Lenient,
    Strict,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    Healthy = 0,
    Unknown = 1,
    Usage = 2,
    Warnings = 3,
    Problems = 4,
    TimedOut = 124,
    Interrupted = 130,
}

impl Section {
    /// The columns from index `narrow` on need `-o wide`.
    pub(crate) fn table<const N: usize>(
        key: &'static str,
        columns: [&'static str; N],
        narrow: usize,
        rows: impl IntoIterator<Item = [Cell; N]>,
    ) -> Self {
        Self {
            key,
            layout: Layout::Table { narrow },
            columns: columns.into(),
            rows: rows.into_iter().map(Vec::from).collect(),
        }
    }

    pub(crate) fn records(
        key: &'static str,
        records: impl IntoIterator<Item = Vec<(&'static str, Cell)>>,
    ) -> Self {
        let (mut columns, rows): (Vec<Vec<_>>, _) = records
            .into_iter()
            .map(|record| record.into_iter().unzip())
            .unzip();
        Self {
            key,
            layout: Layout::Records,
            columns: columns.pop().unwrap_or_default(),
            rows,
        }
    }
}

impl Report {
    pub(crate) fn new(
        kind: &'static str,
        sections: Vec<Section>,
        mut findings: Vec<Finding>,
    ) -> Self {
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.level));
        Self {
            kind,
            sections,
            findings,
            gaps: Vec::new(),
            least: Level::Ok,
        }
    }

    /// The report of a command that has no answer, with the command's usual kind and its first list.
    pub(crate) fn failure((kind, list): Shape, reason: &str, message: &str) -> Self {
        let finding = Level::Unknown.finding(reason, "kubectl ferrolb", message);
        let empty = list.map(|key| Section::table(key, [], 0, []));
        Self::new(kind, Vec::from_iter(empty), vec![finding])
    }

    pub(crate) fn at_least(mut self, level: Level) -> Self {
        self.least = self.least.max(level);
        self
    }

    /// The command has no answer without this part.
    pub(crate) fn requires<T>(self, part: Option<T>) -> Self {
        self.at_least(part.map_or(Level::Unknown, |_| Level::Ok))
    }

    pub(crate) fn level(&self) -> Level {
        self.least.max(Level::of(&self.findings))
    }

    pub(crate) fn exit(&self, strictness: Strictness) -> Exit {
        match (self.level(), strictness) {
            (Level::Problem, _) => Exit::Problems,
            (Level::Unknown, _) => Exit::Unknown,
            (Level::Warning, Strictness::Strict) => Exit::Warnings,
            (_, Strictness::Strict) if !self.gaps.is_empty() => Exit::Warnings,
            _ => Exit::Healthy,
        }
    }
}
