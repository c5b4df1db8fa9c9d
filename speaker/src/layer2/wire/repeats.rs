//! Tells new hellos from replayed hellos, which open just as well. Pure.
//!
//! A node's stamps only grow. So an older stamp means a replay, or that the node's clock was set back
//! before a restart. Such hellos get a few replies from a separate allowance, so that a replaying host
//! cannot use up the node's own allowance.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use super::rate::{Rate, Used};

/// Answers to one node on one link: at least eight times what a watcher asks at rest.
const NEW: Rate = Rate {
    gap: Duration::from_micros(2500),
    burst: 100,
};
/// Answers to its requests with old stamps: more than a watcher asks at rest.
const OLD: Rate = Rate {
    gap: Duration::from_micros(12_500),
    burst: 20,
};
/// More nodes than any cluster has, on several links. Only who has the key gets here.
const NODES: usize = 16_384;

/// What was last heard from each node on each link.
#[derive(Debug, Default)]
pub struct Repeats {
    nodes: HashMap<(u32, NodeName), Heard>,
}

#[derive(Debug, Default)]
struct Heard {
    request: u64,
    answer: u64,
    new: Used,
    old: Used,
}

impl Repeats {
    /// Whether a request of `node` with this stamp gets an answer.
    pub fn may_answer(&mut self, link: u32, node: &NodeName, stamp: u64, now: Instant) -> bool {
        let heard = self.heard(link, node);
        if stamp > heard.request {
            heard.request = stamp;
            return heard.new.take(NEW, now);
        }
        heard.old.take(OLD, now)
    }

    /// Whether an answer of `node` is newer than all before it.
    pub fn is_new_answer(&mut self, link: u32, node: &NodeName, stamp: u64) -> bool {
        let heard = self.heard(link, node);
        let newer = stamp > heard.answer;
        heard.answer = heard.answer.max(stamp);
        newer
    }

    fn heard(&mut self, link: u32, node: &NodeName) -> &mut Heard {
        if self.nodes.len() >= NODES {
            // Old frames then count as new once more.
            self.nodes.clear();
        }
        self.nodes.entry((link, node.clone())).or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::Repeats;

    const LINK: u32 = 2;

    #[test]
    fn repeated_requests_get_few_answers_and_take_none_from_new_ones() {
        let (mut repeats, start) = (Repeats::default(), Instant::now());
        let node = "worker-1".to_owned();
        let (mut old, mut new) = (0, 0);
        for millisecond in 0..1000_u64 {
            let now = start + Duration::from_millis(millisecond);
            for _ in 0..50 {
                old += u32::from(repeats.may_answer(LINK, &node, 1, now));
            }
            if millisecond % 25 == 0 {
                new += u32::from(repeats.may_answer(LINK, &node, 100 + millisecond, now));
            }
        }
        assert_eq!(new, 40);
        assert!((80..=101).contains(&old), "{old}");
    }

    #[test]
    fn a_node_whose_clock_was_set_back_is_still_answered() {
        let (mut repeats, start) = (Repeats::default(), Instant::now());
        let node = "worker-1".to_owned();
        repeats.may_answer(LINK, &node, 1 << 40, start);
        for round in 1..1000_u32 {
            let now = start + Duration::from_millis(25) * round;
            assert!(repeats.may_answer(LINK, &node, u64::from(round), now));
        }
    }

    #[test]
    fn one_answer_counts_once_for_each_node_and_link() {
        let mut repeats = Repeats::default();
        let [a, b] = ["a", "b"].map(str::to_owned);
        for (link, node) in [(1, &a), (1, &b), (2, &a)] {
            assert!(repeats.is_new_answer(link, node, 7));
            assert!(!repeats.is_new_answer(link, node, 7));
            assert!(!repeats.is_new_answer(link, node, 6));
            assert!(repeats.is_new_answer(link, node, 8));
        }
    }
}
