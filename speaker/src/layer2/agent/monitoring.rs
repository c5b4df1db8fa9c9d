//! Connects the neighbour table to the agent: feeds it the frames from the LAN, turns its probes
//! into outputs, and derives the election's view of the LAN.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use super::Settings;
use super::confirmation::{Confirmation, Confirmed};
use super::output::{Note, Output, Outputs};
use super::own_links;
use super::probe_frames::{self, is_reply, is_unsolicited, kernel_request};
use super::restart_reports::RestartReports;
use super::unheard::Unheard;
use crate::layer2::election::{FailedOn, LanState, MemberState, Reachability};
use crate::layer2::gossip_keys;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::life::Addresses;
use crate::layer2::liveness::lives::Lives;
use crate::layer2::liveness::monitor::Monitor;
use crate::layer2::liveness::shutdown::ShutdownWatch;
use crate::layer2::liveness::signs::Sensors;
use crate::layer2::liveness::silence::{KernelProbe, SilenceWatch};
use crate::layer2::liveness::state::State;
use crate::layer2::liveness::targets::{Role, Targets};
use crate::layer2::peers::Peers;
use crate::layer2::wire::hello::HelloAnswer;
use crate::layer2::wire::sightings::Sighting;

/// A peer that was down cannot return and take IPs over within a stall of this length.
const SHORT_STALL: Duration = Duration::from_secs(1);

/// The agent's side of failure detection.
#[derive(Debug)]
pub(super) struct Monitoring {
    node: NodeName,
    pub(super) monitor: Monitor,
    pub(super) silence: SilenceWatch,
    pub(super) shutdowns: ShutdownWatch,
    pub(super) lives: Lives,
    /// The links that had IPs when the targets were chosen.
    pub(super) used_links: BTreeSet<u32>,
    /// The state of the LAN at the last update.
    pub(super) lan: LanState,
    /// The peers that we report as failed: alive in gossip, but down on all or some links.
    reported: BTreeSet<NodeName>,
    /// The targets' own addresses. The responder reports frames for these too.
    addresses: BTreeSet<IpAddr>,
    /// Present while we verify that no peer took our IPs over.
    confirmation: Option<Confirmation>,
    /// Hosts whose claims we ignore.
    pub(super) ignored_hosts: BTreeSet<Mac>,
    pub(super) unheard: Unheard,
    pub(super) restarts: RestartReports,
}

