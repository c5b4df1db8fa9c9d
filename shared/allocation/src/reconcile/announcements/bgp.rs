//! What the nodes export by BGP, and what that means for an address of a Service. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::announcers::Reporter;
use ferrolb_api::bgp_status::BgpWarning;
use ferrolb_api::reason::Reason;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::bgp::{Export, Group, Obstacle, Outcome, Side};
use ferrolb_core::change::Change;
use ferrolb_core::config::{Config, Protocols};
use ferrolb_core::deadlines::Deadlines;
use ferrolb_core::ineligible::{MAX_NAMES, UnannouncedReason};
use ferrolb_core::key::NodeName;
use ferrolb_core::text::{listed_with, shortened};
use ipnet::IpNet;

use super::nodes::Nodes;
use crate::service::ServiceView;

/// How long a deleted report still counts. A report goes with its pod, and a rollout must not
/// rewrite the condition of every Service.
const POD_REPLACEMENT: Duration = Duration::from_secs(30);

/// The most bytes of one node's text in a message.
const LONGEST_TEXT: usize = 300;

/// The `BGPReport` of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BgpReport {
    pub node: NodeName,
    /// The node has failed, so its groups are out of date.
    pub is_failed: bool,
    /// What the node does about each address.
    pub groups: Vec<Group>,
    /// The mistakes that the node has found.
    pub warnings: BTreeSet<BgpWarning>,
}

impl BgpReport {
    fn outcome(&self, ip: IpAddr) -> Option<&Outcome> {
        let group = self
            .groups
            .iter()
            .find(|group| group.addresses.contains(&ip));
        group.map(|group| &group.outcome)
    }

    /// Each address with all that the report says about it, to compare two reports.
    fn entries(&self) -> BTreeSet<(IpAddr, bool, &Outcome)> {
        let groups = self.groups.iter();
        groups
            .flat_map(|group| {
                group
                    .addresses
                    .iter()
                    .map(|ip| (*ip, self.is_failed, &group.outcome))
            })
            .collect()
    }
}

/// What BGP does for an address.
#[derive(Debug)]
pub(in crate::reconcile) enum BgpState {
    /// Some node exports a route. The text follows the address.
    Exported(String),
    /// No node exports a route: the condition's reason, and the cause with the next step.
    Missing(Reason, String),
}

/// The reports of all nodes.
#[derive(Debug, Default)]
pub(in crate::reconcile) struct BgpReports {
    /// The active configuration, if it has BGP advertisements.
    config: Option<Config>,
    by_node: BTreeMap<NodeName, BgpReport>,
    deleted: Deadlines<NodeName, Duration>,
    /// The warnings that still need an Event, each with the node that has reported it.
    pub(in crate::reconcile) new_warnings: Vec<(NodeName, BgpWarning)>,
}

impl BgpReports {
    pub(in crate::reconcile) fn configure(&mut self, config: &Config) {
        self.config = (!config.bgp.advertisements.is_empty()).then(|| config.clone());
    }

    pub(in crate::reconcile) fn protocols(&self, view: &ServiceView, ip: IpAddr) -> Protocols {
        self.config.as_ref().map_or(Protocols::Layer2, |config| {
            config.protocols(ip, &view.labels.unpack())
        })
    }

    /// Stores a change, and returns the addresses whose outcome has changed.
    pub(in crate::reconcile) fn apply(
        &mut self,
        change: Change<BgpReport, String>,
        now: Duration,
    ) -> BTreeSet<IpAddr> {
        let (gone, present) = match change {
            Change::Apply(report) => (Vec::new(), vec![report]),
            Change::Delete(node) => (vec![node], Vec::new()),
            Change::Reset(all) => (self.by_node.keys().cloned().collect(), all),
        };
        for node in gone {
            self.deleted.set(node, now + POD_REPLACEMENT);
        }
        let mut changed = BTreeSet::new();
        for report in present {
            self.deleted.remove(&report.node);
            let new = report
                .warnings
                .iter()
                .filter(|warning| !self.is_known(&report.node, warning));
            let new: Vec<_> = new
                .map(|warning| (report.node.clone(), warning.clone()))
                .collect();
            self.new_warnings.extend(new);
            let before = self.by_node.remove(&report.node).unwrap_or_default();
            changed.extend(
                before
                    .entries()
                    .symmetric_difference(&report.entries())
                    .map(|(ip, ..)| *ip),
            );
            self.by_node.insert(report.node.clone(), report);
        }
        changed
    }

    /// Whether a warning has had its Event.
    /// All nodes find the same mistake in a pool, and one Event is enough.
    fn is_known(&self, node: &str, warning: &BgpWarning) -> bool {
        let is_about_pool = matches!(warning, BgpWarning::PoolInSubnet { .. });
        let mut reports = self.by_node.values();
        reports.any(|report| {
            (is_about_pool || report.node == node) && report.warnings.contains(warning)
        })
    }

    /// Another host that answers for an address, and the Ready node that saw the host.
    pub(in crate::reconcile) fn foreign_host(
        &self,
        ip: IpAddr,
        nodes: &Nodes,
    ) -> Option<(ForeignHost, &str)> {
        let reports = self.by_node.values();
        let mut live = reports.filter(|report| !report.is_failed && nodes.is_ready(&report.node));
        live.find_map(|report| match report.outcome(ip)?.obstacle {
            Some(Obstacle::Conflict { mac }) => Some((mac.into(), report.node.as_str())),
            _ => None,
        })
    }

