//! Reads Nodes, reports, EndpointSlices and Events.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_api::announcers::{self, Reporter};
use ferrolb_api::bgp_status::{BgpState, Connection, ReportBody, SessionState};
use ferrolb_api::l2_status::ServiceL2StatusStatus;
use ferrolb_api::settings::Settings;
use ferrolb_api::views::MemberView;
use ferrolb_core::announcement::{ANNOUNCES, read_announces};
use ferrolb_core::bgp::Obstacle;
use ferrolb_eligibility::{NodeView, PLUGIN_DOWN_TAINT, Trouble};
use ipnet::IpNet;
use k8s_openapi::api::core::v1::{self as core, ConfigMap, Event};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use kube::Resource;
use serde::Deserialize;
use serde_json::Value;

pub(crate) fn name(object: &impl Resource) -> &str {
    object.meta().name.as_deref().unwrap_or_default()
}

pub(crate) fn namespace(object: &impl Resource) -> &str {
    object.meta().namespace.as_deref().unwrap_or_default()
}

/// The files in a ConfigMap that are valid YAML.
pub(crate) fn yaml_files(map: &ConfigMap) -> impl Iterator<Item = Value> {
    map.data
        .iter()
        .flatten()
        .filter_map(|(_, text)| serde_saphyr::from_str(text).ok())
}

pub(crate) struct Node {
    /// Name, labels and taints.
    pub(crate) view: NodeView,
    pub(crate) ready: bool,
    pub(crate) provider_id: String,
    pub(crate) addresses: Vec<IpAddr>,
}

impl Node {
    pub(crate) fn read(node: core::Node) -> Self {
        let spec = node.spec.unwrap_or_default();
        let status = node.status.unwrap_or_default();
        let has_condition = |kind: &str| {
            let mut conditions = status.conditions.iter().flatten();
            conditions.any(|condition| condition.type_ == kind && condition.status == "True")
        };
        let taints: BTreeSet<_> = spec
            .taints
            .into_iter()
            .flatten()
            .map(|taint| taint.key)
            .collect();
        let is_plugin_down =
            taints.contains(PLUGIN_DOWN_TAINT) || has_condition("NetworkUnavailable");
        Self {
            view: NodeView {
                name: node.metadata.name.unwrap_or_default(),
                labels: node.metadata.labels.unwrap_or_default(),
                taints,
                trouble: is_plugin_down.then_some(Trouble::NetworkUnavailable),
                shutting_down: false,
                identity: 0,
                addresses: Vec::new(),
            },
            ready: has_condition("Ready"),
            provider_id: spec.provider_id.unwrap_or_default(),
            addresses: status
                .addresses
                .iter()
                .flatten()
                .filter_map(|entry| entry.address.parse().ok())
                .collect(),
        }
    }
}

pub(crate) type Owners = BTreeMap<IpAddr, Owner>;

/// The node that reports to announce an address on layer 2.
pub(crate) struct Owner {
    pub(crate) node: String,
    pub(crate) since: Option<Timestamp>,
}

/// Whether a Node exists and is Ready. Without the list of Nodes, every node counts as Ready.
pub(crate) fn is_node_ready(nodes: Option<&[Node]>, name: &str) -> bool {
    nodes.is_none_or(|all| all.iter().any(|node| node.ready && node.view.name == name))
}

/// A ServiceL2Status. Its CRD does not require the empty `spec`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct L2Status {
    metadata: ObjectMeta,
    status: ServiceL2StatusStatus,
}

pub(crate) fn owners(reports: &[L2Status], nodes: Option<&[Node]>) -> Owners {
    let mut claims: BTreeMap<IpAddr, Vec<_>> = BTreeMap::new();
    for report in reports {
        // A speaker creates the object first, and writes the status with a second request.
        let Some(node) = report.status.node.as_deref() else {
            continue;
        };
        let announces = report
            .metadata
            .annotations
            .as_ref()
            .and_then(|annotations| annotations.get(ANNOUNCES));
        for (ip, epoch) in read_announces(announces.map_or("", String::as_str)) {
            claims.entry(ip).or_default().push((node, epoch, report));
        }
    }
    let owners = claims.into_iter().filter_map(|(ip, claims)| {
        let report = announcers::owner(claims, |node| is_node_ready(nodes, node))?;
        let node = report.status.node.clone()?;
        let since = report
            .metadata
            .creation_timestamp
            .as_ref()
            .map(|time| time.0);
        Some((ip, Owner { node, since }))
    });
    owners.collect()
}

/// The part of the status that a SpeakerReport and a BGPReport have in common.
#[derive(Deserialize)]
pub(crate) struct NodeSettings {
    #[serde(default)]
    pub(crate) node: String,
    pub(crate) settings: Settings,
}

