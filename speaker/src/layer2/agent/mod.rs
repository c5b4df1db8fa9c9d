//! The agent: everything that one speaker decides, from messages to outputs. Pure:
//! it has no socket, channel, clock or log. It leaves behind [`Output`]s in the order
//! in which they must be carried out; that order is part of the protocol. The engine
//! carries them out on the LAN and in gossip, the simulation in its own networks, so
//! that both run this code. A poll costs what has changed since the last one.
//!
//! The parts own their fields: `membership` the time from start to leaving, `links` and
//! `hold_down` this node's links, `monitoring` the members that it asks on the LAN,
//! `transmissions` its probes and announcements, `published` what others know of its IPs,
//! `stall` and `confirmation` its own health, `changes` what is out of date. This file
//! joins them with the peers, the candidates and the election.

mod access;
mod changes;
mod confirmation;
mod decide;
mod helping;
mod hold_down;
mod links;
mod membership;
mod monitoring;
mod output;
mod probe_frames;
mod published;
mod restart_reports;
mod stall;
mod state;
#[cfg(test)]
mod tests;
mod transmissions;
mod unheard;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use crate::eligibility::DesiredIp;
use crate::gossip::View;
use crate::layer2::announcer::AnnounceOptions;
use crate::layer2::candidates::CandidateTable;
use crate::layer2::election::{Action, Election, Epoch, KeptClaims, Timing, Touched, break_tie};
use crate::layer2::gossip_keys::{self, KeyChange};
use crate::layer2::links::LanLink;
use crate::layer2::liveness::monitor::Loss;
use crate::layer2::liveness::restart::PortAnswer;
use crate::layer2::peers::Peers;
use crate::layer2::wire::frame::FrameKind;
use crate::layer2::wire::hello::HelloAnswer;
use crate::layer2::wire::sightings::Sighting;
pub use access::{api_server_fails, newer_key_heard, speakers_ended};
use changes::Changes;
use decide::is_new;
use hold_down::REPORTED_WITHIN;
use links::OwnLinks;
pub use membership::Leaving;
use membership::Membership;
use monitoring::Monitoring;
use output::Outputs;
pub use output::{Note, Output};
use published::Published;
use stall::{Gap, StallDetector};
pub use state::AgentState;
use transmissions::Transmissions;
pub use transmissions::{unannounced_since, was_requested};
pub use unheard::speaker_met;

/// Settings that do not change while a speaker runs.
#[derive(Debug, Clone)]
pub struct Settings {
    /// This node.
    pub node: NodeName,
    /// How soon it stops answering after a stall. The others wait longer than that before
    /// they take its IPs over.
    pub mute_after: Duration,
    /// How it announces its IPs.
    pub announce: AnnounceOptions,
    /// For how long an IP that no node announced before is probed.
    pub initial_probe: Duration,
    /// Whether it takes IPs from nodes that hold more than it does.
    pub rebalance: bool,
    /// How long the IPs of a node stay where they are while its speaker is being restarted;
    /// zero hands them over at once.
    pub restart_limit: Duration,
    /// What this node claimed before this start, as far as it knows itself.
    pub kept_claims: BTreeMap<IpAddr, Epoch>,
    /// Hosts on the LAN whose claims count for nothing.
    pub ignored_hosts: BTreeSet<Mac>,
    /// A random number, different at each start.
    pub nonce: u64,
}

/// The state of one speaker, and the outputs that follow from it.
#[derive(Debug)]
pub struct Agent {
    node: NodeName,
    peers: Peers,
    candidates: CandidateTable,
    membership: Membership,
    links: OwnLinks,
    election: Election,
    monitoring: Monitoring,
    transmissions: Transmissions,
    published: Published,
    stall: StallDetector,
    changes: Changes,
    outputs: Outputs,
}

impl Agent {
    /// A speaker that starts now and owns nothing yet.
    #[must_use]
    pub fn new(settings: Settings, now: Instant) -> Self {
        let timing = Timing {
            initial_probe: settings.initial_probe,
            rebalance: settings.rebalance,
            ..Timing::default()
        };
        let mut outputs = Outputs::default();
        outputs.publish(vec![gossip_keys::starting(true)]);
        if !settings.restart_limit.is_zero() {
            outputs.publish(vec![gossip_keys::helper()]);
        }
        let node = settings.node.clone();
        Self {
            monitoring: Monitoring::new(&settings),
            peers: Peers::new(node.clone()),
            candidates: CandidateTable::new(node.clone()),
            membership: Membership::new(settings.kept_claims, now),
            links: OwnLinks::default(),
            election: Election::new(node.clone(), timing),
            transmissions: Transmissions::new(settings.announce),
            published: Published::new(settings.nonce),
            stall: StallDetector::new(settings.mute_after, now),
            changes: Changes::default(),
            node,
            outputs,
        }
    }

