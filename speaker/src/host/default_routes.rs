//! Finds the links that have a default route in the main routing table.

use std::fs::read_to_string;

use ferrolb_core::range::Family;

use super::interfaces::{Links, Patterns, suitable};

/// Sets [`Link::default_routes`](super::interfaces::Link::default_routes). A large cluster has thousands of routes, so
/// a node with a single link does not read them.
pub(super) fn update(links: &mut Links, exclude: &Patterns) {
    let mut in_use = links
        .values()
        .filter(|link| suitable(link, exclude).is_ok());
    let has_choice = in_use.nth(1).is_some();
    let tables = [(Family::V4, "route"), (Family::V6, "ipv6_route")].map(|(family, file)| {
        let table = has_choice.then(|| read_to_string(format!("/proc/thread-self/net/{file}")));
        (family, table.and_then(Result::ok).unwrap_or_default())
    });
    let best = tables
        .each_ref()
        .map(|(family, table)| (*family, best_link(*family, table)));
    for link in links.values_mut() {
        let own = best.iter().filter(|(_, name)| *name == Some(&link.name));
        link.default_routes = own.map(|(family, _)| *family).collect();
    }
}

/// The kernel lists the best route first.
fn best_link(family: Family, table: &str) -> Option<&str> {
    table.lines().find_map(
        |line| match (family, &Vec::from_iter(line.split_whitespace())[..]) {
            (Family::V4, [link, _, _, _, _, _, _, "00000000", ..])
            | (Family::V6, [_, "00", .., link])
                if *link != "lo" =>
            {
                Some(*link)
            }
            _ => None,
        },
    )
}
