//! One value of a report, as text for people and as JSON for scripts.

use std::fmt::Display;

use ferrolb_core::text::listed;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::finding::Level;

#[derive(Clone, Default)]
pub(crate) struct Cell {
    /// Empty if the column does not apply to the row.
    pub(crate) text: String,
    pub(crate) value: Value,
    pub(crate) level: Option<Level>,
    /// `NAMESPACE/NAME` of a Service to which the dashboard links.
    pub(crate) link: Option<String>,
}

impl Cell {
    pub(crate) fn new(text: impl Display, value: Value) -> Self {
        Self {
            text: text.to_string(),
            value,
            ..Self::default()
        }
    }

    pub(crate) fn text(text: impl Display) -> Self {
        Self::new(&text, json!(text.to_string()))
    }

    pub(crate) fn optional(text: Option<impl Display>) -> Self {
        text.map(Self::text).unwrap_or_default()
    }

    pub(crate) fn count(count: usize) -> Self {
        Self::new(count, json!(count))
    }

    pub(crate) fn list(items: impl IntoIterator<Item = impl Display>) -> Self {
        let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
        Self::new(items.join(","), json!(items))
    }

    /// An age for people, and a time in UTC for scripts.
    pub(crate) fn since(time: Option<Timestamp>, now: Timestamp) -> Self {
        let cell = |time| {
            let seconds = now
                .duration_since(time)
                .as_secs()
                .try_into()
                .unwrap_or_default();
            Self::new(age(seconds), json!(format!("{time:.0}")))
        };
        time.map(cell).unwrap_or_default()
    }

    /// `?` if the source of the value could not be read.
    pub(crate) fn known<T>(source: Option<T>, cell: impl FnOnce(T) -> Self) -> Self {
        source.map_or_else(|| Self::new("?", Value::Null).at(Level::Unknown), cell)
    }

    pub(crate) fn result(level: Level) -> Self {
        Self::text(level.label()).at(level)
    }

    pub(crate) fn at(mut self, level: Level) -> Self {
        self.level = Some(level);
        self
    }

    pub(crate) fn linked(mut self, service: String) -> Self {
        self.link = Some(service);
        self
    }
}

/// A duration in one unit, as kubectl shows ages.
pub(crate) fn age(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7200 => format!("{}m", seconds / 60),
        7200..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

pub(crate) fn plural(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Names for a sentence: the first five, and a count of the others.
pub(crate) fn names(all: impl IntoIterator<Item = impl Display>) -> String {
    listed(all, 5)
}
