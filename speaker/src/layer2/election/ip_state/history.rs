//! What we remember about an IP's former owners and epochs.

use std::time::{Duration, Instant};

use super::super::context::{Context, PeerContact, Rival, Situation};
use super::super::{Claims, Epoch, Timing, YIELDING};
use ferrolb_core::key::NodeName;

/// Peers know a claim that we made this long before we were cut off. Gossip does not lose all peers
/// at the same moment.
const KNOWN_AFTER: Duration = Duration::from_secs(2);

/// What is remembered of one IP.
#[derive(Debug, Default)]
pub(in super::super) struct History {
    /// The last peer that we saw own the IP.
    previous: Option<NodeName>,
    /// The highest epoch ever seen. Claims that were deleted count too.
    highest: Epoch,
    /// Boxed, because forced takeovers are rare.
    forced: Option<Box<Forced>>,
    /// The live peer that claims the IP, and since when.
    rival_since: Option<(NodeName, Instant)>,
    /// The rival has been a candidate in our view at some time since its claim.
    was_rival_candidate: bool,
    /// Since when we have owned the IP while a peer was alive.
    known_since: Option<Instant>,
}

/// We took the IP by force: from a peer that was down on the LAN but alive in gossip.
#[derive(Debug)]
pub(super) struct Forced {
    from: NodeName,
    at: Instant,
    /// The count of forced takeovers in quick succession.
    times: u32,
}

impl History {
    /// The history of an IP that the previous speaker on this node owned.
    pub(super) fn resumed(epoch: Epoch) -> Self {
        Self {
            // The IP was announced, even if the claim was a yielding one.
            highest: epoch.max(1),
            ..Self::default()
        }
    }

    /// Remembers the epoch, the owner and the rival that a step has seen.
    pub(super) fn record(&mut self, situation: &Situation, now: Instant) {
        self.highest = ferrolb_core::epoch::highest(self.highest, situation.highest_epoch);
        let rival = situation.rival.as_ref().map(|rival| &rival.node);
        if let Some(owner) = rival.or(situation.last_owner.as_ref()) {
            self.previous = Some(owner.clone());
        } else if situation.unserved.is_some() {
            // The owner has withdrawn for lack of endpoints, so the next takeover is no failover.
            self.previous = None;
        }
        if self.rival_since.as_ref().map(|(node, _)| node) != rival {
            self.rival_since = rival.cloned().map(|node| (node, now));
            self.was_rival_candidate = false;
        }
        let rival = situation.rival.as_ref();
        self.was_rival_candidate |= rival.is_some_and(|rival| rival.is_candidate);
        // Once gossip has lost the former owner too, the takeover was no flap: the whole node
        // failed.
        let has_failed = |forced: &Forced| situation.last_owner.as_ref() == Some(&forced.from);
        self.forced = self.forced.take().filter(|forced| !has_failed(forced));
    }

    /// Whether these claims would change nothing in [`record`](Self::record) or, for an owned IP,
    /// in [`update_epoch`](Self::update_epoch).
    pub(super) fn is_unchanged_by(&self, claims: &Claims<'_>, is_owned: bool) -> bool {
        let rival = claims.live.map(|claim| claim.node);
        let owner = rival.or(claims.dead.map(|claim| claim.node));
        let highest = ferrolb_core::epoch::highest(self.highest, claims.highest_epoch());
        highest == self.highest
            && owner.is_none_or(|owner| self.previous.as_ref() == Some(owner))
            && self.rival_since.as_ref().map(|(node, _)| node) == rival
            && (rival.is_none() || self.was_rival_candidate)
            && (!is_owned || self.known_since.is_some())
    }

    /// When we first saw the claim of the live peer that owns the IP.
    pub(in super::super) fn claimed_at(&self) -> Option<Instant> {
        self.rival_since.as_ref().map(|(_, since)| *since)
    }

    /// When a live peer made a claim that our view has never allowed, unless we have listed since.
    /// That peer found itself eligible, so either its view or ours is stale.
    pub(super) fn unexplained_claim(&self, situation: &Situation) -> Option<Instant> {
        let rival = situation.rival.as_ref()?;
        let is_explained = self.was_rival_candidate || rival.steps_down || rival.failed;
        self.claimed_at()
            .filter(|at| !is_explained && rival.listed_at < Some(*at))
    }

    /// Forgets that the IP was taken by force, if that was at least `suppress_time` ago.
    pub(super) fn forget_forced(&mut self, suppress_time: Duration, now: Instant) {
        self.forced = self
            .forced
            .take()
            .filter(|forced| now < forced.at + suppress_time);
    }