impl NodeSettings {
    /// Reports are parsed one by one, so that a malformed report does not hide the others.
    pub(crate) fn read(report: &Value) -> Option<Self> {
        Self::deserialize(&report["status"]).ok()
    }
}

pub(crate) fn networks(reports: &[Value]) -> BTreeMap<String, Vec<IpNet>> {
    let statuses = reports.iter().map(|report| &report["status"]);
    let read = |status: &Value| {
        Some((
            status["node"].as_str()?.to_owned(),
            Vec::deserialize(&status["networks"]).ok()?,
        ))
    };
    statuses.filter_map(read).collect()
}

/// Reads BGPReports, without the routes and sessions that dead nodes have left behind.
pub(crate) fn bgp_states(reports: &[Value], nodes: Option<&[Node]>) -> Vec<BgpState> {
    let states = reports.iter().filter_map(|report| bgp_state(report, nodes));
    states.collect()
}

fn bgp_state(report: &Value, nodes: Option<&[Node]>) -> Option<BgpState> {
    let body = ReportBody::read(report);
    let is_failed = body.is_node_failed();
    let mut state = BgpState::from(body.status?);
    let reporter = Reporter::new(is_failed, is_node_ready(nodes, &state.node));
    let mut is_alive = reporter == Reporter::Ready;
    for group in &mut state.groups {
        if !reporter.vouches_for(&group.outcome) {
            group.outcome.exports.clear();
            group.outcome.obstacle = Some(Obstacle::Failed);
        }
        is_alive |= !group.outcome.exports.is_empty();
    }
    let cause = if is_failed {
        "has failed"
    } else {
        "is not Ready"
    };
    for session in state.sessions.iter_mut().filter(|_| !is_alive) {
        *session = SessionState {
            peer: std::mem::take(&mut session.peer),
            state: Connection::Down(format!("the node {cause}")),
            ..SessionState::default()
        };
    }
    Some(state)
}

/// The ready and the total endpoints on each node, in one IP family. Endpoints outside the cluster
/// have the empty name. Like the speakers, this counts no endpoint without a port.
pub(crate) fn endpoints(slices: &[EndpointSlice], ip: IpAddr) -> BTreeMap<&str, (usize, usize)> {
    let family = if ip.is_ipv4() { "IPv4" } else { "IPv6" };
    let has_port =
        |slice: &EndpointSlice| slice.ports.as_ref().is_some_and(|ports| !ports.is_empty());
    let slices = slices
        .iter()
        .filter(|slice| slice.address_type == family && has_port(slice));
    let mut counts: BTreeMap<_, (usize, usize)> = BTreeMap::new();
    for endpoint in slices.flat_map(|slice| &slice.endpoints) {
        let (ready, total) = counts.entry(endpoint_node(endpoint)).or_default();
        *ready += usize::from(is_endpoint_ready(endpoint));
        *total += 1;
    }
    counts
}

/// Kubernetes counts an endpoint without the condition as ready.
pub(crate) fn is_endpoint_ready(endpoint: &Endpoint) -> bool {
    endpoint
        .conditions
        .as_ref()
        .and_then(|conditions| conditions.ready)
        .unwrap_or(true)
}

/// Empty for an endpoint outside the cluster.
pub(crate) fn endpoint_node(endpoint: &Endpoint) -> &str {
    endpoint.node_name.as_deref().unwrap_or_default()
}

/// The nodes with a ready endpoint.
pub(crate) fn ready_nodes<'a>(
    slices: impl IntoIterator<Item = &'a EndpointSlice>,
) -> BTreeSet<&'a str> {
    let endpoints = slices.into_iter().flat_map(|slice| &slice.endpoints);
    endpoints
        .filter(|endpoint| is_endpoint_ready(endpoint))
        .map(endpoint_node)
        .collect()
}

/// The node of some endpoints, if they share one.
pub(crate) fn only_node<'a>(nodes: &BTreeSet<&'a str>) -> Option<&'a str> {
    nodes
        .first()
        .copied()
        .filter(|node| nodes.len() == 1 && !node.is_empty())
}

/// Whether a speaker has lost this peer, in gossip or on the LAN.
pub(crate) fn has_failed(member: &MemberView) -> bool {
    !member.alive || member.lan.as_ref().is_some_and(|lan| lan.state == "down")
}

/// When an Event last happened.
pub(crate) fn event_time(event: &Event) -> Option<Timestamp> {
    let repeated = event
        .series
        .as_ref()
        .and_then(|series| series.last_observed_time.as_ref());
    repeated
        .map(|time| time.0)
        .or(event.last_timestamp.as_ref().map(|time| time.0))
        .or(event.event_time.as_ref().map(|time| time.0))
}
