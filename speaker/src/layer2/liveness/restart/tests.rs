//! Tests of the evidence for a restart, and of its failure.

mod refusals;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{
    DETECT_MULT, FIRST_PORT_BACKOFF, KERNEL_DETECT_TIME, MAX_PORT_BACKOFF, PortAnswer, PortState,
    RETRY_INTERVAL, RestartWatch, UNCONFIRMED_RESTART,
};
use crate::gossip::{Member, View};
use crate::layer2::gossip_keys::{self, KeyChange};
use crate::layer2::liveness::table::Neighbours;

const LIMIT: Duration = Duration::from_secs(300);
const ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 9618);

/// Node `b`, whose speaker was started for the `generation`th time.
fn view(generation: u64, keys: Vec<KeyChange>) -> View {
    let keys = keys.into_iter();
    let member = Member {
        node: "b".to_owned(),
        generation,
        addr: ADDRESS,
        alive: true,
        deaf: false,
        silent_since: None,
        state: keys
            .filter_map(|(key, value)| Some((key, value?)))
            .collect(),
    };
    View {
        members: BTreeMap::from([("b".to_owned(), Arc::new(member))]),
        ..View::default()
    }
}

/// What one node knows of `b`.
struct Watcher {
    table: Neighbours,
    /// The address at which `b` answers port checks.
    address: SocketAddr,
    now: Instant,
}

impl Watcher {
    /// Watches `b`, whose port has not accepted a connection yet.
    fn unproven() -> Self {
        let mut table = Neighbours::default();
        table.watch_ports(&[("b".to_owned(), ADDRESS)].into(), &view(1, Vec::new()));
        Self::with(table)
    }

    fn with(table: Neighbours) -> Self {
        Self {
            table,
            address: ADDRESS,
            now: Instant::now(),
        }
    }

    /// A watcher that started after `b` had published `keys` and exited.
    fn late(keys: Vec<KeyChange>) -> (Self, Member) {
        let mut ended = view(1, keys);
        let b = Arc::make_mut(ended.members.get_mut("b").unwrap());
        b.alive = false;
        let b = b.clone();
        let mut table = Neighbours::default();
        table.watch_ports(&[("b".to_owned(), ADDRESS)].into(), &ended);
        (Self::with(table), b)
    }

    fn new() -> Self {
        let mut watcher = Self::unproven();
        assert_eq!(watcher.checks(false), 1);
        watcher.answer(PortState::Listening);
        watcher
    }

    fn answer(&mut self, state: PortState) {
        self.table.port_answered(&PortAnswer {
            node: "b".to_owned(),
            address: self.address,
            state,
            at: self.now,
        });
    }

    fn watch(&mut self) -> &mut RestartWatch {
        self.table.watch_mut("b").unwrap()
    }

    fn checks(&mut self, is_retrying: bool) -> usize {
        let now = self.now;
        self.watch().check(is_retrying, now).iter().count()
    }

    fn report(&mut self, is_reported: bool) {
        let now = self.now;
        self.watch().set_reported(is_reported, now);
    }

    fn dismiss_if_forged(&mut self, last_reply: Option<Instant>) {
        let now = self.now;
        self.watch().dismiss_if_forged(last_reply, now);
    }

    fn is_restarting(&mut self) -> bool {
        self.table.watch_mut("b").is_some_and(|watch| {
            watch.poll(LIMIT, self.now);
            watch.is_restarting(self.now)
        })
    }

    /// Checks for a while, with this answer to each, if any.
    fn pass(&mut self, time: Duration, answer: Option<PortState>) {
        let end = self.now + time;
        while self.now < end {
            self.now += RETRY_INTERVAL;
            if self.checks(false) > 0
                && let Some(state) = answer
            {
                self.answer(state);
            }
            self.is_restarting();
        }
    }
}

#[test]
fn refusal_after_accept_means_restart() {
    let mut watcher = Watcher::new();
    assert!(!watcher.is_restarting());
    watcher.answer(PortState::Closed);
    assert!(watcher.is_restarting());
}

#[test]
fn reported_restart_is_verified_and_outlives_report() {
    let mut watcher = Watcher::new();
    watcher.now += RETRY_INTERVAL;
    assert_eq!(watcher.checks(false), 0, "nobody is in doubt");
    watcher.report(true);
    assert_eq!(watcher.checks(false), 1);
    watcher.answer(PortState::Closed);
    watcher.report(false);
    assert!(watcher.is_restarting());
}

