//! At most one candidate leads, whatever is delayed or lost.

use std::time::{Duration, Instant};

use proptest::prelude::*;

use super::{Election, Record, Step, Timing};

const TIMING: Timing = Timing {
    duration: Duration::from_secs(6),
};

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn record(holder: &str, version: u64) -> Record {
    Record {
        holder: holder.to_owned(),
        version: version.to_string(),
        transitions: 0,
        duration: TIMING.duration,
    }
}

fn candidate(now: Instant) -> Election {
    Election::new("me".to_owned(), TIMING, now)
}

#[test]
fn creates_the_lease_if_there_is_none() {
    let now = Instant::now();
    let mut me = candidate(now);
    assert_eq!(me.step(now), Step::Read);
    me.observed(None, now);
    assert_eq!(me.step(now), Step::Create);
    me.acquired(record("me", 1), now, now);
    assert_eq!(me.leading_until(now), Some(now + seconds(4)));
}

#[test]
fn takes_a_released_lease_at_once() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.observed(Some(record("", 3)), now);
    assert_eq!(me.step(now), Step::Take(record("", 3)));
}

#[test]
fn takes_a_lease_only_after_watching_it_unchanged_for_its_duration() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.observed(Some(record("other", 1)), now);
    me.observed(Some(record("other", 2)), now + seconds(5));
    me.observed(Some(record("other", 2)), now + seconds(10));
    assert!(matches!(me.step(now + seconds(10)), Step::Wait(_)));
    me.observed(Some(record("other", 2)), now + seconds(11));
    assert_eq!(me.step(now + seconds(11)), Step::Take(record("other", 2)));
}

#[test]
fn leaves_the_lease_to_its_holder_after_a_restart_of_the_api_server() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.observed(Some(record("other", 1)), now);
    me.unavailable(now + seconds(14));
    me.observed(Some(record("other", 1)), now + seconds(15));
    assert!(matches!(me.step(now + seconds(15)), Step::Wait(_)));
    me.observed(Some(record("other", 1)), now + seconds(21));
    assert_eq!(me.step(now + seconds(21)), Step::Take(record("other", 1)));
}

#[test]
fn stops_leading_by_itself_when_renewals_fail() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.acquired(record("me", 1), now, now);
    assert_eq!(me.step(now + seconds(2)), Step::Renew(record("me", 1)));
    me.failed(now + seconds(3));
    assert!(me.leading_until(now + seconds(3)).is_some());
    assert!(me.leading_until(now + seconds(4)).is_none());
    assert_eq!(me.step(now + seconds(4)), Step::Read);
    assert!(me.held().is_none());
}

#[test]
fn a_renewal_whose_answer_was_lost_does_not_end_the_term() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.acquired(record("me", 1), now, now);
    me.failed(now + seconds(2));
    me.refused(now + seconds(3));
    assert_eq!(me.step(now + seconds(3)), Step::Read);
    me.observed(Some(record("me", 2)), now + seconds(3));
    assert_eq!(me.step(now + seconds(3)), Step::Renew(record("me", 2)));
    assert_eq!(me.leading_until(now + seconds(3)), Some(now + seconds(4)));
}

#[test]
fn another_holder_ends_the_term_at_once() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.acquired(record("me", 1), now, now);
    me.refused(now + seconds(1));
    me.observed(Some(record("other", 2)), now + seconds(1));
    assert_eq!(me.leading_until(now + seconds(1)), None);
}

/// A Lease on a server that refuses writes from an old version.
#[derive(Default)]
struct Server {
    record: Option<Record>,
    version: u64,
}

impl Server {
    fn put(&mut self, holder: &Election, from: Option<&Record>) -> Option<Record> {
        if self.record.as_ref() != from {
            return None;
        }
        self.version += 1;
        self.record = Some(Record {
            duration: holder.duration(),
            ..record(holder.identity(), self.version)
        });
        self.record.clone()
    }
}

/// Lets one candidate act once; `lost` is whether its answer gets lost.
fn act(server: &mut Server, candidate: &mut Election, now: Instant, lost: bool) {
    act_slowly(server, candidate, now, lost, Duration::ZERO);
}

