//! Decides which selectors the table `ferrolb-reset` has. Pure.
//!
//! The speaker names a dead pod for a day. But no new connection can reach that pod, so a selector is spent as
//! soon as conntrack has none of its connections. Without selectors the table goes, and costs a packet nothing.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::forwarding::{DetourRules, ResetPlan, ServicePort};

use super::rules::{Kind, Selector};

/// Lost endpoints, each with a proxy.
type Substitutions = BTreeSet<(ServicePort, IpAddr)>;

#[derive(Debug, Default)]
pub(crate) struct Resets {
    selectors: BTreeSet<Selector>,
    spent: BTreeSet<Selector>,
    /// The substitutions that still get new connections.
    ongoing: Substitutions,
}

impl Resets {
    /// Continues the substitutions of an earlier process.
    pub(crate) fn inherit(substitutions: Substitutions) -> Self {
        Self {
            selectors: substitutions
                .into_iter()
                .map(|pair| Kind::Ended.with(pair))
                .collect(),
            ..Self::default()
        }
    }

    pub(crate) const fn selectors(&self) -> &BTreeSet<Selector> {
        &self.selectors
    }

    pub(crate) fn substitutions(&self) -> impl Iterator<Item = (ServicePort, IpAddr)> {
        (self.selectors.iter())
            .filter(|selector| matches!(selector.kind, Kind::Substituted | Kind::Ended))
            .map(|selector| (selector.port, selector.ip))
    }

    /// Follows the speaker's `plan`, and the `rules` of the pods' detours.
    pub(crate) fn update(&mut self, plan: &ResetPlan, rules: &DetourRules) {
        let lost = rules.substitutes.iter().map(|detour| detour.port);
        self.ongoing = substitutions(lost, &rules.proxies);
        let substituted = self
            .substitutions()
            .chain(self.ongoing.iter().copied())
            .map(|(lost, proxy)| {
                if plan.unused.contains(&lost.address.ip()) || self.ongoing.contains(&(lost, proxy))
                {
                    Kind::Substituted.with((lost, proxy))
                } else {
                    Kind::Ended.with((lost, proxy))
                }
            });
        let of_services = plan
            .of_services
            .iter()
            .map(|pair| Kind::Service.with(*pair));
        let of_proxies = plan.of_proxies.iter().map(|pair| Kind::Proxy.with(*pair));
        let dead = BTreeSet::from_iter(of_services.chain(of_proxies));
        self.selectors = dead
            .difference(&self.spent)
            .copied()
            .chain(substituted)
            .collect();
        self.spent.retain(|selector| dead.contains(selector));
    }

    /// A search that began after the last update has found connections for only these selectors.
    pub(crate) fn searched(&mut self, in_use: &BTreeSet<Selector>) {
        for selector in &self.selectors - in_use {
            if selector.kind != Kind::Substituted
                || !self.ongoing.contains(&(selector.port, selector.ip))
            {
                self.selectors.remove(&selector);
                self.spent.insert(selector);
            }
        }
    }
}

/// Pairs each lost endpoint with the proxies of its family.
pub(crate) fn substitutions(
    lost: impl Iterator<Item = ServicePort>,
    proxies: &BTreeSet<IpAddr>,
) -> Substitutions {
    lost.flat_map(|port| proxies.iter().map(move |proxy| (port, *proxy)))
        .filter(|(port, proxy)| port.address.is_ipv4() == proxy.is_ipv4())
        .collect()
}
