//! The effective settings of a program, whether they come from flags, variables or defaults. The
//! active controller publishes its settings on the Lease, and the other programs in their reports. Pure.

use std::collections::BTreeSet;

use ferrolb_core::class::Classes;
use serde::{Deserialize, Serialize};

/// Annotation of the controller's Lease: [`Settings`] as JSON.
pub const SETTINGS: &str = "ferrolb.io/settings";

/// The settings that other programs must know, by the names of their flags.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Settings {
    /// All programs; empty for no class.
    pub load_balancer_class: String,
    /// All programs.
    pub default_class: bool,
    /// The controller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metallb_namespace: Option<String>,
    /// The controller: `--mark-pods` is not `none`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marks_pods: Option<bool>,
    /// The speaker and `ferrolb-bgp`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain_taints: Option<BTreeSet<String>>,
    /// The speaker and `ferrolb-bgp`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore_exclude_label: Option<bool>,
    /// The speaker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gossip_port: Option<u16>,
}

impl Settings {
    /// The settings that all programs have.
    #[must_use]
    pub fn new(classes: &Classes) -> Self {
        Self {
            load_balancer_class: classes.name().unwrap_or_default().to_owned(),
            default_class: matches!(classes, Classes::AndUnset(_)),
            ..Self::default()
        }
    }

    /// The classes that the program serves.
    #[must_use]
    pub fn classes(&self) -> Classes {
        Classes::new(&self.load_balancer_class, self.default_class)
    }
}
