//! The ConfigMaps that can hold the text of the configuration: ours, and the ConfigMap of MetalLB
//! before 0.13. Pure.

use std::collections::BTreeMap;

use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use ferrolb_core::names::{CONFIG_KEY, LEGACY_CONFIG_KEY};

use super::{ConfigMapView, ConfigNotice};

/// Name of MetalLB's ConfigMap.
pub const LEGACY_CONFIG_MAP: &str = "config";

/// `kubectl create configmap --from-file` names the key after the file.
const FILE_ENDINGS: [&str; 4] = [".yaml", ".yml", ".json", ".txt"];

/// What is known of a ConfigMap.
#[derive(Debug)]
pub(super) enum Seen {
    Unlisted,
    Forbidden,
    Absent,
    Present(Map),
}

/// A ConfigMap that exists.
#[derive(Debug, Clone)]
pub(super) struct Map {
    pub(super) namespace: String,
    pub(super) name: &'static str,
    pub(super) uid: String,
    pub(super) version: String,
    /// The text, or why there is none.
    pub(super) text: Result<String, String>,
}

impl Seen {
    pub(super) fn new(namespace: &str, name: &'static str, map: Option<ConfigMapView>) -> Self {
        map.map_or(Self::Absent, |map| {
            Self::Present(Map {
                namespace: namespace.to_owned(),
                name,
                uid: map.uid,
                version: map.version.unwrap_or_default(),
                text: text(map.data),
            })
        })
    }

    /// Stores the new state; whether more than the version has changed.
    pub(super) fn update(&mut self, new: Self) -> bool {
        let changed = match (&*self, &new) {
            (Self::Present(old), Self::Present(new)) => old.uid != new.uid || old.text != new.text,
            (old, new) => std::mem::discriminant(old) != std::mem::discriminant(new),
        };
        *self = new;
        changed
    }

    pub(super) fn is_listed(&self) -> bool {
        !matches!(self, Self::Unlisted)
    }

    pub(super) fn map(&self) -> Option<&Map> {
        match self {
            Self::Present(map) => Some(map),
            _ => None,
        }
    }
}

impl Map {
    /// An Event at this ConfigMap.
    pub(super) fn notice(&self, reason: &'static str, note: String) -> ConfigNotice {
        ConfigNotice {
            kind: "ConfigMap",
            namespace: self.namespace.clone(),
            name: self.name.to_owned(),
            uid: self.uid.clone(),
            reason,
            note,
        }
    }
}

/// The text of a saved file. A byte order mark decides. Without the mark, a NUL in the first
/// character shows UTF-16 (YAML 1.2, section 5.2), and invalid UTF-8 is taken for Windows-1252.
#[must_use]
pub fn decode(bytes: &[u8]) -> String {
    let encoding = match bytes {
        [0, ..] => UTF_16BE,
        [_, 0, ..] => UTF_16LE,
        _ if std::str::from_utf8(bytes).is_ok() => UTF_8,
        _ => WINDOWS_1252,
    };
    encoding.decode(bytes).0.into_owned()
}

/// The text under our key, under MetalLB's, or under the only key if that is the name of a file.
fn text(mut data: BTreeMap<String, String>) -> Result<String, String> {
    match (data.remove(CONFIG_KEY), data.remove(LEGACY_CONFIG_KEY)) {
        (Some(_), Some(_)) => Err(format!(
            "the ConfigMap has both keys {CONFIG_KEY} and {LEGACY_CONFIG_KEY}; remove one of them"
        )),
        (Some(text), None) | (None, Some(text)) => Ok(text),
        (None, None) => match data.first_key_value() {
            Some((key, text)) if data.len() == 1 && is_file_name(key) => Ok(text.clone()),
            Some(_) => Err(format!(
                "the ConfigMap has no key {CONFIG_KEY}, only {}; put the whole configuration below `{CONFIG_KEY}: |`",
                data.into_keys().collect::<Vec<_>>().join(", ")
            )),
            None => Err(format!("the ConfigMap has no key {CONFIG_KEY}")),
        },
    }
}

fn is_file_name(key: &str) -> bool {
    let key = key.to_lowercase();
    FILE_ENDINGS.iter().any(|ending| key.ends_with(ending))
}
