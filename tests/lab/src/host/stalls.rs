//! Whether the machine explains a speaker's stall. Pure.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

/// A rise of a speaker's stall counter between two readings, which are about a second apart.
#[derive(Debug, Clone)]
pub struct Stall {
    pub node: u8,
    pub between: RangeInclusive<Instant>,
}

/// A time in which a thread was due, and got no CPU.
#[derive(Debug, Clone, Copy)]
pub struct Wait {
    /// The node whose speaker waited; none if a whole CPU stood still.
    pub node: Option<u8>,
    pub ended: Instant,
    pub length: Duration,
}

/// The longest wait that a speaker had in the second of its own stall.
#[must_use]
pub fn longest_cause(stalls: &[Stall], waits: &[Wait]) -> Option<Duration> {
    let explains = |wait: &Wait, stall: &Stall| {
        wait.node.is_none_or(|node| node == stall.node)
            && *stall.between.start() <= wait.ended
            && wait.ended <= *stall.between.end() + wait.length
    };
    let causes = waits
        .iter()
        .filter(|wait| stalls.iter().any(|stall| explains(wait, stall)));
    causes.map(|wait| wait.length).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wait_of_the_same_speaker_in_the_same_second_explains_a_stall() {
        let (start, length) = (Instant::now(), Duration::from_millis(50));
        let at = |milliseconds| start + Duration::from_millis(milliseconds);
        let stalls = [Stall {
            node: 1,
            between: at(2_000)..=at(3_000),
        }];
        for (node, ended, is_cause) in [
            (Some(1), 2_500, true),
            (None, 2_500, true),
            (Some(2), 2_500, false),
            (Some(1), 1_500, false),
            (None, 3_500, false),
        ] {
            let wait = Wait {
                node,
                ended: at(ended),
                length,
            };
            assert_eq!(
                longest_cause(&stalls, &[wait]),
                is_cause.then_some(length),
                "{wait:?}"
            );
        }
    }
}
