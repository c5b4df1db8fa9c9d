//! Whether any pod of a Service can answer. Pure.

use std::net::IpAddr;

use super::{Eligibility, Endpoint, PodSet, Pods, ServiceView};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach<'a> {
    Answers,
    /// No slice lists a pod, as when the workload is scaled to zero.
    NoPod,
    NoneReady,
    /// All serving pods are on unreachable nodes. This is the first of those nodes in the caller's order.
    OnlyOn(&'a str),
}

impl Eligibility {
    /// The pods that the slices of the address's family list.
    #[must_use]
    pub fn listed_pods(&self, service: &ServiceView, ip: IpAddr) -> Pods {
        let of_slices = self.slices(service, ip).map(|slice| slice.pods);
        of_slices.fold(Pods::default(), Pods::union)
    }

    /// Judges the pods in the address's family. The nodes in `unreachable` do not reply, whatever Kubernetes says.
    #[must_use]
    pub fn reach<'a>(
        &self,
        service: &ServiceView,
        ip: IpAddr,
        unreachable: &[&'a str],
    ) -> Reach<'a> {
        let serving = || self.endpoints(service, ip).map(|endpoint| endpoint.ready());
        let on = |node: &str| Endpoint::new(Some(node), false);
        let is_lost = |endpoint| unreachable.iter().any(|node| on(node) == endpoint);
        if service.is_served_by_cilium() || !serving().all(is_lost) {
            return Reach::Answers;
        }
        let has_pods = self.listed_pods(service, ip).listed != PodSet::Empty;
        match unreachable
            .iter()
            .find(|node| serving().any(|endpoint| endpoint == on(node)))
        {
            Some(node) => Reach::OnlyOn(node),
            None if has_pods => Reach::NoneReady,
            None => Reach::NoPod,
        }
    }
}
