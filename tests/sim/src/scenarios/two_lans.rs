//! Nodes with IPs on two LANs, whose ports die one at a time. Gossip runs on the first LAN and is a
//! fake: what a member publishes arrives with the next step.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use ferrolb_speaker::gossip::{Member, View};
use ferrolb_speaker::layer2::agent::{Agent, Note, Output};
use ferrolb_speaker::layer2::election::Action;
use ferrolb_speaker::layer2::links::LanLink;
use ferrolb_speaker::layer2::liveness::restart::{PortAnswer, PortState};
use ferrolb_speaker::layer2::wire::answer::answer;
use ferrolb_speaker::layer2::wire::frame::Frame;
use ferrolb_speaker::layer2::wire::hello::{HelloAnswer, HelloForm};
use ferrolb_speaker::layer2::wire::sightings::Sighting;
use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

use crate::harness::digest::Digest;
use crate::harness::probe_meter::ProbeMeter;
use crate::harness::scene::{self, DETECTION};
use crate::harness::size::Mode;
use crate::scenarios::crowd::{member, set_keys, settings};

const STEP: Duration = Duration::from_millis(4);
const SECOND: Duration = Duration::from_secs(1);
/// The number of a LAN is also the kernel index of its links.
const LANS: [u8; 2] = [1, 2];
const GOSSIP: u8 = 1;
const IPS: u8 = 12;

/// A station on a LAN.
type Port = (u8, u8);

struct Node {
    agent: Agent,
    published: Arc<Member>,
    view: View,
}

struct Site {
    now: Instant,
    nodes: Vec<Node>,
    /// Ports that pass nothing, and when they last changed.
    dead: (BTreeSet<Port>, Instant),
    /// The ports that drop plain hellos, and whether they also drop hellos in ARP.
    without_hellos: BTreeSet<Port>,
    drop_arp_hellos: bool,
    /// How often a hello or its answer is lost.
    loss: f64,
    rng: XorShiftRng,
    /// Sent in the last step.
    sent: Vec<(u8, Output)>,
    takeovers: usize,
    probes: ProbeMeter,
    digest: Digest,
}

fn link((station, lan): Port) -> LanLink {
    let subnet = format!("10.{lan}.0.{}/16", station + 1);
    LanLink {
        index: lan.into(),
        name: format!("eth{lan}"),
        mac: Mac([2, 0, 0, 0, lan, station]),
        subnets: vec![subnet.parse().expect("an address with its length")],
    }
}

fn gossip_address(station: u8) -> SocketAddr {
    ([10, GOSSIP, 0, station + 1], 9618).into()
}

fn ip(lan: u8, number: u8) -> IpAddr {
    [10, lan, 1, number].into()
}

impl Site {
    /// At rest. The second LAN got its IPs when each node had some on the first.
    fn new(stations: u8, dead: &[Port]) -> Self {
        Self::with_mute_time(stations, dead, crate::harness::scene::MUTE_AFTER)
    }

    fn with_mute_time(stations: u8, dead: &[Port], mute_after: Duration) -> Self {
        let now = Instant::now();
        let mode = Mode::of_seed(1);
        let node = |station: u8| {
            let mut agent = Agent::new(settings(station.into(), mute_after), now);
            agent.expect_peers((0..stations).map(gossip_address).collect());
            agent.links_changed(LANS.map(|lan| link((station, lan))).into(), now);
            Node {
                agent,
                published: Arc::new(Member {
                    addr: gossip_address(station),
                    ..member(station.into(), mode)
                }),
                view: View::default(),
            }
        };
        let mut site = Self {
            now,
            nodes: (0..stations).map(node).collect(),
            dead: (dead.iter().copied().collect(), now),
            without_hellos: BTreeSet::new(),
            drop_arp_hellos: true,
            loss: 0.0,
            rng: XorShiftRng::seed_from_u64(1),
            sent: Vec::new(),
            takeovers: 0,
            probes: ProbeMeter::default(),
            digest: Digest::new(1, now),
        };
        for lan in LANS {
            (0..IPS).for_each(|number| site.add(ip(lan, number)));
            site.run(SECOND * 4);
        }
        site
    }

    fn add(&mut self, ip: IpAddr) {
        let desired = scene::desired(self.nodes.len(), &[ip]).remove(&ip);
        for node in &mut self.nodes {
            node.agent.desired_changed(vec![(ip, desired.clone())]);
        }
    }

    fn set_dead(&mut self, ports: &[Port]) {
        self.dead = (ports.iter().copied().collect(), self.now);
    }