#[test]
fn refusal_from_rebooted_kernel_is_no_restart() {
    for (silence, is_restarting) in [(Duration::ZERO, true), (KERNEL_DETECT_TIME, false)] {
        let mut watcher = Watcher::new();
        watcher.now += FIRST_PORT_BACKOFF;
        let end = watcher.now + silence;
        while watcher.checks(true) == 1 && watcher.now < end {
            watcher.now += RETRY_INTERVAL;
        }
        watcher.table.peer_died("b", watcher.now);
        watcher.answer(PortState::Closed);
        let next = view(2, vec![gossip_keys::starting(true)]);
        watcher.table.view_changed(&next);
        assert_eq!(watcher.is_restarting(), is_restarting);
    }
}

/// Its port is open because `b` is back.
#[test]
fn next_speaker_of_a_node_that_was_never_seen_alive_shows_no_restart() {
    let (mut watcher, _) = Watcher::late(Vec::new());
    watcher.answer(PortState::Listening);
    let next = view(2, vec![gossip_keys::starting(true)]);
    watcher.table.view_changed(&next);
    assert!(!watcher.is_restarting());
}

#[test]
fn refusal_without_earlier_accept_is_no_restart() {
    let mut watcher = Watcher::unproven();
    watcher.answer(PortState::Closed);
    assert!(!watcher.is_restarting());
    // Nor do other signs count where nobody can tell whether the node goes on.
    watcher
        .table
        .view_changed(&view(1, vec![gossip_keys::restarting(true)]));
    assert!(!watcher.is_restarting());
}

#[test]
fn frozen_speaker_is_not_being_restarted() {
    let mut watcher = Watcher::new();
    watcher.pass(KERNEL_DETECT_TIME * 9, Some(PortState::Listening));
    assert!(!watcher.is_restarting());
}

#[test]
fn restart_seen_in_gossip_lasts_until_speaker_is_ready() {
    let signs = [
        view(1, vec![gossip_keys::restarting(true)]),
        view(2, vec![gossip_keys::starting(true)]),
    ];
    for sign in signs {
        let mut watcher = Watcher::new();
        watcher.table.view_changed(&sign);
        assert!(watcher.is_restarting());
        watcher
            .table
            .view_changed(&view(2, vec![gossip_keys::starting(true)]));
        assert!(watcher.is_restarting());
        watcher.table.view_changed(&view(2, Vec::new()));
        assert!(!watcher.is_restarting());
    }
}

#[test]
fn second_exit_before_first_port_check_is_restart() {
    // A speaker with graceful restart turned off has no port.
    for (keys, has_port) in [(vec![gossip_keys::helper()], true), (Vec::new(), false)] {
        let mut watcher = Watcher::new();
        watcher.answer(PortState::Closed);
        assert!(watcher.is_restarting());
        watcher.table.view_changed(&view(2, keys));
        assert!(!watcher.is_restarting());
        watcher.answer(PortState::Closed);
        assert_eq!(watcher.is_restarting(), has_port);
    }
}

#[test]
fn speaker_that_hands_its_ips_over_is_not_being_restarted() {
    let mut watcher = Watcher::new();
    watcher
        .table
        .view_changed(&view(1, vec![gossip_keys::draining(true)]));
    watcher.answer(PortState::Closed);
    assert!(!watcher.is_restarting());
}

#[test]
fn silent_kernel_fails_restart_until_next_speaker() {
    let mut watcher = Watcher::new();
    watcher.answer(PortState::Closed);
    watcher.pass(KERNEL_DETECT_TIME * 9, Some(PortState::Closed));
    assert!(watcher.is_restarting());
    watcher.pass(
        KERNEL_DETECT_TIME + RETRY_INTERVAL * (DETECT_MULT + 1),
        None,
    );
    assert!(!watcher.is_restarting() && watcher.table.has_restart_failed("b"));
    watcher.answer(PortState::Closed);
    assert!(!watcher.is_restarting(), "the others have its IPs by now");
    watcher.table.view_changed(&view(2, Vec::new()));
    assert!(!watcher.table.has_restart_failed("b"));
}

#[test]
fn speaker_that_ends_just_after_its_port_was_first_reached_is_checked_at_once() {
    let mut watcher = Watcher::new();
    watcher.now += RETRY_INTERVAL;
    assert_eq!(watcher.checks(true), 1);
}

#[test]
fn restart_resumes_after_own_outage_if_still_reported() {
    let mut watcher = Watcher::new();
    watcher.answer(PortState::Closed);
    watcher.pass(KERNEL_DETECT_TIME * 3, None);
    let b = "b".to_owned();
    assert!(watcher.table.has_restart_failed(&b));
    watcher.report(true);
    watcher.pass(RETRY_INTERVAL * 2, None);
    assert!(
        watcher.table.has_restart_failed(&b),
        "they may not know it yet"
    );
    watcher.pass(RETRY_INTERVAL * 2, Some(PortState::Closed));
    assert!(watcher.is_restarting());
}

