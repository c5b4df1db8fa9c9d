//! Reads the gateways of a pool. Pure.

use std::net::IpAddr;

use crate::config::Pool;
use crate::config::fault::Findings;
use crate::config::node::Node;
use crate::range::{self, Family};
use crate::special_use::{SpecialUse, special_use};

/// The most ranges of all pools with a gateway. Each range is a rule that every outgoing packet meets.
const MAX_RANGES: usize = 256;

/// Each gateway with its path and the number of its pool.
pub(super) type Locations = Vec<(String, usize, IpAddr)>;

pub(super) fn read(
    node: &Node<'_>,
    pool: usize,
    locations: &mut Locations,
    found: &mut Findings,
) -> Vec<IpAddr> {
    let mut gateways = Vec::new();
    for item in node.items_or_text(found).into_iter().flatten() {
        let words = item.text(found).unwrap_or_default().split([',', ' ', '\n']);
        for word in words.filter(|word| !word.is_empty()) {
            match gateway(word, &gateways) {
                Ok(gateway) => {
                    locations.push((item.path.clone(), pool, gateway));
                    gateways.push(gateway);
                }
                Err(problem) => found.fault(&item.path, problem),
            }
        }
    }
    gateways
}

fn gateway(text: &str, earlier: &[IpAddr]) -> Result<IpAddr, String> {
    let gateway = range::address(text)
        .map_err(|error| format!("{error}; write the router's address alone, as in 10.0.20.1"))?;
    let family = Family::of(gateway);
    if let Some(first) = earlier.iter().find(|other| Family::of(**other) == family) {
        return Err(format!(
            "{gateway} is a second {family} gateway, beside {first}; name one for each family"
        ));
    }
    match special_use(gateway) {
        None | Some(SpecialUse::LinkLocal | SpecialUse::SubnetRouter) => Ok(gateway),
        Some(what) => Err(format!(
            "{gateway} is {what}; name the router's address on the pool's network"
        )),
    }
}

/// Compares the gateways with the pools. An accepted configuration is exempt, because the controller adds the
/// remains of deleted pools to it.
pub(super) fn finish(locations: &Locations, pools: &[Pool], found: &mut Findings) {
    if found.of_newer_version {
        return;
    }
    let with_gateway = pools.iter().filter(|pool| !pool.gateways.is_empty());
    let count: usize = with_gateway.map(|pool| pool.ranges.len()).sum();
    if let Some((path, ..)) = locations.last().filter(|_| count > MAX_RANGES) {
        let problem = format!(
            "the pools with gateways have {count} ranges, and the limit is {MAX_RANGES}; merge adjacent ranges"
        );
        return found.fault(path, problem);
    }
    for (path, pool, gateway) in locations {
        let family = Family::of(*gateway);
        let ranges = &pools[*pool].ranges;
        // A pool without ranges has a fault of its own.
        if !ranges.is_empty() && ranges.iter().all(|range| range.family() != family) {
            let problem = format!(
                "{gateway} is an {family} gateway, but the pool has no {family} address; name a gateway of the pool's family"
            );
            found.fault(path, problem);
        }
        let has = |pool: &&Pool| pool.ranges.iter().any(|range| range.contains(*gateway));
        if let Some(pool) = pools.iter().find(has) {
            let problem = format!(
                "{gateway} is inside pool {:?}, so a Service could get the router's address; leave it out of the pool's addresses",
                pool.name
            );
            found.fault(path, problem);
        }
    }
}
