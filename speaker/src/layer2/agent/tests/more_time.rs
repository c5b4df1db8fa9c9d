//! Tests of a speaker that was delayed, and that the others therefore replace later.

use super::*;

/// The times that were noted, each with the one before.
fn noted(outputs: &[Output]) -> Vec<(Duration, Option<Duration>)> {
    let times = outputs.iter().filter_map(|output| match output {
        Output::Note(Note::MuteAfter { time, before }) => Some((*time, *before)),
        _ => None,
    });
    times.collect()
}

/// The log must show why a failover is slower.
#[test]
fn raised_and_restored_mute_time_are_noted() {
    let start = Instant::now();
    let (mut agent, outputs) = owner(start);
    assert_eq!(noted(&outputs), [(STALL_LIMIT, None)]);
    let (now, longer) = (start + STALL_LIMIT * 5 / 4, STALL_LIMIT * 2);
    agent.poll(now);
    let outputs = agent.take_outputs();
    assert_eq!(noted(&outputs), [(longer, Some(STALL_LIMIT))]);
    let outputs = run(&mut agent, now, Duration::from_secs(61));
    assert_eq!(noted(&outputs), [(STALL_LIMIT, Some(longer))]);
}
