//! Decides from probes whether this node's Service proxy uses netfilter. Any other proxy takes the
//! packets before our rules see them. Pure.

use crate::problem::Problem;

/// A stalled forwarder can miss the record of one probe, and damaged rules make none.
const INTERCEPTIONS: u8 = 2;
/// kube-proxy may still be writing its first rules.
const MISSES: u8 = 5;

/// What became of a round of probes to the ports of Services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProbeResult {
    /// A probe had another destination before it reached netfilter.
    Intercepted,
    /// The probes left netfilter's NAT as they came.
    Untranslated,
    /// Netfilter sent a probe to an endpoint.
    Translated,
}

#[derive(Debug, Default)]
pub(crate) struct Proxy {
    /// kube-proxy's rules stay while it restarts, but may lag behind the Services that we probe.
    has_translated: bool,
    /// The latest fate, and in how many rounds in a row.
    streak: Option<(ProbeResult, u8)>,
}

impl Proxy {
    /// Takes a round; it has no fate if no Service could be probed.
    pub(crate) fn observe(&mut self, result: Option<ProbeResult>) {
        self.streak = result.map(|result| match self.streak {
            Some((last, rounds)) if last == result => (result, rounds.saturating_add(1)),
            _ => (result, 1),
        });
        self.has_translated |= result == Some(ProbeResult::Translated);
    }

    /// Whether another round is due. An eBPF proxy sends each probe to a pod, so that verdict is
    /// tested again only while a Service `asks_for_spread`.
    pub(crate) fn needs_probes(&self, asks_for_spread: bool) -> bool {
        asks_for_spread || self.problem() != Some(Problem::EbpfProxy)
    }

    /// Whether netfilter has sent a probe to an endpoint.
    pub(crate) const fn has_translated(&self) -> bool {
        self.has_translated
    }

    /// Whether the last round was the first with an interception. Damaged rules would look the same.
    pub(crate) const fn is_suspect(&self) -> bool {
        matches!(self.streak, Some((ProbeResult::Intercepted, 1)))
    }

    pub(crate) const fn problem(&self) -> Option<Problem> {
        match self.streak {
            Some((ProbeResult::Intercepted, INTERCEPTIONS..)) => Some(Problem::EbpfProxy),
            Some((ProbeResult::Untranslated, MISSES..)) if !self.has_translated => {
                Some(Problem::NoProxy)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ProbeResult::{Intercepted, Translated, Untranslated};
    use super::*;

    /// The numbers of the rounds after which the node does not forward.
    fn refusals(rounds: &[ProbeResult]) -> Vec<usize> {
        let mut proxy = Proxy::default();
        let mut is_refused = |round: &usize| {
            proxy.observe(Some(rounds[*round]));
            proxy.problem().is_some()
        };
        (0..rounds.len()).filter(&mut is_refused).collect()
    }

    #[test]
    fn an_ebpf_proxy_stops_forwarding_even_beside_kube_proxy() {
        let rounds = [Translated, Intercepted, Intercepted, Translated];
        assert_eq!(refusals(&rounds), [2]);
    }

    #[test]
    fn probes_into_pods_end_with_the_verdict_unless_a_service_asks_for_spread() {
        let mut proxy = Proxy::default();
        let needed = [(); 2].map(|()| {
            proxy.observe(Some(Intercepted));
            [false, true].map(|spread| proxy.needs_probes(spread))
        });
        assert_eq!(needed, [[true, true], [false, true]]);
    }

    #[test]
    fn a_missing_kube_proxy_stops_forwarding_but_a_lagging_one_does_not() {
        let rounds = [&[Untranslated; 6][..], &[Translated], &[Untranslated; 9]];
        assert_eq!(refusals(&rounds.concat()), [4, 5]);
    }
}
