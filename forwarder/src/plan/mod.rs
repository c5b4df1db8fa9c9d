//! Computes the elements of the nftables sets from the speaker's updates. Pure.
//!
//! The packets of a spread address are hashed into buckets; any other address has one bucket. Each
//! bucket has a [`Trail`] of the nodes that may know its connections.

mod groups;
#[cfg(test)]
mod tests;
mod trail;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::forwarding::{Hop, Lan, PingSources, Route, Scope, SpreadBy, Update};
use ferrolb_core::range::Family;

pub(crate) use groups::Group;
use groups::{Groups, Step, Trails};
use trail::Trail;
pub(crate) use trail::{SEARCH_TTL, SPREAD_TTL};

/// An element of a set or map.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Element {
    /// The address of a Service.
    Address(IpAddr),
    /// An address with the number of its group.
    Spread(IpAddr, u32),
    NextHop(NextHop),
}

/// Whose trail a next hop is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Holder {
    Address(IpAddr),
    Group(u32),
}

/// A packet with this TTL, in this bucket if its address is spread, goes to `via`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NextHop {
    pub(crate) holder: Holder,
    pub(crate) bucket: Option<u8>,
    pub(crate) ttl: u8,
    pub(crate) via: IpAddr,
}

/// The difference between two plans, in the order in which the kernel must apply it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Changes {
    pub(crate) created: Vec<Group>,
    pub(crate) removed: Vec<Element>,
    pub(crate) added: Vec<Element>,
    pub(crate) deleted: Vec<Group>,
    /// Replaces the rules for ping.
    pub(crate) ping_sources: Option<PingSources>,
}

impl Changes {
    /// For tables without the rules that pass packets on.
    pub(crate) fn keep_only_addresses(&mut self) {
        self.created.clear();
        self.deleted.clear();
        for elements in [&mut self.removed, &mut self.added] {
            elements.retain(|element| matches!(element, Element::Address(_)));
        }
    }
}

/// What this node's tables should hold.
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
}

impl Plan {
    /// Continues the trails that an earlier process left in the kernel. Earlier releases had buckets for
    /// each address.
    pub(crate) fn recover(elements: &[Element]) -> Self {
        let mut hops = BTreeMap::<Holder, BTreeMap<Option<u8>, Vec<(u8, IpAddr)>>>::new();
        let mut holders = BTreeMap::new();
        for element in elements {
            match *element {
                Element::Address(_) => {}
                Element::Spread(ip, number) => drop(holders.insert(ip, Holder::Group(number))),
                Element::NextHop(hop) => {
                    let buckets = hops.entry(hop.holder).or_default();
                    let next_hops = buckets.entry(hop.bucket).or_default();
                    next_hops.push((hop.ttl, hop.via));
                    if let Holder::Address(ip) = hop.holder {
                        holders.insert(ip, hop.holder);
                    }
                }
            }
        }
        let mut plan = Self::default();
        for (ip, holder) in holders {
            let Some(buckets) = hops.get(&holder) else {
                continue;
            };
            let trail =
                |bucket| Trail::recover(buckets.get(&bucket).into_iter().flatten().copied());
            let group = match buckets.contains_key(&None) {
                true => None,
                false => {
                    let trails = (0..=u8::MAX).map(Some).map(trail).collect();
                    // The first update says by what the address is spread.
                    (plan.groups).join((Family::of(ip), SpreadBy::Flow), trails, usize::MAX)
                }
            };
            let trails = group.map_or(Trails::Owners(trail(None)), Trails::Buckets);
            let route = Route::default();
            plan.addresses.insert(ip, Address { route, trails });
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
        self.lan = update.lan;
        let peers = self.lan.peers.values().flatten();
        let live = peers.map(|address| Hop::Via(*address));
        let live = live.chain([Hop::Here]).collect();
        let mut changes = Changes::default();
        if update.ping_sources.is_some() {
            self.ping_sources.clone_from(&update.ping_sources);
            changes.ping_sources = update.ping_sources;
        }
        for (ip, route) in routes {
            let before = self.addresses.remove(&ip).map(|address| address.trails);
            if let Some(Trails::Buckets(group)) = before {
                self.groups.leave(group);
            }
            let after = route.map(|route| {
                let former = before.unwrap_or(Trails::Owners(Trail::default()));
                let trails = self.follow(ip, &route, former, &live);
                self.addresses.insert(ip, Address { route, trails });
                trails
            });
            let [old, new] = [before, after].map(|trails| elements(ip, trails));
            changes.removed.extend(old.difference(&new));
            changes.added.extend(new.difference(&old));
        }
        self.groups.settle(&mut changes);
        changes
    }

    /// Puts the node for new connections at the head of each trail. A dead node leaves the trails for
    /// good: it would swallow packets now, and after a reboot it would not know the rest of a trail.
    fn follow(
        &mut self,
        ip: IpAddr,
        route: &Route,
        former: Trails,
        live: &BTreeSet<Hop>,
    ) -> Trails {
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
        if let Some(group) = step.and_then(|step| self.groups.follow(step, is_live)) {
            return Trails::Buckets(group);
        }
        let former = match &former {
            Trails::Owners(trail) => std::slice::from_ref(trail),
            Trails::Buckets(group) => self.groups.trails(*group),
        };
        let former = former.iter().flat_map(Trail::hops).filter(is_live);
        Trails::Owners(Trail::of(owner.into_iter().chain(former)))
    }

    pub(crate) const fn lan(&self) -> &Lan {
        &self.lan
    }

    /// The changes that fill empty tables.
    pub(crate) fn everything(&self) -> Changes {
        let mut changes = Changes {
            ping_sources: self.ping_sources.clone(),
            ..Changes::default()
        };
        self.groups.create_all(&mut changes);
        for (ip, address) in &self.addresses {
            changes.added.extend(elements(*ip, Some(address.trails)));
        }
        changes
    }

    /// The lowest and the highest address, which cover each family in use.
    pub(crate) fn first_and_last(&self) -> impl Iterator<Item = IpAddr> {
        let mut ips = self.addresses.keys().copied();
        [ips.next(), ips.next_back()].into_iter().flatten()
    }
}

/// The elements that belong to one address alone.
fn elements(ip: IpAddr, trails: Option<Trails>) -> BTreeSet<Element> {
    let next_hop = |(ttl, via)| {
        Element::NextHop(NextHop {
            holder: Holder::Address(ip),
            bucket: None,
            ttl,
            via,
        })
    };
    let address = Element::Address(ip);
    match trails {
        None => BTreeSet::new(),
        Some(Trails::Owners(trail)) => trail.search().map(next_hop).chain([address]).collect(),
        Some(Trails::Buckets(group)) => [address, Element::Spread(ip, group.number)].into(),
    }
}
