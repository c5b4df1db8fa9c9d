//! Two hundred speakers: the shipped agents in steps of virtual time. They share one view of
//! gossip, and on the LAN they only ask each other whether they are alive. The other simulations
//! have real networks and fewer speakers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_speaker::gossip::{Member, View};
use ferrolb_speaker::layer2::agent::{Agent, Output, Settings};
use ferrolb_speaker::layer2::announcer::AnnounceOptions;
use ferrolb_speaker::layer2::gossip_keys::KeyChange;
use ferrolb_speaker::layer2::wire::hello::HelloAnswer;

use crate::digest::Digest;
use crate::member::{gossip_address, node_name};
use crate::scene::{self, DETECTION, INITIAL_PROBE, LINK, MUTE_AFTER};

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
    digest: Digest,
}

impl Crowd {
    fn new() -> Self {
        let (now, ips) = (Instant::now(), scene::ips(IPS));
        let one = scene::desired(CANDIDATES, &ips[..1]);
        let changes = ips.iter().map(|ip| (*ip, one.values().next().cloned()));
        let agent = |station| {
            let mut agent = Agent::new(settings(station), now);
            let peers = (0..SPEAKERS).filter(|other| *other != station);
            agent.expect_peers(peers.map(gossip_address).collect());
            agent.desired_changed(changes.clone().collect());
            agent.links_changed(vec![scene::link(station)], now);
            Some(agent)
        };
        let agents = (0..SPEAKERS).map(agent).collect();
        let members = (0..SPEAKERS).map(|number| (node_name(number), Arc::new(member(number))));
        let view = View {
            members: members.collect(),
            ..View::default()
        };
        Self {
            now,
            steps: 0,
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
        for station in 0..SPEAKERS {
            let Some(agent) = &mut self.agents[station] else {
                continue;
            };
            agent.poll(self.now);
            for output in agent.take_outputs() {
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

    /// These speakers die; gossip notices it after the usual time.
    fn kill(&mut self, stations: &[usize]) {
        let died = self.now;
        for station in stations {
            self.agents[*station] = None;
        }
        self.run(DETECTION);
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

pub(crate) fn settings(station: usize) -> Settings {
    Settings {
        node: node_name(station),
        mute_after: MUTE_AFTER,
        announce: AnnounceOptions::default(),
        initial_probe: INITIAL_PROBE,
        rebalance: false,
        restart_limit: Duration::ZERO,
        grace: None,
        node_silence: None,
        kept_claims: BTreeMap::new(),
        ignored_hosts: BTreeSet::new(),
        nonce: u64::try_from(station).unwrap_or(0) << 32,
    }
}

pub(crate) fn member(station: usize) -> Member {
    Member {
        node: node_name(station),
        generation: 1,
        addr: gossip_address(station),
        alive: true,
        deaf: false,
        silent_since: None,
        state: BTreeMap::new(),
    }
}

#[test]
fn of_two_hundred_speakers_five_die_and_each_of_their_ips_has_one_owner_within_a_second() {
    let mut crowd = Crowd::new();
    while crowd.owners().contains(&None) {
        assert!(crowd.steps < 250, "{:?}", crowd.owners());
        crowd.run(SECOND / 4);
    }
    crowd.run(SECOND);

    let (asked, published) = (crowd.asked, crowd.published);
    crowd.run(SECOND);
    assert_eq!(crowd.published, published, "at rest nothing is published");
    // Three watch each owner; besides, each speaker looks after its own link.
    let most = CANDIDATES * 3 * 40 + SPEAKERS * 32;
    let asked = crowd.asked - asked;
    assert!(asked <= most, "{asked} questions a second");

    let before = crowd.owners();
    let dead: Vec<usize> = (0..5).map(|number| number * 7).collect();
    crowd.kill(&dead);
    crowd.run(SECOND - DETECTION);
    for ((ip, before), now) in crowd.ips.iter().zip(before).zip(crowd.owners()) {
        let was_lost = before.is_some_and(|owner| dead.contains(&owner));
        assert!(now.is_some(), "{ip} of {before:?} has not one owner");
        assert!(was_lost || now == before, "{ip} moved to {now:?}");
    }
}