    fn connects(&self, stations: [u8; 2], lan: u8) -> bool {
        !stations
            .iter()
            .any(|station| self.dead.0.contains(&(*station, lan)))
    }

    /// Returns the number of takeovers meanwhile.
    fn run(&mut self, time: Duration) -> usize {
        let end = self.now + time;
        while self.now < end {
            self.now += STEP;
            for (station, output) in std::mem::take(&mut self.sent) {
                self.digest.add(station.into(), &output, self.now);
                self.probes.add(station.into(), &output, self.now);
                self.carry_out(station, output);
            }
            for station in (0..).take(self.nodes.len()) {
                self.gossip(station);
                let agent = &mut self.nodes[usize::from(station)].agent;
                agent.poll(self.now);
                let outputs = agent.take_outputs().into_iter();
                self.sent.extend(outputs.map(|output| (station, output)));
            }
        }
        std::mem::take(&mut self.takeovers)
    }

    fn gossip(&mut self, to: u8) {
        let mut view = self.nodes[usize::from(to)].view.clone();
        for (from, Node { published, .. }) in (0..).zip(&self.nodes) {
            let name = published.node.clone();
            if from == to || self.connects([from, to], GOSSIP) {
                view.members.insert(name, Arc::clone(published));
            } else if self.now >= self.dead.1 + DETECTION {
                let lost = Arc::make_mut(view.members.get_mut(&name).expect("heard before"));
                (lost.alive, lost.silent_since) = (false, Some(self.dead.1));
            }
        }
        let node = &mut self.nodes[usize::from(to)];
        if view != node.view {
            node.agent.view_changed(Arc::new(view.clone()));
            node.view = view;
        }
    }

    fn carry_out(&mut self, from: u8, output: Output) {
        let index = usize::from(from);
        match output {
            Output::Publish(changes) => set_keys(&mut self.nodes[index].published, changes),
            Output::Hello { link, mac, request } => {
                let [.., lan, to] = mac.0;
                let is_filtered = request.form == HelloForm::Plain || self.drop_arp_hellos;
                let drops = |form| is_filtered && self.without_hellos.contains(&(form, lan));
                let passes = self.connects([from, to], lan) && !drops(from) && !drops(to);
                if passes && !self.rng.random_bool(self.loss) {
                    self.nodes[index].agent.hello_answered(&HelloAnswer {
                        form: request.form,
                        at: self.now,
                        revision: 0,
                        node: request.to,
                        nonce: request.nonce,
                        link,
                        mac,
                    });
                }
            }
            Output::CheckPort { node, address } => {
                if let IpAddr::V4(ip) = address.ip()
                    && let [_, lan, _, host] = ip.octets()
                    && self.connects([from, host - 1], lan)
                {
                    let (state, at) = (PortState::Listening, self.now);
                    self.nodes[index].agent.port_answered(&PortAnswer {
                        node,
                        address,
                        state,
                        at,
                    });
                }
            }
            Output::Send(_, frame) => self.carry(&frame),
            Output::Note(Note::Action { action, .. }) => {
                self.takeovers += usize::from(matches!(action, Action::TakeOver { .. }));
            }
            _ => {}
        }
    }

    /// Every other station on its LAN sees a frame, and answers for its address and its IPs.
    fn carry(&mut self, frame: &Frame) {
        let [.., lan, from] = frame.sender().0;
        for to in (0..).take(self.nodes.len()) {
            if to == from || !self.connects([from, to], lan) {
                continue;
            }
            let (agent, own) = (&mut self.nodes[usize::from(to)].agent, link((to, lan)));
            let has = |ip| ip == own.subnets[0].addr() || agent.state().answering.contains_key(&ip);
            let reply = answer(frame, own.mac, |ip| has(ip).then_some(own.mac));
            let reply = reply.map(|reply| (to, Output::Send(own.index, reply)));
            self.sent.extend(reply);
            let (ip, kind) = frame.claim();
            agent.observe(&Sighting {
                link: own.index,
                mac: frame.sender(),
                at: self.now,
                ip,
                kind,
            });
        }
    }

    /// The one station that answers the clients of each IP on a LAN.
    fn owners(&self, lan: u8) -> Vec<u8> {
        let owner = |ip: IpAddr| {
            let all = (0..).zip(&self.nodes);
            let all = all.filter(|(_, node)| node.agent.state().answering.contains_key(&ip));
            let all = all.map(|(station, _)| station);
            let heard: Vec<u8> = all
                .filter(|sender| self.connects([*sender; 2], lan))
                .collect();
            assert_eq!(heard.len(), 1, "{heard:?} answer for {ip}");
            heard[0]
        };
        (0..IPS).map(|number| owner(ip(lan, number))).collect()
    }
}

