//! The absent nodes, and the endpoints that were lost with them. Pure.
//!
//! An idle connection may first send long after Kubernetes has deleted its pod. So we remember a lost endpoint
//! until its node turns out to have been paused, or until a live pod has its address.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_cluster::backends::{Backend, Backends, Frontend, NodeId};
use ferrolb_core::key::{NodeName, ObjectKey};

use super::addresses::Addresses;
use super::cause::DetourCause;
use super::record::{Pod, Record};
use crate::forwarding::endpoint_index::{EndpointIndex, Entries};
use crate::layer2::liveness::life::{MEMORY, Pods};
use crate::layer2::liveness::lives::Lives;
use crate::layer2::liveness::silence::Silence;

/// The most listings of all lost endpoints together.
const MAX_LOST_LISTINGS: usize = 10_000;

#[derive(Debug)]
pub(super) struct Outage {
    nodes: BTreeMap<NodeId, AbsentNode>,
    pub(super) addresses: Addresses,
    /// Whether any address is lost, which can outlast its node's absence.
    has_lost_pods: bool,
    /// What an endpoint without `nodeName` has in place of a node.
    no_node: NodeId,
    is_majority: bool,
}

#[derive(Debug)]
pub(super) struct AbsentNode {
    pub(super) name: NodeName,
    pub(super) since: Instant,
    pub(super) cause: DetourCause,
    addresses: Vec<IpAddr>,
    pods: Pods,
    is_written_off: bool,
    /// Ever since it went away, the node has had no way to give an address to a new pod.
    is_idle: bool,
}

/// One appearance of an address in a slice.
type Mention<'a> = (&'a Frontend, &'a Backends, &'a Backend);

impl AbsentNode {
    /// Whether the node has been silent for long enough to take a client from its own pod.
    pub(super) fn is_long_lost(&self) -> bool {
        self.pods != Pods::Waiting(Silence::Brief)
    }

    /// Whether the address of a lost pod on this node cannot have another pod yet.
    pub(super) const fn keeps_unused(&self, record: &Record) -> bool {
        self.is_idle && matches!(record.pod, Pod::Lost(_))
    }

    const fn state(&self) -> (Pods, bool, bool) {
        (self.pods, self.is_written_off, self.is_idle)
    }

    const fn may_have_new_pods(&self) -> bool {
        match self.pods {
            Pods::Waiting(_) | Pods::Stopping | Pods::Stopped | Pods::Dead => false,
            Pods::Doubtful | Pods::Restarting | Pods::Unproven | Pods::Replaced => true,
        }
    }
}

