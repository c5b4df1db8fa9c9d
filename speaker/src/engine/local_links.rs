//! This node's links: which links may carry announcements, and why the other links may not. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::views::LinkView;
use ferrolb_core::mac::Mac;
use ipnet::IpNet;

use crate::host::carrier_wait::CarrierWait;
use crate::host::interfaces::{
    Filtering, Link, LinkKind, Links, Patterns, Unsuitable, flapped, own_networks, suitable,
};
use crate::host::own_address::OwnAddress;
use crate::layer2::links::{LanLink, put_own_first};

/// The most links in use, and the most addresses on all links together. The node's published links must
/// fit into one gossip value.
const LINKS: usize = 64;
const ADDRESSES: usize = 384;

/// The links, as the kernel last reported them.
pub(super) struct LocalLinks {
    exclude: Patterns,
    pub(super) own_address: OwnAddress,
    pub(super) carrier: CarrierWait,
    suitable: Vec<Link>,
    /// How many more are suitable than can be used.
    over_limit: usize,
    /// Would be suitable, and have addresses, but are down or without carrier.
    down: Vec<LanLink>,
    views: Vec<LinkView>,
    /// The suitable links whose sockets do not open, each with the error.
    failed: BTreeMap<u32, String>,
    /// A bond in the mode balance-alb puts these addresses of its ports into our ARP replies.
    pub(super) bond_macs: BTreeSet<Mac>,
}

impl LocalLinks {
    /// Starts without links. Links that match `exclude` are never used.
    pub(super) const fn new(exclude: Patterns, own_address: IpAddr) -> Self {
        Self {
            exclude,
            own_address: OwnAddress::new(own_address),
            carrier: CarrierWait::Present,
            suitable: Vec::new(),
            over_limit: 0,
            down: Vec::new(),
            views: Vec::new(),
            failed: BTreeMap::new(),
            bond_macs: BTreeSet::new(),
        }
    }

    /// Takes all links of the node. True if the carrier of one of the suitable
    /// ones was lost and came back in between. The node's own link may lack its carrier for `patience`.
    pub(super) fn update(&mut self, links: &Links, patience: Duration, now: Instant) -> bool {
        let mut links = links.clone();
        self.own_address.update(&mut links, now);
        self.carrier
            .update(&mut links, self.own_address.ip, patience, now);
        for link in links.values_mut() {
            put_own_first(&mut link.addresses, self.own_address.ip);
        }
        let before = std::mem::take(&mut self.suitable);
        let mut down = Vec::new();
        self.over_limit = 0;
        self.views.clear();
        for link in links.values() {
            let result = match suitable(link, &self.exclude) {
                Ok(()) if self.own_address.lost_on() == Some(link.index) => {
                    Err(Unsuitable::AddressLost)
                }
                result => result,
            };
            let mut unsuitable = result.as_ref().err().map(ToString::to_string);
            match result {
                Ok(()) if self.suitable.len() == LINKS => {
                    self.over_limit += 1;
                    unsuitable = Some(format!("{LINKS} others are used"));
                }
                Ok(()) => self.suitable.push(link.clone()),
                Err(Unsuitable::Down | Unsuitable::NoCarrier | Unsuitable::AddressLost)
                    if !link.addresses.is_empty() =>
                {
                    down.push(link.clone());
                }
                Err(_) => {}
            }
            let is_port = |port: &Link| port.master == Some(link.index);
            self.views.push(LinkView {
                name: link.name.clone(),
                bridge: unsuitable.is_none()
                    && link.kind != LinkKind::Bond
                    && links.values().any(is_port),
                default_routes: link.default_routes.families.clone(),
                unsuitable,
            });
        }
        down.truncate(LINKS);
        self.down = lan_links(&down);
        // Of several links in one subnet, the first link answers.
        self.suitable
            .sort_by_key(|link| link.reverse_path == Filtering::DropsClients);
        self.failed
            .retain(|index, _| self.suitable.iter().any(|link| link.index == *index));
        self.bond_macs = bond_macs(&links);
        flapped(&before, &self.suitable)
    }

