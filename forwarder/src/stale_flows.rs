//! Decides which conntrack entries a change of the detours deletes. Pure.

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_core::forwarding::{Detour, DetourPlan, Protocol, ServicePort};

use crate::nft::{Flow, Replies};

/// A resolver may reuse its port for many queries, but keeps no state in the server.
const DNS: u16 = 53;

pub(crate) struct StaleFlows<'a> {
    detours: BTreeMap<ServicePort, (&'a Detour, &'a DetourPlan)>,
    /// The endpoints that have had substitutes since the last deletion.
    substituted: &'a BTreeSet<ServicePort>,
}

impl<'a> StaleFlows<'a> {
    pub(crate) fn new(
        plans: impl Iterator<Item = &'a DetourPlan>,
        substituted: &'a BTreeSet<ServicePort>,
    ) -> Self {
        let detours = plans.flat_map(|plan| {
            plan.rules
                .all()
                .map(move |detour| (detour.port, (detour, plan)))
        });
        Self {
            detours: detours.collect(),
            substituted,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.detours.is_empty() && self.substituted.is_empty()
    }

    pub(crate) fn contains(&self, flow: Flow) -> bool {
        let is_to_pod = self.substituted.contains(&flow.port);
        // The proxy believes that such a connection leads to the lost pod, and would go on using it.
        let is_substituted = is_to_pod && flow.endpoint != flow.port.address;
        let Some((detour, plan)) = self.detours.get(&flow.port) else {
            return is_substituted;
        };
        let is_of_proxy = plan.rules.proxies.contains(&flow.client);
        if is_substituted {
            return !is_of_proxy || !detour.live.contains(&flow.endpoint);
        }
        if is_to_pod && !is_of_proxy {
            return false;
        }
        if !detour.lost.contains(&flow.endpoint) {
            // The lost pod may have been deleted, and its client may use the same port again.
            return flow.replies == Replies::None && !detour.live.contains(&flow.endpoint);
        }
        let is_dead = plan.dead.contains(&flow.endpoint.ip());
        match (flow.port.protocol, flow.replies) {
            (_, Replies::None) | (Protocol::Udp, Replies::Seen) => true,
            (Protocol::Udp, Replies::Assured) => is_dead || flow.port.address.port() == DNS,
            // Without its entry, the proxy's next segment takes the detour, and a live pod resets the
            // connection. Other clients keep their connections, in case the node returns.
            (Protocol::Tcp, _) => is_dead && is_of_proxy,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use ferrolb_core::forwarding::{DetourRules, SpreadBy};

    use super::*;

    const PROXY: u8 = 1;
    const POD: u8 = 2;
    const LOST: u8 = 3;
    const LIVE: u8 = 4;
    const CLUSTER_IP: u8 = 5;
    const DNS_SERVICE: u8 = 6;

    fn address(host: u8) -> SocketAddr {
        ([10, 0, 0, host], if host == DNS_SERVICE { 53 } else { 80 }).into()
    }

    /// Whether a flow is stale in a pause, after the grace time, and after the detour.
    fn fates(
        protocol: Protocol,
        [client, called, endpoint]: [u8; 3],
        replies: Replies,
    ) -> [bool; 3] {
        let port = |host| ServicePort {
            address: address(host),
            protocol,
        };
        let detour = |host| Detour {
            port: port(host),
            by: SpreadBy::Flow,
            source_ranges: None,
            live: vec![address(LIVE)],
            lost: vec![address(LOST)],
        };
        let rules = DetourRules {
            services: vec![detour(CLUSTER_IP), detour(DNS_SERVICE)],
            substitutes: vec![detour(LOST)],
            proxies: [address(PROXY).ip()].into(),
        };
        let paused = DetourPlan {
            rules,
            dead: [].into(),
        };
        let dead = DetourPlan {
            dead: [address(LOST).ip()].into(),
            ..paused.clone()
        };
        let flow = Flow {
            client: address(client).ip(),
            port: port(called),
            endpoint: address(endpoint),
            replies,
        };
        [paused, dead, DetourPlan::default()]
            .map(|plan| StaleFlows::new([&plan].into_iter(), &[port(LOST)].into()).contains(flow))
    }

    #[test]
    fn only_a_proxy_loses_established_connections() {
        for (hosts, expected) in [
            ([PROXY, LOST, LOST], [false, true, false]),
            ([PROXY, CLUSTER_IP, LOST], [false, true, false]),
            ([PROXY, LOST, LIVE], [false, false, true]),
            // The substitute has left the Service.
            ([PROXY, LOST, POD], [true; 3]),
            ([PROXY, CLUSTER_IP, LIVE], [false; 3]),
            ([POD, CLUSTER_IP, LOST], [false; 3]),
            ([POD, LOST, LOST], [false; 3]),
        ] {
            assert_eq!(
                fates(Protocol::Tcp, hosts, Replies::Assured),
                expected,
                "{hosts:?}"
            );
        }
    }

    #[test]
    fn a_udp_session_waits_for_the_grace_time_and_dns_does_not() {
        for (service, replies, moves_in_a_pause) in [
            (CLUSTER_IP, Replies::Assured, false),
            (CLUSTER_IP, Replies::Seen, true),
            (DNS_SERVICE, Replies::Assured, true),
        ] {
            assert_eq!(
                fates(Protocol::Udp, [POD, service, LOST], replies),
                [moves_in_a_pause, true, false]
            );
        }
    }

    #[test]
    fn an_unanswered_flow_is_freed_if_its_client_has_a_detour() {
        for protocol in [Protocol::Tcp, Protocol::Udp] {
            for (hosts, expected) in [
                ([PROXY, LOST, LOST], [true, true, false]),
                ([POD, CLUSTER_IP, LOST], [true, true, false]),
                // The endpoint has left the Service.
                ([POD, CLUSTER_IP, PROXY], [true, true, false]),
                ([POD, CLUSTER_IP, LIVE], [false; 3]),
                ([POD, LOST, LOST], [false; 3]),
            ] {
                assert_eq!(fates(protocol, hosts, Replies::None), expected, "{hosts:?}");
            }
        }
    }
}
