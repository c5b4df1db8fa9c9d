//! Decides which conntrack entries a change of the detours deletes. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::forwarding::{Detour, DetourPlan, Protocol, ServicePort};

use crate::nft::{Flow, Replies};
use crate::resets::rules::{Ending, Kind, Selector};

/// A resolver may reuse its port for many queries, but keeps no state in the server.
const DNS: u16 = 53;

pub(crate) struct StaleFlows {
    services: BTreeMap<ServicePort, Detour>,
    substitutes: BTreeMap<ServicePort, Detour>,
    proxies: BTreeSet<IpAddr>,
    dead: BTreeSet<IpAddr>,
    selectors: BTreeSet<Selector>,
    ending: Ending,
}

/// Where a flow leads.
enum Target {
    /// A live endpoint, or anything that has no detour.
    Unaffected,
    /// An endpoint whose node is within its grace time.
    Away,
    Dead,
    /// An endpoint that its Service no longer lists as ready.
    Unlisted,
    /// A substitute that the detour would not choose again.
    FormerSubstitute,
}

impl StaleFlows {
    pub(crate) fn new<'a>(
        plans: impl Iterator<Item = &'a DetourPlan> + Clone,
        selectors: BTreeSet<Selector>,
        ending: Ending,
    ) -> Self {
        let by_port = |detour: &Detour| (detour.port, detour.clone());
        let rules = plans.clone().map(|plan| &plan.rules);
        Self {
            services: rules
                .clone()
                .flat_map(|rules| &rules.services)
                .map(by_port)
                .collect(),
            substitutes: rules
                .clone()
                .flat_map(|rules| &rules.substitutes)
                .map(by_port)
                .collect(),
            proxies: rules.flat_map(|rules| &rules.proxies).copied().collect(),
            dead: plans.flat_map(|plan| &plan.dead).copied().collect(),
            selectors,
            ending,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.services.is_empty() && self.selectors.is_empty()
    }

    /// The selectors that match a flow.
    pub(crate) fn selectors_of(&self, flow: Flow) -> impl Iterator<Item = Selector> {
        let possible = Kind::ALL
            .into_iter()
            .filter_map(move |kind| kind.of_flow(flow));
        possible.filter(|selector| self.selectors.contains(selector))
    }

    pub(crate) fn contains(&self, flow: Flow) -> bool {
        if flow.port.protocol == Protocol::Tcp && flow.replies != Replies::None {
            return self.ending == Ending::Forget && self.ends_for_proxy(flow);
        }
        match self.target(flow) {
            Target::Unaffected => false,
            Target::Away => flow.replies != Replies::Assured || flow.port.address.port() == DNS,
            Target::Dead | Target::FormerSubstitute => true,
            // The lost pod may have been deleted, and its client may use the same port again.
            Target::Unlisted => flow.replies == Replies::None,
        }
    }

    /// Other clients keep their entries, because an idle connection would not survive without its entry.
    fn ends_for_proxy(&self, flow: Flow) -> bool {
        let is_to_dead_pod = matches!(self.target(flow), Target::Dead);
        self.selectors_of(flow).any(|selector| match selector.kind {
            Kind::Service | Kind::Proxy => is_to_dead_pod && self.proxies.contains(&flow.client),
            Kind::Substituted => false,
            Kind::Ended => true,
        })
    }

    fn target(&self, flow: Flow) -> Target {
        let substitute = self
            .substitutes
            .get(&flow.port)
            .filter(|_| self.proxies.contains(&flow.client));
        let is_substituted = self
            .selectors_of(flow)
            .any(|selector| matches!(selector.kind, Kind::Substituted | Kind::Ended));
        match substitute.or_else(|| self.services.get(&flow.port)) {
            Some(detour) if detour.live.contains(&flow.endpoint) => Target::Unaffected,
            _ if is_substituted => Target::FormerSubstitute,
            None => Target::Unaffected,
            Some(detour) if !detour.lost.contains(&flow.endpoint) => Target::Unlisted,
            Some(_) if self.dead.contains(&flow.endpoint.ip()) => Target::Dead,
            Some(_) => Target::Away,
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
        ending: Ending,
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
            is_local: false,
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
            client_port: 1,
            port: port(called),
            endpoint: address(endpoint),
            replies,
            state: None,
        };
        [
            (paused, &[Kind::Substituted][..]),
            (dead, &[Kind::Substituted, Kind::Proxy]),
            (DetourPlan::default(), &[Kind::Ended]),
        ]
        .map(|(plan, kinds)| {
            let selectors = kinds
                .iter()
                .map(|kind| kind.with((port(LOST), address(PROXY).ip())));
            let stale = StaleFlows::new([&plan].into_iter(), selectors.collect(), ending);
            assert!(!stale.is_empty());
            stale.contains(flow)
        })
    }

    #[test]
    fn an_established_connection_keeps_its_entry_unless_the_kernel_cannot_reject() {
        for (hosts, expected) in [
            ([PROXY, LOST, LOST], [false, true, false]),
            ([PROXY, CLUSTER_IP, LOST], [false, true, false]),
            ([PROXY, LOST, LIVE], [false, false, true]),
            // The substitute has left the Service.
            ([PROXY, LOST, POD], [false, false, true]),
            ([PROXY, CLUSTER_IP, LIVE], [false; 3]),
            ([POD, CLUSTER_IP, LOST], [false; 3]),
            ([POD, LOST, LOST], [false; 3]),
        ] {
            assert_eq!(
                [Ending::Reject, Ending::Forget].map(|ending| fates(
                    ending,
                    Protocol::Tcp,
                    hosts,
                    Replies::Assured
                )),
                [[false; 3], expected],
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
                fates(Ending::Reject, Protocol::Udp, [POD, service, LOST], replies),
                [moves_in_a_pause, true, false]
            );
        }
    }

    #[test]
    fn no_search_is_needed_without_a_detour_or_a_selector() {
        let plans = [DetourPlan::default()];
        assert!(StaleFlows::new(plans.iter(), [].into(), Ending::Reject).is_empty());
    }

    #[test]
    fn an_answered_udp_flow_stays_with_an_endpoint_that_has_left_its_service() {
        let hosts = [POD, CLUSTER_IP, PROXY];
        assert_eq!(
            fates(Ending::Reject, Protocol::Udp, hosts, Replies::Seen),
            [false; 3]
        );
    }

    #[test]
    fn an_unanswered_flow_is_freed_if_its_client_has_a_detour() {
        for protocol in [Protocol::Tcp, Protocol::Udp] {
            for (hosts, expected) in [
                ([PROXY, LOST, LOST], [true, true, false]),
                ([POD, CLUSTER_IP, LOST], [true, true, false]),
                // The endpoint has left the Service.
                ([POD, CLUSTER_IP, PROXY], [true, true, false]),
                ([PROXY, LOST, POD], [true; 3]),
                ([PROXY, LOST, LIVE], [false, false, true]),
                ([POD, CLUSTER_IP, LIVE], [false; 3]),
                ([POD, LOST, LOST], [false; 3]),
            ] {
                assert_eq!(
                    fates(Ending::Reject, protocol, hosts, Replies::None),
                    expected,
                    "{hosts:?}"
                );
            }
        }
    }
}