    /// Records why a link has no sockets, or clears the error. Returns whether anything changed.
    pub(super) fn set_error(&mut self, index: u32, error: Option<&str>) -> bool {
        let is_known = self.suitable.iter().any(|link| link.index == index);
        match error {
            Some(error) => is_known && self.failed.insert(index, error.to_owned()).is_none(),
            None => self.failed.remove(&index).is_some(),
        }
    }

    /// The links on which the reverse path filter drops the packets of IPv4 clients.
    pub(super) fn dropping_clients(&self) -> BTreeSet<u32> {
        let dropping = self
            .suitable
            .iter()
            .filter(|link| link.reverse_path == Filtering::DropsClients);
        dropping.map(|link| link.index).collect()
    }

    /// How many more links are suitable than can be used.
    pub(super) const fn over_limit(&self) -> usize {
        self.over_limit
    }

    /// The links that would be suitable, and have addresses, but are down.
    pub(super) fn down(&self) -> &[LanLink] {
        &self.down
    }

    /// All links, each with the reason if the link is not in `used`.
    pub(super) fn views(&self, used: &[LanLink]) -> Vec<LinkView> {
        let view = |link: &LinkView| {
            let is_used = used.iter().any(|used| used.name == link.name);
            let delayed = || "its carrier has just returned".to_owned();
            let known = self.suitable.iter().find(|local| local.name == link.name);
            let error = known.and_then(|local| self.failed.get(&local.index));
            let unsuitable = link.unsuitable.as_ref().or(error).cloned();
            LinkView {
                unsuitable: unsuitable.or_else(|| (!is_used).then(delayed)),
                ..link.clone()
            }
        };
        self.views.iter().map(view).collect()
    }

    /// The suitable links, to open sockets on.
    pub(super) fn suitable(&self) -> &[Link] {
        &self.suitable
    }

    /// The suitable links whose sockets work, to announce on.
    pub(super) fn lan_links(&self) -> Vec<LanLink> {
        let mut links = lan_links(&self.suitable);
        links.retain(|link| !self.failed.contains_key(&link.index));
        links
    }
}

fn bond_macs(links: &Links) -> BTreeSet<Mac> {
    let is_bond = |index| {
        links
            .get(&index)
            .is_some_and(|link| link.kind == LinkKind::Bond)
    };
    let ports = links
        .values()
        .filter(|link| link.master.is_some_and(is_bond));
    ports.map(|port| port.mac).take(LINKS).collect()
}

/// Links as others know them, each with its share of the addresses.
fn lan_links(links: &[Link]) -> Vec<LanLink> {
    let share = ADDRESSES / links.len().max(1);
    let lan_link = |link: &Link| LanLink {
        index: link.index,
        name: link.name.clone(),
        mac: link.mac,
        subnets: link.addresses.iter().take(share).copied().collect(),
    };
    links.iter().map(lan_link).collect()
}

/// This node's addresses on all links with neighbours, which no node may announce. Those on `lo`,
/// dummies and tunnels are often there on purpose, for a Service.
pub(super) fn addresses(links: &Links) -> BTreeSet<IpNet> {
    let mut links = links.clone();
    links.retain(|_, link| matches!(link.kind, LinkKind::Plain | LinkKind::Bond));
    own_networks(&links).0
}

#[cfg(test)]
mod tests {
    use std::net::Ipv6Addr;
    use std::time::{Duration, Instant};

    use ferrolb_core::mac::Mac;
    use ipnet::{IpNet, Ipv6Net};

    use super::{LINKS, Link, LinkKind, Links, LocalLinks, Patterns, addresses};
    use crate::layer2::gossip_keys;

    /// The longest value that gossip carries.
    const VALUE_MAX: usize = 32 * 1024;