    /// The addresses in the reports of these nodes.
    pub(in crate::reconcile) fn addresses_of<'a>(
        &self,
        nodes: impl IntoIterator<Item = &'a NodeName>,
    ) -> BTreeSet<IpAddr> {
        let reports = nodes.into_iter().filter_map(|node| self.by_node.get(node));
        reports
            .flat_map(|report| &report.groups)
            .flat_map(|group| &group.addresses)
            .copied()
            .collect()
    }

    /// Forgets deleted reports that no new pod has replaced, and returns their addresses.
    pub(in crate::reconcile) fn expire(&mut self, now: Duration) -> BTreeSet<IpAddr> {
        let nodes = self.deleted.take_due(now);
        let addresses = self.addresses_of(&nodes);
        for node in &nodes {
            self.by_node.remove(node);
        }
        addresses
    }

    pub(in crate::reconcile) fn next_timeout(&self) -> Option<Duration> {
        self.deleted.next_timeout()
    }

    /// Joins the outcomes of all nodes.
    pub(in crate::reconcile) fn state_of(&self, ip: IpAddr, nodes: &Nodes) -> BgpState {
        let mut exporters: BTreeMap<&BTreeSet<Export>, Vec<&str>> = BTreeMap::new();
        let mut obstacles: BTreeMap<&Obstacle, Vec<&str>> = BTreeMap::new();
        for (node, report) in &self.by_node {
            let Some(outcome) = report.outcome(ip) else {
                continue;
            };
            let reporter = Reporter::new(report.is_failed, nodes.is_ready(node));
            if !reporter.vouches_for(outcome) {
                obstacles.entry(&Obstacle::Failed).or_default().push(node);
                continue;
            }
            if !outcome.exports.is_empty() {
                exporters.entry(&outcome.exports).or_default().push(node);
            }
            if let Some(obstacle) = &outcome.obstacle {
                obstacles.entry(obstacle).or_default().push(node);
            }
        }
        // The message names the exporting nodes, then the obstacles of the other nodes.
        let causes = obstacles
            .iter()
            .rev()
            .map(|(why, nodes)| format!("{} {}", one_line(&why.to_string()), names(nodes)));
        if exporters.is_empty() {
            let Some((last_obstacle, _)) = obstacles.last_key_value() else {
                return unreported();
            };
            let (reason, step) = advice(last_obstacle);
            return BgpState::Missing(reason, format!("{}. {step}", join_first(causes, "; ")));
        }
        let routes = exporters
            .iter()
            .map(|(exports, nodes)| format!("from {} to {}", names(nodes), peers(ip, exports)));
        let mut text = format!("by BGP {}", join_first(routes, ", "));
        if !obstacles.is_empty() {
            text += &format!("; {}", join_first(causes, "; "));
        }
        BgpState::Exported(text)
    }
}

fn unreported() -> BgpState {
    let text = "a BGPAdvertisement selects the address, but no ferrolb-bgp pod reports a route. Install ferrolb-bgp (docs/bgp.md), or check its pods";
    BgpState::Missing(Reason::NoBGPSpeaker, text.to_owned())
}

/// The reason of the condition, and what the administrator can do.
fn advice(obstacle: &Obstacle) -> (Reason, &'static str) {
    match obstacle {
        Obstacle::NotSelected => (Reason::NotSelected, "Select a node in the BGPAdvertisement"),
        Obstacle::Failed => (
            Reason::NoEligibleNode,
            "Check the power and the network of the nodes",
        ),
        Obstacle::Node { why } => (UnannouncedReason::from(why).into(), why.next_step()),
        Obstacle::NoPeer => (
            Reason::NoBGPPeer,
            "Create a BGPPeer, or check peers, nodeSelectors and dualStackAddressFamily",
        ),
        Obstacle::ProxyPending => (Reason::NoEligibleNode, "Check kube-proxy"),
        Obstacle::Probing => (Reason::NotExported, "Wait a few seconds"),
        Obstacle::Conflict { .. } => (Reason::AddressConflict, "Request another address"),
        Obstacle::NoNextHop { .. } => (
            Reason::NotExported,
            "Give the node an address in this IP family; for a peer on the node, use peerAddress 127.0.0.1",
        ),
        Obstacle::SessionDown {
            side: Side::Node, ..
        } => (Reason::BGPSessionDown, "Correct the BGPPeer"),
        Obstacle::SessionDown { .. } => (
            Reason::BGPSessionDown,
            "Compare addresses, AS numbers and the password with the router's",
        ),
        Obstacle::NotExported { .. } => (
            Reason::NotExported,
            "Activate this IP family for the session on the router",
        ),
        Obstacle::Bird { .. } | Obstacle::Unknown => {
            (Reason::NotExported, "Read the log of ferrolb-bgp")
        }
    }
}

fn peers(ip: IpAddr, exports: &BTreeSet<Export>) -> String {
    let peers = exports
        .iter()
        .map(|export| match IpNet::new(ip, export.length) {
            Ok(net) if net != IpNet::from(ip) => {
                format!("{} as {}", one_line(&export.peer), net.trunc())
            }
            _ => one_line(&export.peer),
        });
    join_first(peers, " and ")
}

fn names(nodes: &[&str]) -> String {
    join_first(nodes.iter().map(ToString::to_string), ", ")
}

/// The first few texts, and the number of the others.
fn join_first(texts: impl Iterator<Item = String>, separator: &str) -> String {
    listed_with(separator, texts, MAX_NAMES)
}

/// Shortens a node's text to one line of a message.
fn one_line(text: &str) -> String {
    shortened(text.replace(char::is_control, " "), LONGEST_TEXT)
}
