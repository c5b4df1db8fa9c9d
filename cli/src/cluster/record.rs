//! Reads the history's record, and the clock by which it is shown.

use anyhow::{Context, Result, anyhow};
use ferrolb_api::history::Record;
use ferrolb_core::names::{HISTORY_CONFIG_MAP, HISTORY_KEY};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use k8s_openapi::api::core::v1::ConfigMap;

use super::reader::{Query, Reader, cause};
use crate::history::Clock;

pub(crate) async fn read(reader: &Reader<'_>, namespace: &str) -> Result<Record> {
    let name = format!("configmaps/{HISTORY_CONFIG_MAP} in namespace {namespace}");
    let path = format!(
        "{}/{HISTORY_CONFIG_MAP}",
        Query::core("configmaps").within(namespace).path()
    );
    let map: Option<ConfigMap> = reader
        .json(&path)
        .await
        .map_err(|error| anyhow!("cannot get {name}: {}", cause(&error)))?;
    let map = map.with_context(|| {
        format!("there is no {name}; the active controller creates it, so check that controller's version and log")
    })?;
    let bytes = map
        .binary_data
        .and_then(|mut data| data.remove(HISTORY_KEY))
        .unwrap_or_default();
    Record::decode(&bytes.0).with_context(|| {
        format!("{name} is damaged; the controller replaces it with the next entry")
    })
}

pub(crate) fn clock() -> Clock {
    Clock {
        now: Timestamp::now().as_millisecond(),
        zone: TimeZone::system(),
    }
}
