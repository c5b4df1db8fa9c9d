//! Tests of the silence of a member while this speaker leaves out rounds.

use std::ops::Range;

use super::*;

/// The milliseconds after its last heartbeat at which `b`, one of three, dies or returns. This speaker is
/// at rest during some.
fn changes(at_rest: Range<u64>) -> Vec<u64> {
    let (mut roster, start) = (roster(), Instant::now());
    let all = |heartbeat| [("a", heartbeat), ("b", 1), ("c", heartbeat)];
    let changes = (0..1_000).step_by(25).filter(|time| {
        roster.is_at_rest = at_rest.contains(time);
        let all = all(1 + time).map(|(node, heartbeat)| observation(node, 1, heartbeat, true));
        let now = start + Duration::from_millis(*time);
        roster.update(all.to_vec(), now).is_some()
    });
    changes.skip(1).collect()
}

#[test]
fn the_rounds_that_are_left_out_are_no_silence_and_no_others() {
    assert_eq!(changes(0..0), [225]);
    assert_eq!(changes(0..1_000), [675]);
    assert_eq!(changes(0..51), [275]);
}

#[test]
fn a_rest_that_begins_after_a_death_revives_nobody() {
    assert_eq!(changes(250..1_000), [225]);
}
