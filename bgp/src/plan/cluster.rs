//! What the API server last reported.

use std::collections::{BTreeMap, HashSet};
use std::mem::{Discriminant, discriminant};
use std::net::{IpAddr, SocketAddr};

use ferrolb_cluster::convert::Accepted;
use ferrolb_core::bgp::Passwords;
use ferrolb_core::change::Change;
use ferrolb_core::config::Config;
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_eligibility::{Eligibility, NodeView, ServiceView, SliceView};

/// A change that a watch reports.
#[derive(Debug)]
pub(crate) enum Update {
    /// A Service with its `healthCheckNodePort`.
    Service(Change<(ServiceView, Option<u16>)>),
    Slice(Change<SliceView>),
    /// A Node with its internal addresses.
    Node(Change<(NodeView, Vec<IpAddr>)>),
    Config(Change<Accepted>),
    Passwords(Change<Passwords>),
    /// Whether this node's report says that the node has failed.
    Report(Change<bool>),
}

/// The number of variants of [`Update`]. Each watch begins with a list.
const WATCHES: usize = 6;

/// The cluster as one node sees it.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    pub(crate) node: NodeName,
    /// The internal addresses of our Node.
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) eligibility: Eligibility,
    /// The last configuration that could be read.
    pub(crate) config: Option<Config>,
    /// The last passwords; deleting their Secret resets no session.
    pub(crate) passwords: Passwords,
    /// The controller has found our node silent.
    pub(crate) is_failed: bool,
    pub(super) health_ports: BTreeMap<ObjectKey, u16>,
    pub(super) listed: HashSet<Discriminant<Update>>,
}

impl Cluster {
    /// Whether every first list has arrived. Deciding earlier would withdraw routes.
    pub(crate) fn is_listed(&self) -> bool {
        self.listed.len() == WATCHES
    }

    pub(crate) fn own_node(&self) -> Option<&NodeView> {
        self.eligibility.nodes().get(&self.node)
    }

    /// Our Node's address in one IP family.
    pub(crate) fn address(&self, ipv6: bool) -> Option<IpAddr> {
        self.addresses
            .iter()
            .copied()
            .find(|it| it.is_ipv6() == ipv6)
    }

    /// Where the node's proxy tells whether it has rules for the local endpoints of a Service.
    pub(super) fn health_check(&self, service: &ObjectKey, ip: IpAddr) -> Option<SocketAddr> {
        let port = *self.health_ports.get(service)?;
        Some(SocketAddr::new(
            self.address(ip.is_ipv6())
                .or(self.addresses.first().copied())?,
            port,
        ))
    }

    pub(super) fn apply(&mut self, update: Update) {
        self.listed.insert(discriminant(&update));
        match update {
            Update::Service(change) => self.apply_service(change),
            Update::Slice(change) => self.eligibility.slices_changed(change),
            Update::Node(change) => self.apply_node(change),
            Update::Config(change) => {
                if let Some(Ok(config)) = change.single() {
                    self.config = Some(*config);
                }
            }
            Update::Passwords(change) => {
                if let Some(passwords) = change.single() {
                    self.passwords = passwords;
                }
            }
            Update::Report(change) => self.is_failed = change.single().unwrap_or_default(),
        }
    }

    fn apply_service(&mut self, change: Change<(ServiceView, Option<u16>)>) {
        match &change {
            Change::Apply((ServiceView { key, .. }, _)) | Change::Delete(key) => {
                self.health_ports.remove(key);
            }
            Change::Reset(_) => self.health_ports.clear(),
        }
        let change = change.map(|(service, port)| {
            self.health_ports
                .extend(port.map(|port| (service.key.clone(), port)));
            service
        });
        self.eligibility.services_changed(change);
    }

    fn apply_node(&mut self, change: Change<(NodeView, Vec<IpAddr>)>) {
        let change = change.map(|(node, addresses)| {
            if node.name == self.node {
                self.addresses = addresses;
            }
            node
        });
        self.eligibility.nodes_changed(change);
    }
}
