//! Whether a node may serve a Service, and why not. The answer follows from the Services, their
//! EndpointSlices and the Nodes, and is given for each node on its own: how many nodes announce an
//! address, and by which protocol, is up to the caller.
//!
//! Pure: three verbs for each kind of object (apply, delete, reset), and no client.

mod node_filter;
mod placement;
mod pods;
mod reach;
mod share;
mod sharing;
#[cfg(test)]
mod tests;
mod troubles;
mod verdicts;
mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::change::Change;
use ferrolb_core::key::{NodeName, ObjectKey};

pub use node_filter::{DRAIN_TAINTS, NodeFilter};
pub use placement::{Placement, Sessions};
pub use pods::{PodSet, Pods};
pub use reach::Reach;
pub use share::{even_share, succession_key};
pub use sharing::Served;
pub use troubles::{Fitness, PLUGIN_DOWN_TAINT, Troubles};
pub use verdicts::{NodeEligibility, Verdicts};
pub use views::{Endpoint, NodeView, ServiceView, SliceView, Transport, Trouble};

/// What the API server last reported. Large values are boxed, because the maps have spare capacity.
#[derive(Debug, Default)]
pub struct Eligibility {
    node_filter: NodeFilter,
    services: BTreeMap<ObjectKey, Box<ServiceView>>,
    slices: BTreeMap<ObjectKey, Arc<SliceView>>,
    /// The slices again, ordered by Service.
    slices_of: BTreeSet<Arc<SliceView>>,
    nodes: BTreeMap<NodeName, NodeView>,
    /// The Services of each IP. Most IPs have one Service, and a set per IP would take half a kilobyte.
    services_of: BTreeSet<(IpAddr, ObjectKey)>,
    stale: Stale,
}

/// The verdicts that may have changed.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Stale {
    /// All verdicts: a Node has changed, or a list has arrived.
    pub everything: bool,
    /// The verdicts about these IPs.
    pub ips: BTreeSet<IpAddr>,
}

impl Eligibility {
    /// Knows no objects yet; `node_filter` excludes Nodes.
    #[must_use]
    pub fn new(node_filter: NodeFilter) -> Self {
        Self {
            node_filter,
            ..Self::default()
        }
    }

