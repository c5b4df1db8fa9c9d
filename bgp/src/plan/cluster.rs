//! What the API server and the node's speaker last reported.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use ferrolb_cluster::convert::Accepted;
use ferrolb_core::bgp::{Group, Passwords};
use ferrolb_core::change::Change;
use ferrolb_core::config::Config;
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::selector::admits;
use ferrolb_eligibility::{Eligibility, NodeView, ServiceView, SliceView};

/// A change that a watch reports.
#[derive(Debug)]
pub(crate) enum Update {
    Service(Change<(ServiceView, ServiceDetails)>),
    Slice(Change<SliceView>),
    Node(Change<(NodeView, NodeDetails)>),
    Config(Change<Accepted>),
    Passwords(Change<Passwords>),
    Report(Change<OwnReport>),
    /// The reports of all nodes, which are watched only while this node looks for successors.
    Exports(Change<(NodeName, Vec<Group>)>),
    /// Whether this node has lost kube-proxy's rules while another node has them.
    RulesLost(bool),
}

/// What only BGP needs of a Service.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ServiceDetails {
    /// `spec.healthCheckNodePort`
    pub(crate) health_port: Option<u16>,
    /// The addresses that no node has announced yet, or that another host may use.
    pub(crate) unproven: Vec<IpAddr>,
}

/// What only BGP needs of a Node.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeDetails {
    pub(crate) uid: String,
    /// The internal addresses.
    pub(crate) addresses: Vec<IpAddr>,
}

/// What the controller and the previous pod have written into this node's report.
#[derive(Debug, Default)]
pub(crate) struct OwnReport {
    /// The controller has found our node silent.
    pub(crate) is_failed: bool,
    /// The peers whose sessions must come back.
    pub(crate) awaited: BTreeSet<String>,
}

/// Which of the permanent watches have delivered their first list.
#[derive(Debug, Default)]
pub(super) struct Listed {
    services: bool,
    slices: bool,
    nodes: bool,
    config: bool,
    passwords: bool,
    report: bool,
}

impl Listed {
    /// The first change of each watch is its list.
    fn record(&mut self, update: &Update) {
        match update {
            Update::Service(_) => self.services = true,
            Update::Slice(_) => self.slices = true,
            Update::Node(_) => self.nodes = true,
            Update::Config(_) => self.config = true,
            Update::Passwords(_) => self.passwords = true,
            Update::Report(_) => self.report = true,
            Update::Exports(_) | Update::RulesLost(_) => {}
        }
    }

    const fn is_complete(&self) -> bool {
        self.services && self.slices && self.nodes && self.config && self.passwords && self.report
    }
}

/// The cluster as one node sees it.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    pub(crate) node: NodeName,
    pub(crate) eligibility: Eligibility,
    /// The last configuration that could be read.
    pub(crate) config: Option<Config>,
    /// The last passwords; deleting their Secret resets no session.
    pub(crate) passwords: Passwords,
    pub(crate) report: OwnReport,
    pub(super) has_lost_rules: bool,
    /// What each node reports, without the nodes that have failed.
    pub(super) exports: BTreeMap<NodeName, Vec<Group>>,
    pub(super) nodes: BTreeMap<NodeName, NodeDetails>,
    /// Only the Services that have any details.
    pub(super) services: BTreeMap<ObjectKey, ServiceDetails>,
    pub(super) listed: Listed,
}

impl Cluster {
    /// Whether every first list has arrived. Deciding earlier would withdraw routes.
    pub(crate) fn is_listed(&self) -> bool {
        self.listed.is_complete()
    }

    pub(crate) fn own_node(&self) -> Option<&NodeView> {
        self.eligibility.nodes().get(&self.node)
    }

    pub(crate) fn own_details(&self) -> Option<&NodeDetails> {
        self.nodes.get(&self.node)
    }

    /// Our Node's address in one IP family.
    pub(crate) fn address(&self, ipv6: bool) -> Option<IpAddr> {
        let mut addresses = self.own_details()?.addresses.iter().copied();
        addresses.find(|ip| ip.is_ipv6() == ipv6)
    }

