//! Reads Nodes, reports, EndpointSlices and Events from their JSON.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_api::announcers::{self, Reporter};
use ferrolb_api::bgp_status::{BgpState, Connection, ReportBody, SessionState};
use ferrolb_core::announcement::{ANNOUNCES, read_announces};
use ferrolb_core::bgp::Obstacle;
use ferrolb_core::selector::Labels;
use ferrolb_eligibility::{NodeView, PLUGIN_DOWN_TAINT, Trouble};
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

/// The string at a JSON pointer; empty if there is none.
pub(crate) fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// The items of the list at a JSON pointer.
pub(crate) fn items<'a>(object: &'a Value, pointer: &str) -> &'a [Value] {
    object
        .pointer(pointer)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

pub(crate) fn name(object: &Value) -> &str {
    text(object, "/metadata/name")
}

pub(crate) fn namespace(object: &Value) -> &str {
    text(object, "/metadata/namespace")
}

pub(crate) fn labels(object: &Value) -> Labels {
    Labels::deserialize(&object["metadata"]["labels"]).unwrap_or_default()
}

/// Whether a Pod or a Node is Ready.
pub(crate) fn is_ready(object: &Value) -> bool {
    has_condition(object, "Ready")
}

fn has_condition(object: &Value, kind: &str) -> bool {
    let mut conditions = items(object, "/status/conditions").iter();
    conditions.any(|condition| condition["type"] == kind && condition["status"] == "True")
}

pub(crate) struct Node {
    /// Name, labels and taints.
    pub(crate) view: NodeView,
    pub(crate) ready: bool,
    pub(crate) provider_id: String,
    pub(crate) addresses: Vec<IpAddr>,
}

impl Node {
    pub(crate) fn read(object: &Value) -> Self {
        let taints = items(object, "/spec/taints").iter();
        let addresses = items(object, "/status/addresses").iter();
        let is_plugin_down = taints
            .clone()
            .any(|taint| taint["key"] == PLUGIN_DOWN_TAINT)
            || has_condition(object, "NetworkUnavailable");
        Self {
            view: NodeView {
                name: name(object).to_owned(),
                labels: labels(object),
                taints: taints.map(|taint| text(taint, "/key").to_owned()).collect(),
                trouble: is_plugin_down.then_some(Trouble::NetworkUnavailable),
                shutting_down: false,
            },
            ready: is_ready(object),
            provider_id: text(object, "/spec/providerID").to_owned(),
            addresses: addresses
                .filter_map(|address| text(address, "/address").parse().ok())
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

/// Reads ServiceL2Status objects.
pub(crate) fn owners(statuses: &[Value], nodes: Option<&[Node]>) -> Owners {
    let mut claims: BTreeMap<IpAddr, Vec<_>> = BTreeMap::new();
    for status in statuses {
        // A speaker creates the object first, and writes the status with a second request.
        let Some(node) = status["status"]["node"].as_str() else {
            continue;
        };
        let announces = status["metadata"]["annotations"][ANNOUNCES].as_str();
        for (ip, epoch) in read_announces(announces.unwrap_or_default()) {
            claims.entry(ip).or_default().push((node, epoch, status));
        }
    }
    let owners = claims.into_iter().filter_map(|(ip, claims)| {
        let status = announcers::owner(claims, |node| is_node_ready(nodes, node))?;
        let node = text(status, "/status/node").to_owned();
        let since = text(status, "/metadata/creationTimestamp").parse().ok();
        Some((ip, Owner { node, since }))
    });
    owners.collect()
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
/// have the empty name.
pub(crate) fn endpoints(slices: &[Value], ip: IpAddr) -> BTreeMap<&str, (usize, usize)> {
    let family = if ip.is_ipv4() { "IPv4" } else { "IPv6" };
    let slices = slices.iter().filter(|slice| slice["addressType"] == family);
    let mut counts: BTreeMap<_, (usize, usize)> = BTreeMap::new();
    for endpoint in slices.flat_map(|slice| items(slice, "/endpoints")) {
        let (ready, total) = counts.entry(text(endpoint, "/nodeName")).or_default();
        *ready += usize::from(endpoint["conditions"]["ready"] != false);
        *total += 1;
    }
    counts
}

/// When an Event last happened.
pub(crate) fn event_time(event: &Value) -> Option<Timestamp> {
    let fields = ["/series/lastObservedTime", "/lastTimestamp", "/eventTime"];
    fields
        .iter()
        .find_map(|field| text(event, field).parse().ok())
}

/// The value of a workload's flag, or of the variable for that flag. A switch has the value `true`.
pub(crate) fn flag<'a>(workload: &'a Value, name: &str) -> Option<&'a str> {
    let containers = || items(workload, "/spec/template/spec/containers").iter();
    let words = containers().flat_map(|container| {
        items(container, "/command")
            .iter()
            .chain(items(container, "/args"))
    });
    let mut words = words.filter_map(Value::as_str);
    let option = format!("--{name}");
    while let Some(word) = words.next() {
        match word.split_once('=') {
            Some((key, value)) if key == option => return Some(value),
            None if word == option => {
                return words
                    .next()
                    .filter(|value| !value.starts_with('-'))
                    .or(Some("true"));
            }
            _ => {}
        }
    }
    let variable = format!("FERROLB_{}", name.to_uppercase().replace('-', "_"));
    containers()
        .flat_map(|container| items(container, "/env"))
        .find(|entry| entry["name"] == *variable)?["value"]
        .as_str()
}
