//! Keeps routes away from addresses that have another use on the node's subnets. A host route would
//! take that host's traffic from the router. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_api::bgp_status::BgpWarning;
use ferrolb_core::bgp::Obstacle;
use ferrolb_core::config::{Config, Pool};
use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::mac::Mac;
use ferrolb_core::special_use::{broadcasts, special_use};
use ipnet::IpNet;

/// Limits the ARP requests, and the entries that probes add to the kernel's neighbour cache.
const MOST_PROBES: usize = 32;

/// An entry of the kernel's neighbour cache, unless its resolution has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Resolution {
    Pending,
    Reachable(Mac),
}

/// Whether another host has an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProbeState {
    Queued,
    Sent,
    Answered(Mac),
    Unanswered,
}

/// The node's subnets, and the probes of the unproven addresses in them.
#[derive(Debug, Default)]
pub(crate) struct Lan {
    pub(super) subnets: BTreeSet<IpNet>,
    pub(crate) ignored_macs: BTreeSet<Mac>,
    probes: BTreeMap<IpAddr, ProbeState>,
}

impl Lan {
    fn subnet_of(&self, ip: IpAddr) -> Option<IpNet> {
        self.subnets
            .iter()
            .copied()
            .find(|subnet| subnet.contains(&ip))
    }

    /// Starts or ends the probe of an address.
    pub(super) fn track(&mut self, ip: IpAddr, is_unproven: bool) {
        if is_unproven && self.subnet_of(ip).is_some() && self.refusal(ip).is_none() {
            self.probes.entry(ip).or_insert(ProbeState::Queued);
        } else {
            self.probes.remove(&ip);
        }
    }

    /// Why the node must not export a route to an address.
    pub(super) fn obstacle(&self, ip: IpAddr) -> Option<Obstacle> {
        match self.probes.get(&ip) {
            None => self.refusal(ip).map(Obstacle::from),
            Some(ProbeState::Queued | ProbeState::Sent) => Some(Obstacle::Probing),
            Some(&ProbeState::Answered(mac)) => Some(Obstacle::Conflict { mac }),
            Some(ProbeState::Unanswered) => None,
        }
    }

    /// Outside of the node's subnets, the first and the last address of a prefix are ordinary addresses.
    fn refusal(&self, ip: IpAddr) -> Option<Ineligible> {
        let network = self.subnet_of(ip)?;
        let is_broadcast = broadcasts(network).is_some_and(|ends| ends.contains(&ip));
        let special = special_use(ip).map(|what| Ineligible::Special { what });
        special.or(is_broadcast.then_some(Ineligible::Broadcast { network }))
    }

    pub(crate) fn is_probing(&self) -> bool {
        self.probes
            .values()
            .any(|probe| *probe != ProbeState::Unanswered)
    }

    /// Reads the results from the neighbour cache. Returns the addresses to solicit, and the addresses
    /// with a new result. A host that has answered is solicited until it is gone.
    pub(super) fn advance(
        &mut self,
        cache: &BTreeMap<IpAddr, Resolution>,
    ) -> (Vec<IpAddr>, Vec<IpAddr>) {
        let sent = self
            .probes
            .values()
            .filter(|probe| **probe == ProbeState::Sent);
        let mut free = MOST_PROBES.saturating_sub(sent.count());
        let mut solicit = Vec::new();
        let mut changed = Vec::new();
        for (ip, probe) in &mut self.probes {
            let next = match (*probe, cache.get(ip)) {
                (ProbeState::Queued, _) if free > 0 => {
                    free -= 1;
                    ProbeState::Sent
                }
                (ProbeState::Queued | ProbeState::Unanswered, _)
                | (_, Some(Resolution::Pending)) => *probe,
                (_, Some(Resolution::Reachable(mac))) if !self.ignored_macs.contains(mac) => {
                    ProbeState::Answered(*mac)
                }
                _ => ProbeState::Unanswered,
            };
            solicit
                .extend(matches!(next, ProbeState::Sent | ProbeState::Answered(_)).then_some(*ip));
            changed.extend((std::mem::replace(probe, next) != next).then_some(*ip));
        }
        (solicit, changed)
    }

    /// A warning for each pool that overlaps a subnet and has only BGP advertisements.
    pub(crate) fn warnings<'a>(&'a self, config: &'a Config) -> impl Iterator<Item = BgpWarning> {
        let is_only_routed = |pool: &&Pool| {
            config
                .bgp
                .advertisements
                .iter()
                .any(|routed| routed.pools.selects(pool))
                && !config
                    .l2_advertisements
                    .iter()
                    .any(|on_lan| on_lan.pools.selects(pool))
        };
        config
            .pools
            .iter()
            .filter(is_only_routed)
            .filter_map(|pool| {
                let overlaps = |subnet: &&IpNet| {
                    let mut ranges = pool.ranges.iter();
                    ranges.any(|range| {
                        range.first() <= subnet.broadcast() && subnet.network() <= range.last()
                    })
                };
                Some(BgpWarning::PoolInSubnet {
                    pool: pool.name.clone(),
                    subnet: *self.subnets.iter().find(overlaps)?,
                })
            })
    }
}
