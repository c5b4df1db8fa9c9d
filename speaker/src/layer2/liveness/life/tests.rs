//! Every row of the transition table, with the signs that just miss it.

use super::Cause::*;
use super::Life::*;
use super::*;
use crate::layer2::liveness::table::Backlog;
use crate::layer2::liveness::timers::LATE_LIMIT;

const GRACE: Duration = Duration::from_secs(5);
const MOMENT: Duration = Duration::from_millis(1);
const UP: Signs = Signs::PRESENT;
const DOWN: Signs = Signs {
    speaker: Speaker::Down,
    ..UP
};
const UNPROVEN: Signs = Signs {
    speaker: Speaker::Unproven,
    ..UP
};
const STOPPED: Signs = Signs {
    speaker: Speaker::Stopped,
    ..UP
};
const BRIEF: Signs = Signs {
    silence: Some(Silence::Brief),
    ..DOWN
};
const LONG: Signs = Signs {
    silence: Some(Silence::Long),
    ..DOWN
};
const OWN: Life = Late(Evidence::Own);

type Row = (Life, Signs, Option<(Life, Cause)>);

#[track_caller]
fn check(now: Instant, gap: Gap, rows: &[Row]) {
    for (life, signs, expected) in rows {
        assert_eq!(
            next(*life, Some(signs), gap, GRACE, now),
            *expected,
            "{life:?} with {signs:?}"
        );
    }
}

#[test]
fn a_speaker_is_late_for_five_seconds_while_its_port_accepts() {
    let now = Instant::now() + LATE_LIMIT;
    let with = |age, is_overdue, is_accepting| Signs {
        backlog: Some(Backlog {
            last_reply: now - age,
            is_overdue,
            is_accepting,
        }),
        ..UP
    };
    let reported = |signs| Signs {
        is_reported_late: true,
        ..signs
    };
    let mute = Mute {
        grace_ends: now + GRACE,
    };
    let (late, up) = (Some((OWN, PortAccepts)), Some((Up, SpeakerReplies)));
    let restarting = reported(Signs {
        is_restarting: true,
        ..UP
    });
    let rows = [
        (Up, with(MOMENT, false, true), up),
        (Up, with(MOMENT, true, true), late),
        (Up, reported(with(MOMENT, false, true)), late),
        (Up, with(MOMENT, true, false), up),
        (OWN, with(LATE_LIMIT - MOMENT, false, true), late),
        (
            OWN,
            reported(with(LATE_LIMIT, true, true)),
            Some((mute, TimeOver)),
        ),
        (
            OWN,
            reported(with(MOMENT, true, false)),
            Some((mute, KernelSilent)),
        ),
        (OWN, UP, up),
        (
            Up,
            reported(DOWN),
            Some((Late(Evidence::Reported), ReportedLate)),
        ),
        (Up, reported(with(LATE_LIMIT, true, true)), up),
        (OWN, restarting, Some((Restarting, SpeakerExited))),
        (Up, DOWN, Some((mute, SpeakerSilent))),
        (Up, UNPROVEN, None),
    ];
    check(now, Gap::None, &rows);
}

#[test]
fn a_silent_kernel_is_dead_after_the_grace_time_or_a_shutdown() {
    let now = Instant::now();
    let away = |grace_ends, silence| Away {
        grace_ends,
        silence,
    };
    let (soon, fresh) = (now + MOMENT, now + GRACE);
    let leaving = Leaving { grace_ends: fresh };
    let rows = [
        (Up, BRIEF, Some((away(fresh, Silence::Brief), KernelSilent))),
        (
            away(now, Silence::Brief),
            BRIEF,
            Some((away(now, Silence::Brief), KernelSilent)),
        ),
        (
            away(soon, Silence::Brief),
            LONG,
            Some((away(soon, Silence::Long), KernelSilent)),
        ),
        (away(now, Silence::Long), LONG, Some((Dead, GraceOver))),
        (leaving, BRIEF, None),
        (leaving, LONG, Some((Dead, ShutdownComplete))),
        (Booting, BRIEF, Some((Dead, KernelSilent))),
        (Dead, DOWN, Some((Booting, KernelReplies))),
        (Dead, UP, Some((Up, SpeakerReplies))),
        (
            away(soon, Silence::Long),
            DOWN,
            Some((Waking { grace_ends: soon }, KernelReplies)),
        ),
        (
            away(soon, Silence::Long),
            UNPROVEN,
            Some((Mute { grace_ends: soon }, SpeakerSilent)),
        ),
        (
            away(soon, Silence::Brief),
            DOWN,
            Some((Mute { grace_ends: soon }, SpeakerSilent)),
        ),
    ];
    check(now, Gap::None, &rows);
    let waking = Waking { grace_ends: now };
    check(now + BOOT_TIME - MOMENT, Gap::None, &[(waking, DOWN, None)]);
    check(
        now + BOOT_TIME,
        Gap::None,
        &[(
            waking,
            DOWN,
            Some((Mute { grace_ends: now }, SpeakerSilent)),
        )],
    );
}

#[test]
fn the_pods_of_a_node_are_in_doubt_for_a_minute_after_a_shutdown_or_a_boot() {
    let now = Instant::now();
    let (until, soon, grace_ends) = (now + POD_START, now + MOMENT, now + GRACE);
    let (leaving, mute) = (
        Leaving { grace_ends },
        Some((Mute { grace_ends }, SpeakerSilent)),
    );
    let rows = [
        (
            Up,
            Signs {
                shuts_down: true,
                ..UP
            },
            Some((leaving, ShutdownAnnounced)),
        ),
        (leaving, STOPPED, None),
        (leaving, DOWN, Some((Resuming { until }, ShutdownCancelled))),
        (leaving, UP, Some((Up, SpeakerReplies))),
        (Resuming { until: soon }, DOWN, None),
        (Resuming { until: now }, DOWN, mute),
        (Rebooted { until: soon }, UP, None),
        (Rebooted { until: soon }, DOWN, mute),
        (Resumed { until: now }, UP, Some((Up, TimeOver))),
    ];
    check(now, Gap::None, &rows);
    let (resumed, waking) = (Some((Resumed { until }, NewSpeaker)), Waking { grace_ends });
    check(
        now,
        Gap::Restart,
        &[
            (leaving, UP, resumed),
            (waking, UP, Some((Up, SpeakerReplies))),
        ],
    );
    check(
        now,
        Gap::Unknown,
        &[
            (waking, UP, resumed),
            (Dead, UP, Some((Rebooted { until }, NewSpeaker))),
        ],
    );
    check(
        now,
        Gap::Reboot,
        &[(waking, UP, Some((Rebooted { until }, NewBoot)))],
    );
}

#[test]
fn only_a_death_or_a_boot_outlasts_gossip() {
    let now = Instant::now();
    for (life, expected) in [
        (
            Dead,
            Some((
                Forgotten {
                    until: now + MEMORY,
                },
                GossipForgot,
            )),
        ),
        (
            Booting,
            Some((
                Rebooted {
                    until: now + POD_START,
                },
                GossipForgot,
            )),
        ),
        (
            Forgotten {
                until: now + MOMENT,
            },
            None,
        ),
        (Forgotten { until: now }, Some((Up, TimeOver))),
        (Mute { grace_ends: now }, Some((Up, GossipForgot))),
    ] {
        assert_eq!(
            next(life, None, Gap::Unknown, GRACE, now),
            expected,
            "{life:?}"
        );
    }
}
