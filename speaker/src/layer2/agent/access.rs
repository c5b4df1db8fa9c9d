//! Decides what to do when we cannot reach the API server.
//!
//! Without the API server, our Services and endpoints go stale, and so do kube-proxy's rules on
//! this node. We then yield our IPs, but only after a peer has had access for a while. If the API
//! server is down for all nodes, no IP moves, neither at the beginning of the outage nor at its
//! end.
//!
//! We also miss new gossip keys. Once the peers use only a new key, gossip and hellos show no peer
//! at all. Datagrams that we cannot open then prove that the peers are alive.

use std::time::{Duration, Instant};

use super::output::{Output, Outputs};
use crate::layer2::election::Members;
use crate::layer2::gossip_keys;

/// How long a peer must have had access, without a break, before we yield. Nodes notice an outage
/// up to 95 seconds apart, because an idle watch is answered once a minute, and a recovery up to 40
/// seconds apart.
const YIELDS_AFTER: Duration = Duration::from_secs(100);

/// How long a datagram with a newer key proves that peers are alive. Once the API server is back,
/// we read the new key within this time, even if our first request hangs.
const LIVE_FOR: Duration = Duration::from_secs(60);

/// A shorter run of failed requests is no outage: one of several API servers is down, and our next
/// attempt reaches another.
const OUTAGE: Duration = Duration::from_secs(5);

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Api {
    #[default]
    Reachable,
    /// With the last time when no peer could reach the API server either.
    Lost(Instant),
}

/// Our access to the API server.
#[derive(Debug, Default)]
pub(super) struct Access {
    api: Api,
    outdated: bool,
    /// When we last heard a speaker with a newer key while we had no access.
    newer_key_at: Option<Instant>,
    left_behind: bool,
    /// Since when requests to the API server fail.
    failing_since: Option<Instant>,
    /// When the last outage ended.
    back_at: Option<Instant>,
    /// When we last requested new lists.
    relist_requested_at: Option<Instant>,
    /// When we requested the latest lists that have arrived.
    pub(super) listed_at: Option<Instant>,
}

impl Access {
    /// Records whether the API server answers, and publishes a change.
    pub(super) fn set(&mut self, answers: bool, now: Instant, outputs: &mut Outputs) {
        self.api = match (self.api, answers) {
            (Api::Reachable, false) => Api::Lost(now),
            (Api::Lost(_), true) => Api::Reachable,
            _ => return,
        };
        self.back_at = Some(now);
        outputs.publish(vec![gossip_keys::api_lost(!answers)]);
    }

    pub(super) fn set_failing(&mut self, fails: bool, now: Instant) {
        let since = std::mem::replace(&mut self.failing_since, fails.then_some(now));
        if since.is_some_and(|since| now >= since + OUTAGE) {
            self.back_at = Some(now);
        }
    }

    /// When the last outage ended: `now` during an outage, and none if there was no outage.
    pub(super) fn answers_since(&self, now: Instant) -> Option<Instant> {
        let is_down = self.failing_since.is_some() || self.api != Api::Reachable;
        if is_down { Some(now) } else { self.back_at }
    }

    /// Since when our watches have been known to miss changes.
    pub(super) fn stale_since(&self) -> Option<Instant> {
        self.failing_since
            .or(self.back_at.filter(|_| self.api != Api::Reachable))
    }

    /// Requests new lists, unless we have already done so since the time `after`.
    pub(super) fn relist(&mut self, after: Option<Instant>, now: Instant, outputs: &mut Outputs) {
        if self.relist_requested_at < after {
            self.relist_requested_at = Some(now);
            outputs.push(Output::Relist(now));
        }
    }

    pub(super) fn newer_key_heard(&mut self, now: Instant) {
        if self.api != Api::Reachable {
            self.newer_key_at = Some(now);
        }
    }

    /// Whether we must not own any IP, because our peers use a gossip key that we lack.
    pub(super) fn is_left_behind(&self) -> bool {
        self.left_behind
    }

    /// Whether we yield our IPs because our view of the cluster is stale.
    pub(super) fn is_outdated(&self) -> bool {
        self.outdated
    }

