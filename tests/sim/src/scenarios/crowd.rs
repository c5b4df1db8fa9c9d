//! Hundreds of speakers: the shipped agents in steps of virtual time. They share one view of
//! gossip, and on the LAN they only ask each other whether they are alive. The other simulations
//! have real networks and fewer speakers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_api::views::DetectReason;
use ferrolb_speaker::gossip::{Interval, Member, View};
use ferrolb_speaker::layer2::agent::{Agent, Output, Settings};
use ferrolb_speaker::layer2::announcer::AnnounceOptions;
use ferrolb_speaker::layer2::gossip_keys::KeyChange;
use ferrolb_speaker::layer2::liveness::timers::MuteTime;
use ferrolb_speaker::layer2::wire::hello::HelloAnswer;

use crate::harness::digest::Digest;
use crate::harness::member::{gossip_address, node_name};
use crate::harness::probe_meter::ProbeMeter;
use crate::harness::scene::{self, DETECTION, INITIAL_PROBE, LINK, MUTE_AFTER, NODE_SILENCE};
use crate::harness::silence::{Verdict, Verdicts};
use crate::harness::size::Mode;

const SPEAKERS: usize = 200;
/// Only so many may announce, so that a debug build needs seconds.
const CANDIDATES: usize = 40;
const IPS: usize = 120;
const STEP: Duration = Duration::from_millis(20);
/// What is published arrives with each fifth step.
const GOSSIP_STEPS: usize = 5;
const SECOND: Duration = Duration::from_secs(1);

struct Crowd {
    now: Instant,
    steps: usize,
    mode: Mode,
    ips: Vec<IpAddr>,
    /// None is a dead one.
    agents: Vec<Option<Agent>>,
    view: View,
    /// Whether the view has changed since it was last shown to the agents.
    has_news: bool,
    /// What arrives with the next step, and at whom.
    answers: Vec<(usize, HelloAnswer)>,
    /// How many questions were asked so far, and keys published.
    asked: usize,
    published: usize,
    verdicts: Verdicts,
    probes: ProbeMeter,
    digest: Digest,
}

impl Crowd {
    /// A cluster in which every IP has its owner.
    fn settled(speakers: usize, mode: Mode) -> Self {
        let mut crowd = Self::new(speakers, mode);
        while crowd.owners().contains(&None) {
            assert!(crowd.steps < 250, "{:?}", crowd.owners());
            crowd.run(SECOND / 4);
        }
        crowd.run(SECOND);
        crowd
    }

    fn new(speakers: usize, mode: Mode) -> Self {
        let (now, ips) = (Instant::now(), scene::ips(IPS));
        let one = scene::desired(CANDIDATES, &ips[..1]);
        let changes = ips.iter().map(|ip| (*ip, one.values().next().cloned()));
        let agent = |station| {
            let mut agent = Agent::new(settings(station, MUTE_AFTER), now);
            let peers = (0..speakers).filter(|other| *other != station);
            agent.expect_peers(peers.map(gossip_address).collect());
            agent.desired_changed(changes.clone().collect());
            agent.links_changed(vec![scene::link(station)], now);
            Some(agent)
        };
        let agents = (0..speakers).map(agent).collect();
        let members =
            (0..speakers).map(|number| (node_name(number), Arc::new(member(number, mode))));
        let view = View {
            members: members.collect(),
            ..View::default()
        };
        Self {
            now,
            steps: 0,
            mode,
            verdicts: Verdicts::new(speakers),
            probes: ProbeMeter::default(),
            ips,
            agents,
            view,
            has_news: true,
            digest: Digest::new(0, now),
            answers: Vec::new(),
            asked: 0,
            published: 0,
        }
    }

    fn run(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.step();
        }
    }

    fn step(&mut self) {
        self.now += STEP;
        self.steps += 1;
        for (station, mut answer) in std::mem::take(&mut self.answers) {
            answer.at = self.now;
            if let Some(agent) = &mut self.agents[station] {
                agent.hello_answered(&answer);
            }
        }
        if self.has_news && self.steps.is_multiple_of(GOSSIP_STEPS) {
            let view = Arc::new(self.view.clone());
            for agent in self.agents.iter_mut().flatten() {
                agent.view_changed(Arc::clone(&view));
            }
            self.has_news = false;
        }
        for station in 0..self.agents.len() {
            let Some(agent) = &mut self.agents[station] else {
                continue;
            };
            agent.poll(self.now);
            self.verdicts.note(
                (station, 1),
                agent,
                self.mode.grace(station),
                &mut self.digest,
                self.now,
            );
            for output in agent.take_outputs() {
                self.probes.add(station, &output, self.now);
                self.digest.add(station, &output, self.now);
                self.carry_out(station, output);
            }
        }
    }

    fn carry_out(&mut self, station: usize, output: Output) {
        match output {
            Output::Publish(changes) => self.publish(station, changes),
            Output::Hello { mac, request, .. } => {
                self.asked += 1;
                let asked = scene::station(mac).and_then(|index| self.agents[index].as_ref());
                if asked.is_some() {
                    let answer = HelloAnswer {
                        form: request.form,
                        link: LINK,
                        node: request.to,
                        mac,
                        nonce: request.nonce,
                        revision: 0,
                        at: self.now,
                    };
                    self.answers.push((station, answer));
                }
            }
            _ => {}
        }
    }

    fn publish(&mut self, station: usize, changes: Vec<KeyChange>) {
        self.published += changes.len();
        self.has_news = true;
        let Some(member) = self.view.members.get_mut(&node_name(station)) else {
            return;
        };
        set_keys(member, changes);
    }

    /// These speakers die; gossip notices it after `silence`.
    fn kill(&mut self, stations: &[usize], silence: Duration) {
        let died = self.now;
        for station in stations {
            self.agents[*station] = None;
        }
        self.run(silence);
        for station in stations {
            if let Some(member) = self.view.members.get_mut(&node_name(*station)) {
                let member = Arc::make_mut(member);
                (member.alive, member.silent_since) = (false, Some(died));
            }
        }
        self.has_news = true;
    }

    /// The speaker that claims each IP; none if it is not exactly one.
    fn owners(&self) -> Vec<Option<usize>> {
        let ips = self.ips.iter();
        ips.map(|ip| {
            let agents = self.agents.iter().enumerate();
            let mut owners = agents.filter_map(|(station, agent)| {
                let epoch = agent.as_ref()?.state().election.epoch(*ip);
                epoch.map(|_| station)
            });
            let first = owners.next();
            first.filter(|_| owners.next().is_none())
        })
        .collect()
    }
}

