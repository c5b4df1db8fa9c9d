//! The ports and endpoints of Services, as the API server last reported them. Pure.

mod slices;
mod sticky;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Instant;

use ferrolb_cluster::backends::{Backend, Backends, Frontend, Port};
use ferrolb_cluster::sticky_routes::{RouteKind, StickyRoute};
use ferrolb_core::change::Change;
use ferrolb_core::forwarding::ServicePort;
use ferrolb_core::key::ObjectKey;
use ipnet::IpNet;

pub(super) use self::slices::SliceChange;
use self::slices::Slices;
use self::sticky::StickyServices;

/// One Service could be too new for kube-proxy, or belong to another proxy.
const SAMPLES: usize = 3;
/// The most Services of one external address that are probed after a move.
const SHARED_SAMPLES: usize = 8;
/// The number of Services in which we look for samples.
const SAMPLE_SEARCH: usize = 256;

/// A Service with its slices.
#[derive(Debug)]
pub(super) struct Entry<'a> {
    pub(super) service: &'a Frontend,
    pub(super) slices: Vec<&'a Backends>,
}

pub(super) type Entries<'a> = BTreeMap<&'a ObjectKey, Entry<'a>>;

impl Entry<'_> {
    pub(super) fn backends(&self) -> impl Iterator<Item = &Backend> {
        self.slices.iter().flat_map(|slice| &slice.all)
    }
}

/// The Services and all EndpointSlices; each is none before its first list.
#[derive(Debug, Default)]
pub(crate) struct EndpointIndex {
    /// Our Services that have an external address.
    services: Option<BTreeMap<ObjectKey, Frontend>>,
    /// Kept apart, so that thousands of ClusterIP Services do not slow the work on external addresses.
    other_services: BTreeMap<ObjectKey, Frontend>,
    /// Counts the changes of `services`.
    version: u64,
    /// The Services that say whether their pods are a proxy.
    proxy_services: BTreeSet<ObjectKey>,
    slices: Option<Slices>,
    sticky: StickyServices,
    /// Counts the changes of all Services and slices.
    changes: u64,
    /// An address outside of these networks belongs to another load balancer.
    pools: Option<Vec<IpNet>>,
    /// Whether the watches ignore some objects for lack of memory.
    pub(super) lacks_objects: bool,
    /// Since when the watches have failed.
    pub(super) stale_since: Option<Instant>,
    /// The index has every change up to this time.
    pub(super) current_at: Option<Instant>,
}

impl EndpointIndex {
    pub(crate) fn services_changed(&mut self, change: Change<Frontend>) {
        self.changes += 1;
        match change {
            Change::Reset(all) => {
                self.services = Some(BTreeMap::new());
                self.other_services.clear();
                self.proxy_services.clear();
                self.version += 1;
                all.into_iter().for_each(|service| self.insert(service));
            }
            Change::Apply(service) => {
                self.remove(&service.key);
                self.insert(service);
            }
            Change::Delete(key) => self.remove(&key),
        }
    }

    fn insert(&mut self, service: Frontend) {
        if service.is_proxy.is_some() {
            self.proxy_services.insert(service.key.clone());
        }
        if service.ips.is_empty() {
            self.other_services.insert(service.key.clone(), service);
        } else if let Some(services) = &mut self.services {
            services.insert(service.key.clone(), service);
            self.version += 1;
        }
    }

    fn remove(&mut self, key: &ObjectKey) {
        self.other_services.remove(key);
        self.proxy_services.remove(key);
        if let Some(services) = &mut self.services
            && services.remove(key).is_some()
        {
            self.version += 1;
        }
    }

    /// Returns the slices that differ. The first list changes no slice.
    pub(crate) fn slices_changed(&mut self, change: Change<Backends>) -> Vec<SliceChange> {
        self.changes += 1;
        if let Some(slices) = &mut self.slices {
            return slices.apply(change);
        }
        if matches!(change, Change::Reset(_)) {
            self.slices.insert(Slices::default()).apply(change);
        }
        Vec::new()
    }

    pub(crate) fn pools_changed(&mut self, networks: Vec<IpNet>) {
        self.pools = Some(networks);
    }

    pub(crate) fn routes_changed(&mut self, kind: RouteKind, change: Change<StickyRoute>) {
        self.changes += 1;
        self.sticky.apply(kind, change);
    }

    /// Whether a proxy keeps each client of a Service on one pod.
    pub(super) fn is_sticky_behind_proxy(&self, service: &Frontend) -> bool {
        service.is_sticky || self.sticky.contains(&service.key)
    }

    pub(crate) const fn objects_ignored(&mut self, lacks_objects: bool) {
        self.changes += 1;
        self.lacks_objects = lacks_objects;
    }

    pub(super) const fn is_complete(&self) -> bool {
        self.services.is_some() && self.slices.is_some() && self.pools.is_some()
    }

    /// Differs after each change of one of our Services; none before the first list.
    pub(super) fn services_version(&self) -> Option<u64> {
        self.services.as_ref().map(|_| self.version)
    }

    pub(super) fn services(&self) -> impl Iterator<Item = &Frontend> {
        self.services.iter().flat_map(BTreeMap::values)
    }

    pub(super) const fn changes(&self) -> u64 {
        self.changes
    }

    pub(super) fn slice_count(&self) -> usize {
        self.slices.as_ref().map_or(0, |slices| slices.all().len())
    }