/// Like [`act`]; a write takes effect at once, and the candidate measures `delay` for it.
fn act_slowly(
    server: &mut Server,
    candidate: &mut Election,
    now: Instant,
    lost: bool,
    delay: Duration,
) {
    let from = match candidate.step(now) {
        Step::Wait(_) => return,
        Step::Read if lost => return candidate.failed(now),
        Step::Read => return candidate.observed(server.record.clone(), now),
        Step::Create => None,
        Step::Take(record) | Step::Renew(record) => Some(record),
    };
    let acquired = server.put(candidate, from.as_ref());
    match acquired {
        _ if lost => candidate.failed(now),
        Some(record) => candidate.acquired(record, now, now + delay),
        None => candidate.refused(now),
    }
}

/// Runs a lone candidate through writes that take `delay` each. Returns how many answers
/// arrived while the candidate did not lead.
fn gaps(server: &mut Server, me: &mut Election, now: &mut Instant, delay: Duration) -> usize {
    let (mut gaps, last) = (0, server.version + 30);
    while server.version < last {
        let sent = *now;
        match me.step(sent) {
            Step::Wait(pause) => *now += pause,
            Step::Read => act(server, me, sent, false),
            Step::Create | Step::Take(_) | Step::Renew(_) => {
                *now += delay;
                gaps += usize::from(me.leading_until(*now).is_none());
                act_slowly(server, me, sent, false, delay);
            }
        }
    }
    gaps
}

#[test]
fn a_lease_that_names_us_is_taken_at_once() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.observed(Some(record("me", 3)), now);
    assert_eq!(me.leading_until(now), None);
    assert_eq!(me.step(now), Step::Take(record("me", 3)));
}

#[test]
fn the_read_timeout_follows_the_previous_read() {
    let timeouts = [0, 1, 2, 4].map(|previous| TIMING.read_timeout(seconds(previous)));
    assert_eq!(timeouts, [1, 2, 4, 5].map(seconds));
}

proptest! {
    #[test]
    fn the_lease_grows_for_slow_writes_and_shrinks_again(delay in 0u64..5000) {
        let (mut now, delay) = (Instant::now(), Duration::from_millis(delay));
        let (mut server, mut me) = (Server::default(), candidate(now));
        // The creation, and the first write of a longer duration.
        prop_assert!(gaps(&mut server, &mut me, &mut now, delay) <= 2);
        prop_assert_eq!(gaps(&mut server, &mut me, &mut now, delay), 0);
        prop_assert_eq!(gaps(&mut server, &mut me, &mut now, Duration::ZERO), 0);
        prop_assert_eq!(me.duration(), TIMING.duration);
    }

    #[test]
    fn never_two_lead(steps in prop::collection::vec((0usize..3, 0u64..1500, prop::bool::weighted(0.2), prop::option::weighted(0.1, 0u64..6)), 1..300)) {
        let mut now = Instant::now();
        let mut server = Server::default();
        let mut candidates: Vec<_> = ["a", "b", "c"]
            .map(|name| Election::new(name.to_owned(), TIMING, now))
            .into();
        for (who, pause, lost, delay) in steps {
            now += Duration::from_millis(pause);
            let delay = seconds(delay.unwrap_or(0));
            act_slowly(&mut server, &mut candidates[who], now, lost, delay);
            let leading = candidates.iter().filter(|c| c.leading_until(now).is_some());
            prop_assert!(leading.count() <= 1);
        }
    }

    #[test]
    fn somebody_leads_soon_after_the_holder_is_gone(delay in 0u64..6000) {
        let mut now = Instant::now();
        let mut server = Server::default();
        let mut other = Election::new("other".to_owned(), TIMING, now);
        for _ in 0..3 {
            act(&mut server, &mut other, now, false);
        }
        now += Duration::from_millis(delay);
        let gone = now;
        let mut me = candidate(now);
        while me.leading_until(now).is_none() {
            act(&mut server, &mut me, now, false);
            now += Duration::from_millis(100);
            prop_assert!(now - gone <= seconds(8));
        }
    }
}

#[test]
fn a_lease_from_a_backup_ends_the_term() {
    let now = Instant::now();
    let mut me = candidate(now);
    me.acquired(record("me", 90), now, now);
    me.refused(now);
    me.observed(Some(record("me", 7)), now);
    assert_eq!(me.leading_until(now), None);
    assert_eq!(me.step(now), Step::Take(record("me", 7)));
}