#[test]
fn a_dead_port_loses_its_ips_and_a_node_without_the_clusters_network_loses_all() {
    for (stations, lan) in [(3, 1), (3, 2), (10, 1), (10, 2)] {
        let mut site = Site::new(stations, &[]);
        let before = LANS.map(|lan| site.owners(lan));
        let failed = before[1][0];
        site.set_dead(&[(failed, lan)]);
        site.run(if lan == GOSSIP {
            SECOND
        } else {
            SECOND * 3 / 5
        });
        let after = LANS.map(|lan| site.owners(lan));
        for (of, (before, after)) in LANS.into_iter().zip(before.iter().zip(&after)) {
            let moves = |old: &u8| *old == failed && (lan == GOSSIP || lan == of);
            assert!(
                before
                    .iter()
                    .zip(after)
                    .all(|(old, new)| (old != new) == moves(old)),
                "{before:?} to {after:?}"
            );
        }
        // Longer than the others wait until they probe the IPs of a member that gossip has lost.
        site.run(SECOND * 35);
        site.set_dead(&[]);
        site.run(SECOND * 2);
        assert_eq!(LANS.map(|lan| site.owners(lan)), after);
    }
}

#[test]
fn the_other_lan_keeps_its_owners_while_the_clusters_network_is_down_for_all() {
    for stations in [2, 3] {
        let mut site = Site::new(stations, &[]);
        let before = site.owners(2);
        site.set_dead(&Vec::from_iter(
            (0..stations).map(|station| (station, GOSSIP)),
        ));
        for _ in 0..40 {
            site.run(SECOND);
            assert_eq!(site.owners(2), before);
        }
    }
}

#[test]
fn they_do_so_too_if_the_port_had_gossip_and_the_other_lan_drops_plain_hellos() {
    for owner in 0..3 {
        let mut site = Site::new(3, &[]);
        site.without_hellos
            .extend((0..3).map(|station| (station, 2)));
        site.drop_arp_hellos = false;
        site.run(SECOND * 10);
        site.set_dead(&[(owner, GOSSIP)]);
        site.run(SECOND * 6);
        assert!(!site.owners(GOSSIP).contains(&owner));
        assert!(!site.owners(2).contains(&owner));
    }
}

#[test]
fn of_two_nodes_one_goes_on_when_the_other_is_lost_on_the_lan_of_gossip() {
    let mut site = Site::new(2, &[]);
    site.set_dead(&[(0, GOSSIP)]);
    site.run(SECOND);
    assert_eq!(site.owners(GOSSIP), [1; IPS as usize]);
}

#[test]
fn a_node_takes_no_new_ip_behind_its_dead_port_until_that_works_again() {
    let mut site = Site::new(3, &[]);
    for (dead, number) in [(&[(0, 2)][..], IPS), (&[], IPS + 1)] {
        site.set_dead(dead);
        site.run(SECOND * 3);
        site.add(ip(2, number));
        assert_eq!(site.run(SECOND), 1);
        let election = site.nodes[0].agent.state().election;
        assert_eq!(election.answers(ip(2, number)), dead.is_empty());
    }
}

#[test]
fn nothing_moves_while_a_whole_lan_is_down_nor_when_it_is_back() {
    let mut site = Site::new(3, &[]);
    for dead in [&[(0, 2), (1, 2), (2, 2)][..], &[]] {
        site.set_dead(dead);
        assert_eq!(site.run(SECOND * 10), 0);
    }
}

#[test]
fn a_port_that_was_dead_from_the_start_keeps_no_ip() {
    assert!(!Site::new(3, &[(0, 2)]).owners(2).contains(&0));
}

#[test]
fn nothing_moves_where_some_hellos_are_lost_or_a_port_begins_to_drop_all() {
    for (without_hellos, loss) in [(None, 0.1), (Some((0, 2)), 0.0)] {
        let mut site = Site::new(5, &[]);
        site.without_hellos.extend(without_hellos);
        site.loss = loss;
        assert_eq!(site.run(SECOND * 60), 0);
    }
}

#[test]
fn one_port_may_be_dead_for_a_raised_detect_time() {
    let mut site = Site::with_mute_time(3, &[], SECOND * 4 / 5);
    let owner = site.owners(2)[0];
    site.set_dead(&[(owner, 2)]);
    assert_eq!(site.run(SECOND * 9 / 10), 0);
    site.run(SECOND);
    assert!(!site.owners(2).contains(&owner));
}
