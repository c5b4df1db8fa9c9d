//! Tests of the outputs of one speaker, and their order.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{Agent, Leaving, Note, Output, Settings};
use crate::gossip::{Member, View};
use crate::layer2::announcer::AnnounceOptions;
use crate::layer2::gossip_keys;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::timers::MuteTime;
use crate::layer2::policy::{DesiredIp, NodeEligibility};
use crate::layer2::wire::frame::{FrameKind, Purpose};
use crate::layer2::wire::hello::{HelloAnswer, HelloForm};
use crate::layer2::wire::sightings::Sighting;
use ferrolb_core::mac::Mac;

mod addresses;
mod changed;
mod foreign_hosts;
mod helping;
mod leaving;
mod links;
mod ties;
mod unheard;
mod unicasts;
mod work;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 100));
const STALL_LIMIT: Duration = Duration::from_millis(80);
const PROBE_TIME: Duration = Duration::from_millis(60);
const FOREIGN_MAC: Mac = Mac([2, 0, 0, 0, 0, 9]);

/// Of node `a`, which takes an IP that no node claimed before without probing.
fn settings() -> Settings {
    Settings {
        node: "a".to_owned(),
        mute_after: MuteTime {
            time: STALL_LIMIT,
            reason: ferrolb_api::views::DetectReason::Configured,
        },
        announce: AnnounceOptions::default(),
        initial_probe: Duration::ZERO,
        rebalance: false,
        follows_pods: true,
        restart_limit: Duration::ZERO,
        grace: Duration::ZERO,
        node_silence: None,
        kept_claims: BTreeMap::new(),
        ignored_hosts: BTreeSet::new(),
        nonce: 0,
    }
}

/// Node `a` alone on its link.
fn alone(now: Instant) -> Agent {
    alone_with(settings(), now)
}

fn alone_with(settings: Settings, now: Instant) -> Agent {
    let mut agent = Agent::new(settings, now);
    agent.desired_changed(vec![(IP, Some(desired()))]);
    agent.links_changed(vec![link(1)], now);
    agent
}

fn link(number: u8) -> LanLink {
    LanLink {
        index: 2,
        name: "eth0".to_owned(),
        mac: Mac([2, 0, 0, 0, 0, number]),
        subnets: vec![format!("192.0.2.{number}/24").parse().unwrap()],
    }
}

/// Node `b`, on the same LAN.
fn member_b() -> Member {
    let (key, links) = gossip_keys::links(&[link(2)]);
    Member {
        node: "b".to_owned(),
        generation: 1,
        addr: (Ipv4Addr::LOCALHOST, 9618).into(),
        alive: true,
        deaf: false,
        silent_since: None,
        state: links.map(|links| (key, links)).into_iter().collect(),
    }
}

fn desired() -> Arc<DesiredIp> {
    desired_on(["a", "b"])
}

fn desired_on<const N: usize>(nodes: [&str; N]) -> Arc<DesiredIp> {
    let nodes = nodes.map(|node| (node.to_owned(), NodeEligibility::default()));
    let desired = DesiredIp {
        nodes: nodes.into(),
        no_common_node: false,
        without_endpoint: [].into(),
        spread: None,
    };
    Arc::new(desired)
}

/// Node `a` alone after it took the IP, with the outputs of that takeover.
fn owner(now: Instant) -> (Agent, Vec<Output>) {
    let mut agent = alone(now);
    agent.expect_peers(BTreeSet::new());
    agent.poll(now);
    let outputs = agent.take_outputs();
    (agent, outputs)
}

/// Runs without a stall for so long after `from`; returns the outputs.
fn run(agent: &mut Agent, from: Instant, time: Duration) -> Vec<Output> {
    let (mut now, mut outputs) = (from, Vec::new());
    while now < from + time {
        now += STALL_LIMIT / 4;
        agent.poll(now);
        outputs.extend(agent.take_outputs());
    }
    outputs
}

