//! Plans the detours of Services' ports within the limit of rules. Pure.

use std::collections::BTreeSet;

use ferrolb_cluster::backends::{Backend, Port};
use ferrolb_core::forwarding::{Detour, ServicePort};
use ferrolb_core::key::ObjectKey;

use super::affected::Affected;
use super::outage::Outage;
use crate::forwarding::endpoint_index::{EndpointIndex, Entry, endpoints, ports_on};

pub(super) struct Planner<'a> {
    pub(super) outage: &'a Outage,
    pub(super) affected: &'a Affected,
    /// The number of rules that may still be used.
    pub(super) room: usize,
    /// The Services that need a detour, but do not fit.
    pub(super) over_limit: &'a mut BTreeSet<ObjectKey>,
}

impl Planner<'_> {
    pub(super) fn external(&mut self, entry: &Entry<'_>, index: &EndpointIndex) -> Vec<Detour> {
        let service = entry.service;
        let ranges = service.ips.len() * service.source_ranges.len();
        let mut detours = self.of_ports(entry, index.ports(service), ranges);
        for detour in &mut detours {
            detour.source_ranges = service.clients_of(detour.port.address.ip());
        }
        detours
    }

    /// kube-proxy sends a pod to the endpoints on all nodes, even at the external address of a `Local` Service.
    pub(super) fn for_pods(&mut self, entry: &Entry<'_>, index: &EndpointIndex) -> Vec<Detour> {
        let service = entry.service;
        let mut detours = Vec::new();
        if !service.cluster_ips.is_empty() {
            detours = self.of_ports(entry, ports_on(service, service.cluster_ips.iter()), 0);
        }
        if service.is_local() {
            detours.extend(self.external(entry, index));
        }
        detours
    }

    pub(super) fn needs_detour(&self, entry: &Entry<'_>) -> bool {
        !self.outage.is_majority()
            && entry.service.avoids_silent_nodes()
            && self.affected.has_service(&entry.service.key)
    }

    /// Takes room for these rules of a Service, if there is enough.
    pub(super) fn reserve(&mut self, key: &ObjectKey, rules: usize) -> bool {
        let fits = rules <= self.room;
        if fits {
            self.room -= rules;
        } else {
            self.over_limit.insert(key.clone());
        }
        fits
    }

    fn of_ports<'a>(
        &mut self,
        entry: &Entry<'_>,
        ports: impl Iterator<Item = (ServicePort, &'a Port)>,
        source_ranges: usize,
    ) -> Vec<Detour> {
        let rules = entry.service.ports.len() * (entry.backends().count() + source_ranges);
        if !self.needs_detour(entry) || !self.reserve(&entry.service.key, rules) {
            return Vec::new();
        }
        let detours = ports.filter_map(|(front, port)| detour(entry, front, port, self.outage));
        detours.collect()
    }
}

/// The detour of a Service's port for any client; none if the port has no live endpoint.
pub(super) fn detour(
    entry: &Entry<'_>,
    front: ServicePort,
    port: &Port,
    outage: &Outage,
) -> Option<Detour> {
    let select = |wanted: fn(&Outage, &Backend) -> bool| -> BTreeSet<_> {
        let slices = entry
            .slices
            .iter()
            .copied()
            .filter(|slice| !slice.is_headless);
        endpoints(slices, front, &port.name)
            .filter(|(_, backend)| wanted(outage, backend))
            .map(|(address, _)| address)
            .collect()
    };
    let live = select(Outage::is_live);
    (!live.is_empty()).then(|| Detour {
        port: front,
        by: entry.service.by,
        source_ranges: None,
        is_local: false,
        lost: select(Outage::is_lost).difference(&live).copied().collect(),
        live: live.into_iter().collect(),
    })
}
