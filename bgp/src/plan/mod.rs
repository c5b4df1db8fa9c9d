//! Decides for each address whether this node exports a route, and why not. Pure.

mod cluster;
mod lan;
mod node_state;
mod successors;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::bgp::Obstacle;
use ferrolb_core::change::Change;
use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::NodeName;
use ferrolb_core::selector::admits;
use ferrolb_eligibility::{
    Eligibility, Fitness, NodeFilter, NodeView, ServiceView, Trouble, Troubles,
};
use ipnet::IpNet;

pub(crate) use self::cluster::{Cluster, NodeDetails, OwnReport, ServiceDetails, Update};
pub(crate) use self::lan::{Lan, Resolution};
pub(crate) use self::node_state::{NodeState, PROXY_TIMEOUT, Proxy};
use self::successors::{CORDON, served_peers};

/// What the node offers for an address, from the worst to the best.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Offer {
    Nothing(Obstacle),
    /// No route until this health check passes.
    After(SocketAddr),
    /// A route that loses against the routes of other nodes.
    LastResort(Obstacle),
    Route,
}

/// The decision about one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Decision {
    pub(crate) offer: Offer,
    /// The indices of the advertisements that select the address and this node.
    pub(crate) advertisements: Vec<usize>,
    /// The peers that get no route in spite of the offer, because another node serves them.
    pub(crate) left_to_others: BTreeSet<String>,
}

impl Decision {
    fn has_route(&self) -> bool {
        matches!(self.offer, Offer::Route | Offer::LastResort(_)) && self.left_to_others.is_empty()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    /// Another pod follows, so the routes stay.
    Restart,
    /// The node may go down, so no router may keep its routes.
    Drain,
}

/// The decisions about all addresses.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) cluster: Cluster,
    pub(crate) lan: Lan,
    pub(crate) proxy: Proxy,
    pub(crate) node_state: NodeState,
    pub(crate) decisions: BTreeMap<IpAddr, Decision>,
    exit: Option<Exit>,
    filter: NodeFilter,
    drain: Duration,
    troubles: Troubles,
    /// Every decision must be made again.
    is_stale: bool,
    /// The decisions about these addresses must be made again.
    stale_ips: BTreeSet<IpAddr>,
}

impl Plan {
    pub(crate) fn new(node: NodeName, filter: NodeFilter, drain: Duration) -> Self {
        Self {
            cluster: Cluster {
                node,
                eligibility: Eligibility::new(filter.clone()),
                ..Cluster::default()
            },
            lan: Lan::default(),
            proxy: Proxy::Unchecked,
            node_state: NodeState::Starting(Ineligible::ProxyUnhealthy),
            decisions: BTreeMap::new(),
            exit: None,
            filter,
            drain,
            troubles: Troubles::default(),
            is_stale: true,
            stale_ips: BTreeSet::new(),
        }
    }

    pub(crate) fn apply(&mut self, update: Update) {
        if let Update::Service(Change::Apply((service, _))) = &update {
            self.stale_ips.extend(&service.ips);
        }
        self.is_stale |= self.cluster.apply(update);
    }

    /// The node's interfaces are in these subnets.
    pub(crate) fn set_subnets(&mut self, subnets: BTreeSet<IpNet>) {
        self.is_stale |= subnets != self.lan.subnets;
        self.lan.subnets = subnets;
    }

    /// Takes in the kernel's neighbour cache, and returns the addresses to solicit.
    pub(crate) fn probed(&mut self, cache: &BTreeMap<IpAddr, Resolution>) -> Vec<IpAddr> {
        let (solicit, changed) = self.lan.advance(cache);
        self.stale_ips.extend(changed);
        solicit
    }

    /// SIGTERM has arrived. If the pod is not deleted, the signal comes from a node that shuts down.
    pub(crate) fn stop(&mut self, is_pod_deleted: bool) -> Exit {
        let stays = match self.cluster.own_node() {
            Some(own) => self.filter.check(own).is_none(),
            None => !self.cluster.is_listed(),
        };
        self.is_stale = true;
        *self.exit.insert(if is_pod_deleted && stays {
            Exit::Restart
        } else {
            Exit::Drain
        })
    }

    /// The health checks for which routes wait.
    pub(crate) fn pending_checks(&self) -> BTreeSet<SocketAddr> {
        self.decisions
            .values()
            .filter_map(|decision| match decision.offer {
                Offer::After(check) => Some(check),
                _ => None,
            })
            .collect()
    }

    /// Releases the routes that waited for these health checks.
    pub(crate) fn passed(&mut self, checks: &BTreeSet<SocketAddr>) {
        for decision in self.decisions.values_mut() {
            if matches!(&decision.offer, Offer::After(check) if checks.contains(check)) {
                decision.offer = Offer::Route;
            }
        }
    }

