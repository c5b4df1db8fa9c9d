//! Whether any pod of a Service can answer. Pure.

use std::net::IpAddr;

use super::{Eligibility, Endpoint, PodSet, ServiceView};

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
        let has_pods = self
            .slices(service, ip)
            .any(|slice| slice.pods.listed != PodSet::Empty);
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