    /// Decides whether to yield, and returns true if the decision has changed.
    pub(super) fn poll(&mut self, members: &Members, now: Instant, outputs: &mut Outputs) -> bool {
        let is_heard = self.newer_key_at.is_some_and(|at| now < at + LIVE_FOR);
        // Only a node that already yields is left behind. Of two nodes with different keys, one has
        // to keep its IPs.
        let left_behind = is_heard && (self.outdated || self.left_behind);
        let mut others = members.running();
        if self.api != Api::Reachable
            && !others.any(|(_, member)| !member.api_lost && !member.starting)
        {
            self.api = Api::Lost(now);
        }
        let outdated = matches!(self.api, Api::Lost(at) if now >= at + YIELDS_AFTER);
        let changed = (outdated, left_behind) != (self.outdated, self.left_behind);
        if outdated != self.outdated {
            outputs.publish(vec![gossip_keys::outdated(outdated)]);
        }
        self.outdated = outdated;
        self.left_behind = left_behind;
        changed
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{Access, LIVE_FOR, OUTAGE, YIELDS_AFTER};
    use crate::layer2::agent::output::Outputs;
    use crate::layer2::election::{MemberState, Members};

    /// The only peer `b`, with or without access to the API server.
    fn beside(api_lost: bool) -> Members {
        let mut members = Members::default();
        let b = MemberState {
            alive: true,
            api_lost,
            ..MemberState::default()
        };
        members.set(&"b".to_owned(), b);
        members
    }

    #[test]
    fn node_yields_after_a_while_if_another_still_reaches_the_api_server() {
        let (mut access, mut outputs, now) =
            (Access::default(), Outputs::default(), Instant::now());
        access.set(true, now, &mut outputs);
        assert!(outputs.take().is_empty());
        access.set(false, now, &mut outputs);
        access.set(false, now + YIELDS_AFTER / 2, &mut outputs);
        assert_eq!(outputs.take().len(), 1);
        let early = now + YIELDS_AFTER - Duration::from_secs(1);
        assert!(!access.poll(&beside(false), early, &mut outputs));
        assert!(access.poll(&beside(false), now + YIELDS_AFTER, &mut outputs));
        assert!(access.is_outdated());
        access.set(true, now + YIELDS_AFTER, &mut outputs);
        assert!(access.poll(&beside(false), now + YIELDS_AFTER, &mut outputs));
        assert!(!access.is_outdated());
    }

    #[test]
    fn outage_ends_when_requests_are_answered_and_the_silence_is_over() {
        let (mut access, mut outputs, now) =
            (Access::default(), Outputs::default(), Instant::now());
        access.set_failing(true, now);
        assert_eq!(access.answers_since(now), Some(now));
        access.set_failing(false, now + OUTAGE / 2);
        assert_eq!(access.answers_since(now + OUTAGE), None, "it was short");

        access.set_failing(true, now);
        access.set(false, now, &mut outputs);
        access.set_failing(false, now + OUTAGE);
        let end = now + OUTAGE * 2;
        assert_eq!(access.answers_since(end), Some(end));
        access.set(true, end, &mut outputs);
        assert_eq!(access.answers_since(end + OUTAGE), Some(end));
    }

    #[test]
    fn node_that_yields_is_left_behind_while_it_hears_speakers_with_newer_keys() {
        let (mut access, mut outputs, now) =
            (Access::default(), Outputs::default(), Instant::now());
        let nobody = Members::default();
        access.newer_key_heard(now);
        access.poll(&nobody, now, &mut outputs);
        access.set(false, now, &mut outputs);
        access.poll(&nobody, now, &mut outputs);
        assert!(!access.is_left_behind(), "the API server answered");
        access.newer_key_heard(now);
        access.poll(&nobody, now, &mut outputs);
        assert!(!access.is_left_behind(), "nobody was better off");
        let late = now + YIELDS_AFTER;
        assert!(access.poll(&beside(false), late, &mut outputs));
        assert!(!access.is_left_behind(), "it hears no newer key any more");
        access.newer_key_heard(late);
        assert!(access.poll(&nobody, late, &mut outputs));
        assert!(access.is_left_behind());
        // The API server answers again, but the Secret has not been read yet.
        access.set(true, late, &mut outputs);
        access.newer_key_heard(late + LIVE_FOR / 2);
        access.poll(&nobody, late + LIVE_FOR / 2, &mut outputs);
        assert!(access.is_left_behind());
        assert!(access.poll(&nobody, late + LIVE_FOR, &mut outputs));
        assert!(!access.is_left_behind());
    }

    #[test]
    fn no_node_yields_if_all_lost_the_api_server() {
        let (mut access, mut outputs, now) =
            (Access::default(), Outputs::default(), Instant::now());
        access.set(false, now, &mut outputs);
        let late = now + YIELDS_AFTER * 9;
        assert!(!access.poll(&beside(true), late, &mut outputs));
        assert!(!access.poll(&Members::default(), late, &mut outputs));
        assert!(access.poll(&beside(false), late + YIELDS_AFTER, &mut outputs));
        assert!(
            access.poll(&beside(true), late + YIELDS_AFTER, &mut outputs),
            "it is no worse than the others"
        );
    }

    #[test]
    fn node_that_notices_the_end_of_an_outage_later_than_others_does_not_yield() {
        let (mut access, mut outputs, now) =
            (Access::default(), Outputs::default(), Instant::now());
        access.set(false, now, &mut outputs);
        let end = now + Duration::from_secs(600);
        assert!(!access.poll(&beside(true), end, &mut outputs));
        for later in [1, 20, 40] {
            let now = end + Duration::from_secs(later);
            assert!(!access.poll(&beside(false), now, &mut outputs));
        }
        // Another outage begins before it has noticed.
        let again = end + YIELDS_AFTER - Duration::from_secs(1);
        assert!(!access.poll(&beside(true), again, &mut outputs));
        assert!(!access.poll(&beside(false), end + YIELDS_AFTER, &mut outputs));
        assert!(!access.is_outdated());
    }
}
