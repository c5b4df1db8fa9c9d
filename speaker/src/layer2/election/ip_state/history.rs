//! The former owners of an IP, as far as they matter for the next decision.

use std::time::{Duration, Instant};

use super::super::context::{Context, Others, Rival, Situation};
use super::super::{Claims, Epoch, Timing, YIELDING};
use ferrolb_core::key::NodeName;

/// A claim that was made so long before this node was cut off is known to the others. Gossip
/// does not lose all of them at the same moment.
const KNOWN_AFTER: Duration = Duration::from_secs(2);

/// What is remembered of one IP.
#[derive(Debug, Default)]
pub(in super::super) struct History {
    /// The last other node seen to own it.
    previous: Option<NodeName>,
    /// The highest epoch ever seen. Claims that were deleted count too.
    highest: Epoch,
    /// Boxed, because it is rare.
    forced: Option<Box<Forced>>,
    /// The live member that claims it, and since when.
    rival_since: Option<(NodeName, Instant)>,
    /// Since when this node has owned it beside another live one.
    known_since: Option<Instant>,
}

/// This node took an IP by force: from a live member that did not answer on the LAN.
#[derive(Debug)]
pub(super) struct Forced {
    from: NodeName,
    at: Instant,
    /// How often that happened in quick succession.
    times: u32,
}

impl History {
    /// Of an IP that this node owned before its speaker was started again.
    pub(super) fn resumed(epoch: Epoch) -> Self {
        Self {
            // It was announced, even if its claim yields.
            highest: epoch.max(1),
            ..Self::default()
        }
    }

    pub(super) fn record(&mut self, situation: &Situation, now: Instant) {
        self.highest = ferrolb_core::epoch::highest(self.highest, situation.top_epoch);
        let rival = situation.rival.as_ref().map(|rival| &rival.node);
        if let Some(owner) = rival.or(situation.last_owner.as_ref()) {
            self.previous = Some(owner.clone());
        }
        if self.rival_since.as_ref().map(|(node, _)| node) != rival {
            self.rival_since = rival.cloned().map(|node| (node, now));
        }
        // Gossip has lost the former owner, too: it has failed as a whole, which hellos showed sooner,
        // and will not take the IP back.
        let has_failed = |it: &Forced| situation.last_owner.as_ref() == Some(&it.from);
        self.forced = self.forced.take().filter(|it| !has_failed(it));
    }

    /// Whether [`record`](Self::record) would learn nothing from these claims of others, and
    /// [`weigh`](Self::weigh) nothing about an owned IP.
    pub(super) fn knows(&self, claims: &Claims<'_>, is_owned: bool) -> bool {
        let rival = claims.best.map(|(_, node)| node);
        let owner = rival.or(claims.last.map(|(_, node)| node));
        let top = ferrolb_core::epoch::highest(self.highest, claims.top_epoch());
        top == self.highest
            && owner.is_none_or(|owner| self.previous.as_ref() == Some(owner))
            && self.rival_since.as_ref().map(|(node, _)| node) == rival
            && (!is_owned || self.known_since.is_some())
    }

    /// Forgets that the IP was taken by force, if that was at least `memory` ago.
    pub(super) fn forget_forced(&mut self, memory: Duration, now: Instant) {
        self.forced = self.forced.take().filter(|it| now < it.at + memory);
    }

    /// How often in quick succession it was taken by force, and when last.
    pub(in super::super) fn forced(&self) -> Option<(Instant, u32)> {
        self.forced.as_ref().map(|it| (it.at, it.times))
    }

    /// Whether no other node was ever seen to own it.
    pub(in super::super) fn is_fresh(&self) -> bool {
        self.previous.is_none()
    }

    /// Whether any node has owned it, this one included.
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
        let since = self.rival_since.as_ref().map(|(_, since)| *since);
        let quick = since.is_some_and(|since| now < since + flap_window);
        let before = if quick { rival.forced_takeovers } else { 0 };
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

    /// Whether this node's claim is known to the others, unless it yields.
    pub(in super::super) fn is_known(&self, now: Instant) -> bool {
        self.known_since
            .is_some_and(|since| now >= since + KNOWN_AFTER)
    }

    /// The epoch of this node's claim from now on. If it is cut off, the others may have an owner
    /// whose connections must not break when they meet again: a claim that they cannot know
    /// yields, until this node has been back for a while and nobody else has the IP.
    pub(super) fn weigh(
        &mut self,
        epoch: Epoch,
        situation: &Situation,
        ctx: &Context<'_>,
    ) -> Epoch {
        let is_known = epoch != YIELDING && self.is_known(ctx.now);
        if situation.others == Others::Alive {
            self.known_since.get_or_insert(ctx.now);
        } else if !is_known {
            self.known_since = None;
        }
        if situation.others == Others::OutOfReach && !is_known {
            return YIELDING;
        }
        let firm_at = self.firm_at(epoch, &ctx.timing);
        if firm_at.is_none_or(|at| ctx.now < at) {
            return epoch;
        }
        self.highest = ferrolb_core::epoch::next(self.highest);
        self.highest
    }

    /// When a claim that yields is to become one like any other.
    pub(super) fn firm_at(&self, epoch: Epoch, timing: &Timing) -> Option<Instant> {
        let since = self.known_since.filter(|_| epoch == YIELDING);
        since.map(|since| since + timing.stabilization_window)
    }

    /// The history after this node withdrew.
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
