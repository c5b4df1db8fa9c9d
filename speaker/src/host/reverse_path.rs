//! Finds the links on which the reverse path filter (`rp_filter`) drops the packets of IPv4 clients.
//! It reads only the main routing table, so the result never stops an answer.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::fs::read_to_string;
use std::net::Ipv4Addr;

use ipnet::{IpNet, Ipv4Net};

use super::interfaces::{Filtering, Link, Links, Patterns, suitable};

const OFF: u8 = 0;
const STRICT: u8 = 1;

/// Sets [`Link::reverse_path`] on all links.
pub(super) fn update(links: &mut Links, exclude: &Patterns) {
    let routes = LazyCell::new(|| read_to_string("/proc/thread-self/net/route"));
    let filtering = |link: &Link| {
        let mode = mode("all").max(mode(&link.name));
        // A large cluster has thousands of routes, and an ordinary link needs none of them.
        let shares = |other: &Link| other.index != link.index && subnet(other) == subnet(link);
        let drops = mode != OFF
            && (subnet(link).is_none() || links.values().any(shares))
            && routes
                .as_ref()
                .is_ok_and(|routes| is_filtered(&link.name, subnet(link), mode, routes));
        match mode {
            _ if drops => Filtering::DropsClients,
            STRICT => Filtering::Strict,
            _ => Filtering::Harmless,
        }
    };
    let in_use = links
        .values()
        .filter(|link| suitable(link, exclude).is_ok());
    let found = BTreeMap::from_iter(in_use.map(|link| (link.index, filtering(link))));
    for link in links.values_mut() {
        link.reverse_path = *found.get(&link.index).unwrap_or(&Filtering::Harmless);
    }
}

fn mode(name: &str) -> u8 {
    let text = read_to_string(format!("/proc/sys/net/ipv4/conf/{name}/rp_filter"));
    text.unwrap_or_default().trim().parse().unwrap_or(OFF)
}

fn subnet(link: &Link) -> Option<Ipv4Net> {
    link.addresses.iter().find_map(|address| match address {
        IpNet::V4(address) => Some(address.trunc()),
        IpNet::V6(_) => None,
    })
}

/// On a link without an address, even the loose filter needs a route through that link. The kernel
/// lists the routes to one destination with the best route first.
fn is_filtered(name: &str, subnet: Option<Ipv4Net>, mode: u8, routes: &str) -> bool {
    let mut routes = routes.lines().filter_map(route);
    match subnet {
        None => routes.all(|(link, _)| link != name),
        Some(subnet) => {
            let best = routes.find(|(_, to)| *to == subnet);
            mode == STRICT && best.is_some_and(|(link, _)| link != name)
        }
    }
}

/// The link and the destination in a line of `/proc/net/route`.
fn route(line: &str) -> Option<(&str, Ipv4Net)> {
    let address = |hex| {
        Some(Ipv4Addr::from(
            u32::from_str_radix(hex, 16).ok()?.to_ne_bytes(),
        ))
    };
    let mut fields = line.split_whitespace();
    let link = fields.next()?;
    let to = fields.next()?;
    let mask = fields.nth(5)?;
    Some((
        link,
        Ipv4Net::with_netmask(address(to)?, address(mask)?).ok()?,
    ))
}
