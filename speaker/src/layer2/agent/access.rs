//! Whether the API server answers this node. A speaker that it no longer answers knows old
//! Services and endpoints, and so does kube-proxy on its node: it yields its IPs. But only
//! while another member is better off, and has been for a while: if the API server is down for
//! all, nothing moves, neither when the nodes notice that nor when they notice its return.
//!
//! Such a speaker does not learn new gossip keys either. Once the others use these alone, gossip
//! and hellos show it nobody, although all are there. What it cannot open shows that they live.

use std::time::{Duration, Instant};

use super::output::Outputs;
use crate::layer2::election::Members;
use crate::layer2::gossip_keys;

/// For how long another member must have been better off without a break before this node
/// yields. Some nodes notice a loss 95 seconds later than others, because an idle watch is
/// answered once a minute, and a return 40 seconds later.
const YIELDS_AFTER: Duration = Duration::from_secs(100);

/// For how long speakers with newer keys count as alive. When the API server is back, this node
/// reads these keys within that time, also if its first request hangs.
const LIVE_FOR: Duration = Duration::from_secs(60);

/// Requests that fail for a shorter time are no outage: one of several instances was restarted, or
/// is down for long, and the next attempt reaches another one.
const OUTAGE: Duration = Duration::from_secs(5);

/// The access of this node.
#[derive(Debug, Default)]
pub(super) struct Access {
    /// Since the API server is lost: when no other member was better off for the last time.
    even_at: Option<Instant>,
    outdated: bool,
    /// When a speaker with a newer key was last heard while the API server was lost.
    newer_key_at: Option<Instant>,
    left_behind: bool,
    /// Since when requests to the API server fail.
    failing_since: Option<Instant>,
    /// When its last outage ended.
    back_at: Option<Instant>,
}

impl Access {
    /// The API server answers, or does not.
    pub(super) fn set(&mut self, answers: bool, now: Instant, outputs: &mut Outputs) {
        if answers == self.even_at.is_some() {
            self.even_at = (!answers).then_some(now);
            self.back_at = Some(now);
            outputs.publish(vec![gossip_keys::api_lost(!answers)]);
        }
    }

    pub(super) fn set_failing(&mut self, fails: bool, now: Instant) {
        let since = std::mem::replace(&mut self.failing_since, fails.then_some(now));
        if since.is_some_and(|since| now >= since + OUTAGE) {
            self.back_at = Some(now);
        }
    }

    /// Since when the API server has answered without an outage: `now`, if it does not answer; none
    /// if there was no outage.
    pub(super) fn answers_since(&self, now: Instant) -> Option<Instant> {
        let is_down = self.failing_since.is_some() || self.even_at.is_some();
        if is_down { Some(now) } else { self.back_at }
    }

    pub(super) fn newer_key_heard(&mut self, now: Instant) {
        if self.even_at.is_some() {
            self.newer_key_at = Some(now);
        }
    }

    /// Whether this node must not own anything: others do, and it cannot understand them.
    pub(super) fn is_left_behind(&self) -> bool {
        self.left_behind
    }

    /// Whether this node yields.
    pub(super) fn is_outdated(&self) -> bool {
        self.outdated
    }

    /// Decides whether to yield; true if that has changed.
    pub(super) fn poll(&mut self, members: &Members, now: Instant, outputs: &mut Outputs) -> bool {
        let is_heard = self.newer_key_at.is_some_and(|at| now < at + LIVE_FOR);
        // Only if others were better off before: of nodes with different keys one has to go on.
        let left_behind = is_heard && (self.outdated || self.left_behind);
        let mut others = members.running();
        if self.even_at.is_some() && !others.any(|(_, it)| !it.api_lost && !it.starting) {
            self.even_at = Some(now);
        }
        let outdated = self.even_at.is_some_and(|at| now >= at + YIELDS_AFTER);
        let changed = (outdated, left_behind) != (self.outdated, self.left_behind);
        if outdated != self.outdated {
            outputs.publish(vec![gossip_keys::outdated(outdated)]);
        }
        (self.outdated, self.left_behind) = (outdated, left_behind);
        changed
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{Access, LIVE_FOR, OUTAGE, YIELDS_AFTER};
    use crate::layer2::agent::output::Outputs;
    use crate::layer2::election::{MemberState, Members};

    /// Node `b` alone, whether it has lost the API server, too.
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
    fn a_node_yields_after_a_while_if_another_still_reaches_the_api_server() {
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
    fn an_outage_ends_when_requests_are_answered_and_the_silence_is_over() {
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
    fn a_node_that_yields_is_left_behind_while_it_hears_speakers_with_newer_keys() {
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
    fn nobody_yields_if_all_have_lost_the_api_server() {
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
    fn a_node_that_notices_the_end_of_an_outage_later_than_others_does_not_yield() {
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
