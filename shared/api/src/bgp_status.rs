//! The two kinds in which `ferrolb-bgp` reports: one `BGPReport` per node for the controller, and
//! MetalLB's `ServiceBGPStatus` for other tools. Their CRDs are in `config/bgp`.

use ferrolb_core::bgp::Group;
use ferrolb_core::names::METALLB_GROUP;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde::{Deserialize, Serialize};

use crate::settings::Settings;

/// The field of a report's `spec` in which the controller says that the node has failed.
pub const NODE_FAILED: &str = "nodeFailed";

/// Where the API server serves `BGPReport`. A report has the name of its node.
#[must_use]
pub fn reports() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("ferrolb.io", "v1", "BGPReport"))
}

/// Where the API server serves `ServiceBGPStatus`.
#[must_use]
pub fn service_statuses() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(
        METALLB_GROUP,
        "v1beta1",
        "ServiceBGPStatus",
    ))
}

/// Whether a `BGPReport` says that its node has failed.
#[must_use]
pub fn is_failed(report: &DynamicObject) -> bool {
    report.data["spec"][NODE_FAILED] == true
}

/// `status` of a `BGPReport`, and `/state` of `ferrolb-bgp`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BgpState {
    /// The node.
    pub node: String,
    /// Why BIRD does not run with the latest configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// One entry for each peer that selects the node.
    pub sessions: Vec<SessionState>,
    /// Every address that has a BGP advertisement.
    pub groups: Vec<Group>,
    /// The effective settings; absent in earlier releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<Settings>,
}

/// The session with one peer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SessionState {
    /// The name of the peer.
    pub peer: String,
    /// `Established`, or the last error, or why the node cannot configure the session.
    pub state: String,
    /// The state of the BFD session, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bfd: Option<String>,
    /// The number of exported prefixes.
    pub prefixes: usize,
}

impl SessionState {
    /// Whether the session carries routes.
    #[must_use]
    pub fn is_established(&self) -> bool {
        self.state == "Established"
    }
}
