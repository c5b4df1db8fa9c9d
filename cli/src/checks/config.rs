//! Whether the configuration is in force, and whether the pools have room.

use std::collections::BTreeSet;

use ferrolb_api::views::{PoolState, QuarantinedAddress};
use ferrolb_core::config::{Bgp, Config, Faults, Loaded, Pool};
use ferrolb_core::range::Family;
use ipnet::IpNet;

use super::outcome::Outcome;
use crate::book;
use crate::model::manifest::{name, namespace};
use crate::model::{Accepted, Snapshot};
use crate::report::cell::{age, names, plural};
use crate::report::finding::Finding;
use crate::report::finding::Level::{Problem, Warning};

pub(crate) fn configuration(snapshot: &Snapshot) -> Option<Outcome> {
    snapshot
        .accepted
        .as_ref()
        .and(snapshot.install.workloads.as_ref())?;
    let sources = snapshot.sources.as_ref()?;
    let read = &snapshot.install.config_namespace();
    let loaded = sources.load(&sources.map, read);
    let mut findings = of_reader(&loaded);
    let mut summary = match (snapshot.config(), &loaded) {
        (Some(_), Err(_)) => "rejected; the last valid configuration stays in force".to_owned(),
        (None, Err(_)) => "rejected".to_owned(),
        (Some(config), Ok(loaded)) => {
            findings.extend(off_link(snapshot, config));
            findings.extend(lost_bgp_objects(&config.bgp, &loaded.config.bgp));
            let has_users_pool = config.pools.iter().any(|pool| !pool.is_for_api_address());
            if sources.map.is_null() && !sources.has_pool_in(read) && has_users_pool {
                let message = "The ConfigMap and all IPAddressPools were deleted. The last configuration stays in force.";
                findings.push(
                    Warning
                        .finding("ConfigMissing", "configuration", message)
                        .see(book::CONFIG),
                );
            }
            format!("in force, {}", plural(config.pools.len(), "pool"))
        }
        (None, Ok(_)) => {
            let finding = Problem.finding(
                "NoConfiguration",
                "configuration",
                "No configuration is in force.",
            );
            findings.push(finding.next(format!("Create an IPAddressPool in namespace {read}, and check that a controller runs.")).see(book::CONFIG));
            "none".to_owned()
        }
    };
    let ignored: Vec<_> = sources
        .objects
        .iter()
        .filter(|(_, object)| namespace(object) != read)
        .collect();
    if !ignored.is_empty() {
        summary += &format!(", {} ignored", plural(ignored.len(), "object"));
    }
    findings.extend(ignored.into_iter().map(|(kind, object)| {
        let subject = format!("{kind} {}/{}", namespace(object), name(object));
        ignored_namespace(&subject, read, namespace(object))
    }));
    Some(Outcome::new(summary, findings))
}

/// Warns of ranges that are announced on layer 2, although no client on a node's network would ask for them.
pub(crate) fn off_link(snapshot: &Snapshot, config: &Config) -> Vec<Finding> {
    let networks = snapshot
        .networks
        .iter()
        .flat_map(|nodes| nodes.values().flatten());
    let networks = BTreeSet::from_iter(networks.map(subnet));
    // A gateway, an interface or a route shows that the user knows about the other network.
    let is_plain = |pool: &&Pool| {
        let mut ads = config
            .l2_advertisements
            .iter()
            .filter(|ad| ad.pools.selects(pool))
            .peekable();
        let is_routed = config
            .bgp
            .advertisements
            .iter()
            .any(|ad| ad.pools.selects(pool));
        ads.peek().is_some()
            && ads.all(|ad| ad.interfaces.is_empty())
            && pool.gateways.is_empty()
            && !is_routed
    };
    let pools = config.pools.iter().filter(is_plain);
    let ranges = pools.flat_map(|pool| pool.ranges.iter().map(move |range| (pool, range)));
    let findings = ranges.filter_map(|(pool, range)| {
        let own = Vec::from_iter(networks.iter().filter(|net| Family::of(net.addr()) == range.family()));
        let overlaps = |net: &&IpNet| net.network() <= range.last() && range.first() <= net.broadcast();
        (!own.is_empty() && !own.iter().any(overlaps)).then(|| {
            let message = format!("{range} is in none of the nodes' networks ({}), so clients there need a route to reach it.", names(own));
            let step = "Choose addresses of the nodes' LAN. For another network, name its interface in the advertisement.";
            Warning.finding("PoolOffLink", &format!("pool {}", pool.name), message).next(step).see(book::UNREACHABLE)
        })
    });
    findings.collect()
}

/// An address from DHCPv6, or of a cloud's machine, has a host prefix. Its subnet probably has the usual size.
fn subnet(address: &IpNet) -> IpNet {
    let usual = if address.addr().is_ipv4() { 24 } else { 64 };
    let widened = IpNet::new(address.addr(), usual).ok();
    widened
        .filter(|_| address.prefix_len() == address.max_prefix_len())
        .unwrap_or(*address)
        .trunc()
}

