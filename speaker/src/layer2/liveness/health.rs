//! How a member answered lately, and how often it is asked. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use super::arp_hellos::ArpHellos;
use super::link_health::LinkHealth;
use super::targets::{Reason, Target, Way};
use crate::layer2::election::Reachability;
use crate::layer2::wire::hello::HelloForm;

/// The longest gap between two questions to an owner that answers.
pub(super) const EVERY: Duration = Duration::from_millis(45);
/// The same for members that only show whether this node's link works.
pub(super) const EVERY_REFERENCE: Duration = Duration::from_secs(1);
/// Where only ARP or neighbour discovery works, the gap between two requests to all members
/// together: so a port sends less than five of these frames a second, with all other ones.
pub(super) const EVERY_REQUEST: Duration = Duration::from_secs(2);
/// The same for members that only show whether this node's link works.
const EVERY_REFERENCE_REQUEST: Duration = Duration::from_secs(10);
/// The gap between two requests to a member that answered a hello lately: it may be dying, or busy.
const EVERY_DOUBT: Duration = Duration::from_millis(250);
/// The gap between two questions to a member that has been silent for a while, or that has to show
/// now whether a link works.
pub(super) const EVERY_URGENT: Duration = Duration::from_millis(25);
/// An unanswered question is repeated after this time, so often, and then more slowly.
const RETRY: Duration = Duration::from_millis(8);
const RETRIES: u32 = 16;
/// Then so often, before the member is asked once a second.
const SLOW_RETRIES: u32 = 60;
/// One that is gone gets a request only with every so many questions.
pub(super) const REQUEST_EVERY: u32 = 10;

/// Unanswered questions before a member can have failed, so that one or two lost frames
/// do not matter.
const MISSED: u32 = 3;
/// Unanswered hellos after which a request is sent too: to a member that has answered
/// hellos before, and to one that has not.
const REQUEST_AFTER: (u32, u32) = (2, 6);
/// The same number until a member that never answered a hello can have failed.
const MISSED_UNPROVEN: u32 = 9;

/// A member that answers requests, and no hello for so long, may be behind a filter. Longer
/// than gossip takes to notice a death: until then tables may answer in its name.
pub(super) const HELLOS_LOST: Duration = Duration::from_secs(5);

/// A member whose answers were late lately, because its node is busy, is given twice the
/// longest of these delays, up to `PATIENCE_MAX`, before it has failed.
const LATELY: Duration = Duration::from_secs(60);
const PATIENCE_MAX: Duration = Duration::from_secs(1);

/// Answers to older questions than these do not count.
const OPEN_QUESTIONS: usize = 16;

/// A question to send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Question {
    /// A hello in this form, with this nonce.
    Hello(HelloForm, u64),
    /// A request for one of the member's IPs, or for its own address if it has none.
    Request,
}

/// One member.
#[derive(Debug, Default)]
pub(super) struct Health {
    /// The index of the next way to ask.
    pub(super) turn: usize,
    /// When to ask next; none is at once.
    pub(super) next: Option<Instant>,
    /// When it was last asked, and when it last answered.
    pub(super) asked: Option<Instant>,
    pub(super) answered: Option<Instant>,
    /// When the first unanswered question was sent.
    pub(super) silent_since: Option<Instant>,
    /// The number of unanswered questions.
    pub(super) missed: u32,
    /// The nonces of the last questions, and when each was sent.
    pub(super) nonces: VecDeque<(u64, Instant)>,
    /// It answers hellos.
    pub(super) hellos_work: bool,
    /// When it last answered one.
    pub(super) hello_answered: Option<Instant>,
    /// Whether it needs hellos in ARP, and answers them.
    pub(super) arp_hellos: ArpHellos,
    /// The longest silence lately that ended with an answer, and when it ended.
    pub(super) longest_delay: Option<(Duration, Instant)>,
    /// It has answered since it is asked for the present reason.
    pub(super) is_confirmed: bool,
}

