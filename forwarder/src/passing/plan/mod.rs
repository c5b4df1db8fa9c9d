//! Computes the elements of the nftables sets from the speaker's updates. Pure.
//!
//! The packets of a spread address are hashed into buckets; any other address has one bucket. Each
//! bucket has a [`Trail`] of the nodes that may know its connections. The [`ring`] continues every trail.

mod groups;
mod ring;
#[cfg(test)]
mod tests;
mod trail;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::forwarding::{
    Hop, Lan, PingSources, Route, Scope, ServicePort, SpreadBy, Update,
};
use ferrolb_core::range::Family;
use ipnet::IpNet;

pub(crate) use groups::Group;
use groups::{Groups, Step, Trails};
pub(crate) use ring::{LAST_TTL, RING_TTL};
use trail::Trail;
pub(crate) use trail::{SEARCH_TTL, SPREAD_TTL};

/// An element of a set or map.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Element {
    /// The address of a Service.
    Address(IpAddr),
    /// An address that has an owner.
    Announced(IpAddr),
    /// An address that a peer owns, and that this node has owned before.
    Moved(IpAddr),
    /// An address whose new clients go to the owner, because this node has no pod for them.
    Unserved(IpAddr),
    /// An address with ports whose pods are on other nodes.
    Parted(IpAddr),
    /// Such a port with its next hop.
    Port(ServicePort, IpAddr),
    /// Such a port whose node is away.
    Awaited(ServicePort),
    /// An address with the number of its group.
    Spread(IpAddr, u32),
    NextHop(NextHop),
    /// A packet with this TTL from this link goes to `via`.
    Ring {
        link: u32,
        ttl: u8,
        via: IpAddr,
    },
}

/// Whose trail a next hop is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TrailOwner {
    Address(IpAddr),
    Group(u32),
}

/// A packet with this TTL, in this bucket if its address is spread, goes to `via`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NextHop {
    pub(crate) owner: TrailOwner,
    pub(crate) bucket: Option<u8>,
    pub(crate) ttl: u8,
    pub(crate) via: IpAddr,
}

/// The difference between two plans, in the order in which the kernel must apply it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Changes {
    /// The addresses of peers that may be next hops from now on.
    pub(crate) joined: BTreeSet<IpAddr>,
    pub(crate) created: Vec<Group>,
    pub(crate) removed: Vec<Element>,
    pub(crate) added: Vec<Element>,
    pub(crate) deleted: Vec<Group>,
    pub(crate) left: BTreeSet<IpAddr>,
    /// The addresses whose packets may now reach this node, although another node accepted their connections.
    pub(crate) rerouted: BTreeSet<IpAddr>,
    /// The addresses that have lost a node of their trails.
    pub(crate) orphaned: Vec<IpAddr>,
    /// Replaces the rules for ping.
    pub(crate) ping_sources: Option<PingSources>,
    /// Replaces this node's addresses, which answer ping.
    pub(crate) own_addresses: Option<Vec<IpAddr>>,
}

impl Changes {
    fn replace(&mut self, old: &BTreeSet<Element>, new: &BTreeSet<Element>) {
        self.removed.extend(old.difference(new));
        self.added.extend(new.difference(old));
    }

    /// For tables without the rules that pass packets on.
    pub(crate) fn keep_only_addresses(&mut self) {
        self.created.clear();
        self.deleted.clear();
        self.joined.clear();
        self.left.clear();
        self.orphaned.clear();
        for elements in [&mut self.removed, &mut self.added] {
            elements
                .retain(|element| matches!(element, Element::Address(_) | Element::Announced(_)));
        }
    }
}

/// What this node's tables should contain.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    lan: Lan,
    addresses: BTreeMap<IpAddr, Address>,
    groups: Groups,
    /// None until the speaker knows the Services. No client gets a reply until then.
    ping_sources: Option<PingSources>,
}

#[derive(Debug)]
struct Address {
    route: Route,
    trails: Trails,
    /// Where the search for a connection ends.
    owner: Option<Hop>,
}

