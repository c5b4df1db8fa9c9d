//! Which Services list an endpoint, and how a slice's change concerns each endpoint. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_cluster::backends::{Backend, Backends, Frontend};
use ferrolb_core::forwarding::ServicePort;
use ferrolb_core::key::ObjectKey;

use crate::forwarding::endpoint_index::SliceChange;

/// A Service's port that leads to an endpoint.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Listing {
    pub(super) service: ObjectKey,
    pub(super) port_name: Box<str>,
    /// Whether Kubernetes itself has listed the endpoint. Any other slice can name any address.
    pub(super) is_selected: bool,
}

/// The listings of each port of one endpoint.
#[derive(Debug, Clone, Default)]
pub(super) struct Listings(pub(super) BTreeMap<ServicePort, BTreeSet<Listing>>);

impl Listings {
    /// Adds the ports of a slice that lists `ip`. Returns the number of new listings.
    pub(super) fn record(
        &mut self,
        service: Option<&Frontend>,
        slice: &Backends,
        ip: IpAddr,
    ) -> usize {
        let new = slice.ports.iter().filter(|port| {
            self.0.entry(port.on(ip)).or_default().insert(Listing {
                service: slice.service.clone(),
                port_name: port.name.clone(),
                is_selected: service.is_some_and(|service| service.selects(slice)),
            })
        });
        new.count()
    }

    pub(super) fn count(&self) -> usize {
        self.0.values().map(BTreeSet::len).sum()
    }

    pub(super) fn is_within(&self, other: &Self) -> bool {
        let mut ports = self.0.iter();
        ports.all(|(port, listings)| other.0.get(port).is_some_and(|all| listings.is_subset(all)))
    }

    /// A Service comes once for each port.
    pub(super) fn services(&self) -> impl Iterator<Item = &ObjectKey> {
        self.0.values().flatten().map(|listing| &listing.service)
    }
}

/// What has happened to an address in one slice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// The address is new in the slice, or a new pod has it in place of a terminating pod.
    Appeared,
    /// The pod was ready, and now terminates.
    Terminates,
    Left,
}

pub(super) fn steps(change: &SliceChange) -> Vec<(Step, &Backends, &Backend)> {
    let [mut before, after] = [&change.before, &change.after].map(|slice| {
        let all = slice.as_deref().into_iter();
        let mut all =
            Vec::from_iter(all.flat_map(|slice| slice.all.iter().map(move |pod| (slice, pod))));
        // A slice can list a terminating pod beside the next pod with its address. The next pod counts.
        all.sort_by_key(|(_, pod)| !pod.is_terminating);
        BTreeMap::from_iter(all.into_iter().map(|(slice, pod)| (pod.ip, (slice, pod))))
    });
    let mut steps = Vec::from_iter(after.into_values().filter_map(|(slice, pod)| {
        let step = match before.remove(&pod.ip) {
            None => Step::Appeared,
            Some((_, former)) if former.is_terminating && !pod.is_terminating => Step::Appeared,
            Some((_, former)) if former.is_ready && !pod.is_ready && pod.is_terminating => {
                Step::Terminates
            }
            Some(_) => return None,
        };
        Some((step, slice, pod))
    }));
    steps.extend(
        before
            .into_values()
            .map(|(slice, pod)| (Step::Left, slice, pod)),
    );
    steps
}