    /// The time of the last forced takeover, and the count in quick succession.
    pub(in super::super) fn forced(&self) -> Option<(Instant, u32)> {
        self.forced.as_ref().map(|forced| (forced.at, forced.times))
    }

    /// Whether the IP has no former owner that we would replace.
    pub(in super::super) fn is_fresh(&self) -> bool {
        self.previous.is_none()
    }

    /// Whether any node, including us, has owned the IP.
    pub(super) fn was_announced(&self) -> bool {
        self.highest > 0 || !self.is_fresh()
    }

    pub(super) fn previous(&self) -> Option<&NodeName> {
        self.previous.as_ref()
    }

    /// The record of a takeover from `rival` now: forced if the rival is alive but does
    /// not answer on the LAN.
    pub(super) fn forced_by(
        &self,
        rival: Option<&Rival>,
        flap_window: Duration,
        now: Instant,
    ) -> Option<Forced> {
        let rival = rival.filter(|rival| rival.failed)?;
        let is_flap = self
            .claimed_at()
            .is_some_and(|since| now < since + flap_window);
        let before = if is_flap { rival.forced_takeovers } else { 0 };
        Some(Forced {
            from: rival.node.clone(),
            at: now,
            times: before + 1,
        })
    }

    pub(super) fn set_forced_takeovers(&mut self, forced: Option<Forced>) {
        self.forced = forced.map(Box::new);
    }

    /// The epoch for a new claim, and the history after it.
    pub(super) fn next_epoch(&self) -> (Epoch, Self) {
        let highest = ferrolb_core::epoch::next(self.highest);
        let history = Self {
            highest,
            ..Self::default()
        };
        (highest, history)
    }

    /// Whether our claim has had time to reach the peers.
    pub(in super::super) fn is_known(&self, now: Instant) -> bool {
        self.known_since
            .is_some_and(|since| now >= since + KNOWN_AFTER)
    }

    /// The new epoch of our claim. While we are cut off, the peers may have an owner whose
    /// connections must survive our return. So a claim that the peers cannot know yields, until we
    /// have been back for a while.
    pub(super) fn update_epoch(
        &mut self,
        epoch: Epoch,
        situation: &Situation,
        ctx: &Context<'_>,
    ) -> Epoch {
        let is_known = epoch != YIELDING && self.is_known(ctx.now);
        if situation.peer_contact == PeerContact::Alive {
            self.known_since.get_or_insert(ctx.now);
        } else if !is_known {
            self.known_since = None;
        }
        // We are cut off with a claim that no peer knows.
        if situation.peer_contact == PeerContact::OutOfReach && !is_known {
            return YIELDING;
        }
        let becomes_firm_at = self.becomes_firm_at(epoch, &ctx.timing);
        if becomes_firm_at.is_none_or(|at| ctx.now < at) {
            return epoch;
        }
        // We have been back for long enough: the yielding claim becomes firm.
        self.highest = ferrolb_core::epoch::next(self.highest);
        self.highest
    }

    /// When a yielding claim becomes a firm one.
    pub(super) fn becomes_firm_at(&self, epoch: Epoch, timing: &Timing) -> Option<Instant> {
        let since = self.known_since.filter(|_| epoch == YIELDING);
        since.map(|since| since + timing.stabilization_window)
    }

    pub(super) fn after_withdrawal(&self, to: Option<NodeName>) -> Self {
        Self {
            previous: to,
            highest: self.highest,
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{History, Rival, Situation};

    const WINDOW: Duration = Duration::from_secs(5);

    fn rival(failed: bool) -> Rival {
        Rival {
            node: "b".to_owned(),
            outranks: true,
            is_candidate: true,
            listed_at: None,
            steps_down: false,
            failed,
            isolated: false,
            forced_takeovers: 2,
        }
    }

    #[test]
    fn forced_takeovers_add_up_within_the_flap_window_only() {
        let now = Instant::now();
        let mut history = History::default();
        let situation = Situation {
            rival: Some(rival(true)),
            ..Situation::default()
        };
        history.record(&situation, now);
        let taken = |after: Duration, failed: bool| {
            let forced = history.forced_by(Some(&rival(failed)), WINDOW, now + after);
            forced.map(|forced| forced.times)
        };
        assert_eq!(taken(Duration::from_secs(4), true), Some(3));
        assert_eq!(taken(WINDOW, true), Some(1));
        assert_eq!(taken(Duration::ZERO, false), None, "it gives the IP up");
    }

    #[test]
    fn epochs_survive_a_withdrawal() {
        let (epoch, history) = History::default().next_epoch();
        let history = history.after_withdrawal(Some("b".to_owned()));
        assert!(!history.is_fresh() && history.was_announced());
        assert_eq!(history.next_epoch().0, epoch + 1);
    }
}
