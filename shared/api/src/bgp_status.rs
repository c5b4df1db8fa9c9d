//! The two kinds in which `ferrolb-bgp` reports: one `BGPReport` per node for the controller, and
//! MetalLB's `ServiceBGPStatus` for other tools. Their CRDs are in `config/bgp` and `config/crd`.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use ferrolb_core::bgp::Group;
use ferrolb_core::names::METALLB_GROUP;
use ferrolb_core::text::Quoted;
use ipnet::IpNet;
use kube::core::{ApiResource, GroupVersionKind};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::settings::Settings;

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

/// The content of a `BGPReport`. Watches get untyped objects, so that one node's malformed report
/// cannot stop them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportBody {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spec: Option<ReportSpec>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<ReportStatus>,
}

impl ReportBody {
    /// A malformed object counts as empty.
    #[must_use]
    pub fn read(object: &Value) -> Self {
        Self::deserialize(object).unwrap_or_default()
    }

    #[must_use]
    pub fn is_node_failed(&self) -> bool {
        self.spec.is_some_and(|spec| spec.node_failed)
    }

    /// `None` between two pods.
    #[must_use]
    pub fn into_state(self) -> Option<BgpState> {
        match self.status? {
            ReportStatus::Running(state) => Some(state),
            ReportStatus::Handover { .. } => None,
        }
    }
}

/// The controller's part of a report.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ReportSpec {
    /// The node withdraws its routes while this is set.
    pub node_failed: bool,
}

/// The node's part of a report. Only a running pod writes `groups`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ReportStatus {
    Running(BgpState),
    /// What a deleted pod leaves for the next pod.
    Handover {
        #[serde(default)]
        node: String,
        /// The peers whose sessions must come back.
        #[serde(default)]
        awaited: BTreeSet<String>,
    },
}

impl From<ReportStatus> for BgpState {
    fn from(status: ReportStatus) -> Self {
        match status {
            ReportStatus::Running(state) => state,
            ReportStatus::Handover { node, awaited } => Self {
                node,
                awaited,
                ..Self::default()
            },
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceBgpStatus {
    pub node: String,
    pub peers: Vec<String>,
    pub service_name: String,
    pub service_namespace: String,
}

/// The state of a running `ferrolb-bgp`, in its report and in `/state`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BgpState {
    #[serde(default)]
    pub node: String,
    /// Why BIRD does not run with the latest configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// One entry for each peer that selects the node.
    #[serde(default)]
    pub sessions: Vec<SessionState>,
    /// Every address that has a BGP advertisement.
    pub groups: Vec<Group>,
    /// Mistakes that keep no route from being exported.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub warnings: BTreeSet<BgpWarning>,
    /// The peers with which the previous pod had a session, and this pod has had none yet. The pod
    /// is not ready while there is any.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub awaited: BTreeSet<String>,
    /// The effective settings; absent before format 3.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<Settings>,
}

/// The session with one peer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SessionState {
    /// The name of the peer.
    pub peer: String,
    pub state: Connection,
    /// The state of the BFD session, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bfd: Option<BfdState>,
    /// The number of exported prefixes.
    pub prefixes: usize,
    /// The timers of an established session; absent before format 3.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timers: Option<Timers>,
}

/// Whether a BGP session is up. The JSON is one string: `Established`, or the last error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Connection {
    Established,
    /// Holds BIRD's last error, or why the node cannot configure the session.
    #[serde(untagged)]
    Down(String),
}

impl Default for Connection {
    fn default() -> Self {
        Self::Down(String::new())
    }
}

impl Display for Connection {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Established => "Established",
            Self::Down(last_error) => last_error,
        })
    }
}

/// The states of RFC 5880.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BfdState {
    AdminDown,
    Init,
    Up,
    #[serde(other)]
    Down,
}