    /// Decides on everything that changed. To be called after each message, and at
    /// [`next_timeout`](Self::next_timeout).
    pub fn poll(&mut self, now: Instant) {
        match self.stall.poll(now) {
            Gap::Short => {}
            Gap::Long => self.monitoring.monitor.discard_misses(Loss::Hellos),
            Gap::Stall { gap, mute } => {
                self.outputs.note(Note::Stalled { gap, mute });
                self.confirm(gap, now);
            }
        }
        if self.membership.has_no_helper(now) {
            self.leave(Leaving::ForGood, now);
        }
        let (peers, outputs) = (&self.peers, &mut self.outputs);
        self.published.mute_after(self.stall.promise(), outputs);
        if self.membership.access.poll(peers.members(), now, outputs) {
            self.changes.nodes();
        }
        if self.links.release(|| peers.live_addresses(), now, outputs) {
            self.changes.links = true;
        }
        self.settle(now);
        self.refresh(now);
        self.decide(&KeptClaims::default(), now);
        let isolated = self.monitoring.lan.isolated;
        self.published.isolated(isolated, &mut self.outputs);
        let mute = self.is_confirming(now);
        self.send_due(mute, now);
        // A mute node says that it is alive, too.
        let until = if mute {
            now
        } else {
            self.stall.renewed_until()
        };
        self.outputs.push(Output::Renew(until));
    }

    /// The outputs since the last call, in the order in which they must be carried out.
    pub fn take_outputs(&mut self) -> Vec<Output> {
        self.outputs.take()
    }

    /// When to poll at the latest.
    #[must_use]
    pub fn next_timeout(&self) -> Instant {
        let timeouts = [
            self.election.next_timeout(),
            self.transmissions
                .next_timeout(self.monitoring.is_confirming()),
            self.monitoring.next_timeout(),
        ];
        let timeouts = timeouts.into_iter().flatten();
        timeouts.fold(self.stall.next_timeout(), Instant::min)
    }

    /// The gossip view changed.
    pub fn view_changed(&mut self, view: Arc<View>) {
        let table = &mut self.monitoring.monitor.table;
        let view = table.complete(view, self.peers.view());
        table.view_changed(&view);
        self.changes.peers(self.peers.update(view));
    }

    /// These IPs are to be announced, by these nodes, or no longer.
    pub fn desired_changed(&mut self, changes: Vec<(IpAddr, Option<Arc<DesiredIp>>)>) {
        let known = self.candidates.desired();
        let is_new = |(ip, desired): &(IpAddr, Option<Arc<DesiredIp>>)| {
            let now = desired.is_some();
            (known.contains_key(ip) != now).then_some((*ip, now))
        };
        let watched = changes.iter().filter_map(is_new).collect();
        self.outputs.watch(watched);
        for (ip, desired) in changes {
            self.changes.ip(ip);
            self.candidates.set(ip, desired, self.published.answering());
            let links = self.candidates.links().get(&ip);
            let is_new = |link| !self.monitoring.used_links.contains(link);
            self.changes.targets |= links.is_some_and(|links| links.iter().any(is_new));
        }
    }

    /// These are the suitable links with carrier.
    pub fn links_changed(&mut self, links: Vec<LanLink>, now: Instant) {
        let live = self.peers.live_addresses();
        let heard = self.peers.addresses_heard(REPORTED_WITHIN, now);
        let outputs = &mut self.outputs;
        if self.links.update(links, &live, &heard, now, outputs) {
            self.changes.links = true;
        }
    }

    /// A link lost its carrier and has it again; the loss was not noticed in between,
    /// so another node may have taken over.
    pub fn carrier_flapped(&mut self, now: Instant) {
        self.outputs.note(Note::CarrierFlapped);
        self.confirm(Duration::ZERO, now);
    }

    /// Messages from the LAN were lost, hellos or only others: silence proves nothing.
    pub fn events_dropped(&mut self, hellos: bool) {
        self.monitoring.monitor.discard_misses(match hellos {
            true => Loss::Hellos,
            false => Loss::ArpReplies,
        });
    }

