//! Schedules the announcements of owned IPs: at once after a takeover, then with gaps of more than a
//! second, and then slowly in rotation. Linux and many routers ignore a second change of a neighbour
//! entry within one second. Pure.
//!
//! All announcements of a node share one rate limit, so that a takeover of a thousand IPs does not look
//! like a broadcast storm to a switch. Each IP gets one announcement before any IP gets its second form
//! or a repeat. The most recently requested IP goes first, because clients use that IP. Otherwise the IP
//! with the longest outage goes first. Unicast announcements get the part of the rate that is left.
//!
//! With few IPs, only the first ARP frame of a move is urgent, and only if the former owner has failed or is leaving.
//! The others wait until the port has room, so that a switch with ARP inspection leaves it open.

mod defences;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Bound;
use std::time::{Duration, Instant};

use self::defences::Defences;
use crate::layer2::arp_budget::{ArpLimit, MAX_PACED, UnicastArp, Urgency};
use crate::layer2::wire::frame::Form;
use crate::layer2::wire::rate::{Rate, Used};

/// Gaps after the first announcement of a takeover.
const REPEATS: [Duration; 4] = [
    Duration::from_millis(1100),
    Duration::from_millis(1100),
    Duration::from_millis(2200),
    Duration::from_millis(4400),
];

/// How long frames are collected into one batch.
const BATCH: Duration = Duration::from_millis(5);

/// How often a repeat looks for room, and how long the repeats wait at most for their next frame on a busy port.
const ROOM_RETRY: Duration = Duration::from_millis(50);
const LONGEST_WAIT: Duration = Duration::from_secs(1);

/// After a quiet time, the frames of a twentieth of a second are sent at once.
const BURSTS: u32 = 20;

/// The shortest gap between two refreshes: with two frames each, a node at rest sends
/// two ARP frames a second at most, however many IPs it owns. Its kernel and the questions
/// of other speakers add some, and switches with ARP inspection close a port at fifteen.
const REFRESH_GAP: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AnnounceOptions {
    /// The usual time between two refreshes of an IP; none turns the refresh off. With many
    /// IPs it takes longer.
    pub refresh: Option<Duration>,
    /// The most frames a second, on each link.
    pub rate: u32,
    /// The switch's limit for ARP frames, if it has one.
    pub arp_limit: Option<ArpLimit>,
    pub unicast_arp: UnicastArp,
}

impl Default for AnnounceOptions {
    fn default() -> Self {
        Self {
            refresh: Some(Duration::from_secs(60)),
            rate: 3_000,
            arp_limit: None,
            unicast_arp: UnicastArp::Capped,
        }
    }
}

/// The announcements still to be made.
#[derive(Debug)]
pub struct Announcer {
    refresh_every: Option<Duration>,
    rate: Rate,
    used: Used,
    queue: BTreeSet<Turn>,
    /// The announced IPs, with what is left of the first announcements: nothing, most of the time.
    plans: BTreeMap<IpAddr, Option<Box<Plan>>>,
    not_before: Option<Instant>,
    /// Since when all frames that are due have waited for room, and when they look again.
    crowded: Option<(Instant, Instant)>,
    /// The IPs whose announcements, other than refreshes, have begun since this was last taken.
    announced: Vec<IpAddr>,
    /// When to offer a spare frame again, after one was refused.
    spare_at: Option<Instant>,
    refresh: Refresh,
    defences: Defences,
}

/// The place of an IP in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    /// The IP has been announced since the takeover.
    is_known: bool,
    /// When a client last requested the IP. Only requests before the first announcement count.
    requested: Reverse<Option<Instant>>,
    due: Instant,
    /// Since when no node has answered for the IP.
    silent_since: Instant,
    ip: IpAddr,
}

#[derive(Debug)]
struct Plan {
    turn: Turn,
    /// The forms that are left of this announcement.
    forms: &'static [Form],
    /// How many announcements were made before it.
    made: usize,
    /// How long the next frame can wait for room on the port.
    urgency: Urgency,
}

/// The IPs are refreshed in turn.
#[derive(Debug, Default)]
struct Refresh {
    next: Option<Instant>,
    last: Option<IpAddr>,
}

impl Announcer {
    #[must_use]
    pub fn new(options: AnnounceOptions) -> Self {
        let allowed = options.arp_limit.map_or(u32::MAX, ArpLimit::announce_rate);
        let rate = options.rate.min(allowed).max(1);
        Self {
            refresh_every: options.refresh,
            rate: Rate {
                gap: Duration::from_secs(1) / rate,
                burst: (rate / BURSTS).max(1),
            },
            used: Used::default(),
            queue: BTreeSet::new(),
            plans: BTreeMap::new(),
            not_before: None,
            crowded: None,
            announced: Vec::new(),
            spare_at: None,
            refresh: Refresh::default(),
            defences: Defences::default(),
        }
    }

