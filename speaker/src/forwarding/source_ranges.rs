//! The source ranges that the forwarder applies: to ping, and to some ports. In iptables mode, kube-proxy admits every
//! client to an address that is also in `externalIPs`. Pure.

use ferrolb_core::forwarding::pool_rules::Restricted;

use super::endpoint_index::{EndpointIndex, ports_on};
use super::ping::Ping;

#[derive(Debug, Default)]
pub(crate) struct SourceRanges {
    pub(super) ping: Ping,
    /// None before the first list of Services.
    pub(crate) restricted: Option<Restricted>,
    version: Option<u64>,
}

impl SourceRanges {
    pub(crate) fn update(&mut self, index: &EndpointIndex) {
        let version = index.services_version();
        if std::mem::replace(&mut self.version, version) == version {
            return;
        }
        let services = index.services().filter(|service| service.has_external_ips);
        let restricted = services.flat_map(|service| {
            let ports = ports_on(service, service.ips.iter());
            ports.filter_map(|(port, _)| Some((port, service.clients_of(port.address.ip())?)))
        });
        self.restricted = Some(restricted.collect());
    }
}
