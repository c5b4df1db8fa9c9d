//! Decides who may ping each address: a client that kube-proxy admits to a Service there. Pure.

use ferrolb_core::forwarding::PingSources;

use super::endpoint_index::EndpointIndex;

/// What the forwarder knows about ping.
#[derive(Debug, Default)]
pub(crate) struct Ping {
    /// The last sources, with the version of the Services from which they came.
    sent: Option<(u64, PingSources)>,
}

impl Ping {
    /// The sources, if they have changed since the last call or if the forwarder `needs_all`.
    pub(crate) fn take(
        &mut self,
        endpoint_index: &EndpointIndex,
        needs_all: bool,
    ) -> Option<PingSources> {
        let version = endpoint_index.services_version()?;
        let known = self.sent.take().filter(|_| !needs_all);
        if known.as_ref().is_some_and(|(sent, _)| *sent == version) {
            self.sent = known;
            return None;
        }
        let sources = sources(endpoint_index);
        self.sent = Some((version, sources.clone()));
        known
            .is_none_or(|(_, sent)| sent != sources)
            .then_some(sources)
    }
}

/// An address is open if one of the Services that share it is open.
fn sources(endpoint_index: &EndpointIndex) -> PingSources {
    let addresses = || {
        let services = endpoint_index.services();
        services.flat_map(|service| service.ips.iter().map(|ip| (*ip, service.clients_of(*ip))))
    };
    let mut sources = PingSources::new();
    for (ip, ranges) in addresses().filter_map(|(ip, ranges)| Some((ip, ranges?))) {
        sources.entry(ip).or_default().extend(ranges);
    }
    for (open, _) in addresses().filter(|(_, ranges)| ranges.is_none()) {
        sources.remove(&open);
    }
    sources
}

#[cfg(test)]
mod tests {
    use ferrolb_cluster::backends::Frontend;
    use ferrolb_core::change::Change;
    use ferrolb_core::class::Installation;
    use serde_json::json;

    use super::*;

    fn service(name: &str, ranges: &[&str]) -> Frontend {
        let object = json!({
            "metadata": {"name": name, "namespace": "demo"},
            "spec": {"type": "LoadBalancer", "loadBalancerSourceRanges": ranges},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}, {"ip": "2001:db8::1"}]}},
        });
        Frontend::read(
            &serde_json::from_value(object).unwrap(),
            &Installation::default(),
        )
        .unwrap()
    }

    #[test]
    fn an_address_admits_the_clients_of_all_its_services_and_only_changes_are_sent() {
        let (mut endpoint_index, mut ping) = (EndpointIndex::default(), Ping::default());
        assert_eq!(ping.take(&endpoint_index, true), None);
        let office = service("office", &["10.1.0.0/16"]);
        for (change, expected) in [
            (
                Change::Reset(vec![office.clone()]),
                "Some({192.0.2.1: [10.1.0.0/16]})",
            ),
            (Change::Apply(office), "None"),
            (
                Change::Apply(service("vpn", &["10.2.0.0/16"])),
                "Some({192.0.2.1: [10.1.0.0/16, 10.2.0.0/16]})",
            ),
            (Change::Apply(service("public", &[])), "Some({})"),
        ] {
            endpoint_index.services_changed(change);
            assert_eq!(format!("{:?}", ping.take(&endpoint_index, false)), expected);
        }
        assert_eq!(ping.take(&endpoint_index, true), Some(PingSources::new()));
    }
}