/// The outputs that others notice, one word each.
fn order(outputs: &[Output]) -> Vec<&'static str> {
    let is_claim = gossip_keys::is_claims;
    let word = |output: &Output| match output {
        Output::Answer(changes) if changes.iter().all(|(_, links)| links.is_empty()) => {
            Some("answer nothing")
        }
        Output::Answer(_) => Some("answer"),
        Output::Publish(keys) => {
            let (_, value) = keys.iter().find(|(key, _)| is_claim(key))?;
            Some(value.as_ref().map_or("unclaim", |_| "claim"))
        }
        Output::Send(_, frame) if frame.purpose() == Purpose::Probe => Some("probe"),
        Output::Send(_, frame) if frame.purpose() == Purpose::Announcement => Some("announce"),
        Output::Renew(_) => Some("renew"),
        Output::Hello { .. } => Some("ask"),
        Output::AnswerOnBehalf(_) => Some("answer on behalf"),
        Output::CheckPort { .. } => Some("check a port"),
        Output::Relist(_) => Some("relist"),
        Output::Send(..) | Output::Watch(_) | Output::Revision(_) | Output::Note(_) => None,
    };
    let mut words: Vec<_> = outputs.iter().filter_map(word).collect();
    words.dedup();
    words
}

/// Until when the responder may answer.
fn renewed(outputs: &[Output]) -> Vec<Instant> {
    let until = outputs.iter().filter_map(|output| match output {
        Output::Renew(until) => Some(*until),
        _ => None,
    });
    until.collect()
}

/// An owner beside `b`, whose hellos do not come through, so that it cannot confirm that it
/// took nothing over.
fn owner_without_hellos(now: Instant) -> Agent {
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(member_b()));
    agent.poll(now);
    agent.observe(&Sighting {
        ip: Ipv4Addr::new(192, 0, 2, 2).into(),
        mac: link(2).mac,
        ..sighting(FrameKind::Reply, now)
    });
    agent.take_outputs();
    agent
}

/// For how long this node did not answer, or will not.
fn mute(outputs: &[Output]) -> Duration {
    let time = |output: &Output| match output {
        Output::Note(Note::Stalled { mute, .. } | Note::Mute(mute)) => *mute,
        _ => Duration::ZERO,
    };
    outputs.iter().map(time).sum()
}

fn sighting(kind: FrameKind, at: Instant) -> Sighting {
    Sighting {
        link: 2,
        ip: IP,
        mac: FOREIGN_MAC,
        kind,
        at,
    }
}

#[test]
fn ip_is_answered_for_before_it_is_claimed_and_claimed_before_it_is_announced() {
    let (_, outputs) = owner(Instant::now());
    assert_eq!(order(&outputs), ["answer", "claim", "announce", "renew"]);
}

#[test]
fn withdrawn_ip_is_no_longer_answered_for_when_its_claim_is_deleted() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.desired_changed(vec![(IP, None)]);
    agent.poll(now);
    let outputs = agent.take_outputs();
    assert_eq!(order(&outputs), ["answer nothing", "unclaim", "renew"]);
}

#[test]
fn nothing_is_taken_before_the_lists_are_complete() {
    let mut agent = alone(Instant::now());
    let later = Instant::now() + Duration::from_secs(60);
    agent.poll(later);
    assert!(!agent.state().settled);
    assert_eq!(agent.state().election.owned(), 0);
}

#[test]
fn missing_peers_are_waited_for_for_a_limited_time() {
    let now = Instant::now();
    let mut agent = alone(now);
    agent.expect_peers(BTreeSet::from([(IP, 9618).into()]));
    agent.poll(now + Duration::from_secs(2));
    assert!(!agent.state().settled);
    agent.poll(now + Duration::from_millis(2001));
    assert!(agent.state().settled);
}

#[test]
fn lone_owner_resumes_at_once_after_short_stall() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    let late = now + STALL_LIMIT + Duration::from_millis(40);
    agent.poll(late);
    let outputs = agent.take_outputs();
    assert_eq!(order(&outputs), ["renew"], "nobody could take anything");
    assert_eq!(mute(&outputs), Duration::from_millis(40));
    assert_eq!(agent.state().answering.len(), 1);
}

/// An owner whose peer `b` has published this revision of its claims.
fn owner_beside_b(revision: u64, now: Instant) -> Agent {
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(b_with(revision)));
    agent.poll(now);
    let outputs = agent.take_outputs();
    answer(&mut agent, &outputs, revision, now);
    agent
}

