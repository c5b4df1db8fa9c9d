//! The controller's `/state`: the pools, the Services with addresses, and the waiting Services with
//! their reasons. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_api::views::{
    AddressState, ControllerState, PoolState, QuarantinedAddress, RefusedService,
};

use super::Reconciler;
use super::services::Services;
use crate::allocator::Allocator;

impl Reconciler {
    /// A view of its state now. An excerpt about `only` some addresses lists no refused Services.
    #[must_use]
    pub fn state(&self, only: Option<&BTreeSet<IpAddr>>) -> ControllerState {
        let quarantined = self.quarantine.iter().filter_map(|(ip, until)| {
            Some(QuarantinedAddress {
                ip,
                pool: pool_name(&self.allocator, ip),
                foreign_mac: self.allocator.foreign_host(ip)?.mac.to_string(),
                seconds_left: until.saturating_sub(self.now).as_secs(),
            })
        });
        ControllerState {
            active: self.role.is_active(),
            pools: pools(&self.allocator),
            addresses: addresses(&self.allocator, only),
            quarantined: quarantined.collect(),
            refused: only.map_or_else(|| refused(&self.services), |_| Vec::new()),
            silent_nodes: Vec::new(),
        }
    }
}

fn pool_name(allocator: &Allocator, ip: IpAddr) -> Option<String> {
    let index = allocator.pool_of(ip)?;
    Some(allocator.pool(index).name.clone())
}

fn pools(allocator: &Allocator) -> Vec<PoolState> {
    let pools = allocator.usage().map(|(pool, usage)| PoolState {
        name: pool.to_owned(),
        family: usage.family.to_string(),
        total: usage.total.to_string(),
        used: usage.used.to_string(),
        withheld: usage.withheld.to_string(),
        free: usage.free().to_string(),
    });
    pools.collect()
}

fn addresses(allocator: &Allocator, only: Option<&BTreeSet<IpAddr>>) -> Vec<AddressState> {
    let assignees = allocator
        .assignees()
        .filter(|(ip, _)| only.is_none_or(|ips| ips.contains(ip)));
    let addresses = assignees.map(|(ip, keys)| AddressState {
        ip,
        pool: pool_name(allocator, ip),
        services: keys.map(ToString::to_string).collect(),
    });
    addresses.collect()
}

fn refused(services: &Services) -> Vec<RefusedService> {
    let refused = services.iter().filter_map(|entry| {
        let refusal = entry.refusal()?;
        Some(RefusedService {
            service: entry.view.key.to_string(),
            reason: refusal.reason().as_str().to_owned(),
            message: refusal.to_string(),
        })
    });
    refused.collect()
}
