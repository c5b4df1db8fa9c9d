//! Checks that this node's kube-proxy leads to the present pods of each address that has come here for its pods'
//! sake. kube-proxy can hang, or miss its updates, and still call itself healthy. Pure.
//!
//! Only a probe that ends at no ready pod is evidence. The address then gets a detour, and is given back only if
//! kube-proxy stays behind, because the clients that connect through another node depend on that node for good.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Detour, ServicePort};

use super::endpoint_index::EndpointIndex;

/// A working kube-proxy has caught up this long after a move.
const PATIENCE: Duration = Duration::from_secs(2);
/// A busy kube-proxy gets this long if detours serve all ports of the address meanwhile.
const PATIENCE_WITH_DETOURS: Duration = Duration::from_secs(10);
/// A check ends after this time without evidence. All addresses have had their turn by then.
const MEMORY: Duration = Duration::from_secs(60);
/// The most addresses that are checked, and the most that are probed at once.
const MAX_CHECKS: usize = 256;
const MAX_PROBES: usize = 16;

#[derive(Debug, Clone, Copy)]
enum Check {
    /// We took the address at this time.
    Open(Instant),
    /// The same, and a probe has gone astray since.
    Behind(Instant),
    /// A probe last went astray at this time.
    Failed(Instant),
}

#[derive(Debug, Default)]
pub(crate) struct ProxyLag {
    checks: BTreeMap<IpAddr, Check>,
    /// The addresses take turns, and the next turn begins at this place.
    turn: usize,
}

impl ProxyLag {
    pub(crate) fn taken(&mut self, ip: IpAddr, now: Instant) {
        if self.checks.len() < MAX_CHECKS {
            self.checks.insert(ip, Check::Open(now));
        }
    }

    /// The ports to probe.
    pub(super) fn samples(&self, index: &EndpointIndex) -> Vec<ServicePort> {
        let ips = self
            .checks
            .keys()
            .cycle()
            .skip(self.turn)
            .take(MAX_PROBES.min(self.checks.len()));
        ips.filter_map(|ip| index.cluster_port(*ip)).collect()
    }

    /// `reached` has the address of each probe, with the address at which it ended.
    pub(super) fn observe(
        &mut self,
        reached: &BTreeSet<(IpAddr, IpAddr)>,
        index: &EndpointIndex,
        detours: &[Detour],
        now: Instant,
    ) {
        self.checks.retain(|ip, check| {
            let (Check::Open(at) | Check::Behind(at) | Check::Failed(at)) = *check;
            let probed = index.cluster_port(*ip).map(|port| port.address.ip());
            let Some((_, end)) = reached.iter().find(|(to, _)| Some(*to) == probed) else {
                return now < at + MEMORY;
            };
            *check = match check {
                Check::Open(_) => Check::Behind(at),
                Check::Behind(_) if now < at + patience(*ip, index, detours) => Check::Behind(at),
                Check::Behind(_) | Check::Failed(_) => Check::Failed(now),
            };
            !index.endpoints_at(*end).any(|pod| pod.is_ready)
        });
        if !reached.is_empty() {
            self.turn = (self.turn + MAX_PROBES)
                .checked_rem(self.checks.len())
                .unwrap_or(0);
        }
    }

    /// The addresses that need a detour.
    pub(super) fn behind(&self) -> BTreeSet<IpAddr> {
        let checks = self.checks.iter();
        let behind = checks.filter(|(_, check)| !matches!(check, Check::Open(_)));
        behind.map(|(ip, _)| *ip).collect()
    }

    /// The addresses that this node should leave to other nodes.
    pub(crate) fn failed(&self) -> BTreeSet<IpAddr> {
        let checks = self.checks.iter();
        let failed = checks.filter(|(_, check)| matches!(check, Check::Failed(_)));
        failed.map(|(ip, _)| *ip).collect()
    }
}

fn patience(ip: IpAddr, index: &EndpointIndex, detours: &[Detour]) -> Duration {
    let services = index.services().filter(|service| service.ips.contains(&ip));
    let mut ports = services.flat_map(|service| index.ports(service));
    if ports.all(|(port, _)| detours.iter().any(|detour| detour.port == port)) {
        PATIENCE_WITH_DETOURS
    } else {
        PATIENCE
    }
}
