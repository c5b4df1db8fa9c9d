//! One speaker: the shipped agent, fed from the simulated networks, with its outputs
//! carried out on them.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use ferrolb_speaker::gossip::View;
use ferrolb_speaker::layer2::agent::{Agent, Note, Output, Settings};
use ferrolb_speaker::layer2::announcer::AnnounceOptions;
use ferrolb_speaker::layer2::arp_budget::ArpLimit;
use ferrolb_speaker::layer2::election::Action;
use ferrolb_speaker::layer2::gossip_keys::{self, KeyChange};
use ferrolb_speaker::layer2::liveness::timers::{self, MuteTime};
use ferrolb_speaker::layer2::policy::DesiredIps;
use ferrolb_speaker::layer2::wire::frame::Purpose;

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::mac::Mac;

use crate::harness::hello::Hello;
use crate::harness::member::{Who, gossip_address, node_name};
use crate::harness::scene::{self, INITIAL_PROBE, MUTE_AFTER};
use crate::harness::size::Size;
use crate::harness::world::World;

pub(crate) type Desired = Arc<DesiredIps>;

/// Owned IPs, each with the links that they are announced on.
pub(crate) type Owned = HashMap<IpAddr, Arc<[u32]>>;

#[derive(Debug, Default)]
pub(crate) struct Table {
    pub(crate) owned: Owned,
    /// The IPs that it answers for on behalf of others, with their hardware addresses.
    pub(crate) on_behalf: HashMap<IpAddr, Mac>,
    pub(crate) watched: HashSet<IpAddr>,
    /// When this speaker last asked for an IP.
    pub(crate) asked: HashMap<IpAddr, Instant>,
    pub(crate) renewed_until: Option<Instant>,
    pub(crate) revision: u64,
}

pub(crate) struct Speaker {
    pub(crate) agent: Agent,
    pub(crate) table: Table,
    desired: Desired,
    /// When the agent requested the lists that it waits for.
    relist: Option<Instant>,
    /// The published keys that hold claims.
    claims: BTreeMap<String, String>,
}

impl Speaker {
    /// A speaker that expects all other stations, and whose lists are complete.
    pub(crate) fn new(who: Who, size: Size, desired: Desired, now: Instant) -> Self {
        let (station, start) = who;
        let mut announce = AnnounceOptions::default();
        announce.refresh.take_if(|_| !size.refresh);
        announce.arp_limit = size.arp_limit.map(ArpLimit);
        let (bonded, detect_time) = size.bonded;
        let mute_after = if station < bonded {
            timers::mute_after(detect_time)
        } else {
            MUTE_AFTER
        };
        let settings = Settings {
            node: node_name(station),
            mute_after: MuteTime {
                time: mute_after,
                reason: size.detect_reason,
            },
            announce,
            initial_probe: INITIAL_PROBE,
            rebalance: size.rebalance,
            follows_pods: station >= size.ignoring_pods,
            restart_limit: size.restart_limit,
            grace: scene::GRACE,
            node_silence: Some(scene::NODE_SILENCE),
            kept_claims: BTreeMap::new(),
            ignored_hosts: BTreeSet::new(),
            nonce: start << 32,
        };
        let mut agent = Agent::new(settings, now);
        let peers = (0..size.stations).filter(|other| *other != station);
        agent.expect_peers(peers.map(gossip_address).collect());
        let mut speaker = Self {
            agent,
            table: Table::default(),
            desired: Arc::default(),
            relist: None,
            claims: BTreeMap::new(),
        };
        speaker.set_desired(desired);
        speaker
    }

    /// Whether it may own IPs: settled, with a link in use, and not leaving.
    pub(crate) fn is_willing(&self) -> bool {
        let state = self.agent.state();
        state.settled && !state.links.is_empty() && !state.leaving
    }

    pub(crate) fn set_desired(&mut self, desired: Desired) {
        let new = desired
            .iter()
            .filter(|(ip, wanted)| self.desired.get(*ip) != Some(*wanted));
        let new = new.map(|(ip, wanted)| (*ip, Some(Arc::clone(wanted))));
        let gone = self.desired.keys().filter(|ip| !desired.contains_key(*ip));
        let changes = new.chain(gone.map(|ip| (*ip, None))).collect();
        self.agent.desired_changed(changes);
        self.desired = desired;
    }

    pub(crate) fn view_changed(&mut self, view: View) {
        self.agent.view_changed(Arc::new(view));
    }

    pub(crate) fn poll(&mut self, now: Instant) {
        self.agent.poll(now);
    }

    /// The responder answers for every IP that is claimed or announced, and for none whose
    /// claim is deleted: otherwise a neighbour gets no answer, or two. What is announced on behalf
    /// of an owner has the same hardware address as the answers.
    fn check(&mut self, output: &Output) {
        match output {
            Output::Publish(changes) => {
                let claims: Vec<_> = changes
                    .iter()
                    .flat_map(|change| self.claims_in(change))
                    .collect();
                for (ip, claimed) in claims {
                    let answers = self.table.owned.contains_key(&ip);
                    assert_eq!(claimed, answers, "{ip}: {output:?}");
                }
            }
            Output::Send(_, frame) if frame.purpose() == Purpose::Announcement => {
                let (ip, _) = frame.claim();
                let is_helping = self.table.on_behalf.get(&ip) == Some(&frame.sender());
                let answers = is_helping || self.table.owned.contains_key(&ip);
                assert!(answers, "{output:?}");
            }
            _ => {}
        }
    }

