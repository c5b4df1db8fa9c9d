//! Events as a table, the newest first.

use std::cmp::Reverse;

use k8s_openapi::api::core::v1::Event;
use k8s_openapi::jiff::Timestamp;

use crate::model::objects::event_time;
use crate::report::Section;
use crate::report::cell::Cell;
use crate::report::finding::Level;

const MAX_EVENTS: usize = 100;

pub(crate) fn table(events: &[Event], now: Timestamp) -> Section {
    let mut events: Vec<_> = events.iter().collect();
    events.sort_by_cached_key(|event| Reverse(event_time(event)));
    let rows = events.into_iter().take(MAX_EVENTS).map(|event| {
        let object = &event.involved_object;
        let service = format!(
            "{}/{}",
            object.namespace.as_deref().unwrap_or_default(),
            object.name.as_deref().unwrap_or_default()
        );
        let level = if event.type_.as_deref() == Some("Warning") {
            Level::Warning
        } else {
            Level::Note
        };
        [
            Cell::since(event_time(event), now),
            Cell::text(&service).linked(service),
            Cell::text(event.reason.as_deref().unwrap_or_default()).at(level),
            Cell::text(event.message.as_deref().unwrap_or_default()),
        ]
    });
    Section::table(
        "events",
        ["lastSeen", "service", "reason", "message"],
        4,
        rows,
    )
}