    /// Another host claimed an IP on the LAN. Whichever IP that is, the port at the other end
    /// of the link forwards.
    pub fn observe(&mut self, seen: &Sighting) {
        let (ip, mac, now) = (seen.ip, seen.mac, seen.at);
        self.links.received(seen.link, now);
        let is_watched = self.candidates.desired().contains_key(&ip) || self.monitoring.watches(ip);
        if !is_watched || self.monitoring.ignored_hosts.contains(&mac) {
            return;
        }
        let members = self.peers.members();
        let is_foreign = members.with_mac(mac).is_none();
        if is_foreign {
            let question = self.monitoring.unheard.ask(&self.node, seen);
            self.outputs.extend(question);
        }
        let tests = matches!(seen.kind, FrameKind::ArpProbe | FrameKind::DadProbe);
        // A foreign host that tests an address at the same time as this node may take it (RFC
        // 5227 §2.1.1). Of two members, one gives way. Clients that have no address
        // ask for one in use in the same form.
        let tests_too =
            tests && self.election.is_probing(ip) && is_new(ip, members, &self.election);
        let rival = members.with_mac(mac).filter(|_| tests_too);
        if rival.is_some_and(|node| break_tie(&mut self.election, ip, node, now)) {
            self.transmissions.stop_probing(ip);
        }
        if tests && !(is_foreign && tests_too) {
            if is_foreign && seen.kind == FrameKind::DadProbe && self.election.answers(ip) {
                self.apply(vec![Action::Tested { ip, mac }], now);
            }
            return;
        }
        let (announced, links) = (self.election.answers(ip), self.links.in_use());
        self.monitoring.observe(seen, announced, &self.peers, links);
        let was_probing = self.election.is_probing(ip);
        let lan = &self.monitoring.lan;
        let host = ForeignHost { mac, tests };
        let mut actions = self.election.claim_seen(ip, host, members, lan, now);
        if is_foreign && self.transmissions.defend(seen, self.published.on_behalf()) {
            actions.push(Action::Conflict { ip, mac });
        }
        if was_probing && !self.election.is_probing(ip) {
            self.transmissions.stop_probing(ip);
            self.outputs.note(Note::ProbeAnswered);
        }
        self.apply(actions, now);
    }

    /// A member answered a hello, or a speaker that gossip does not show.
    pub fn hello_answered(&mut self, answer: &HelloAnswer) {
        self.monitoring.hello_answered(answer, &self.peers);
        let seen = self.monitoring.unheard.answered(answer);
        let own = self.links.in_use().iter();
        let mut own = own.filter(|link| link.index == answer.link);
        if let (Some(seen), Some(link)) = (seen, own.next()) {
            let theirs = LanLink {
                mac: answer.mac,
                subnets: link.networks().collect(),
                ..link.clone()
            };
            let changes = self.peers.found(&answer.node, &theirs);
            self.changes.peers(changes);
            // A speaker whose gossip does not name this link would be asked again at once.
            if self.peers.members().with_mac(answer.mac).is_some() {
                self.observe(&Sighting {
                    at: answer.at,
                    ..seen
                });
            }
        }
    }

    /// The kernel of a member answered the check of its speaker's port.
    pub fn port_answered(&mut self, answer: &PortAnswer) {
        self.monitoring.monitor.table.port_answered(answer);
    }

    /// The API server's lists are complete, and contain these peers.
    pub fn expect_peers(&mut self, peers: BTreeSet<SocketAddr>) {
        self.membership.expect_peers(peers);
    }

    /// Whether the API server answers this node.
    pub fn api_server_answers(&mut self, answers: bool, now: Instant) {
        let access = &mut self.membership.access;
        access.set(answers, now, &mut self.outputs);
    }

    /// Begins to leave. If it is to be restarted and the others can answer for its IPs
    /// meanwhile, these stay where they are; otherwise the others take them over while this
    /// node still answers.
    pub fn leave(&mut self, how: Leaving, now: Instant) {
        let mut others = self.peers.members().live();
        let helps = |node: &NodeName| self.peers.get(node).is_some_and(|peer| peer.helps);
        let helped = self.monitoring.restarts.are_enabled() && others.all(|(node, _)| helps(node));
        let restarts = how == Leaving::ToRestart && helped;
        // Whoever owns nothing yet must not end what the others keep for the next speaker.
        if how == Leaving::ToRestart && !self.membership.is_settled() {
            return self.membership.leave(how, now);
        }
        let how = if restarts { how } else { Leaving::ForGood };
        self.membership.leave(how, now);
        self.changes.nodes();
        self.outputs.publish(vec![
            gossip_keys::restarting(restarts),
            gossip_keys::draining(!restarts),
        ]);
    }

    /// The IPs about which a report may say something new since the last call.
    pub fn take_touched(&mut self) -> Touched {
        std::mem::take(&mut self.changes.reports)
    }
}

impl Agent {
    /// Whether its IPs have been handed over, or others answer for them, or it has waited
    /// long enough.
    #[must_use]
    pub fn has_left(&self, now: Instant) -> bool {
        let is_alone = self.peers.members().live().next().is_none();
        let helped = self.membership.is_restarting() && self.peers.help_me();
        let cared_for = self.published.is_empty() || is_alone || helped;
        self.membership.has_left(cared_for, now)
    }

    /// The last keys to publish when leaving: claims that no node took over. None if the next
    /// speaker on this node will go on with them.
    #[must_use]
    pub fn retire(&self) -> Option<Vec<KeyChange>> {
        let for_good = self.membership.is_draining();
        for_good.then(|| self.published.retraction())
    }
}