    /// The IPs whose claims a key changes, and whether each is claimed now.
    fn claims_in(&mut self, (key, value): &KeyChange) -> Vec<(IpAddr, bool)> {
        if !gossip_keys::is_claims(key) {
            return Vec::new();
        }
        let value = value.clone().unwrap_or_default();
        let before = self.claims.insert(key.clone(), value.clone());
        let before = gossip_keys::read_claims(key, &before.unwrap_or_default());
        let now = gossip_keys::read_claims(key, &value);
        let gone = before.keys().filter(|ip| !now.contains_key(*ip));
        let new = now
            .iter()
            .filter(|(ip, epoch)| before.get(*ip) != Some(*epoch));
        let gone = gone.map(|ip| (*ip, false));
        gone.chain(new.map(|(ip, _)| (*ip, true))).collect()
    }
}

impl World {
    /// Gives a speaker the lists that it has requested, unless its API server hangs.
    pub(crate) fn answer_relist(&mut self, station: usize) {
        let host = &mut self.hosts[station];
        if !host.api_hangs
            && let Some(process) = host.awake()
            && let Some(requested_at) = process.speaker.relist.take()
        {
            process.speaker.set_desired(Arc::new(self.desired.clone()));
            process
                .speaker
                .agent
                .pods_placed(self.placements.clone().into_iter(), self.now);
            process.speaker.agent.listed(requested_at);
        }
    }

    /// Carries out the outputs of a speaker, in their order.
    pub(crate) fn carry_out(&mut self, station: usize) {
        let Some(process) = self.hosts[station].awake() else {
            return;
        };
        for output in process.speaker.agent.take_outputs() {
            self.digest.add(station, &output, self.now);
            self.probes.add(station, &output, self.now);
            self.carry_out_one(station, output);
        }
    }

    fn carry_out_one(&mut self, station: usize, output: Output) {
        let now = self.now;
        let Some(process) = self.hosts[station].awake() else {
            return;
        };
        process.speaker.check(&output);
        let table = &mut process.speaker.table;
        match output {
            Output::Publish(changes) => self.publish(station, &changes),
            Output::Answer(changes) => changes.into_iter().for_each(|(ip, links)| {
                if links.is_empty() {
                    table.owned.remove(&ip);
                } else {
                    table.owned.insert(ip, links);
                }
            }),
            Output::AnswerOnBehalf(changes) => changes.into_iter().for_each(|(ip, links)| {
                match links.first() {
                    Some((_, mac)) => table.on_behalf.insert(ip, *mac),
                    None => table.on_behalf.remove(&ip),
                };
            }),
            Output::CheckPort { node, address } => self.check_port(station, &node, address),
            Output::Watch(changes) => changes.into_iter().for_each(|(ip, watched)| {
                if watched {
                    table.watched.insert(ip)
                } else {
                    table.watched.remove(&ip)
                };
            }),
            Output::Relist(at) => process.speaker.relist = Some(at),
            Output::Revision(revision) => table.revision = revision,
            Output::Hello { mac, request, .. } => {
                let (form, nonce) = (request.form, request.nonce);
                self.send_hello(
                    station,
                    mac,
                    Hello {
                        form,
                        nonce,
                        revision: None,
                    },
                );
            }
            Output::Renew(until) => table.renewed_until = Some(until),
            Output::Send(_, frame) => {
                if frame.purpose() == Purpose::Probe {
                    table.asked.insert(frame.target(), now);
                }
                self.send_frame(station, frame);
            }
            Output::Note(Note::Action { action, .. }) => {
                self.record(station, &action);
                self.meet(station, &action);
            }
            Output::Note(_) => {}
        }
    }

    /// The API server lists the address of every speaker, which shows whether a host that a speaker
    /// takes for a foreign one is one of them.
    fn meet(&mut self, station: usize, action: &Action) {
        let (ip, mac, tests) = match action {
            Action::Conflict { ip, mac } => (*ip, *mac, false),
            Action::Tested { ip, mac } => (*ip, *mac, true),
            _ => return,
        };
        let (now, other) = (self.now, scene::station(mac));
        if let Some(other) = other.filter(|other| *other < self.size.stations)
            && let Some(process) = self.hosts[station].awake()
        {
            let host = ForeignHost { mac, tests };
            process
                .speaker
                .agent
                .speaker_met(ip, &node_name(other), host, now);
        }
    }

    /// Sets keys, and sends them to all live members.
    pub(crate) fn publish(&mut self, station: usize, changes: &[KeyChange]) {
        let Some(process) = self.hosts[station].awake() else {
            return;
        };
        let members = process.member.publish(changes);
        let news = process.member.news();
        for to in members {
            self.send_datagram(station, to, &news);
        }
        self.plan_round(station);
    }
}
