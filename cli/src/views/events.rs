//! Events as a table, the newest first.

use std::cmp::Reverse;

use jiff::Timestamp;
use serde_json::Value;

use crate::model::objects::{event_time, text};
use crate::report::Section;
use crate::report::cell::Cell;
use crate::report::finding::Level;

const MAX_EVENTS: usize = 100;

pub(crate) fn table(events: &[Value], now: Timestamp) -> Section {
    let mut events: Vec<_> = events.iter().collect();
    events.sort_by_cached_key(|event| Reverse(event_time(event)));
    let rows = events.into_iter().take(MAX_EVENTS).map(|event| {
        let service = format!(
            "{}/{}",
            text(event, "/involvedObject/namespace"),
            text(event, "/involvedObject/name")
        );
        let level = if event["type"] == "Warning" {
            Level::Warning
        } else {
            Level::Note
        };
        [
            Cell::since(event_time(event), now),
            Cell::text(&service).linked(service),
            Cell::text(text(event, "/reason")).at(level),
            Cell::text(text(event, "/message")),
        ]
    });
    Section::table(
        "events",
        ["lastSeen", "service", "reason", "message"],
        4,
        rows,
    )
}