    /// The node that has this address itself.
    pub(super) fn node_with(&self, ip: IpAddr) -> Option<&NodeName> {
        let mut nodes = self.nodes.iter();
        nodes.find_map(|(name, node)| node.addresses.contains(&ip).then_some(name))
    }

    /// Whether no Service with this address shows that the address is ours on the LAN.
    pub(super) fn is_unproven(&self, ip: IpAddr) -> bool {
        self.eligibility.services_of(ip).all(|service| {
            let details = self.services.get(&service.key);
            details.is_some_and(|details| details.unproven.contains(&ip))
        })
    }

    /// Whether no node that may export a shared address ranks higher than this node.
    pub(super) fn serves_most(&self, ip: IpAddr) -> bool {
        let Some(config) = self
            .config
            .as_ref()
            .filter(|_| self.eligibility.is_shared(ip))
        else {
            return true;
        };
        let ranking = self.eligibility.ranking(ip, |service, node| {
            let mut advertisements = config.bgp_advertisements(ip, &service.labels);
            advertisements
                .any(|(_, advertisement)| admits(&advertisement.node_selectors, &node.labels))
        });
        ranking.get(&self.node) >= ranking.values().max()
    }

    /// Where the node's proxy tells whether it has rules for the local endpoints of a Service.
    pub(super) fn health_check(&self, service: &ObjectKey, ip: IpAddr) -> Option<SocketAddr> {
        let port = self.services.get(service)?.health_port?;
        let address = self.address(ip.is_ipv6()).or(self.address(ip.is_ipv4()))?;
        Some(SocketAddr::new(address, port))
    }

    /// Stores a change. Returns whether all decisions are stale for a cause that `eligibility` does
    /// not track.
    pub(super) fn apply(&mut self, update: Update) -> bool {
        self.listed.record(&update);
        match update {
            Update::Service(change) => self.apply_service(change),
            Update::Slice(change) => self.eligibility.slices_changed(change),
            Update::RulesLost(lost) => self.has_lost_rules = lost,
            Update::Node(change) => return self.apply_node(change),
            Update::Config(change) => {
                if let Some(Ok(config)) = change.single() {
                    self.config = Some(*config);
                    return true;
                }
            }
            Update::Passwords(change) => {
                if let Some(passwords) = change.single() {
                    self.passwords = passwords;
                    return true;
                }
            }
            Update::Report(change) => {
                let was_failed = self.report.is_failed;
                self.report = change.single().unwrap_or_default();
                return was_failed != self.report.is_failed;
            }
            Update::Exports(change) => {
                match change {
                    Change::Apply(report) => self.exports.extend([report]),
                    Change::Delete(key) => drop(self.exports.remove(&*key.name)),
                    Change::Reset(all) => self.exports = all.into_iter().collect(),
                }
                return true;
            }
        }
        false
    }

    fn apply_service(&mut self, change: Change<(ServiceView, ServiceDetails)>) {
        match &change {
            Change::Apply((ServiceView { key, .. }, _)) | Change::Delete(key) => {
                self.services.remove(key);
            }
            Change::Reset(_) => self.services.clear(),
        }
        let change = change.map(|(service, details)| {
            if details != ServiceDetails::default() {
                self.services.insert(service.key.clone(), details);
            }
            service
        });
        self.eligibility.services_changed(change);
    }

    /// Returns whether the addresses of a node have changed.
    fn apply_node(&mut self, change: Change<(NodeView, NodeDetails)>) -> bool {
        match &change {
            Change::Apply(_) => {}
            Change::Delete(key) => drop(self.nodes.remove(&*key.name)),
            Change::Reset(_) => self.nodes.clear(),
        }
        let mut has_changed = false;
        let change = change.map(|(node, details)| {
            has_changed |= self.nodes.get(&node.name) != Some(&details);
            self.nodes.insert(node.name.clone(), details);
            node
        });
        self.eligibility.nodes_changed(change);
        has_changed
    }
}
