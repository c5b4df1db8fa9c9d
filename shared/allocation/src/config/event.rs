//! What the configuration's sources report, and what follows from it. Pure:
//! plain values.

use std::collections::BTreeMap;

use ferrolb_core::change::Change;
use ferrolb_core::config::{Faults, Kind, Object, Warning};

use crate::reconcile::ConfigState;

/// A change at one of the sources.
#[derive(Debug)]
pub enum SourceEvent {
    /// The administrator's ConfigMap; `None` when it does not exist.
    ConfigMap(Option<ConfigMapView>),
    /// MetalLB's old ConfigMap; `None` when it does not exist.
    Legacy(Option<ConfigMapView>),
    /// The controller has no right to read MetalLB's old ConfigMap.
    LegacyForbidden,
    PoolCrd(Crd),
    /// The CRD of a BGP kind, read before each change of its objects; `None` without the right.
    BgpCrd(Kind, Option<Crd>),
    /// The ConfigMap that stores the accepted configuration.
    Accepted(Option<ConfigMapView>),
    /// Objects of a kind, in all namespaces.
    Objects(Kind, Change<ConfigObject>),
    /// The API server serves these kinds.
    Served(Vec<Kind>),
}

/// The state of a CRD.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Crd {
    /// The CRD has this `metadata.uid`.
    Installed(String),
    /// The CRD does not exist or is being deleted.
    Gone,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigMapView {
    pub uid: String,
    /// `metadata.resourceVersion`
    pub version: Option<String>,
    /// The annotation that names what an accepted configuration was made from.
    pub made_from: Option<String>,
    /// `data` and `binaryData`, decoded.
    pub data: BTreeMap<String, String>,
}

/// One of MetalLB's resources.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigObject {
    pub namespace: String,
    pub uid: String,
    /// `metadata.generation`: unlike the version it stays when a status is written.
    pub generation: i64,
    /// What the configuration is read from.
    pub object: Object,
}

/// What follows from a change.
#[derive(Debug)]
pub enum ConfigOutput {
    State(ConfigState),
    /// Something to report about an object of the configuration, as an Event.
    Notice(ConfigNotice),
    Log(ConfigLog),
}

/// A log entry about the configuration.
#[derive(Debug)]
pub enum ConfigLog {
    /// A part of the configuration has no effect, or not the one intended.
    Warning(Warning),
    /// The stored configuration cannot be read.
    Unreadable(Faults),
    /// The configuration cannot be stored.
    Unwritable(String),
}

/// Something to report about an object of the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigNotice {
    pub kind: &'static str,
    pub namespace: String,
    pub name: String,
    pub uid: String,
    pub reason: &'static str,
    pub note: String,
}