fn lost_bgp_objects(in_force: &Bgp, sources: &Bgp) -> Option<Finding> {
    let is_lost = sources.peers.len() < in_force.peers.len()
        || sources.advertisements.len() < in_force.advertisements.len();
    is_lost.then(|| {
        let message = "BGP peers or advertisements that are in force no longer exist. If their CRD was deleted, no other change takes effect.";
        let finding = Warning.finding("ConfigMissing", "configuration", message);
        finding.next("Create the objects again.").see(book::MIGRATE)
    })
}

pub(crate) fn ignored_namespace(subject: &str, read: &str, found: &str) -> Finding {
    Warning
        .finding(
            "IgnoredNamespace",
            subject,
            format!("The controller reads only namespace {read}."),
        )
        .next(format!(
            "Move the object there, or start the controller with --metallb-namespace={found}."
        ))
        .see(book::CONFIG)
}

/// The errors or the warnings of the configuration's reader.
pub(crate) fn of_reader(loaded: &Result<Loaded, Faults>) -> Vec<Finding> {
    let (level, reason, faults): (_, _, Vec<_>) = match loaded {
        Ok(loaded) => (Warning, "ConfigWarning", loaded.warnings.iter().collect()),
        Err(faults) => (Problem, "ConfigInvalid", faults.iter().collect()),
    };
    faults
        .into_iter()
        .map(|fault| {
            level
                .finding(reason, "configuration", fault.to_string())
                .see(book::CONFIG)
        })
        .collect()
}

pub(crate) fn pools(snapshot: &Snapshot) -> Option<Outcome> {
    if let Some(Accepted::Absent) = snapshot.accepted {
        return Some(Outcome::new("none", []));
    }
    let state = snapshot.controller.as_ref()?;
    let usage = state.pools.iter().map(|pool| {
        format!(
            "{} {}/{} {}",
            pool.name,
            pool.used,
            amount(&pool.total),
            pool.family
        )
    });
    // Users fill a pool on purpose if its addresses are assigned only on request.
    let is_automatic = |name: &str| {
        snapshot.config().is_none_or(|config| {
            config
                .pools
                .iter()
                .any(|pool| pool.name == name && pool.auto_assign)
        })
    };
    let full = state
        .pools
        .iter()
        .filter(|pool| pool.free == "0" && is_automatic(&pool.name));
    Some(Outcome::new(
        names(usage),
        full.map(exhausted).chain(
            state
                .quarantined
                .iter()
                .filter(|address| address.pool.is_some())
                .map(conflict),
        ),
    ))
}

/// A number of addresses; the size of an IPv6 pool is rounded.
pub(crate) fn amount(digits: &str) -> String {
    let large = digits.parse::<f64>().ok().filter(|count| *count >= 1e9);
    large.map_or_else(|| digits.to_owned(), |count| format!("{count:.1e}"))
}

fn exhausted(pool: &PoolState) -> Finding {
    Warning
        .finding(
            "PoolExhausted",
            &format!("pool {}", pool.name),
            format!("No {} address is free.", pool.family),
        )
        .next("Add addresses to the pool.")
        .see(book::PENDING)
}

fn conflict(address: &QuarantinedAddress) -> Finding {
    let message = format!(
        "Another host ({}) uses this address, so FerroLB skips the address for the next {}.",
        address.foreign_mac,
        age(address.seconds_left)
    );
    Warning
        .finding("AddressConflict", &address.ip.to_string(), message)
        .next("Check that the pool does not overlap the DHCP range.")
        .see(book::CONFLICT)
}

#[cfg(test)]
mod tests {
    use super::{Config, Snapshot, off_link};

    #[test]
    fn only_a_plain_layer_2_range_outside_the_nodes_networks_gets_a_warning() {
        let networks = ["10.0.0.5/24", "fd00::5/128"].map(|net| net.parse().unwrap());
        let snapshot = Snapshot {
            networks: Some([("n".to_owned(), networks.into())].into()),
            ..Snapshot::default()
        };
        for (text, warnings) in [
            (
                "pools: [{name: p, addresses: [10.0.0.240/28, 'fd00::f0/124']}]",
                0,
            ),
            (
                "pools: [{name: p, addresses: [10.0.1.240/28, 'fd01::f0/124']}]",
                2,
            ),
            (
                "pools: [{name: p, addresses: [10.0.1.240/28], gateways: [10.0.0.1]}]",
                0,
            ),
            (
                "pools: [{name: p, addresses: [10.0.1.240/28]}]\nl2Advertisements: [{name: a, interfaces: [eth1]}]",
                0,
            ),
        ] {
            assert_eq!(
                off_link(&snapshot, &Config::from_yaml(text).unwrap()).len(),
                warnings,
                "{text}"
            );
        }
    }
}