#[test]
fn own_stall_discards_missed_port_checks() {
    let mut watcher = Watcher::new();
    watcher.answer(PortState::Closed);
    assert!(watcher.is_restarting());
    watcher.pass(KERNEL_DETECT_TIME - RETRY_INTERVAL, None);
    watcher.watch().discard_misses();
    watcher.pass(KERNEL_DETECT_TIME - RETRY_INTERVAL, None);
    assert!(watcher.is_restarting());
}

#[test]
fn restart_that_takes_too_long_has_failed() {
    let mut watcher = Watcher::new();
    watcher.answer(PortState::Closed);
    assert!(watcher.is_restarting());
    watcher.watch().confirm();
    watcher.now += LIMIT;
    assert!(!watcher.is_restarting() && watcher.table.has_restart_failed("b"));
}

#[test]
fn restart_timer_starts_at_first_report() {
    let mut watcher = Watcher::new();
    watcher.report(true);
    watcher.now += LIMIT / 2;
    watcher.report(true);
    watcher.answer(PortState::Closed);
    watcher.watch().confirm();
    assert!(watcher.is_restarting());
    watcher.now += LIMIT / 2;
    assert!(!watcher.is_restarting() && watcher.table.has_restart_failed("b"));
}

#[test]
fn adopted_restart_lasts_while_kernel_responds() {
    let mut watcher = Watcher::unproven();
    let ended = view(1, vec![gossip_keys::restarting(true)]);
    watcher.table.adopt_restart(&ended.members["b"]);
    // The speaker said so itself, so no kubelet has to confirm it.
    watcher.pass(UNCONFIRMED_RESTART * 2, Some(PortState::Closed));
    assert!(watcher.is_restarting());
    watcher.pass(
        KERNEL_DETECT_TIME + RETRY_INTERVAL * (DETECT_MULT + 1),
        None,
    );
    assert!(!watcher.is_restarting() && watcher.table.has_restart_failed("b"));
}

#[test]
fn adopted_restart_ends_when_next_speaker_is_ready() {
    let (mut watcher, last) = Watcher::late(vec![gossip_keys::restarting(true)]);
    watcher.table.adopt_restart(&last);
    assert!(watcher.is_restarting());
    let next = view(2, vec![gossip_keys::starting(true)]);
    watcher.table.view_changed(&next);
    assert!(watcher.is_restarting());
    watcher.table.view_changed(&view(2, Vec::new()));
    assert!(!watcher.is_restarting());
}

#[test]
fn adopted_restart_keeps_its_timer() {
    let mut watcher = Watcher::unproven();
    watcher.report(true);
    watcher.now += LIMIT / 2;
    let ended = view(1, vec![gossip_keys::restarting(true)]);
    watcher.table.adopt_restart(&ended.members["b"]);
    assert!(watcher.is_restarting());
    watcher.now += LIMIT / 2;
    // Any host can refuse in the name of a node that is dead.
    watcher.answer(PortState::Closed);
    assert!(!watcher.is_restarting() && watcher.table.has_restart_failed("b"));
}

#[test]
fn port_is_checked_rarely_unless_probes_are_missed() {
    let mut unproven = Watcher::unproven();
    let mut checks = 0;
    for _ in 0..60_000 / RETRY_INTERVAL.as_millis() {
        let due = unproven.checks(false);
        if due > 0 {
            unproven.answer(PortState::Closed);
        }
        checks += due;
        unproven.now += RETRY_INTERVAL;
    }
    assert_eq!(
        checks, 9,
        "in the first minute, of a speaker without a port"
    );
    let mut proven = Watcher::new();
    proven.now += MAX_PORT_BACKOFF;
    assert_eq!((proven.checks(false), proven.checks(true)), (0, 1));
}

#[test]
fn speaker_whose_node_has_another_address_is_checked_there() {
    let mut watcher = Watcher::new();
    let address = SocketAddr::from((Ipv4Addr::new(192, 0, 2, 2), 9618));
    let nodes = BTreeMap::from([("b".to_owned(), address)]);
    watcher.table.watch_ports(&nodes, &view(1, Vec::new()));
    let due = watcher.table.due_port_checks(watcher.now);
    assert_eq!(due, [("b".to_owned(), address)]);
    watcher.address = address;
    watcher.answer(PortState::Closed);
    assert!(!watcher.is_restarting(), "it was never open there");
    watcher.answer(PortState::Listening);
    watcher.table.watch_ports(&nodes, &view(1, Vec::new()));
    watcher.answer(PortState::Closed);
    assert!(watcher.is_restarting());
}
