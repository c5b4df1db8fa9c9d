//! The ports and endpoints of Services, as the API server last reported them. Pure.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use ferrolb_cluster::backends::{Backend, Backends, Frontend, Port};
use ferrolb_core::change::Change;
use ferrolb_core::forwarding::ServicePort;
use ferrolb_core::key::ObjectKey;
use ipnet::IpNet;

/// One Service could be too new for kube-proxy, or belong to another proxy.
const SAMPLES: usize = 3;
/// The number of Services in which we look for samples.
const SAMPLE_SEARCH: usize = 256;

/// The Services and all EndpointSlices; each is none before its first list.
#[derive(Debug, Default)]
pub(crate) struct EndpointIndex {
    services: Option<BTreeMap<ObjectKey, Frontend>>,
    /// Counts the changes of `services`.
    version: u64,
    slices: Option<BTreeMap<ObjectKey, Backends>>,
    /// An address outside of these networks belongs to another load balancer.
    pools: Option<Vec<IpNet>>,
}

impl EndpointIndex {
    pub(crate) fn services_changed(&mut self, change: Change<Frontend>) {
        apply(&mut self.services, change, |service| &service.key);
        self.version += 1;
    }

    pub(crate) fn slices_changed(&mut self, change: Change<Backends>) {
        apply(&mut self.slices, change, |slice| &slice.key);
    }

    pub(crate) fn pools_changed(&mut self, networks: Vec<IpNet>) {
        self.pools = Some(networks);
    }

    pub(super) const fn is_complete(&self) -> bool {
        self.services.is_some() && self.slices.is_some() && self.pools.is_some()
    }

    /// Differs after each change of a Service; none before the first list.
    pub(super) fn services_version(&self) -> Option<u64> {
        self.services.as_ref().map(|_| self.version)
    }

    pub(super) fn services(&self) -> impl Iterator<Item = &Frontend> {
        self.services.iter().flat_map(BTreeMap::values)
    }

    /// The slices of our Services, each with its Service.
    pub(super) fn slices(&self) -> impl Iterator<Item = (&Frontend, &Backends)> {
        let slices = self.slices.iter().flat_map(BTreeMap::values);
        slices.filter_map(|slice| Some((self.services.as_ref()?.get(&slice.service)?, slice)))
    }

    /// The ports of a Service on each of its addresses in our pools.
    pub(super) fn ports<'a>(
        &'a self,
        service: &'a Frontend,
    ) -> impl Iterator<Item = (ServicePort, &'a Port)> {
        let is_ours = |ip: &&IpAddr| self.pools.iter().flatten().any(|net| net.contains(*ip));
        service.ips.iter().filter(is_ours).flat_map(|ip| {
            service.ports.iter().map(|port| {
                let (address, protocol) = (SocketAddr::new(*ip, port.number), port.protocol);
                (ServicePort { address, protocol }, port)
            })
        })
    }

    /// A few ports that kube-proxy must translate for a client on this node.
    pub(crate) fn samples(&self) -> Vec<ServicePort> {
        let open = self
            .services()
            .filter(|service| service.source_ranges.is_empty());
        let samples = open.take(SAMPLE_SEARCH).filter_map(|service| {
            let (sample, port) = self.ports(service).next()?;
            let mut all = endpoints(self.named_after(&service.key), sample, port);
            all.any(|(_, backend)| backend.is_ready).then_some(sample)
        });
        samples.take(SAMPLES).collect()
    }

    /// The slices of a Service whose names begin with its name, as the names from Kubernetes do.
    fn named_after<'a>(&'a self, service: &'a ObjectKey) -> impl Iterator<Item = &'a Backends> {
        let from = self.slices.iter().flat_map(move |all| all.range(service..));
        let named = from.take_while(move |(key, _)| {
            key.namespace == service.namespace && key.name.starts_with(&*service.name)
        });
        let slices = named.map(|(_, slice)| slice);
        slices.filter(move |slice| slice.service == *service)
    }
}

/// The endpoints behind one port of a Service. A named target port can have another number in each slice.
pub(super) fn endpoints<'a>(
    slices: impl Iterator<Item = &'a Backends>,
    front: ServicePort,
    port: &'a Port,
) -> impl Iterator<Item = (SocketAddr, &'a Backend)> {
    let is_target = |target: &&Port| target.name == port.name && target.protocol == port.protocol;
    let targets =
        slices.filter_map(move |slice| Some((slice, slice.ports.iter().find(is_target)?)));
    let all = targets.flat_map(|(slice, target)| {
        let backends = slice.all.iter();
        backends.map(|backend| (SocketAddr::new(backend.ip, target.number), backend))
    });
    all.filter(move |(address, _)| address.is_ipv4() == front.address.is_ipv4())
}

fn apply<V>(
    objects: &mut Option<BTreeMap<ObjectKey, V>>,
    change: Change<V>,
    key: fn(&V) -> &ObjectKey,
) {
    let entry = |object| (key(&object).clone(), object);
    match (change, objects) {
        (Change::Reset(all), objects) => *objects = Some(all.into_iter().map(entry).collect()),
        (Change::Apply(object), Some(objects)) => objects.extend([entry(object)]),
        (Change::Delete(key), Some(objects)) => drop(objects.remove(&key)),
        (_, None) => {}
    }
}