    /// Starts announcing an IP that was taken over. No node has answered for the IP since
    /// `silent_since`.
    pub fn start(&mut self, ip: IpAddr, silent_since: Instant, now: Instant) {
        self.begin(ip, false, silent_since, now);
    }

    /// Lets the first announcement of an IP wait for room.
    pub fn defer(&mut self, ip: IpAddr, urgency: Urgency) {
        if let Some(Some(plan)) = self.plans.get_mut(&ip) {
            plan.urgency = urgency;
        }
    }

    /// Restarts the announcements of an IP that this node already owns, behind the IPs that are being
    /// taken over. An IP that still waits for its first announcement keeps its place.
    pub fn start_again(&mut self, ip: IpAddr, now: Instant) {
        let plan = self.plans.get(&ip).and_then(Option::as_ref);
        if plan.is_none_or(|plan| plan.turn.is_known) {
            self.begin(ip, true, now, now);
        }
    }

    /// A client asked for an IP at this time. Without effect once the IP has been announced.
    pub fn requested(&mut self, ip: IpAddr, at: Instant) {
        let plan = self.plans.get_mut(&ip).and_then(Option::as_mut);
        if let Some(plan) = plan.filter(|plan| !plan.turn.is_known) {
            self.queue.remove(&plan.turn);
            plan.turn.requested = Reverse(Some(at));
            self.queue.insert(plan.turn);
        }
    }

    fn begin(&mut self, ip: IpAddr, is_known: bool, silent_since: Instant, now: Instant) {
        self.stop(ip);
        self.crowded = None;
        let turn = Turn {
            is_known,
            requested: Reverse(None),
            due: now,
            silent_since,
            ip,
        };
        let plan = Plan {
            turn,
            forms: Form::of(ip),
            made: 0,
            urgency: if is_known {
                Urgency::Reminder
            } else {
                Urgency::Move
            },
        };
        self.schedule(ip, Some(plan));
        if let Some(gap) = self.refresh_gap() {
            self.refresh.next.get_or_insert(now + gap);
        }
    }

    /// Refreshes an IP in its turn from now on: it was announced before.
    pub fn resume(&mut self, ip: IpAddr, now: Instant) {
        self.stop(ip);
        self.schedule(ip, None);
        if let Some(gap) = self.refresh_gap() {
            self.refresh.next.get_or_insert(now + gap);
        }
    }

    /// Announces an IP of another node that a foreign host has claimed: at once and once more, but
    /// however often it is claimed, at most once a second. That ends by itself.
    pub fn defend(&mut self, ip: IpAddr, now: Instant) {
        self.defences.begin(ip, now);
    }

    pub fn stop(&mut self, ip: IpAddr) {
        if let Some(Some(plan)) = self.plans.remove(&ip) {
            self.queue.remove(&plan.turn);
        }
        if self.plans.is_empty() {
            self.refresh = Refresh::default();
        }
    }

    /// The frames to send now, if the port has `room` for so many ARP frames: the IPs, each with the form.
    pub fn due(&mut self, mut room: usize, now: Instant) -> Vec<(IpAddr, Form)> {
        self.spare_at = None;
        if self.not_before.is_some_and(|gate| now < gate) {
            return Vec::new();
        }
        let is_overdue = |(since, _)| now >= since + LONGEST_WAIT;
        let mut forced = self.crowded.is_some_and(is_overdue).then_some(usize::MAX);
        let mut frames = Vec::new();
        while let Some(turn) = self.next_turn(forced.take().unwrap_or(room), now)
            && self.used.take(self.rate, now)
        {
            self.queue.remove(&turn);
            room = room.saturating_sub(turn.ip.is_ipv4().into());
            frames.extend(self.advance(turn.ip, now));
        }
        let is_ready = self.next_turn(room, now).is_some();
        let since = self
            .crowded
            .filter(|_| frames.is_empty())
            .map_or(now, |(since, _)| since);
        self.crowded = (!is_ready && self.is_due(now)).then_some((since, now + ROOM_RETRY));
        while self.defences.is_due(now) && self.used.take(self.rate, now) {
            frames.extend(self.defences.next_frame(now));
        }
        let is_waiting = is_ready || self.defences.is_due(now);
        self.not_before = is_waiting.then(|| now + BATCH.max(self.rate.gap));
        if frames.is_empty() && !is_waiting {
            let refreshed = self.refresh(now).into_iter();
            frames
                .extend(refreshed.flat_map(|ip| Form::of(ip).iter().map(move |form| (ip, *form))));
        }
        frames
    }