/// When the last of the members that answer only requests is to be asked again: owners, and those
/// that only show whether this node's link works. They take turns.
#[derive(Debug, Default)]
pub(super) struct RequestTurns {
    owners: Option<Instant>,
    references: Option<Instant>,
}

impl RequestTurns {
    /// For how long a member is left alone that answers now; there are so many of them at most.
    pub(super) fn next(&mut self, is_reference: bool, members: usize, now: Instant) -> Duration {
        let (last, every) = match is_reference {
            true => (&mut self.references, EVERY_REFERENCE_REQUEST),
            false => (&mut self.owners, EVERY_REQUEST),
        };
        // While a link is in doubt, some are asked out of turn.
        let latest = now + every * u32::try_from(members).unwrap_or(1).max(1);
        let next = (last.map_or(now, |last| last.max(now)) + every).min(latest);
        *last = Some(next);
        next - now
    }
}

impl Health {
    /// It is asked for this reason from now on. Whoever says that it is dead knows nothing better
    /// than this node if that asked it as often before.
    pub(super) fn asked_for(&mut self, reason: Reason, before: Option<Reason>) {
        let often = [Reason::Watched, Reason::Reported, Reason::Dead];
        let was_asked = self.hellos_work && before.is_some_and(|it| often.contains(&it));
        self.is_confirmed &= before == Some(reason) || was_asked;
        match before {
            // It was asked too rarely to be judged by that.
            Some(Reason::Reference) if reason != Reason::Reference => {
                (self.silent_since, self.missed, self.next) = (None, 0, None);
            }
            // Gossip hears it again, or the next speaker is there.
            Some(before) if !before.is_expected() && reason.is_expected() => {
                (self.silent_since, self.missed, self.next) = (None, 0, None);
            }
            Some(before) if before != reason && reason == Reason::Dead => self.next = None,
            _ => {}
        }
    }

    pub(super) fn answered(&mut self, now: Instant, pause: Duration) {
        if let Some(since) = self.silent_since.filter(|_| pause <= EVERY) {
            let delay = now.saturating_duration_since(since);
            // No patience covers more: it had failed, and is back.
            if self.longest_delay(now) <= delay && delay <= PATIENCE_MAX / 2 {
                self.longest_delay = Some((delay, now));
            }
        }
        (self.answered, self.is_confirmed) = (Some(now), true);
        (self.silent_since, self.missed) = (None, 0);
        self.next = Some(now + pause);
    }

    /// It answered a hello that was sent at `asked`. The next one follows `pause` after that, and not
    /// after the answer, so that all members are asked at the same regular moments.
    pub(super) fn answered_hello(&mut self, asked: Instant, now: Instant, pause: Duration) {
        (self.hellos_work, self.hello_answered) = (true, Some(now));
        self.arp_hellos.not_needed();
        self.answered(now, pause);
        self.next = Some(now.max(asked + pause));
    }

    /// Somebody claims an IP in its name, on a link.
    pub(super) fn claim_seen(&mut self, target: &Target, link: u32, now: Instant) {
        let is_dead = target.reason == Reason::Dead;
        let is_silent = is_dead && self.missed > 1;
        let lacks_plain = is_silent || (!self.hellos_work && self.answered.is_some());
        if lacks_plain && self.arp_hellos.want(now) {
            // Its other ports may be dead.
            let way = target.ways.iter().position(|way| way.link == link);
            self.turn = way.unwrap_or(self.turn);
        }
        if is_dead && self.asked.is_none_or(|asked| now >= asked + EVERY_URGENT) {
            self.next = None;
        }
    }

    /// When to see whether it has answered, and to ask it again. An owner that answers hellos almost
    /// always does so at once, so this can wait until half of the time to the next question is over.
    pub(super) fn next_look(&self, target: &Target) -> Option<Instant> {
        let is_prompt = target.reason == Reason::Watched && self.hellos_work && self.missed == 1;
        let halfway = self.asked.map(|asked| asked + pause(target) / 2);
        self.next.max(halfway.filter(|_| is_prompt))
    }