impl Monitoring {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            silence: SilenceWatch::new(
                settings.node.clone(),
                settings.node_silence,
                settings.announce.arp_limit,
            ),
            node: settings.node.clone(),
            monitor: Monitor::new(
                settings.nonce,
                settings.announce.refresh,
                settings.mute_after.time,
                settings.announce.arp_limit,
            ),
            shutdowns: ShutdownWatch::default(),
            lives: Lives::new(settings.grace),
            used_links: BTreeSet::new(),
            lan: LanState::default(),
            reported: BTreeSet::new(),
            addresses: BTreeSet::new(),
            confirmation: None,
            ignored_hosts: settings.ignored_hosts.clone(),
            unheard: Unheard::new(!settings.nonce),
            restarts: RestartReports::new(settings.restart_limit),
        }
    }

    /// Probes these peers from now on.
    pub(super) fn set(&mut self, targets: Targets, peers: &Peers, outputs: &mut Outputs) {
        let ports = self.restarts.ports(&targets, peers);
        self.monitor.table.watch_ports(&ports, peers.view());
        let adjacencies = targets.values().flat_map(|target| &target.adjacencies);
        let addresses: BTreeSet<IpAddr> = adjacencies
            .filter_map(|adjacency| adjacency.address)
            .collect();
        let gone = self.addresses.difference(&addresses).map(|ip| (*ip, false));
        let new = addresses.difference(&self.addresses).map(|ip| (*ip, true));
        outputs.watch(gone.chain(new).collect());
        self.addresses = addresses;
        let is_member = |node: &NodeName| peers.get(node).is_some();
        self.monitor.set_targets(targets, is_member);
    }

    /// Polls the neighbour table. Returns true if the election's view of the LAN has changed.
    pub(super) fn update(
        &mut self,
        peers: &Peers,
        has_lost_own_link: bool,
        now: Instant,
        outputs: &mut Outputs,
    ) -> bool {
        let transitions = self.monitor.poll(now).into_iter();
        outputs.extend(transitions.map(|transition| Output::Note(Note::Transition(transition))));
        let (dead, mut failed) = self.absent_peers();
        let before = self.lan.clone();
        self.lan.reachability = dead.clone().into_iter().chain(failed.clone()).collect();
        self.judge_lives(peers, now, outputs);
        failed.retain(|node, _| self.lives.addresses_of(node, now) != Addresses::Stay);
        let failed_on = self.monitor.failed_paths();
        note_paths(&failed_on, &before, outputs);
        // Only a peer's report tells our own dead port from a LAN that is down or drops hellos.
        let isolated_on = if peers.reported_failures().any(|node| *node == self.node) {
            self.monitor.silent_links()
        } else {
            BTreeSet::new()
        };
        let in_part = failed_on.keys().filter(|node| !dead.contains_key(*node));
        let new = failed.keys().filter(|node| !self.reported.contains(*node));
        new.for_each(|node| outputs.note(Note::OwnerFailed(node.clone())));
        self.report(failed.keys().chain(in_part).cloned().collect(), outputs);
        // A peer that reports its own isolation runs, even if a firewall hides its kernel.
        let may_pause =
            |member: &MemberState| member.offers.is_some() && !(member.alive && member.isolated);
        let absent = (dead.iter().chain(&failed))
            .filter(|(node, _)| peers.members().get(node).is_some_and(may_pause));
        let paused = absent.filter(|(node, _)| {
            self.silence.awaits(node)
                || self.lives.addresses_of(node, now) == Addresses::WaitForPods
        });
        let own_link_failed =
            own_links::failed(&failed_on, &before, &self.monitor.table, peers, now);
        let is_our_fault = |node: &NodeName| has_lost_own_link || self.silence.may_have_lost(node);
        self.lan = LanState {
            cut_off: dead.keys().any(is_our_fault),
            paused: (paused.map(|(node, _)| node))
                .chain(own_links::in_doubt(&own_link_failed, now))
                .cloned()
                .collect(),
            own_link_failed,
            returned: returned(&dead, &failed_on, &before, now),
            failed_on,
            isolated_on,
            reachability: dead.into_iter().chain(failed).collect(),
            isolated: self.monitor.is_isolated(now),
        };
        self.lan != before
    }

    /// The peers that are dead in gossip, and the other peers that are down.
    fn absent_peers(
        &self,
    ) -> (
        BTreeMap<NodeName, Reachability>,
        BTreeMap<NodeName, Reachability>,
    ) {
        let (mut dead, mut failed) = (BTreeMap::new(), BTreeMap::new());
        for (node, session) in self.monitor.table.sessions() {
            let state = session.status.state;
            match session.target.role {
                Role::GossipDead if self.silence.is_cut_off(node) => {
                    dead.insert(node.clone(), Reachability::Failed)
                }
                Role::GossipDead => dead.insert(node.clone(), state.reachability()),
                _ if state == State::Down => failed.insert(node.clone(), state.reachability()),
                _ => None,
            };
        }
        (dead, failed)
    }

    /// Applies the transition table to each peer.
    pub(super) fn judge_lives(&mut self, peers: &Peers, now: Instant, outputs: &mut Outputs) {
        let sensors = Sensors {
            peers,
            lan: &self.lan,
            table: &self.monitor.table,
            silence: &self.silence,
            shutdowns: &self.shutdowns,
        };
        let changes = self.lives.update(&self.node, &sensors, now).into_iter();
        outputs.extend(changes.map(|change| Output::Note(Note::Life(change))));
    }

    /// Whether an IP is a target's own address.
    pub(super) fn watches(&self, ip: IpAddr) -> bool {
        self.addresses.contains(&ip)
    }

    /// Another host claimed an IP; `announced` says whether we announce that IP too. A frame with a
    /// peer's MAC address may show that the peer is alive.
    pub(super) fn observe(
        &mut self,
        seen: &Sighting,
        announced: bool,
        peers: &Peers,
        links: &[LanLink],
    ) {
        let Some(node) = peers.members().with_mac(seen.mac) else {
            return;
        };
        // Frames from the node's own address come from its kernel and do not prove a speaker.
        if !self.watches(seen.ip) {
            // Frames in the name of a peer that is down come from a cache or another host.
            if self.lan.of(node) != Reachability::Failed {
                self.saw(node, peers, seen.at);
            }
            if is_unsolicited(seen, announced) {
                self.monitor.unsolicited_seen(node);
            }
        }
        if is_reply(seen, links) {
            self.monitor.request_replied(node, seen.link, seen.at);
        }
        self.monitor.claim_seen(node, seen.link, seen.at);
    }

    /// A peer replied to a hello.
    pub(super) fn hello_answered(&mut self, answer: &HelloAnswer, peers: &Peers) {
        let node = &answer.node;
        self.silence.hello_answered(node, answer.link, answer.at);
        if self
            .monitor
            .hello_replied(node, answer.link, answer.form, answer.nonce, answer.at)
        {
            self.saw(node, peers, answer.at);
            self.shutdowns.speaker_replied(node);
            if let Some(confirmation) = &mut self.confirmation {
                confirmation.answered(node, answer.revision);
            }
        }
    }

    fn saw(&mut self, node: &NodeName, peers: &Peers, at: Instant) {
        if peers
            .members()
            .get(node)
            .is_some_and(|member| !member.alive)
        {
            self.monitor.table.saw(node, at);
        }
    }

    /// Probes every peer that may have taken an IP over during a stall of length `gap`; zero means an
    /// unknown length. Gossip shows `live` peers running.
    pub(super) fn confirm(&mut self, live: usize, gap: Duration, now: Instant) {
        let mut awaited = self.monitor.probe_all(live, gap, now);
        let was_down = |node: &NodeName| self.lan.of(node) == Reachability::Failed;
        let is_short = !gap.is_zero() && gap <= SHORT_STALL;
        // If all peers were down, we may have been cut off ourselves.
        if let Some(awaited) = awaited.as_mut().filter(|_| is_short)
            && !awaited.iter().all(was_down)
        {
            awaited.retain(|node| !was_down(node));
        }
        self.confirmation = Some(Confirmation::new(awaited, now));
    }

    pub(super) fn is_confirming(&self) -> bool {
        self.confirmation.is_some()
    }

    /// The result of the confirmation, once there is a result.
    pub(super) fn confirmed(&mut self, peers: &Peers, now: Instant) -> Option<Confirmed> {
        let confirmed = self.confirmation.as_mut()?.poll(peers, now)?;
        self.confirmation = None;
        Some(confirmed)
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        let confirmation = self.confirmation.as_ref().map(Confirmation::next_timeout);
        let all = [
            self.monitor.next_timeout(),
            self.silence.next_timeout(),
            confirmation,
        ];
        all.into_iter().flatten().min()
    }

    /// Sends the probes and port checks that are due.
    pub(super) fn send_due(
        &mut self,
        peers: &Peers,
        links: &[LanLink],
        now: Instant,
        outputs: &mut Outputs,
    ) {
        let probes = self.monitor.due(now).into_iter();
        outputs.extend(probes.filter_map(|(to, adjacency, probe)| {
            probe_frames::output(&self.node, to, adjacency, probe, peers, links)
        }));
        let checks = self.monitor.table.due_port_checks(now).into_iter();
        outputs.extend(checks.map(|(node, address)| Output::CheckPort { node, address }));
        for (node, address) in self.shutdowns.poll(peers, &self.silence, now) {
            if self.shutdowns.should_report_hidden_kubelet(&node) {
                outputs.note(Note::KubeletHidden(address));
            }
            outputs.push(Output::CheckPort { node, address });
        }
        let shuts_down = |node: &str| self.shutdowns.contains(node);
        let probes = (self.silence).poll(peers, &self.monitor.table, links, shuts_down, now);
        outputs.extend(probes.into_iter().filter_map(|probe| match probe {
            KernelProbe::Connect(node, address) => Some(Output::CheckPort { node, address }),
            KernelProbe::Request(to) => Some(Output::Send(to.link, kernel_request(to, links)?)),
        }));
    }

    /// Publishes which peers have failed although they are alive in gossip.
    fn report(&mut self, failed: BTreeSet<NodeName>, outputs: &mut Outputs) {
        for node in failed.difference(&self.reported) {
            outputs.publish(vec![gossip_keys::failed(node, true)]);
        }
        for node in self.reported.difference(&failed) {
            outputs.publish(vec![gossip_keys::failed(node, false)]);
        }
        self.reported = failed;
    }
}