    /// Our Services whose external clients can reach the endpoints on other nodes.
    pub(super) fn external_entries(&self) -> Entries<'_> {
        self.entries(|key| {
            self.services
                .as_ref()?
                .get(key)
                .filter(|service| !service.is_local())
        })
    }

    pub(super) fn all_entries(&self) -> Entries<'_> {
        self.entries(|key| self.service(key))
    }

    /// Only these Services and the proxies' Services, at a cost that does not depend on the others.
    pub(super) fn some_entries<'k>(
        &self,
        keys: impl Iterator<Item = &'k ObjectKey>,
    ) -> Entries<'_> {
        let wanted = keys.filter_map(|key| self.service(key));
        let proxies = self
            .proxy_services
            .iter()
            .filter_map(|key| self.service(key));
        let mut entries = Entries::new();
        for service in wanted.chain(proxies) {
            entries.entry(&service.key).or_insert_with(|| Entry {
                service,
                slices: self.slices_of(&service.key),
            });
        }
        entries
    }

    pub(super) fn service(&self, key: &ObjectKey) -> Option<&Frontend> {
        self.other_services
            .get(key)
            .or_else(|| self.services.as_ref()?.get(key))
    }

    /// The slices that list an address.
    pub(super) fn slices_with(&self, ip: IpAddr) -> impl Iterator<Item = &Backends> {
        self.slices
            .iter()
            .flat_map(move |slices| slices.with_address(ip))
    }

    /// What each slice says about an address.
    pub(super) fn endpoints_at(&self, ip: IpAddr) -> impl Iterator<Item = &Backend> {
        let all = self.slices_with(ip).flat_map(|slice| &slice.all);
        all.filter(move |pod| pod.ip == ip)
    }

    fn entries<'a>(&'a self, find: impl Fn(&ObjectKey) -> Option<&'a Frontend>) -> Entries<'a> {
        let mut entries = Entries::new();
        for slice in self.slices.iter().flat_map(Slices::all) {
            if let Some(service) = find(&slice.service) {
                let empty = Entry {
                    service,
                    slices: Vec::new(),
                };
                entries
                    .entry(&service.key)
                    .or_insert(empty)
                    .slices
                    .push(slice);
            }
        }
        entries
    }

    /// The ports of a Service on each of its addresses in our pools.
    pub(super) fn ports<'a>(
        &'a self,
        service: &'a Frontend,
    ) -> impl Iterator<Item = (ServicePort, &'a Port)> {
        let is_ours = |ip: &&IpAddr| self.pools.iter().flatten().any(|net| net.contains(*ip));
        ports_on(service, service.ips.iter().filter(is_ours))
    }

    /// A few ports that kube-proxy must translate for a client on this node. The API server's ClusterIP is
    /// never new or without endpoints, so it tells those cases from a loss of all rules.
    pub(crate) fn samples(&self) -> Vec<ServicePort> {
        let open = self
            .services()
            .filter(|service| service.source_ranges.is_empty());
        let external = open
            .take(SAMPLE_SEARCH)
            .filter_map(|service| self.first_if_ready(service, self.ports(service)));
        let api_server = self
            .other_services
            .get(&ObjectKey::new("default", "kubernetes"));
        let api_server = api_server.and_then(|service| {
            self.first_if_ready(service, ports_on(service, service.cluster_ips.iter()))
        });
        external.take(SAMPLES).chain(api_server).collect()
    }

    /// A port with a ready endpoint on the ClusterIP of each Service of an external address. Unlike the external
    /// address, a ClusterIP has no source ranges.
    pub(super) fn cluster_ports(&self, ip: IpAddr) -> impl Iterator<Item = ServicePort> {
        let services = self.services();
        let services = services.filter(move |service| service.ips.contains(&ip));
        let ports = services.filter_map(move |service| {
            let ips = service.cluster_ips.iter();
            let of_family = ips.filter(|own| own.is_ipv4() == ip.is_ipv4());
            self.first_if_ready(service, ports_on(service, of_family))
        });
        ports.take(SHARED_SAMPLES)
    }

    /// The first of a Service's ports, if that port has a ready endpoint.
    fn first_if_ready<'a>(
        &self,
        service: &Frontend,
        mut ports: impl Iterator<Item = (ServicePort, &'a Port)>,
    ) -> Option<ServicePort> {
        let (sample, port) = ports.next()?;
        let mut all = endpoints(self.slices_of(&service.key).into_iter(), sample, &port.name);
        all.any(|(_, backend)| backend.is_ready).then_some(sample)
    }

    pub(super) fn slices_of(&self, service: &ObjectKey) -> Vec<&Backends> {
        self.slices
            .iter()
            .flat_map(|slices| slices.of_service(service.clone()))
            .collect()
    }
}

/// The endpoints behind one port of a Service. A named target port can have another number in each slice.
pub(super) fn endpoints<'a>(
    slices: impl Iterator<Item = &'a Backends>,
    front: ServicePort,
    port_name: &'a str,
) -> impl Iterator<Item = (SocketAddr, &'a Backend)> {
    let is_target =
        move |target: &&Port| *target.name == *port_name && target.protocol == front.protocol;
    let targets =
        slices.filter_map(move |slice| Some((slice, slice.ports.iter().find(is_target)?)));
    let all = targets.flat_map(|(slice, target)| {
        let backends = slice.all.iter();
        backends.map(|backend| (SocketAddr::new(backend.ip, target.number), backend))
    });
    all.filter(move |(address, _)| address.is_ipv4() == front.address.is_ipv4())
}

/// The ports of a Service on each of these addresses.
pub(super) fn ports_on<'a>(
    service: &'a Frontend,
    ips: impl Iterator<Item = &'a IpAddr>,
) -> impl Iterator<Item = (ServicePort, &'a Port)> {
    ips.flat_map(|ip| service.ports.iter().map(|port| (port.on(*ip), port)))
}