    /// Whether it did not answer at once: it was asked twice, or should have been by now.
    pub(super) fn is_late(&self, now: Instant) -> bool {
        let is_overdue = |next: Instant| self.hellos_work && now >= next + RETRY;
        self.missed > 1 || (self.missed == 1 && self.next.is_some_and(is_overdue))
    }

    /// Its silence so far proves nothing: it is asked again at once, also by a request if it has
    /// left several hellos unanswered and never answered any.
    pub(super) fn excuse(&mut self) {
        self.missed = match self.answered {
            Some(_) => 0,
            None => self.missed.min(REQUEST_AFTER.1),
        };
        (self.silent_since, self.next) = (None, None);
    }

    /// Its silence so far does not count. After a long one it would be asked too late.
    pub(super) fn forget(&mut self) {
        if self.missed > SLOW_RETRIES {
            self.next = None;
        }
        (self.silent_since, self.missed) = (None, 0);
    }

    /// Its silence counts if gossip has lost it, or another member has answered on one of the `links`
    /// to it meanwhile.
    pub(super) fn judge(
        &self,
        target: &Target,
        links: &BTreeMap<u32, LinkHealth>,
        now: Instant,
    ) -> Reachability {
        let Some(since) = self.suspected_since() else {
            return match self.answered {
                Some(_) => Reachability::Reachable,
                None => Reachability::Probing,
            };
        };
        let mut links = target.ways.iter().filter_map(|way| links.get(&way.link));
        let is_proven =
            target.reason == Reason::Dead || links.any(|link| link.has_worked_since(since, now));
        match is_proven && self.is_overdue(target, now) {
            true => Reachability::Failed,
            false => Reachability::Probing,
        }
    }

    /// Since when it has been silent, if it left enough questions unanswered to have failed.
    fn suspected_since(&self) -> Option<Instant> {
        let enough = if self.hellos_work {
            MISSED
        } else {
            MISSED_UNPROVEN
        };
        self.silent_since.filter(|_| self.missed >= enough)
    }

    /// Whether it has been silent for longer than it may be.
    pub(super) fn is_overdue(&self, target: &Target, now: Instant) -> bool {
        let since = self.suspected_since();
        since.is_some_and(|since| now >= since + self.patience(target, now))
    }

    fn patience(&self, target: &Target, now: Instant) -> Duration {
        let usual = if self.is_confirmed {
            target.usual
        } else {
            target.patience
        };
        usual.max((self.longest_delay(now) * 2).min(PATIENCE_MAX))
    }

    fn longest_delay(&self, now: Instant) -> Duration {
        let delay = self.longest_delay.filter(|(_, at)| now < *at + LATELY);
        delay.map(|(delay, _)| delay).unwrap_or_default()
    }

    /// Whether to ask it now; in a hurry more often.
    pub(super) fn is_due(&self, hurry: bool, now: Instant) -> bool {
        let hurried = hurry && self.asked.is_none_or(|asked| now >= asked + EVERY_URGENT);
        hurried || self.next.is_none_or(|next| next <= now)
    }

    pub(super) fn next_way(&mut self, target: &Target) -> Option<Way> {
        let turn = self.turn.checked_rem(target.ways.len())?;
        self.turn = turn + 1;
        target.ways.get(turn).copied()
    }