impl Outage {
    pub(super) fn new() -> Self {
        Self {
            nodes: BTreeMap::new(),
            addresses: Addresses::default(),
            has_lost_pods: false,
            no_node: NodeId::new(None),
            is_majority: false,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.nodes.is_empty() && !self.has_lost_pods
    }

    pub(super) fn has_absent_nodes(&self) -> bool {
        !self.nodes.is_empty()
    }

    /// The Services that matter. Once all nodes are back, only the Services of the lost addresses do.
    pub(super) fn entries<'a>(&self, index: &'a EndpointIndex) -> Entries<'a> {
        if self.has_absent_nodes() {
            return index.all_entries();
        }
        index.some_entries(self.addresses.lost().flat_map(|(ip, lost)| {
            let current = index.slices_with(ip).map(|slice| &slice.service);
            current
                .chain(lost.listings.services())
                .chain(lost.former.services())
        }))
    }

    pub(super) const fn is_majority(&self) -> bool {
        self.is_majority
    }

    pub(super) fn node(&self, node: NodeId) -> Option<&AbsentNode> {
        self.nodes.get(&node)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &AbsentNode> {
        self.nodes.values()
    }

    /// Returns whether anything has changed.
    pub(super) fn follow_nodes(&mut self, lives: &Lives, now: Instant) -> bool {
        let mut former = std::mem::take(&mut self.nodes);
        let mut has_changed = self.is_majority != lives.is_majority();
        self.is_majority = lives.is_majority();
        for (name, pods, addresses) in lives.with_lost_pods(now) {
            let key = NodeId::new(Some(name));
            let known = former.remove(&key);
            let is_written_off = lives.is_written_off(name);
            let is_idle = match pods {
                Pods::Waiting(_) | Pods::Stopping | Pods::Stopped | Pods::Dead => true,
                Pods::Doubtful | Pods::Unproven => lives.lacks_kubelet(name),
                Pods::Restarting | Pods::Replaced => false,
            };
            let before = known.as_ref().map(AbsentNode::state);
            // A failure after a reboot is another outage.
            let node = match known.filter(|node| {
                node.pods == pods || !matches!(node.pods, Pods::Replaced | Pods::Restarting)
            }) {
                Some(node) => AbsentNode {
                    pods,
                    is_written_off,
                    is_idle: is_idle && node.is_idle,
                    ..node
                },
                None => AbsentNode {
                    name: name.clone(),
                    since: now,
                    cause: if matches!(pods, Pods::Stopping | Pods::Stopped) {
                        DetourCause::Shutdown
                    } else {
                        DetourCause::Failure
                    },
                    addresses: addresses.into(),
                    pods,
                    is_written_off,
                    is_idle,
                },
            };
            has_changed |= before != Some(node.state());
            self.nodes.insert(key, node);
        }
        has_changed |= !former.is_empty();
        if has_changed {
            self.update_lost_pods(now);
        }
        has_changed
    }

    fn update_lost_pods(&mut self, now: Instant) {
        for ip in Vec::from_iter(self.addresses.lost().map(|(ip, _)| ip)) {
            self.addresses.edit(ip, |lost| {
                let node = self.nodes.get(&lost.node);
                lost.pod = match (lost.pod, node.map(|node| node.pods)) {
                    (Pod::Gone(_), _) => lost.pod,
                    (_, Some(Pods::Replaced)) => Pod::Gone(now + MEMORY),
                    (_, Some(pods)) => Pod::Lost(pods),
                    (_, None) => Pod::Reported,
                };
                if !node.is_some_and(|node| node.keeps_unused(lost)) {
                    lost.end_connections(now);
                }
            });
        }
        self.has_lost_pods = self.addresses.lost().next().is_some();
    }

    /// Records the endpoints on unreachable nodes, and forgets the endpoints whose address is in use again.
    pub(super) fn follow_endpoints(&mut self, entries: &Entries<'_>, now: Instant) {
        // Gather what the slices say about each address that is lost, or may be.
        let known = self.addresses.iter().filter(|(_, record)| {
            record.is_lost() || (self.nodes.contains_key(&record.node) && record.former.count() > 0)
        });
        let mut mentions = BTreeMap::from_iter(known.map(|(ip, _)| (ip, Vec::new())));
        let newly_lost = all_mentions(entries).filter(|(_, _, backend)| self.is_lost(backend));
        mentions.extend(
            newly_lost
                .take(MAX_LOST_LISTINGS)
                .map(|(_, _, backend)| (backend.ip, Vec::new())),
        );
        for mention @ (_, _, backend) in all_mentions(entries) {
            if let Some(of_address) = mentions.get_mut(&backend.ip) {
                of_address.push(mention);
            }
        }
        // An endpoint with only some of its listings could get a wrong substitute, so it is kept whole or not at all.
        let mut listings = 0;
        for (ip, mentions) in mentions {
            let known = self.addresses.get(ip).filter(|record| record.is_lost());
            if known.is_some_and(|lost| self.has_ended(lost, &mentions, now)) {
                self.addresses.edit(ip, |lost| lost.forget_loss(now));
            }
            let Some((node, pod)) = self.loss(ip, &mentions) else {
                continue;
            };
            let lost = self.addresses.on_node(ip, node, now);
            lost.pod = pod;
            lost.still_ready = ready_in(&mentions).cloned().collect();
            let mut total = listings + lost.listings.count();
            let fits = mentions.iter().all(|(service, slice, _)| {
                total += lost.listings.record(Some(service), slice, ip);
                total <= MAX_LOST_LISTINGS
            });
            if fits && total <= MAX_LOST_LISTINGS && !lost.is_empty() {
                listings = total;
            } else {
                self.addresses.edit(ip, |lost| lost.forget_loss(now));
            }
        }
        self.has_lost_pods = self.addresses.lost().next().is_some();
    }

    /// Whether a live pod has the endpoint's address, or the endpoint is too old to have connections.
    fn has_ended(&self, lost: &Record, mentions: &[Mention<'_>], now: Instant) -> bool {
        let is_elsewhere = mentions
            .iter()
            .any(|(_, _, backend)| self.place(backend) != lost.node);
        let mut ready = ready_in(mentions);
        is_elsewhere
            || match lost.pod {
                _ if self
                    .node(lost.node)
                    .is_some_and(AbsentNode::may_have_new_pods) =>
                {
                    ready.any(|service| !lost.still_ready.contains(service))
                }
                Pod::Gone(until) => now >= until || ready.next().is_some(),
                Pod::Reported | Pod::Lost(_) => false,
            }
    }

    /// None unless the address is lost already, or all slices place it on one unreachable node.
    fn loss(&self, ip: IpAddr, mentions: &[Mention<'_>]) -> Option<(NodeId, Pod)> {
        let known = self.addresses.get(ip);
        if let Some(lost) = known.filter(|record| record.is_lost()) {
            return Some((lost.node, lost.pod));
        }
        let mut places = mentions.iter().map(|(_, _, backend)| self.place(backend));
        let node = places
            .next()
            .or(known.map(|record| record.node))
            .filter(|first| places.all(|other| other == *first))?;
        let absent = self.node(node).filter(|node| !node.may_have_new_pods())?;
        Some((node, Pod::Lost(absent.pods)))
    }

    /// The node of an endpoint that new connections must avoid.
    pub(super) fn node_of_lost(&self, backend: &Backend) -> Option<&AbsentNode> {
        let node = self.node(self.place(backend))?;
        (!node.may_have_new_pods() || self.addresses.is_lost(backend.ip)).then_some(node)
    }

    pub(super) fn is_lost(&self, backend: &Backend) -> bool {
        self.node_of_lost(backend).is_some()
    }

    pub(super) fn is_live(&self, backend: &Backend) -> bool {
        backend.is_ready && !self.is_lost(backend)
    }

    /// Whether a pause cannot explain an endpoint's silence, or has lasted so long that Kubernetes has given up too.
    pub(super) fn is_death_proven(&self, lost: &Record) -> bool {
        matches!(lost.pod, Pod::Gone(_))
            || self.node(lost.node).is_some_and(|node| node.is_written_off)
    }

    /// The lost endpoints whose grace time is over.
    pub(super) fn dead(&self) -> BTreeSet<IpAddr> {
        let dead = self
            .addresses
            .lost()
            .filter(|(_, lost)| lost.is_dead() || lost.pod == Pod::Lost(Pods::Stopped));
        dead.map(|(ip, _)| ip).collect()
    }

    /// The endpoint's node. The endpoints of `default/kubernetes` name no node, but have a node's address.
    fn place(&self, backend: &Backend) -> NodeId {
        if backend.node != self.no_node {
            return backend.node;
        }
        let found = self
            .nodes
            .iter()
            .find(|(_, node)| node.addresses.contains(&backend.ip));
        found.map_or(self.no_node, |(key, _)| *key)
    }
}

fn all_mentions<'a>(entries: &Entries<'a>) -> impl Iterator<Item = Mention<'a>> {
    let slices = entries
        .values()
        .flat_map(|entry| entry.slices.iter().map(|slice| (entry.service, *slice)));
    slices.flat_map(|(service, slice)| {
        slice
            .all
            .iter()
            .map(move |backend| (service, slice, backend))
    })
}

/// The Services that list an address as ready.
fn ready_in<'a>(mentions: &[Mention<'a>]) -> impl Iterator<Item = &'a ObjectKey> {
    let ready = mentions.iter().filter(|(_, _, backend)| backend.is_ready);
    ready.map(|(service, _, _)| &service.key)
}