impl Display for BfdState {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// How long the router keeps the routes of a dead node, as negotiated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Timers {
    /// The hold time; 0 turns the hold timer off.
    pub hold_seconds: u16,
    /// The router's detection time, while BFD is up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bfd_milliseconds: Option<u32>,
    /// The restart time; 0 without graceful restart. Some routers add it to the detection time.
    pub restart_seconds: u16,
}

impl Timers {
    /// The longest time until the router notices a dead node; `None` if no timer runs.
    #[must_use]
    pub fn detection(self) -> Option<Duration> {
        let hold = (self.hold_seconds > 0).then(|| Duration::from_secs(self.hold_seconds.into()));
        let bfd = self
            .bfd_milliseconds
            .map(u64::from)
            .map(Duration::from_millis);
        hold.into_iter().chain(bfd).min()
    }

    /// The longest time for which any router keeps the routes of a dead node.
    #[must_use]
    pub fn worst_case(self) -> Option<Duration> {
        Some(self.detection()? + Duration::from_secs(self.restart_seconds.into()))
    }
}

/// A mistake that a node has found. The controller and the plugin report it in the same words.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum BgpWarning {
    /// Only BGP announces a pool that overlaps a subnet of the node.
    PoolInSubnet {
        /// The name of the pool.
        pool: String,
        subnet: IpNet,
    },
    /// The BGP session is established, but BFD stays down.
    BfdDown {
        /// The name of the peer.
        peer: String,
    },
    /// A warning of a newer version.
    #[serde(other)]
    Unknown,
}

impl BgpWarning {
    /// The reason, the message and the cure; `None` for a warning of a newer version.
    #[must_use]
    pub fn texts(&self) -> Option<(&'static str, String, &'static str)> {
        match self {
            Self::PoolInSubnet { pool, subnet } => Some((
                "RoutedPoolInSubnet",
                format!(
                    "Only BGP announces pool {}, which overlaps the nodes' subnet {subnet}. Clients in that subnet do not use the router, and cannot reach the addresses.",
                    Quoted(pool)
                ),
                "Add an L2Advertisement for the pool, or move the pool to another prefix.",
            )),
            Self::BfdDown { peer } => Some((
                "BFDDown",
                format!(
                    "BFD with peer {} stays down, so the router notices a dead node only after the hold time.",
                    Quoted(peer)
                ),
                "Turn on BFD on the router, and open UDP port 3784 (multihop: 4784) on the node. Before Linux 5.17, set the Helm value bgp.netAdmin. For a strict router, start net.ipv4.ip_local_port_range at 49152.",
            )),
            Self::Unknown => None,
        }
    }
}

impl SessionState {
    /// Whether the session carries routes.
    #[must_use]
    pub fn is_established(&self) -> bool {
        self.state == Connection::Established
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reports_of_format_3_are_read_and_written_unchanged() {
        let sessions = json!([
            {"peer": "up", "state": "Established", "bfd": "Up", "prefixes": 1},
            {"peer": "down", "state": "Received: Bad peer AS", "bfd": "Down", "prefixes": 0},
        ]);
        let running = json!({
            "spec": {"nodeFailed": true},
            "status": {"node": "a", "sessions": sessions, "groups": []},
        });
        let body = ReportBody::read(&running);
        assert_eq!((json!(body), body.is_node_failed()), (running, true));
        let sessions = body.into_state().unwrap().sessions;
        assert!(sessions[0].is_established() && !sessions[1].is_established());

        let handover = json!({"status": {"node": "a", "awaited": ["up"]}});
        let body = ReportBody::read(&handover);
        assert_eq!((json!(body), body.is_node_failed()), (handover, false));
        assert_eq!(body.into_state(), None);
    }

    #[test]
    fn a_malformed_status_does_not_hide_the_controllers_verdict() {
        let body =
            ReportBody::read(&json!({"spec": {"nodeFailed": true}, "status": {"groups": 7}}));
        assert!(body.is_node_failed());
        assert_eq!(body.into_state(), None);
    }
}