    /// Counts a question that is sent now, and returns its forms.
    pub(super) fn ask(
        &mut self,
        nonce: u64,
        target: &Target,
        now: Instant,
    ) -> impl Iterator<Item = Question> + use<> {
        self.nonces.push_back((nonce, now));
        if self.nonces.len() > OPEN_QUESTIONS {
            self.nonces.pop_front();
        }
        self.asked = Some(now);
        let silent_since = *self.silent_since.get_or_insert(now);
        let with_request = self.needs_request(target, now);
        let (in_arp, request) = self.in_arp(with_request, target.reason);
        let rarely = matches!(target.reason, Reason::Reference | Reason::Restarting);
        let pause = match self.missed {
            _ if rarely && with_request => EVERY_REFERENCE_REQUEST,
            _ if rarely => EVERY_REFERENCE,
            0..RETRIES => RETRY,
            RETRIES..SLOW_RETRIES => EVERY_URGENT,
            _ => EVERY_REFERENCE,
        };
        // It is judged when it is asked, which must not be later than the end of the patience.
        let end = Some(silent_since + self.patience(target, now));
        let end = end.filter(|end| !rarely && now < *end);
        self.next = Some(end.map_or(now + pause, |end| end.min(now + pause)));
        self.missed = self.missed.saturating_add(1);
        // The plain one later: an answer to an earlier hello is dropped if it comes second.
        let forms = [
            in_arp.then_some(Question::Hello(HelloForm::Arp, nonce)),
            Some(Question::Hello(HelloForm::Plain, nonce)),
            request.then_some(Question::Request),
        ];
        forms.into_iter().flatten()
    }

    /// Whether a hello in ARP goes with the next plain one, and whether a request does. The first takes
    /// the place of the second where it works.
    fn in_arp(&mut self, needs_request: bool, reason: Reason) -> (bool, bool) {
        let is_dead = reason == Reason::Dead;
        if self.arp_hellos.work() {
            let is_enough = is_dead || self.missed < REQUEST_AFTER.0;
            return (needs_request && is_enough, needs_request && !is_enough);
        }
        // It may have too little time left to answer a request first.
        let is_last_chance = is_dead && needs_request && self.missed == REQUEST_AFTER.0;
        (
            self.arp_hellos.take_wanted() || is_last_chance,
            needs_request,
        )
    }

    /// It answered something else than a plain hello, in a way that counts. `turn` tells for how long
    /// it is left alone if that is usual for it.
    pub(super) fn answered_otherwise(
        &mut self,
        reason: Reason,
        now: Instant,
        turn: impl FnOnce(bool) -> Duration,
    ) {
        let lately = self.hello_answered.is_some_and(|it| now < it + HELLOS_LOST);
        self.hellos_work = false;
        if reason.is_expected() {
            self.arp_hellos.are_needed = !lately;
        }
        let is_reference = reason == Reason::Reference;
        let pause = match lately && !is_reference {
            true => EVERY_DOUBT,
            false => turn(is_reference),
        };
        self.answered(now, pause);
    }

    /// Whether a request goes with the next hello. ARP stays quiet, however many members are gone,
    /// also after a stall of this node, when all of them are asked anew.
    fn needs_request(&self, target: &Target, now: Instant) -> bool {
        let is_gone = match target.reason {
            // A live owner may be back at any moment.
            Reason::Watched | Reason::Reported => false,
            // Only a hello can save it. One answer to a request shows that a table gives them.
            Reason::Dead if self.hellos_work && self.missed < SLOW_RETRIES => {
                return self.missed == REQUEST_AFTER.0;
            }
            Reason::Dead => self.is_overdue(target, now),
            Reason::Restarting | Reason::Reference => self.missed >= SLOW_RETRIES,
        };
        let first = match (self.hellos_work, self.answered) {
            (true, _) => REQUEST_AFTER.0,
            // Only requests work.
            (false, Some(_)) => 0,
            (false, None) if self.arp_hellos.are_needed => 0,
            (false, None) => REQUEST_AFTER.1,
        };
        self.missed >= first && (!is_gone || self.missed.is_multiple_of(REQUEST_EVERY))
    }
}

/// The gap to the next question to a member that has just answered a hello. An owner that promises
/// to be mute sooner than most is asked more often.
pub(super) fn pause(target: &Target) -> Duration {
    match target.reason {
        Reason::Reference => EVERY_REFERENCE,
        _ => EVERY.min(target.usual * 2 / 5),
    }
}
