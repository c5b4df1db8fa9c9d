//! Checks that this node's kube-proxy leads to the present pods of each address that has come here for its pods'
//! sake. kube-proxy can hang, or miss its updates, and still call itself healthy. Pure.
//!
//! Only a probe that ends at no ready pod is evidence. The address then gets a detour, and is given back only if
//! kube-proxy stays behind, because the clients that connect through another node depend on that node for good.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::ServicePort;

use super::endpoint_index::EndpointIndex;

/// A busy kube-proxy has caught up this long after a move. The check lasts at least as long, because the Services of a
/// shared address list a new pod one after another.
pub(super) const PATIENCE: Duration = Duration::from_secs(10);
/// A check ends after this time without evidence. All addresses have had their turn by then.
const MEMORY: Duration = Duration::from_secs(60);
/// The most addresses that are checked, and the most that are probed at once.
const MAX_CHECKS: usize = 256;
const MAX_PROBES: usize = 16;

#[derive(Debug, Clone, Copy)]
enum Check {
    /// We took the address at this time.
    Open(Instant),
    /// The same, and the last probe has gone astray.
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
        ips.flat_map(|ip| index.cluster_ports(*ip)).collect()
    }

    /// `reached` has the address of each probe, with the address at which it ended.
    pub(super) fn observe(
        &mut self,
        reached: &BTreeSet<(IpAddr, IpAddr)>,
        index: &EndpointIndex,
        now: Instant,
    ) {
        self.checks.retain(|ip, check| {
            let (Check::Open(at) | Check::Behind(at) | Check::Failed(at)) = *check;
            let probed = Vec::from_iter(index.cluster_ports(*ip).map(|port| port.address.ip()));
            let mut ends = (reached.iter().filter(|(to, _)| probed.contains(to))).peekable();
            if ends.peek().is_none() {
                return now < at + MEMORY;
            }
            let is_astray = ends.any(|(_, end)| !index.endpoints_at(*end).any(|pod| pod.is_ready));
            let is_early = now < at + PATIENCE;
            *check = match check {
                Check::Failed(_) if is_astray => Check::Failed(now),
                Check::Behind(_) if is_astray && !is_early => Check::Failed(now),
                _ if is_astray => Check::Behind(at),
                Check::Open(_) | Check::Behind(_) if is_early => Check::Open(at),
                _ => return false,
            };
            true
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
