//! Finds the default routes in the main routing table.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ferrolb_core::range::Family;

use super::interfaces::{DefaultRoutes, Links, Patterns, suitable};

/// Sets each link's [`DefaultRoutes`]. A large cluster has thousands of routes, and only the table of IPv4 begins with the
/// default route. So a node with a single link reads no further table once it has found a route.
pub(super) fn update(links: &mut Links, exclude: &Patterns) {
    let mut in_use = links
        .values()
        .filter(|link| suitable(link, exclude).is_ok());
    let has_choice = in_use.nth(1).is_some();
    for link in links.values_mut() {
        link.default_routes = DefaultRoutes::default();
    }
    for (family, file) in [(Family::V4, "route"), (Family::V6, "ipv6_route")] {
        let table = File::open(format!("/proc/thread-self/net/{file}")).map(BufReader::new);
        let lines = table
            .into_iter()
            .flat_map(|table| table.lines().map_while(Result::ok));
        // The kernel lists the best route first.
        let mut found = lines.filter_map(|line| default_route(family, &line));
        let Some((name, router)) = found.next() else {
            continue;
        };
        // The list of IPv6 mixes all routing tables, so its first route may be one for a few sources.
        let is_certain =
            has_choice && (family == Family::V4 || found.all(|(other, _)| other == name));
        for link in links.values_mut().filter(|link| link.name == name) {
            let routes = &mut link.default_routes;
            routes.families.extend(is_certain.then_some(family));
            routes.router = routes
                .router
                .or((!router.is_unspecified()).then_some(router));
        }
        if !has_choice {
            break;
        }
    }
}

/// The link and the router, if the line has a default route.
fn default_route(family: Family, line: &str) -> Option<(String, IpAddr)> {
    let (link, router) = match (family, &Vec::from_iter(line.split_whitespace())[..]) {
        (Family::V4, [link, _, router, _, _, _, _, "00000000", ..]) => {
            let octets = u32::from_str_radix(router, 16).ok()?.to_ne_bytes();
            (*link, Ipv4Addr::from(octets).into())
        }
        (Family::V6, [_, "00", _, _, router, .., link]) => {
            let bits = u128::from_str_radix(router, 16).ok()?;
            (*link, Ipv6Addr::from_bits(bits).into())
        }
        _ => return None,
    };
    (link != "lo").then(|| (link.to_owned(), router))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_router_of_each_family() {
        let router = u32::from_ne_bytes([192, 0, 2, 1]);
        let v4 = format!("eth0\t00000000\t{router:08X}\t0003\t0\t0\t100\t00000000\t0\t0\t0");
        let any = "0".repeat(32);
        let v6 = format!(
            "{any} 00 {any} 00 fe80{:028x} 00000400 00000001 00000000 00000003 eth1",
            1
        );
        let route = |link: &str, ip: &str| Some((link.to_owned(), ip.parse().unwrap()));
        assert_eq!(default_route(Family::V4, &v4), route("eth0", "192.0.2.1"));
        assert_eq!(default_route(Family::V6, &v6), route("eth1", "fe80::1"));
        assert_eq!(default_route(Family::V6, &v6.replace("eth1", "lo")), None);
    }
}