    /// Judges the nodes for one IP of a Service. Only endpoints of the IP's family count.
    #[must_use]
    pub fn verdicts(&self, service: &ServiceView, ip: IpAddr) -> Verdicts<'_> {
        let endpoints = self.endpoints(service, ip);
        Verdicts::new(&self.nodes, &self.node_filter, service, endpoints)
    }

    /// What has changed since the last call.
    pub fn take_stale(&mut self) -> Stale {
        std::mem::take(&mut self.stale)
    }

    /// The IPs of all Services; a shared IP comes once per Service.
    pub fn ips(&self) -> impl Iterator<Item = IpAddr> {
        self.services_of.iter().map(|(ip, _)| *ip)
    }

    /// Why a node is about to go, or may not announce; none if it goes on, as far as is known.
    #[must_use]
    pub fn why_node_goes(&self, name: &str) -> Option<&'static str> {
        match self.nodes.get(name) {
            None if self.nodes.is_empty() => None,
            None => Some("the Node does not exist"),
            Some(node) => {
                // A node with the exclude label may own the API server's address.
                let api = self.node_filter.api_service.as_ref();
                let api = api.filter(|key| self.services.contains_key(key));
                self.node_filter.drain_reason(node, api)
            }
        }
    }

    /// Follows the watch of the Services.
    pub fn services_changed(&mut self, change: Change<ServiceView>) {
        match change {
            Change::Apply(service) => self.apply_service(service),
            Change::Delete(key) => self.delete_service(&key),
            Change::Reset(all) => self.reset_services(all),
        }
    }

    /// A Service exists and looks like this.
    pub fn apply_service(&mut self, service: ServiceView) {
        if self.service(&service.key) == Some(&service) {
            return;
        }
        self.delete_service(&service.key);
        for ip in &service.ips {
            self.services_of.insert((*ip, service.key.clone()));
        }
        self.stale.ips.extend(&service.ips);
        self.services.insert(service.key.clone(), Box::new(service));
    }

    /// A Service was deleted, or is no longer ours.
    pub fn delete_service(&mut self, key: &ObjectKey) {
        let Some(service) = self.services.remove(key) else {
            return;
        };
        for ip in &service.ips {
            self.services_of.remove(&(*ip, key.clone()));
        }
        self.stale.ips.extend(&service.ips);
    }

    /// Replaces all Services that FerroLB serves.
    pub fn reset_services(&mut self, services: Vec<ServiceView>) {
        self.services.clear();
        self.services_of.clear();
        self.stale.everything = true;
        services
            .into_iter()
            .for_each(|view| self.apply_service(view));
    }

    /// Follows the watch of the EndpointSlices.
    pub fn slices_changed(&mut self, change: Change<SliceView>) {
        match change {
            Change::Apply(slice) => self.apply_slice(slice),
            Change::Delete(key) => self.delete_slice(&key),
            Change::Reset(all) => self.reset_slices(all),
        }
    }

    /// An EndpointSlice exists and looks like this.
    pub fn apply_slice(&mut self, slice: SliceView) {
        let known = self.slices.get(&slice.key);
        if known.is_some_and(|known| **known == slice) {
            return;
        }
        self.delete_slice(&slice.key);
        self.endpoints_changed(&slice.service);
        let slice = Arc::new(slice);
        self.slices_of.insert(Arc::clone(&slice));
        self.slices.insert(slice.key.clone(), slice);
    }

    pub fn delete_slice(&mut self, key: &ObjectKey) {
        if let Some(slice) = self.slices.remove(key) {
            self.endpoints_changed(&slice.service);
            self.slices_of.remove(&slice);
        }
    }

    pub fn reset_slices(&mut self, slices: Vec<SliceView>) {
        self.slices.clear();
        self.slices_of.clear();
        self.stale.everything = true;
        slices.into_iter().for_each(|view| self.apply_slice(view));
    }

    /// Follows the watch of the Nodes.
    pub fn nodes_changed(&mut self, change: Change<NodeView>) {
        match change {
            Change::Apply(node) => self.apply_node(node),
            Change::Delete(key) => self.delete_node(&key.name),
            Change::Reset(all) => self.reset_nodes(all),
        }
    }

    /// A Node exists and looks like this.
    pub fn apply_node(&mut self, node: NodeView) {
        // A Node is written every few seconds, mostly in fields that do not matter here.
        if self.nodes.get(&node.name) != Some(&node) {
            self.nodes.insert(node.name.clone(), node);
            self.stale.everything = true;
        }
    }

    pub fn delete_node(&mut self, name: &str) {
        self.stale.everything |= self.nodes.remove(name).is_some();
    }

    pub fn reset_nodes(&mut self, nodes: Vec<NodeView>) {
        self.nodes = nodes
            .into_iter()
            .map(|node| (node.name.clone(), node))
            .collect();
        self.stale.everything = true;
    }

    #[must_use]
    pub const fn nodes(&self) -> &BTreeMap<NodeName, NodeView> {
        &self.nodes
    }

    #[must_use]
    pub fn service(&self, key: &ObjectKey) -> Option<&ServiceView> {
        self.services.get(key).map(Box::as_ref)
    }

    pub fn services_of(&self, ip: IpAddr) -> impl Iterator<Item = &ServiceView> {
        let from = self.services_of.range((ip, first_key())..);
        let of_ip = from.take_while(move |(address, _)| *address == ip);
        of_ip.filter_map(move |(_, key)| self.service(key))
    }

    /// The serving endpoints in the IP's family.
    fn endpoints(&self, service: &ServiceView, ip: IpAddr) -> impl Iterator<Item = &Endpoint> {
        self.slices(service, ip).flat_map(|slice| &slice.serving)
    }

    /// The slices in the IP's family.
    fn slices(&self, service: &ServiceView, ip: IpAddr) -> impl Iterator<Item = &Arc<SliceView>> {
        let first = SliceView {
            service: service.key.clone(),
            key: first_key(),
            ipv6: false,
            serving: Vec::new(),
            pods: Pods::default(),
        };
        let from = self.slices_of.range::<SliceView, _>(first..);
        let of_service = from.take_while(move |slice| slice.service == service.key);
        of_service.filter(move |slice| slice.ipv6 == ip.is_ipv6())
    }

    fn endpoints_changed(&mut self, service: &ObjectKey) {
        if let Some(service) = self.services.get(service) {
            self.stale.ips.extend(&service.ips);
        }
    }
}

/// Comes before the key of any object.
fn first_key() -> ObjectKey {
    ObjectKey {
        namespace: Arc::default(),
        name: Arc::default(),
    }
}