    /// The IPs that [`due`](Self::due) has announced since the last call, without refreshes.
    pub fn take_announced(&mut self) -> Vec<IpAddr> {
        std::mem::take(&mut self.announced)
    }

    /// Counts a frame of the caller, if the rate allows that frame and no broadcast could be sent instead. Call this after
    /// [`due`](Self::due).
    pub fn spare(&mut self, now: Instant) -> bool {
        let may_yield = self.crowded.is_some() && !self.has_deferred_move();
        let is_allowed = (may_yield || !self.is_due(now)) && self.used.take(self.rate, now);
        self.spare_at = (!is_allowed).then(|| now + BATCH.max(self.rate.gap));
        is_allowed
    }

    /// Since when the next IP waits that was taken over and has not been announced since.
    #[must_use]
    pub fn waiting_since(&self) -> Option<Instant> {
        let first = self.queue.first().filter(|turn| !turn.is_known);
        first.map(|turn| turn.due)
    }

    /// When [`due`](Self::due) will next have something, or a refused spare frame may be sent.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        let first = self
            .queue
            .first()
            .map(|turn| self.crowded.map_or(turn.due, |(_, retry)| retry));
        let defence = self.defences.next_timeout();
        let all = [first, self.refresh.next, defence, self.spare_at];
        let next = all.into_iter().flatten().min()?;
        Some(self.not_before.map_or(next, |gate| gate.max(next)))
    }

    /// The first turn that is due, and does not have to wait for room.
    fn next_turn(&self, room: usize, now: Instant) -> Option<Turn> {
        let fits = |ip: IpAddr| {
            let plan = self.plans.get(&ip).and_then(Option::as_ref);
            ip.is_ipv6() || plan.is_some_and(|plan| plan.urgency.share(room) > 0)
        };
        let mut due = self.queue.iter().take_while(|turn| turn.due <= now);
        due.find(|turn| self.queue.len() > MAX_PACED || fits(turn.ip))
            .copied()
    }

    fn has_deferred_move(&self) -> bool {
        let unannounced = self.queue.iter().take_while(|turn| !turn.is_known);
        let mut plans = unannounced.filter_map(|turn| self.plans.get(&turn.ip)?.as_ref());
        plans.any(|plan| plan.urgency == Urgency::Reminder)
    }

    fn is_due(&self, now: Instant) -> bool {
        self.queue.first().is_some_and(|turn| turn.due <= now)
    }

    /// Takes the next frame of an IP out of its plan.
    fn advance(&mut self, ip: IpAddr, now: Instant) -> Option<(IpAddr, Form)> {
        let plan = self.plans.remove(&ip).flatten()?;
        let (form, rest) = plan.forms.split_first()?;
        let (forms, made, gap) = match rest {
            [] => (Form::of(ip), plan.made + 1, REPEATS.get(plan.made).copied()),
            rest => (rest, plan.made, Some(Duration::ZERO)),
        };
        self.announced
            .extend((plan.forms == Form::of(ip)).then_some(ip));
        let next = gap.map(|gap| Plan {
            turn: Turn {
                is_known: true,
                requested: Reverse(None),
                due: now + gap,
                silent_since: now,
                ip,
            },
            forms,
            made,
            urgency: Urgency::Repeat,
        });
        self.schedule(ip, next);
        Some((ip, *form))
    }

    fn schedule(&mut self, ip: IpAddr, plan: Option<Plan>) {
        self.queue.extend(plan.iter().map(|plan| plan.turn));
        self.plans.insert(ip, plan.map(Box::new));
    }

    /// The gap to the refresh of the next IP.
    fn refresh_gap(&self) -> Option<Duration> {
        let ips = u32::try_from(self.plans.len()).unwrap_or(u32::MAX).max(1);
        let refresh = self.refresh_every?;
        Some((refresh / ips).max(REFRESH_GAP))
    }

    /// The next IP in turn, if it is time and its first announcements are over.
    fn refresh(&mut self, now: Instant) -> Option<IpAddr> {
        self.refresh.next.filter(|next| *next <= now)?;
        self.refresh.next = self.refresh_gap().map(|gap| now + gap);
        let after = self.refresh.last.map_or(Bound::Unbounded, Bound::Excluded);
        let following = self.plans.range((after, Bound::Unbounded)).next();
        let (ip, plan) = following.or_else(|| self.plans.first_key_value())?;
        self.refresh.last = Some(*ip);
        plan.is_none().then_some(*ip)
    }
}

#[cfg(test)]
mod tests;
