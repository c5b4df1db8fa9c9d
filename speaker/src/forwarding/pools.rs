//! Plans the forwarder's rules for whole pools, from the configuration and this node's links. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use ferrolb_api::views::GatewayView;
use ferrolb_core::config::{Config, Pool};
use ferrolb_core::forwarding::pool_rules::{GatewayRoute, PoolRules, Uplink};
use ferrolb_core::range::{Family, IpRange};
use ferrolb_core::selector::{LabelSelector, Labels, any_matches};
use ferrolb_core::special_use::{SpecialUse, special_use};
use ipnet::IpNet;

use crate::host::interfaces::{Filtering, Link, Patterns};
use crate::layer2::links::{Lan, LanLink};
use crate::layer2::liveness::targets::is_network;

/// The most ranges that get a rule in one table. A packet between two nodes can meet each such rule.
const MAX_RULES: usize = 256;

const NO_LINK: &str = "the gateway is on no working interface of this node. Give the node an address in the gateway's \
    network, or name the interface in the pool's advertisement";
const STRICT: &str = "the strict reverse path filter drops the requests from other networks. Set net.ipv4.conf.all.rp_filter \
    and the interface's rp_filter to 2";

/// What the pools ask of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct PoolPlan {
    pub(crate) rules: PoolRules,
    /// Each gateway of a pool that this node may announce.
    gateways: Vec<Gateway>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Gateway {
    /// The pool's first address.
    pool: IpAddr,
    /// An address of the pool, if this node announces the pool only on layer 2 and has no link in its subnet.
    beyond: Option<IpAddr>,
    view: GatewayView,
}

impl PoolPlan {
    /// `links` has the links in use, and `down` has the links without a carrier.
    pub(crate) fn new(config: &Config, labels: &Labels, links: &[Link], down: &[LanLink]) -> Self {
        let mut plan = Self::default();
        for pool in &config.pools {
            for &gateway in &pool.gateways {
                plan.add(pool, gateway, config, labels, (links, down));
            }
        }
        plan.rules.uplinks = links.iter().map(uplink).collect();
        let own = links.iter().flat_map(|link| &link.addresses);
        let own = own.chain(down.iter().flat_map(|link| &link.subnets));
        let networks: Vec<&IpNet> = own.filter(|net| is_network(net)).collect();
        let is_routed = |range: &&IpRange| {
            (networks.iter()).any(|net| Family::of(net.addr()) == range.family())
                && !networks.iter().any(|net| overlaps(net, range))
        };
        let ranges = config.pools.iter().flat_map(|pool| &pool.ranges);
        let ipv4 = ranges.clone().filter(|range| range.family() == Family::V4);
        plan.rules.ipv4 = ipv4.take(MAX_RULES).map(ends).collect();
        plan.rules.routed = ranges.filter(is_routed).take(MAX_RULES).map(ends).collect();
        plan
    }

    /// Each gateway with its pool's first address. `obstacle` says why the node can apply no rule at all. A node
    /// outside a pool's subnet never announces that pool while another node of the `lan` is inside.
    pub(crate) fn gateways(
        &self,
        obstacle: Option<&str>,
        lan: &Lan,
    ) -> impl Iterator<Item = (IpAddr, GatewayView)> {
        let is_left_to_others = |ip| lan.values().flatten().any(|link| link.is_on_subnet_of(ip));
        let own = self
            .gateways
            .iter()
            .filter(move |gateway| !gateway.beyond.is_some_and(is_left_to_others));
        own.cloned().map(move |Gateway { pool, mut view, .. }| {
            view.problem = view.problem.or(obstacle.map(str::to_owned));
            (pool, view)
        })
    }