/// Notes the paths that have failed since `before`.
fn note_paths(failed_on: &FailedOn, before: &LanState, outputs: &mut Outputs) {
    let none = BTreeSet::new();
    for (node, links) in failed_on {
        let new = links.difference(before.failed_on.get(node).unwrap_or(&none));
        new.for_each(|link| outputs.note(Note::PathFailed(node.clone(), *link)));
    }
}

/// For each peer that is `dead` in gossip and has recovered on the LAN: when it recovered.
fn returned(
    dead: &BTreeMap<NodeName, Reachability>,
    failed_on: &FailedOn,
    before: &LanState,
    now: Instant,
) -> BTreeMap<NodeName, Instant> {
    let failed_links = |of: &FailedOn, node: &NodeName| of.get(node).map_or(0, BTreeSet::len);
    let since = |node: &NodeName| match before.of(node) {
        Reachability::Failed => Some(now),
        _ if failed_links(failed_on, node) < failed_links(&before.failed_on, node) => Some(now),
        _ => before.returned.get(node).copied(),
    };
    let there = dead
        .iter()
        .filter(|(_, reachability)| **reachability != Reachability::Failed);
    let returned = there.filter_map(|(node, _)| Some((node.clone(), since(node)?)));
    returned.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gossip_dead_peer_has_returned_once_it_leaves_down() {
        let (start, mut lan) = (Instant::now(), LanState::default());
        let at = |seconds| start + Duration::from_secs(seconds);
        let steps = [
            (Reachability::Reachable, None),
            (Reachability::Failed, None),
            (Reachability::Probing, Some(2)),
            (Reachability::Reachable, Some(2)),
            (Reachability::Failed, None),
        ];
        for (second, (now, since)) in (0..).zip(steps) {
            let dead = BTreeMap::from([("b".to_owned(), now)]);
            lan.returned = returned(&dead, &FailedOn::new(), &lan, at(second));
            lan.reachability = dead;
            assert_eq!(lan.returned.get("b").copied(), since.map(at));
        }
    }
}