fn b_with(revision: u64) -> Member {
    let mut b = member_b();
    let (key, value) = gossip_keys::revision(revision);
    b.state.extend(value.map(|value| (key, value)));
    b
}

/// The peer answers the last hello, with this revision.
fn answer(agent: &mut Agent, outputs: &[Output], revision: u64, at: Instant) {
    let asked = outputs.iter().rev().find_map(|output| match output {
        Output::Hello { link, request, .. } => Some((*link, request.nonce)),
        _ => None,
    });
    let (index, nonce) = asked.unwrap();
    agent.hello_answered(&HelloAnswer {
        form: HelloForm::Plain,
        link: index,
        node: "b".to_owned(),
        mac: link(2).mac,
        nonce,
        revision,
        at,
    });
}

#[test]
fn stalled_owner_resumes_when_peers_confirm() {
    let now = Instant::now();
    let mut agent = owner_beside_b(7, now);
    let late = now + STALL_LIMIT + Duration::from_millis(40);
    agent.poll(late);
    let outputs = agent.take_outputs();
    assert_eq!(order(&outputs), ["renew", "ask", "renew"]);
    assert_eq!(renewed(&outputs), [late, late], "mute at once");
    answer(&mut agent, &outputs, 7, late);
    agent.poll(late);
    let outputs = agent.take_outputs();
    assert_eq!(order(&outputs), ["renew"], "no IP is probed or announced");
    assert!(outputs.contains(&Output::Renew(late + STALL_LIMIT)));
    assert_eq!(agent.state().answering.len(), 1);
}

#[test]
fn stalled_owner_waits_for_claims_that_gossip_has_not_brought_yet() {
    let now = Instant::now();
    let mut agent = owner_beside_b(7, now);
    let late = now + STALL_LIMIT + Duration::from_millis(40);
    agent.poll(late);
    let outputs = agent.take_outputs();
    answer(&mut agent, &outputs, 8, late);
    agent.poll(late);
    assert_eq!(renewed(&agent.take_outputs()), [late], "still mute");
    let mut b = b_with(8);
    b.state.extend(gossip_keys::claims_of([(IP, 2)]));
    agent.view_changed(seeing(b));
    agent.poll(late);
    let outputs = agent.take_outputs();
    assert_eq!(order(&outputs)[..2], ["answer nothing", "unclaim"]);
}

#[test]
fn owner_that_lost_carrier_briefly_is_mute_until_probes_show_no_other_owner() {
    let now = Instant::now();
    let mut agent = owner_without_hellos(now);
    agent.carrier_flapped(now);
    agent.poll(now);
    agent.poll(now);
    let outputs = agent.take_outputs();
    assert!(order(&outputs).contains(&"probe") && agent.state().answering.is_empty());
    assert_eq!(mute(&outputs), PROBE_TIME);
    agent.observe(&Sighting {
        mac: link(2).mac,
        ..sighting(FrameKind::Reply, now)
    });
    agent.poll(now + PROBE_TIME / 2);
    let outputs = agent.take_outputs();
    assert!(order(&outputs).contains(&"unclaim"));
}

fn seeing(member: Member) -> Arc<View> {
    Arc::new(View {
        members: BTreeMap::from([(member.node.clone(), Arc::new(member))]),
        ..View::default()
    })
}

#[test]
fn probing_after_a_stall_counts_as_mute() {
    let now = Instant::now();
    let late = STALL_LIMIT + Duration::from_millis(40);
    let mut agent = owner_without_hellos(now);
    agent.poll(now + late);
    let expected = Duration::from_millis(40) + PROBE_TIME;
    assert_eq!(mute(&agent.take_outputs()), expected);
    let mut idle = alone(now);
    idle.poll(now + late);
    assert_eq!(mute(&idle.take_outputs()), Duration::from_millis(40));
}

#[test]
fn gap_within_the_limit_is_not_a_stall() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.poll(now + STALL_LIMIT);
    assert_eq!(mute(&agent.take_outputs()), Duration::ZERO);
    assert_eq!(agent.state().answering.len(), 1);
}

#[test]
fn same_links_again_change_nothing() {
    let now = Instant::now();
    let mut agent = alone(now);
    agent.take_outputs();
    agent.links_changed(agent.state().links.to_vec(), now);
    assert!(agent.take_outputs().is_empty());
}