pub(crate) fn set_keys(member: &mut Arc<Member>, changes: Vec<KeyChange>) {
    let state = &mut Arc::make_mut(member).state;
    for (key, value) in changes {
        match value {
            Some(value) => state.insert(key, value),
            None => state.remove(&key),
        };
    }
}

pub(crate) fn settings(station: usize, time: Duration) -> Settings {
    Settings {
        node: node_name(station),
        mute_after: MuteTime {
            time,
            reason: DetectReason::Configured,
        },
        announce: AnnounceOptions::default(),
        initial_probe: INITIAL_PROBE,
        rebalance: false,
        follows_pods: true,
        restart_limit: Duration::ZERO,
        grace: scene::GRACE,
        node_silence: Some(NODE_SILENCE),
        kept_claims: BTreeMap::new(),
        ignored_hosts: BTreeSet::new(),
        nonce: u64::try_from(station).unwrap_or(0) << 32,
    }
}

pub(crate) fn member(station: usize, mode: Mode) -> Member {
    let keys = mode.keys(station).into_iter();
    Member {
        node: node_name(station),
        generation: 1,
        addr: gossip_address(station),
        alive: true,
        deaf: false,
        silent_since: None,
        state: keys
            .filter_map(|(key, value)| Some((key, value?)))
            .collect(),
    }
}

#[test]
fn of_two_hundred_speakers_five_die_and_each_of_their_ips_has_one_owner_within_a_second() {
    // Three watch each owner, and with forwarding each node; besides, each speaker looks after its own link.
    five_die(Mode::Plain, CANDIDATES * 3 * 40 + SPEAKERS * 32);
    five_die(Mode::Forwarding, SPEAKERS * (3 * 25 + 10));
}

/// At rest, the speakers may send `most` hellos a second.
fn five_die(mode: Mode, most: usize) {
    let mut crowd = Crowd::settled(SPEAKERS, mode);
    let (asked, published) = (crowd.asked, crowd.published);
    crowd.run(SECOND);
    assert_eq!(crowd.published, published, "at rest nothing is published");
    let asked = crowd.asked - asked;
    assert!(asked <= most, "{asked} questions a second");

    let before = crowd.owners();
    let dead: Vec<usize> = (0..5).map(|number| number * 7).collect();
    crowd.kill(&dead, DETECTION);
    crowd.run(SECOND - DETECTION);
    for ((ip, before), now) in crowd.ips.iter().zip(before).zip(crowd.owners()) {
        let was_lost = before.is_some_and(|owner| dead.contains(&owner));
        assert!(now.is_some(), "{ip} of {before:?} has not one owner");
        assert!(was_lost || now == before, "{ip} moved to {now:?}");
    }
}

/// After a rollout, gossip has two entries for each node, and is slower still.
#[test]
fn in_a_large_cluster_every_node_has_its_detour_long_before_gossip_notices_a_death() {
    let clusters = [
        (100, 100, Mode::Forwarding),
        (100, 200, Mode::Mixed),
        (SPEAKERS, 2 * SPEAKERS, Mode::Forwarding),
    ];
    let mut slowest = Duration::ZERO;
    for (speakers, entries, mode) in clusters {
        let mut crowd = Crowd::settled(speakers, mode);
        // The last station owns no IP, and in a mixed cluster it does not forward either.
        let dead = [crowd.owners()[0].expect("an owner"), speakers - 1];
        let others = (0..speakers).filter(|other| !dead.contains(other) && mode.forwards(*other));
        let others = Vec::from_iter(others);
        let died = crowd.now;
        crowd.kill(&dead, Interval::BySize.longest_silence(entries));
        crowd.run(SECOND);
        for verdict in [Verdict::Detour, Verdict::Substitute] {
            let times = dead.map(|dead| {
                let times = crowd.verdicts.reached(verdict, dead, &others);
                times.map_or(Duration::MAX, |(_, last)| last - died)
            });
            println!(
                "{speakers} speakers, {entries} entries, {mode:?}: {verdict:?} after {times:?}"
            );
            slowest = times.into_iter().fold(slowest, Duration::max);
        }
    }
    assert!(slowest <= SECOND, "{slowest:?}");
}
