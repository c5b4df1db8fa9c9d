//! When requests failed and why, and what became of kept connections. Pure.

use std::collections::{BTreeMap, BTreeSet};

use crate::ingress::records::{Outcome, Request, by_connection};

/// A connection hangs if all its requests time out for this many seconds.
const HANGING: f64 = 5.0;
/// This many seconds without a failed request end a burst.
const QUIET: f64 = 1.5;

/// Failed requests that began close together.
#[derive(Debug, PartialEq)]
pub(super) struct Burst {
    pub(super) first: f64,
    pub(super) last: f64,
    pub(super) causes: BTreeMap<String, usize>,
}

/// The failures that ended after `since`, with times that count from then.
pub(super) fn bursts(requests: &[Request], since: f64) -> Vec<Burst> {
    let mut failed: Vec<&Request> = requests
        .iter()
        .filter(|request| request.outcome != Outcome::Answered && request.ended >= since)
        .collect();
    failed.sort_by(|one, other| one.began.total_cmp(&other.began));
    let burst = |run: &[&Request]| {
        let mut causes = BTreeMap::new();
        for request in run {
            *causes.entry(cause(request).to_owned()).or_default() += 1;
        }
        Burst {
            first: run[0].began - since,
            last: run[run.len() - 1].began - since,
            causes,
        }
    };
    failed
        .chunk_by(|one, next| next.began - one.began < QUIET)
        .map(burst)
        .collect()
}

/// The error without its addresses.
fn cause(request: &Request) -> &str {
    match (request.outcome, &request.connection) {
        (Outcome::Timeout, None) => "no connection in time",
        (Outcome::Timeout, Some(_)) => "no answer in time",
        _ => request.error.rsplit(": ").next().unwrap_or_default(),
    }
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Kept {
    pub(super) breaks: usize,
    /// The clients with two or more breaks in one turn.
    pub(super) broken_twice: usize,
    /// By the connection's local address: when its last hang began and ended.
    pub(super) hangs: BTreeMap<String, (f64, f64)>,
}

impl Kept {
    /// `turns` are the times at which the work goes on to another node.
    pub(super) fn of(requests: &[Request], turns: &[f64]) -> Self {
        let mut kept = Self::default();
        let (mut once, mut twice) = (BTreeSet::new(), BTreeSet::new());
        for ((client, address), mut sent) in by_connection(requests) {
            sent.sort_by(|one, other| one.began.total_cmp(&other.began));
            for run in sent.chunk_by(|one, next| one.outcome == next.outcome) {
                let (from, to) = (run[0].began, run[run.len() - 1].ended);
                if run[0].outcome == Outcome::Timeout && to - from >= HANGING {
                    kept.hangs.insert(address.to_owned(), (from, to));
                }
            }
            if let Some(broken) = sent.iter().find(|request| request.is_break()) {
                kept.breaks += 1;
                let turn = turns.partition_point(|turn| *turn <= broken.ended);
                if !once.insert((client, turn)) {
                    twice.insert(client);
                }
            }
        }
        kept.broken_twice = twice.len();
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One client, with a sign for each second: answered, timeout, status 502, or a reset.
    fn requests(signs: &str) -> Vec<Request> {
        let request = |(second, sign)| {
            let (outcome, error) = match sign {
                '.' => (Outcome::Answered, ""),
                't' => (Outcome::Timeout, "deadline"),
                's' => (Outcome::Error, "502 Bad Gateway"),
                _ => (Outcome::Error, "read tcp: reset"),
            };
            Request {
                client: 0,
                connection: Some(signs[..second].matches('r').count().to_string()),
                began: second as f64,
                ended: second as f64 + 0.5,
                outcome,
                error: error.to_owned(),
                path: None,
            }
        };
        signs.char_indices().map(request).collect()
    }

    #[test]
    fn failures_count_from_the_event_in_bursts() {
        let burst = |first, last, cause: &str, count| Burst {
            first,
            last,
            causes: [(cause.to_owned(), count)].into(),
        };
        let expected = [
            burst(1.0, 2.0, "502 Bad Gateway", 2),
            burst(5.0, 5.0, "reset", 1),
        ];
        assert_eq!(bursts(&requests("t.ss..r"), 1.0), expected);
    }

    #[test]
    fn only_a_long_silence_is_a_hang() {
        assert_eq!(Kept::of(&requests(".ttt.ttt.ssssss"), &[]), Kept::default());
        assert_eq!(Kept::of(&requests(".tttttt"), &[]).hangs["0"], (1.0, 6.5));
    }

    #[test]
    fn a_break_in_each_turn_is_no_second_break() {
        let count = |turns| {
            let kept = Kept::of(&requests(".r..r."), turns);
            (kept.breaks, kept.broken_twice)
        };
        assert_eq!([count(&[]), count(&[0.0, 3.0])], [(2, 1), (2, 0)]);
    }
}