    /// Brings the decisions up to date; false if BIRD's configuration is certain to stay the same.
    pub(crate) fn update(&mut self, now: Instant) -> bool {
        let mut stale = self.cluster.eligibility.take_stale();
        stale.ips.append(&mut self.stale_ips);
        let node = &self.cluster.node;
        self.troubles.set_failing_proxies(
            (!self.proxy.forwards(now))
                .then(|| node.clone())
                .into_iter()
                .collect(),
        );
        if stale.everything || self.troubles.is_due(now) {
            self.troubles.update(self.cluster.eligibility.nodes(), now);
        }
        let drain_reason = self
            .cluster
            .own_node()
            .map_or(Some(Ineligible::NoNode), |node| self.filter.check(node));
        let drain_reason =
            drain_reason.or((self.exit == Some(Exit::Drain)).then_some(Ineligible::ShuttingDown));
        // Without a network plugin or kube-proxy's rules, the node cannot forward; the other troubles are mere signs.
        let fitness = match self.cluster.own_node().and_then(|own| own.trouble) {
            Some(trouble @ Trouble::NetworkUnavailable) => Fitness::Unfit(trouble),
            _ if self.cluster.has_lost_rules => Fitness::Unfit(Trouble::ProxyUnhealthy),
            _ => self.troubles.fitness(node),
        };
        let node_state = self.node_state.next(drain_reason, fitness, self.drain, now);
        let mut changed =
            std::mem::take(&mut self.is_stale) || stale.everything || node_state != self.node_state;
        self.node_state = node_state;
        if changed {
            stale.ips.extend(
                self.cluster
                    .eligibility
                    .ips()
                    .chain(self.decisions.keys().copied()),
            );
        }
        for ip in stale.ips {
            self.lan.track(ip, self.needs_probe(ip));
            let decision = self.decide(ip);
            changed |= self.decisions.remove(&ip) != decision;
            self.decisions
                .extend(decision.map(|decision| (ip, decision)));
        }
        changed
    }

    fn needs_probe(&self, ip: IpAddr) -> bool {
        let Cluster {
            config,
            eligibility,
            ..
        } = &self.cluster;
        let is_routed = |service: &ServiceView| {
            config.iter().any(|config| {
                config
                    .bgp_advertisements(ip, &service.labels)
                    .next()
                    .is_some()
            })
        };
        self.cluster.is_unproven(ip) && eligibility.services_of(ip).any(is_routed)
    }

    /// Of the Services that share an address, the best offer counts.
    fn decide(&self, ip: IpAddr) -> Option<Decision> {
        let each = self
            .cluster
            .eligibility
            .services_of(ip)
            .filter_map(|service| self.decide_for(service, ip));
        each.reduce(|mut best, other| {
            if other.offer > best.offer {
                return other;
            }
            if other.offer == best.offer {
                best.advertisements.extend(other.advertisements);
            }
            best
        })
    }

    fn decide_for(&self, service: &ServiceView, ip: IpAddr) -> Option<Decision> {
        let all: Vec<_> = self
            .cluster
            .config
            .as_ref()?
            .bgp_advertisements(ip, &service.labels)
            .collect();
        all.first()?;
        let selecting = |node: &NodeView| -> Vec<usize> {
            all.iter()
                .filter(|(_, advertisement)| admits(&advertisement.node_selectors, &node.labels))
                .map(|(index, _)| *index)
                .collect()
        };
        let advertisements = self.cluster.own_node().map(selecting).unwrap_or_default();
        let check = self.cluster.health_check(&service.key, ip);
        let has_route = self.decisions.get(&ip).is_some_and(Decision::has_route);
        let offer = match (self.offer(service, ip), check) {
            _ if advertisements.is_empty() => Offer::Nothing(Obstacle::NotSelected),
            (Offer::Route, Some(check)) if !has_route => Offer::After(check),
            // The exclude label hides a missing endpoint, and a drain must not add a route.
            (Offer::LastResort(why), _)
                if !has_route && matches!(self.node_state, NodeState::Draining(..)) =>
            {
                Offer::Nothing(why)
            }
            (offer, _) => offer,
        };
        let left_to_others = match (&self.node_state, &offer) {
            (NodeState::OnlyExporter(_) | NodeState::Drained(_), Offer::LastResort(_)) => {
                served_peers(&self.cluster, &self.filter, ip)
            }
            _ => BTreeSet::new(),
        };
        Some(Decision {
            offer,
            advertisements,
            left_to_others,
        })
    }

    /// Why a route would take the traffic of another host.
    fn other_use(&self, ip: IpAddr) -> Option<Obstacle> {
        match self.cluster.node_with(ip) {
            Some(node) if *node == self.cluster.node => None,
            Some(node) => Some(Ineligible::NodeAddress { of: node.clone() }.into()),
            None => self.lan.obstacle(ip),
        }
    }

    fn offer(&self, service: &ServiceView, ip: IpAddr) -> Offer {
        if let Some(obstacle) = self.other_use(ip) {
            return Offer::Nothing(obstacle);
        }
        let verdict = self
            .cluster
            .eligibility
            .verdicts(service, ip)
            .of(&self.cluster.node);
        let is_cordoned = self
            .cluster
            .own_node()
            .is_some_and(|own| own.taints.contains(CORDON));
        let no_endpoint = Ineligible::NoEndpoint;
        match &self.node_state {
            _ if self.cluster.report.is_failed => Offer::Nothing(Obstacle::Failed),
            _ if verdict.ineligible.as_ref() == Some(&no_endpoint) => {
                Offer::Nothing(no_endpoint.into())
            }
            NodeState::Serving if !self.cluster.serves_most(ip) => {
                Offer::LastResort(Ineligible::NoCommonNode.into())
            }
            NodeState::Serving if verdict.is_terminating => Offer::LastResort(no_endpoint.into()),
            // With policy Local, the traffic leaves when the drain evicts the pods.
            NodeState::Serving if is_cordoned && !service.local => {
                let taint = CORDON.to_owned();
                Offer::LastResort(Ineligible::Draining { taint }.into())
            }
            NodeState::Serving => Offer::Route,
            NodeState::LastResort(why, _)
            | NodeState::OnlyExporter(why)
            | NodeState::Draining(why, _) => Offer::LastResort(why.clone().into()),
            NodeState::Drained(why)
                if self.exit.is_none() && self.node_state.needs_successors() =>
            {
                Offer::LastResort(why.clone().into())
            }
            NodeState::Starting(why) | NodeState::Drained(why) => {
                Offer::Nothing(why.clone().into())
            }
        }
    }
}
