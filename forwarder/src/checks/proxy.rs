//! Decides from probes whether this node's Service proxy uses netfilter, and whether its rules are still
//! there. Any other proxy takes the packets before our rules see them. Pure.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::net::IpAddr;

use ferrolb_core::forwarding::{Feature, ProxyRules};

use super::problem::Problem;

/// A stalled forwarder can miss the record of one probe, and damaged rules make none.
const INTERCEPTIONS: u8 = 2;
/// kube-proxy may still be writing its first rules.
const MISSES: u8 = 5;
/// kube-proxy may be replacing its rules, as after a change of its mode.
const LOSSES: u8 = 2;

/// What became of a round of probes to the ports of Services.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ProbeResult {
    /// The node has OVN-Kubernetes, which uses netfilter only for the node's own connections.
    OpenVSwitch,
    /// A probe had another destination before it reached netfilter.
    Intercepted,
    /// Conntrack ignored a probe.
    Untracked,
    /// The probes to these addresses left netfilter's NAT as they came.
    Untranslated(BTreeSet<IpAddr>),
    /// Netfilter sent the probes to these addresses to an endpoint.
    Translated(BTreeSet<IpAddr>),
}

/// The addresses whose probes have reached each stage in netfilter.
#[derive(Debug)]
pub(crate) struct ProbeTrace {
    pub(crate) seen: BTreeSet<IpAddr>,
    pub(crate) untracked: BTreeSet<IpAddr>,
    pub(crate) tracked: BTreeSet<IpAddr>,
    pub(crate) translated: BTreeSet<IpAddr>,
}

impl ProbeTrace {
    /// None if the probes were dropped before NAT, as by a full conntrack table. That says nothing about
    /// kube-proxy.
    pub(crate) fn result(self, sent: &BTreeSet<IpAddr>) -> Option<ProbeResult> {
        if !sent.is_subset(&self.seen) {
            Some(ProbeResult::Intercepted)
        } else if self.translated != *sent && !self.untracked.is_empty() {
            Some(ProbeResult::Untracked)
        } else if !self.translated.is_empty() {
            Some(ProbeResult::Translated(self.translated))
        } else if !self.tracked.is_empty() {
            Some(ProbeResult::Untranslated(self.tracked))
        } else {
            None
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct KubeProxyCheck {
    /// The addresses of the last round in which netfilter translated any. kube-proxy may lag behind a new
    /// Service, so only these addresses can show that its rules are gone.
    served: BTreeSet<IpAddr>,
    /// The last probe result, and in how many rounds in a row it was of that kind.
    streak: Option<(ProbeResult, u8)>,
    /// Where the probes of the last round have ended, until the speaker has heard that.
    pub(crate) reached: BTreeSet<(IpAddr, IpAddr)>,
}

impl KubeProxyCheck {
    /// Takes a round; it has no result if no Service could be probed.
    pub(crate) fn observe(&mut self, result: Option<ProbeResult>) {
        if let Some(ProbeResult::Translated(addresses)) = &result {
            self.served.clone_from(addresses);
        }
        self.streak = result.map(|result| match &self.streak {
            Some((last, rounds)) if discriminant(last) == discriminant(&result) => {
                (result, rounds.saturating_add(1))
            }
            _ => (result, 1),
        });
    }

    /// Whether another round is due. An eBPF proxy sends each probe to a pod, so that verdict is
    /// tested again only while a Service `asks_for_spread`.
    pub(crate) fn needs_probes(&self, asks_for_spread: bool) -> bool {
        asks_for_spread || self.verdict() != Some(Problem::EbpfProxy)
    }

    pub(crate) fn rules(&self) -> ProxyRules {
        if self.verdict() == Some(Problem::ProxyRulesLost) {
            ProxyRules::Lost
        } else if self.served.is_empty() {
            ProxyRules::Unseen
        } else {
            ProxyRules::Seen
        }
    }

    /// Whether netfilter has translated a probe to this address, and no eBPF proxy has taken one since.
    pub(crate) fn reaches_netfilter(&self, ip: IpAddr) -> bool {
        self.served.contains(&ip) && !matches!(self.streak, Some((ProbeResult::Intercepted, _)))
    }

    /// Whether the last round was the first with an interception. Damaged rules would look the same.
    pub(crate) const fn is_suspect(&self) -> bool {
        matches!(self.streak, Some((ProbeResult::Intercepted, 1)))
    }

    /// Why the proxy rules out a feature. Conntrack outlives kube-proxy's rules, so a node that has lost those
    /// rules still serves its established connections, and needs the packets that its peers pass.
    pub(crate) fn problem(&self, feature: Feature) -> Option<Problem> {
        self.verdict()
            .filter(|problem| (feature, problem) != (Feature::Forward, &Problem::ProxyRulesLost))
    }

    fn verdict(&self) -> Option<Problem> {
        match self.streak.as_ref()? {
            (ProbeResult::OpenVSwitch, _) => Some(Problem::OpenVSwitch),
            (ProbeResult::Intercepted, INTERCEPTIONS..) => Some(Problem::EbpfProxy),
            (ProbeResult::Untracked, _) => Some(Problem::Untracked),
            (ProbeResult::Untranslated(_), MISSES..) if self.served.is_empty() => {
                Some(Problem::NoProxy)
            }
            (ProbeResult::Untranslated(addresses), LOSSES..)
                if !addresses.is_disjoint(&self.served) =>
            {
                Some(Problem::ProxyRulesLost)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ProbeResult::Intercepted;
    use super::*;

    /// Each letter is a round: `i` is intercepted; `A` and `B` are translated Services, `a` and `b` untranslated
    /// ones. Returns the numbers of the rounds after which the node has this problem.
    fn rounds_with(problem: &Problem, rounds: &str) -> Vec<usize> {
        let mut proxy = KubeProxyCheck::default();
        let has_problem = |(round, letter): (usize, u8)| {
            let addresses = [[10, 0, 0, letter.to_ascii_lowercase()].into()].into();
            proxy.observe(Some(match letter {
                b'i' => Intercepted,
                b'A' | b'B' => ProbeResult::Translated(addresses),
                _ => ProbeResult::Untranslated(addresses),
            }));
            (proxy.problem(Feature::Detour).as_ref() == Some(problem)).then_some(round)
        };
        rounds.bytes().enumerate().filter_map(has_problem).collect()
    }

    #[test]
    fn an_ebpf_proxy_stops_forwarding_even_beside_kube_proxy() {
        assert_eq!(rounds_with(&Problem::EbpfProxy, "AiiA"), [2]);
    }

    #[test]
    fn probes_into_pods_end_with_the_verdict_unless_a_service_asks_for_spread() {
        let mut proxy = KubeProxyCheck::default();
        let needed = [(); 2].map(|()| {
            proxy.observe(Some(Intercepted));
            [false, true].map(|spread| proxy.needs_probes(spread))
        });
        assert_eq!(needed, [[true, true], [false, true]]);
    }

    #[test]
    fn a_missing_kube_proxy_stops_forwarding_but_a_lagging_one_does_not() {
        assert_eq!(rounds_with(&Problem::NoProxy, "aaaaaaAbbbbbbbbb"), [4, 5]);
    }

    #[test]
    fn only_a_service_that_was_served_shows_that_the_rules_are_lost() {
        let lost = |rounds| rounds_with(&Problem::ProxyRulesLost, rounds);
        assert_eq!(lost("AaAaaaA"), [4, 5]);
        assert_eq!(lost("aaaaaaAbbbbbbB"), [0; 0]);
    }
}