impl Plan {
    /// Continues the trails that an earlier process left in the kernel. Format 2 has buckets for
    /// each address.
    pub(crate) fn recover(elements: &[Element]) -> Self {
        let mut hops = BTreeMap::<TrailOwner, BTreeMap<Option<u8>, Vec<(u8, IpAddr)>>>::new();
        let mut owners = BTreeMap::new();
        for element in elements {
            match *element {
                Element::Address(_) | Element::Announced(_) | Element::Ring { .. } => {}
                Element::Moved(_) | Element::Unserved(_) => {}
                Element::Parted(_) | Element::Port(..) | Element::Awaited(_) => {}
                Element::NextHop(hop) if hop.ttl == LAST_TTL => {}
                Element::Spread(ip, number) => drop(owners.insert(ip, TrailOwner::Group(number))),
                Element::NextHop(hop) => {
                    let buckets = hops.entry(hop.owner).or_default();
                    let next_hops = buckets.entry(hop.bucket).or_default();
                    next_hops.push((hop.ttl, hop.via));
                    if let TrailOwner::Address(ip) = hop.owner {
                        owners.insert(ip, hop.owner);
                    }
                }
            }
        }
        let mut plan = Self::default();
        for (ip, owner) in owners {
            let Some(buckets) = hops.get(&owner) else {
                continue;
            };
            let trail =
                |bucket| Trail::recover(buckets.get(&bucket).into_iter().flatten().copied());
            let group = if buckets.contains_key(&None) {
                None
            } else {
                let trails = (0..=u8::MAX).map(Some).map(trail).collect();
                // The first update says by what the address is spread.
                plan.groups
                    .join(Family::of(ip), SpreadBy::Flow, trails, usize::MAX)
            };
            let trails = group.map_or(Trails::Owners(trail(None)), Trails::Buckets);
            let address = Address {
                route: Route::default(),
                trails,
                owner: None,
            };
            plan.addresses.insert(ip, address);
        }
        plan
    }

    /// Visits only the addresses in the update, unless the nodes have changed.
    pub(crate) fn apply(&mut self, update: Update) -> Changes {
        let mut routes = update.routes;
        if update.scope == Scope::All || update.lan != self.lan {
            for (ip, address) in &self.addresses {
                routes.entry(*ip).or_insert_with(|| {
                    (update.scope == Scope::Changes).then(|| address.route.clone())
                });
            }
        }
        let former_lan = std::mem::replace(&mut self.lan, update.lan);
        let mut changes = Changes::default();
        changes.replace(&ring::elements(&former_lan), &ring::elements(&self.lan));
        let [old, new] = [&former_lan, &self.lan].map(next_hops);
        changes.joined = &new - &old;
        changes.left = &old - &new;
        let live = new.into_iter().map(Hop::Via).chain([Hop::Here]).collect();
        if former_lan.addresses != self.lan.addresses {
            changes.own_addresses = Some(self.lan.addresses.clone());
        }
        if update.ping_sources.is_some() {
            self.ping_sources.clone_from(&update.ping_sources);
            changes.ping_sources = update.ping_sources;
        }
        for (ip, route) in routes {
            let before = self.addresses.remove(&ip);
            let former = before.as_ref().map(|address| address.trails);
            if let Some(Trails::Buckets(group)) = former {
                self.groups.leave(group);
            }
            let former = former.unwrap_or(Trails::Owners(Trail::default()));
            let after = route.map(|route| self.advance_trails(ip, route, former, &live));
            if let (Some(before), Some(after)) = (&before, &after) {
                self.note_move(ip, before, after, &mut changes);
            }
            let old = before.map(|address| address.elements(ip, &former_lan));
            let new = after
                .as_ref()
                .map(|address| address.elements(ip, &self.lan));
            changes.replace(&old.unwrap_or_default(), &new.unwrap_or_default());
            self.addresses.extend(after.map(|address| (ip, address)));
        }
        self.groups.settle(&mut changes);
        changes
    }

    /// The node that has got all new connections needs no search: each SYN has replaced the closed entry of its port.
    /// But when a peer seems to return, this node may have been cut off itself, and may have missed some connections.
    /// And the connections to a shared address can change their path without a move.
    fn note_move(&self, ip: IpAddr, before: &Address, after: &Address, changes: &mut Changes) {
        let has_lost_peer = !changes.left.is_empty();
        let ports = before.route.port_nodes;
        let got_all =
            before.owner == Some(Hop::Here) && before.route.spread.is_none() && ports.is_none();
        let has_changed =
            has_lost_peer || before.trails != after.trails || ports != after.route.port_nodes;
        if !changes.joined.is_empty() || (!got_all && has_changed) {
            changes.rerouted.insert(ip);
        }
        let has_left = |hop| matches!(hop, Hop::Via(node) if changes.left.contains(&node));
        if has_lost_peer && self.hops(&before.trails).any(has_left) {
            changes.orphaned.push(ip);
        }
    }

