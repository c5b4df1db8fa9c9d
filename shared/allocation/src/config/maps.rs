//! The ConfigMaps that can contain the text of the configuration: ours, and the ConfigMap of MetalLB
//! before 0.13. Pure.

use ferrolb_core::config::map::text;

use super::{ConfigMapView, ConfigNotice};

/// Name of MetalLB's ConfigMap.
pub const LEGACY_CONFIG_MAP: &str = "config";

/// What is known of a ConfigMap.
#[derive(Debug)]
pub(super) enum MapState {
    Unlisted,
    Forbidden,
    Absent,
    Present(Map),
}

#[derive(Debug, Clone)]
pub(super) struct Map {
    pub(super) namespace: String,
    pub(super) name: &'static str,
    pub(super) uid: String,
    pub(super) version: String,
    /// The text, or why there is none.
    pub(super) text: Result<String, String>,
}

impl MapState {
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