    /// So many links with the longest names, and so many of the longest addresses on each.
    fn links(count: u32, addresses: u128) -> Links {
        let address = |number| Ipv6Net::new(Ipv6Addr::from_bits(u128::MAX - number), 128);
        let addresses = (0..addresses).map(|number| IpNet::V6(address(number).unwrap()));
        let addresses: Vec<IpNet> = addresses.collect();
        let links = (u32::MAX - count..u32::MAX).map(|index| Link {
            index,
            name: format!("enp0s{index}"),
            mac: Mac([2, 0, 0, 0, 0, 1]),
            up: true,
            carrier: true,
            carrier_changes: 1,
            kind: LinkKind::Plain,
            mtu: 1500,
            default_routes: crate::host::interfaces::DefaultRoutes::default(),
            reverse_path: crate::host::interfaces::Filtering::Harmless,
            master: None,
            addresses: addresses.clone(),
        });
        links.map(|link| (link.index, link)).collect()
    }

    #[test]
    fn only_the_link_with_the_own_address_outlasts_a_short_loss_of_carrier() {
        let (mut links, start) = (links(2, 1), Instant::now());
        let own: IpNet = "192.0.2.1/24".parse().unwrap();
        links.values_mut().next().unwrap().addresses = vec![own];
        links.values_mut().for_each(|link| link.carrier = false);
        for (patience, after, usable) in [(5, 4, 1), (5, 5, 0), (0, 0, 0)] {
            let mut local = LocalLinks::new(Patterns::default(), own.addr());
            for seconds in [0, after] {
                local.update(
                    &links,
                    Duration::from_secs(patience),
                    start + Duration::from_secs(seconds),
                );
            }
            assert_eq!(local.lan_links().len(), usable, "{after} s of {patience}");
        }
    }

    #[test]
    fn what_a_node_publishes_about_its_links_fits_into_gossip_however_many_there_are() {
        for (count, addresses) in [(1, 5_000), (5, 300), (600, 1), (600, 50)] {
            let mut local = LocalLinks::new(Patterns::default(), [192, 0, 2, 1].into());
            local.update(&links(count, addresses), Duration::ZERO, Instant::now());
            let used = local.lan_links();
            let value = gossip_keys::links(&used).1.unwrap();
            assert!(value.len() <= VALUE_MAX, "{} bytes", value.len());
            assert!(used.iter().all(|link| !link.subnets.is_empty()));
            let all = usize::try_from(count).unwrap();
            assert_eq!(
                (used.len(), local.over_limit()),
                (all.min(LINKS), all - used.len())
            );
            let unsuitable = local
                .views(&used)
                .into_iter()
                .filter(|link| link.unsuitable.is_some());
            assert_eq!(unsuitable.count(), local.over_limit());
        }
    }

    #[test]
    fn an_address_is_published_whatever_the_interface_unless_that_has_no_neighbours() {
        let any = links(1, 0).into_values().next().unwrap();
        let link = |(name, address): (&str, &str)| Link {
            name: name.to_owned(),
            kind: match name {
                "lo" => LinkKind::Loopback,
                "dummy0" => LinkKind::NoArp,
                _ => LinkKind::Plain,
            },
            addresses: vec![address.parse().unwrap()],
            ..any.clone()
        };
        let links = [
            ("lo", "192.0.2.98/32"),
            ("dummy0", "192.0.2.99/32"),
            ("eth1", "192.0.2.100/24"),
            ("docker0", "192.0.2.101/32"),
        ];
        let links: Links = (1..).zip(links.map(link)).collect();
        let published = addresses(&links)
            .into_iter()
            .map(|address| address.to_string());
        assert!(published.eq(["192.0.2.100/24", "192.0.2.101/32"]));
    }

    #[test]
    fn a_node_knows_the_addresses_of_the_ports_of_its_bond() {
        let mut links = links(2, 0);
        let (bond, port, mac) = (u32::MAX - 2, u32::MAX - 1, Mac([2, 0, 0, 0, 0, 9]));
        links
            .entry(port)
            .and_modify(|link| (link.master, link.mac) = (Some(bond), mac));
        let mut local = LocalLinks::new(Patterns::default(), [192, 0, 2, 1].into());
        local.update(&links, Duration::ZERO, Instant::now());
        assert!(local.bond_macs.is_empty(), "a bridge rewrites nothing");
        links
            .entry(bond)
            .and_modify(|link| link.kind = LinkKind::Bond);
        local.update(&links, Duration::ZERO, Instant::now());
        assert_eq!(local.bond_macs, [mac].into());
    }
}