    fn hops<'a>(&'a self, trails: &'a Trails) -> impl Iterator<Item = Hop> {
        let all = match trails {
            Trails::Owners(trail) => std::slice::from_ref(trail),
            Trails::Buckets(group) => self.groups.trails(*group),
        };
        all.iter().flat_map(Trail::hops)
    }

    /// Puts the node for new connections at the head of each trail. An absent node keeps its place among
    /// the owners. It needs no place in a bucket, because its rank brings it back there.
    fn advance_trails(
        &mut self,
        ip: IpAddr,
        route: Route,
        former: Trails,
        live: &BTreeSet<Hop>,
    ) -> Address {
        let hop = |node: &String| self.lan.hop(ip, node);
        let owner = route.owner.as_ref().and_then(hop);
        let step = route.spread.as_ref().map(|spread| Step {
            former,
            family: Family::of(ip),
            by: spread.by,
            owner,
            serving: (spread.nodes.iter())
                .filter_map(|node| Some((node.clone(), hop(node)?)))
                .collect(),
        });
        let is_live = |hop: &Hop| live.contains(hop);
        let group = step.and_then(|step| self.groups.advance(step, is_live));
        let trails = group.map(Trails::Buckets).unwrap_or_else(|| {
            let former = self.hops(&former);
            let former = former.filter(|hop| is_live(hop) || is_absent(&self.lan, *hop));
            Trails::Owners(Trail::of(owner.into_iter().chain(former)))
        });
        Address {
            route,
            trails,
            owner,
        }
    }

    pub(crate) const fn lan(&self) -> &Lan {
        &self.lan
    }

    pub(crate) fn addresses(&self) -> BTreeSet<IpAddr> {
        self.addresses.keys().copied().collect()
    }

    pub(crate) fn has_address(&self, ip: IpAddr) -> bool {
        self.addresses.contains_key(&ip)
    }

    pub(crate) fn has_spread(&self) -> bool {
        !self.groups.is_empty()
    }

    /// The changes that fill empty tables.
    pub(crate) fn everything(&self) -> Changes {
        let mut changes = Changes {
            joined: next_hops(&self.lan),
            ping_sources: self.ping_sources.clone(),
            own_addresses: Some(self.lan.addresses.clone()),
            ..Changes::default()
        };
        self.groups.create_all(&mut changes);
        changes.added.extend(ring::elements(&self.lan));
        for (ip, address) in &self.addresses {
            changes.added.extend(address.elements(*ip, &self.lan));
        }
        changes
    }

    /// The networks over which this node passes packets.
    pub(crate) fn networks_in_use(&self) -> BTreeSet<IpNet> {
        let first_network = |ip: &IpAddr| self.lan.networks_for(*ip).next().copied();
        self.addresses.keys().filter_map(first_network).collect()
    }

    /// Whether IPv4 packets may be passed over another link than the one on which their clients are.
    pub(crate) fn passes_across_links(&self) -> bool {
        let is_routed = |ip: &IpAddr| ip.is_ipv4() && self.lan.is_routed(*ip);
        self.lan.links.len() > 1 && self.addresses.keys().any(is_routed)
    }

    /// The lowest and the highest address, which cover each family in use.
    pub(crate) fn first_and_last(&self) -> impl Iterator<Item = IpAddr> {
        let mut ips = self.addresses.keys().copied();
        [ips.next(), ips.next_back()].into_iter().flatten()
    }
}

impl Address {
    /// The elements that belong to this address alone. An absent node is skipped, since it would swallow
    /// the packets for the nodes behind it.
    fn elements(&self, ip: IpAddr, lan: &Lan) -> BTreeSet<Element> {
        let next_hop = |(ttl, via)| {
            Element::NextHop(NextHop {
                owner: TrailOwner::Address(ip),
                bucket: None,
                ttl,
                via,
            })
        };
        let mut elements = BTreeSet::from([Element::Address(ip)]);
        if self.route.owner.is_some() {
            elements.insert(Element::Announced(ip));
        }
        for passed in &self.route.ports {
            let port = match lan.hop(ip, &passed.node) {
                Some(Hop::Via(via)) => Element::Port(passed.port, via),
                _ => Element::Awaited(passed.port),
            };
            elements.extend([Element::Parted(ip), port]);
        }
        match self.trails {
            Trails::Owners(trail) => {
                let present = Trail::of(trail.hops().filter(|hop| !is_absent(lan, *hop)));
                elements.extend(present.search().map(next_hop));
            }
            Trails::Buckets(group) => elements.extend([Element::Spread(ip, group.number)]),
        }
        if let Some(Hop::Via(owner)) = self.owner {
            elements.insert(next_hop((LAST_TTL, owner)));
            if let Trails::Owners(trail) = self.trails {
                let has_moved = trail.hops().any(|hop| hop == Hop::Here);
                elements.extend(has_moved.then_some(Element::Moved(ip)));
                elements.extend(self.route.lacks_endpoint.then_some(Element::Unserved(ip)));
            }
        }
        elements
    }
}

fn next_hops(lan: &Lan) -> BTreeSet<IpAddr> {
    lan.peers.values().flatten().copied().collect()
}

fn is_absent(lan: &Lan, hop: Hop) -> bool {
    matches!(hop, Hop::Via(address) if lan.absent.contains(&address))
}