    fn add(
        &mut self,
        pool: &Pool,
        gateway: IpAddr,
        config: &Config,
        labels: &Labels,
        (links, down): (&[Link], &[LanLink]),
    ) {
        let is_selected = |nodes: &[LabelSelector]| nodes.is_empty() || any_matches(nodes, labels);
        let has_any = |interfaces| has_interface(interfaces, links, down);
        let layer_2 = config.l2_advertisements.iter();
        let layer_2 = Vec::from_iter(layer_2.filter(|ad| {
            ad.pools.selects(pool) && is_selected(&ad.node_selectors) && has_any(&ad.interfaces)
        }));
        let named = Patterns::new(layer_2.iter().flat_map(|ad| ad.interfaces.iter().cloned()));
        let ranges = pool.ranges.iter();
        let ranges = Vec::from_iter(ranges.filter(|range| range.family() == Family::of(gateway)));
        let link = link_of(gateway, &ranges, &named, links);
        let mut networks = links
            .iter()
            .flat_map(|link| &link.addresses)
            .chain(down.iter().flat_map(|link| &link.subnets));
        let is_routed = !networks.any(|net| ranges.iter().any(|range| overlaps(net, range)));
        self.rules.gateways.extend(link.map(|link| {
            GatewayRoute {
                ranges: ranges.iter().copied().map(ends).collect(),
                gateway,
                link: uplink(link),
                neighbours: link
                    .addresses
                    .iter()
                    .find(|net| is_routed && is_network(net) && net.contains(&gateway))
                    .map(IpNet::trunc),
            }
        }));
        let mut bgp = config.bgp.advertisements.iter();
        let exports = bgp.any(|ad| ad.pools.selects(pool) && is_selected(&ad.node_selectors));
        if let Some(first) = pool
            .ranges
            .first()
            .filter(|_| exports || !layer_2.is_empty())
        {
            self.gateways.push(Gateway {
                pool: first.first(),
                beyond: ranges
                    .first()
                    .map(|range| range.first())
                    .filter(|_| is_routed && link.is_none() && !exports),
                view: view(pool, gateway, link),
            });
        }
    }
}

/// Whether the node has one of an advertisement's `interfaces`, with or without carrier.
fn has_interface(interfaces: &BTreeSet<String>, links: &[Link], down: &[LanLink]) -> bool {
    let patterns = Patterns::new(interfaces.iter().cloned());
    let mut names = links
        .iter()
        .map(|link| &link.name)
        .chain(down.iter().map(|link| &link.name));
    interfaces.is_empty() || names.any(|name| patterns.matching(name).is_some())
}

fn view(pool: &Pool, gateway: IpAddr, link: Option<&Link>) -> GatewayView {
    let problem = match link {
        None => Some(NO_LINK),
        Some(link)
            if link.reverse_path == Filtering::Strict
                && gateway.is_ipv4()
                && link.default_routes.router.is_none() =>
        {
            Some(STRICT)
        }
        Some(_) => None,
    };
    GatewayView {
        pool: pool.name.clone(),
        gateway,
        interface: link.map(|link| link.name.clone()),
        problem: problem.map(str::to_owned),
        answers: None,
    }
}

/// The link with the gateway's network. A link-local gateway could be on any link, so the pool's network decides.
/// Only an advertisement can point to a link without an address.
fn link_of<'a>(
    gateway: IpAddr,
    ranges: &[&IpRange],
    named: &Patterns,
    links: &'a [Link],
) -> Option<&'a Link> {
    let is_link_local = special_use(gateway) == Some(SpecialUse::LinkLocal);
    let networks = |link: &'a Link| {
        let all = link.addresses.iter();
        all.filter(move |net| is_network(net) && Family::of(net.addr()) == Family::of(gateway))
    };
    let leads_there = |net: &IpNet| {
        net.contains(&gateway) || (is_link_local && ranges.iter().any(|range| overlaps(net, range)))
    };
    let by_address = links.iter().find(|link| networks(link).any(leads_there));
    let mut by_name = links.iter().filter(|link| {
        named.matching(&link.name).is_some() && (is_link_local || networks(link).next().is_none())
    });
    by_address.or_else(|| by_name.next().filter(|_| by_name.next().is_none()))
}

fn overlaps(net: &IpNet, range: &IpRange) -> bool {
    net.contains(&range.first()) || range.contains(net.network())
}

fn ends(range: &IpRange) -> RangeInclusive<IpAddr> {
    range.first()..=range.last()
}

fn uplink(link: &Link) -> Uplink {
    Uplink {
        index: link.index,
        name: link.name.clone(),
        mtu: link.mtu,
    }
}

#[cfg(test)]
mod tests;
