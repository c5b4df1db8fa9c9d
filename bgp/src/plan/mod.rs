//! Decides for each address whether this node exports a route, and why not. Pure.

mod cluster;
mod standing;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::bgp::Obstacle;
use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::NodeName;
use ferrolb_core::selector::admits;
use ferrolb_eligibility::{Eligibility, NodeFilter, NodeView, ServiceView, Troubles, Verdict};

pub(crate) use self::cluster::{Cluster, Update};
pub(crate) use self::standing::{PROXY_TIMEOUT, Proxy, Standing};

/// What the node offers for an address, from the worst to the best.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Offer {
    Nothing(Obstacle),
    /// No route until this health check passes.
    After(SocketAddr),
    /// A route with the community GRACEFUL_SHUTDOWN (RFC 8326).
    LastResort(Obstacle),
    Route,
}

/// The decision about one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Decision {
    pub(crate) offer: Offer,
    /// The indices of the advertisements that select the address and this node.
    pub(crate) advertisements: Vec<usize>,
}

/// How the process ends.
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
    pub(crate) proxy: Proxy,
    pub(crate) standing: Standing,
    pub(crate) decisions: BTreeMap<IpAddr, Decision>,
    exit: Option<Exit>,
    filter: NodeFilter,
    drain: Duration,
    troubles: Troubles,
    /// Every decision must be made again.
    is_stale: bool,
}

impl Plan {
    pub(crate) fn new(node: NodeName, filter: NodeFilter, drain: Duration) -> Self {
        Self {
            cluster: Cluster {
                node,
                eligibility: Eligibility::new(filter.clone()),
                ..Cluster::default()
            },
            proxy: Proxy::Unchecked,
            standing: Standing::Starting(Ineligible::ProxyUnhealthy),
            decisions: BTreeMap::new(),
            exit: None,
            filter,
            drain,
            troubles: Troubles::default(),
            is_stale: true,
        }
    }

    pub(crate) fn apply(&mut self, update: Update) {
        let was_failed = self.cluster.is_failed;
        self.is_stale |= matches!(update, Update::Config(_) | Update::Passwords(_));
        self.cluster.apply(update);
        self.is_stale |= was_failed != self.cluster.is_failed;
    }

    /// SIGTERM has arrived. If the pod is not deleted, the signal comes from a node that shuts down.
    pub(crate) fn stop(&mut self, is_pod_deleted: bool) -> Exit {
        let stays = self
            .cluster
            .eligibility
            .why_node_goes(&self.cluster.node)
            .is_none();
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
            .filter_map(|it| match it.offer {
                Offer::After(check) => Some(check),
                _ => None,
            })
            .collect()
    }

    /// These health checks have passed.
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
        let goes = self
            .cluster
            .own_node()
            .map_or(Some(Ineligible::NoNode), |it| self.filter.check(it));
        let goes = goes.or((self.exit == Some(Exit::Drain)).then_some(Ineligible::ShuttingDown));
        let standing = self
            .standing
            .next(goes, self.troubles.fitness(node), self.drain, now);
        let mut changed =
            std::mem::take(&mut self.is_stale) || stale.everything || standing != self.standing;
        self.standing = standing;
        if changed {
            stale.ips.extend(
                self.cluster
                    .eligibility
                    .ips()
                    .chain(self.decisions.keys().copied()),
            );
        }
        for ip in stale.ips {
            let decision = self.decide(ip);
            changed |= self.decisions.remove(&ip) != decision;
            self.decisions.extend(decision.map(|it| (ip, it)));
        }
        changed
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
                .filter(|(_, it)| admits(&it.node_selectors, &node.labels))
                .map(|(index, _)| *index)
                .collect()
        };
        let verdicts = self.cluster.eligibility.verdicts(service, ip);
        let has_successor = || {
            self.cluster.eligibility.nodes().values().any(|it| {
                it.trouble.is_none()
                    && verdicts.of(&it.name).ineligible.is_none()
                    && !selecting(it).is_empty()
            })
        };
        let advertisements = self.cluster.own_node().map(selecting).unwrap_or_default();
        let check = self.cluster.health_check(&service.key, ip);
        let has_route = self
            .decisions
            .get(&ip)
            .is_some_and(|it| matches!(it.offer, Offer::Route | Offer::LastResort(_)));
        let offer = match (
            self.offer(verdicts.of(&self.cluster.node), has_successor),
            check,
        ) {
            _ if advertisements.is_empty() => Offer::Nothing(Obstacle::NotSelected),
            (Offer::Route, Some(check)) if !has_route => Offer::After(check),
            // The exclude label hides a missing endpoint, and a drain must not add a route.
            (Offer::LastResort(why), _)
                if !has_route && matches!(self.standing, Standing::Draining(..)) =>
            {
                Offer::Nothing(why)
            }
            (offer, _) => offer,
        };
        Some(Decision {
            offer,
            advertisements,
        })
    }

    fn offer(&self, verdict: Verdict, has_successor: impl Fn() -> bool) -> Offer {
        let no_endpoint = Ineligible::NoEndpoint;
        match &self.standing {
            _ if self.cluster.is_failed => Offer::Nothing(Obstacle::Failed),
            _ if verdict.ineligible.as_ref() == Some(&no_endpoint) => {
                Offer::Nothing(no_endpoint.into())
            }
            Standing::Serving if verdict.is_terminating => Offer::LastResort(no_endpoint.into()),
            Standing::Serving => Offer::Route,
            Standing::Unfit(why) | Standing::Draining(why, _) => {
                Offer::LastResort(why.clone().into())
            }
            Standing::Drained(why @ (Ineligible::Draining { .. } | Ineligible::ShuttingDown))
                if self.exit.is_none() && !has_successor() =>
            {
                Offer::LastResort(why.clone().into())
            }
            Standing::Starting(why) | Standing::Drained(why) => Offer::Nothing(why.clone().into()),
        }
    }
}
