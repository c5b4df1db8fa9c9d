//! The agent makes all decisions of one speaker. Pure: it has no socket, channel, clock or log.
//!
//! The agent takes messages and returns [`Output`]s, whose order is part of the protocol. The
//! engine carries the outputs out on the LAN and in gossip; the simulation does so in virtual
//! networks. The cost of a poll is proportional to what has changed.
//!
//! - `inputs` and `sightings` receive messages, and `changes` tracks what they made out of date.
//! - `decide` runs the election.
//! - `membership` and `access` track the speaker's life cycle and its access to the API server.
//! - `links` and `up_delay` choose the links to use, and `uplink` tests their switch ports.
//! - `monitoring` connects the neighbour table.
//! - `transmissions` schedules probes and announcements for IPs, and `unicasts` repeats those to clients.
//! - `published` tracks what gossip and the responder know.
//! - `stall` and `confirmation` guard against our own delays.

mod access;
mod changes;
mod confirmation;
mod decide;
mod gateways;
mod helping;
mod inputs;
mod links;
mod lost_answers;
mod membership;
mod monitoring;
mod output;
mod own_links;
mod probe_frames;
mod proxy_arp;
mod published;
mod restart_reports;
mod sightings;
mod stall;
mod state;
#[cfg(test)]
mod tests;
mod transmissions;
mod unheard;
mod unicasts;
mod up_delay;
mod uplink;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use crate::layer2::announcer::AnnounceOptions;
use crate::layer2::candidates::CandidateTable;
use crate::layer2::election::{Election, Epoch, KeptClaims, Timing, Touched};
use crate::layer2::gossip_keys::{self, KeyChange};
use crate::layer2::liveness::monitor::Loss;
use crate::layer2::liveness::timers::{MuteTime, tolerated_outage};
use crate::layer2::peers::Peers;
use changes::Changes;
use links::OwnLinks;
pub use membership::Leaving;
use membership::{Membership, StopCause};
use monitoring::Monitoring;
use output::Outputs;
pub use output::{Note, Output};
use published::Published;
use stall::{Gap, StallDetector};
pub use state::AgentState;
use transmissions::Transmissions;

/// Settings that do not change while a speaker runs.
#[derive(Debug, Clone)]
pub struct Settings {
    pub node: NodeName,
    /// A stall of this length mutes the responder. Peers wait longer than that before they take our
    /// IPs over.
    pub mute_after: MuteTime,
    pub announce: AnnounceOptions,
    /// How long we probe an IP that no node has announced before.
    pub initial_probe: Duration,
    /// Whether we take IPs from nodes that own more than we do.
    pub rebalance: bool,
    /// Whether IPs follow their pods.
    pub follows_pods: bool,
    /// How long a node keeps its IPs while its speaker restarts; zero hands them over at once.
    pub restart_limit: Duration,
    /// How long the connections and the pods of an absent node wait.
    pub grace: Duration,
    /// The silence after which another node's kernel is unreachable; none if no kernel is probed.
    pub node_silence: Option<Duration>,
    /// The claims that the previous speaker on this node stored.
    pub kept_claims: BTreeMap<IpAddr, Epoch>,
    /// Hosts on the LAN whose claims we ignore.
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
    follows_pods: bool,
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
            // An outage of our own port isolates our only peer too, and that peer reports it sooner.
            isolation: Timing::default().isolation + tolerated_outage(settings.mute_after.time),
            ..Timing::default()
        };
        let timing = settings
            .announce
            .arp_limit
            .map_or(timing, |budget| budget.pace(timing));
        let mut outputs = Outputs::default();
        let follows_pods = settings.follows_pods.then(gossip_keys::follows_pods);
        outputs.publish(
            follows_pods
                .into_iter()
                .chain([gossip_keys::starting(true)])
                .collect(),
        );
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
            follows_pods: settings.follows_pods,
            transmissions: Transmissions::new(settings.announce, now),
            published: Published::new(settings.nonce),
            stall: StallDetector::new(settings.mute_after, now),
            changes: Changes::default(),
            node,
            outputs,
        }
    }

    /// Acts on all changes. Call this after each message, and at
    /// [`next_timeout`](Self::next_timeout).
    pub fn poll(&mut self, now: Instant) {
        match self.stall.poll(now) {
            Gap::Short => {}
            Gap::Long(from) => {
                let loss = Loss::Probes { from, until: now };
                self.monitoring.monitor.discard_misses(loss);
            }
            Gap::Stall { gap, muted_for } => {
                self.outputs.note(Note::Stalled {
                    gap,
                    mute: muted_for,
                });
                self.confirm(gap, now);
            }
        }
        self.notice_own_shutdown(now);
        if self.membership.has_no_helper(now) && !self.are_ips_cared_for() {
            self.leave(Leaving::ForGood, now);
        }
        let peers = &self.peers;
        let outputs = &mut self.outputs;
        self.published
            .mute_after(self.stall.published.time, outputs);
        if self.membership.access.poll(peers.members(), now, outputs) {
            self.changes.nodes();
        }
        if self.links.release(|| peers.live_addresses(), now, outputs) {
            self.changes.links = true;
        }
        self.end_proxy_test(now);
        self.settle(now);
        self.refresh(now);
        self.decide(&KeptClaims::default(), now);
        let isolated = self.monitoring.lan.isolated;
        self.published.isolated(isolated, &mut self.outputs);
        let mute = self.is_confirming(now);
        self.send_due(mute, now);
        let silence = &mut self.monitoring.silence;
        let is_alone =
            self.peers.members().live().next().is_none() && silence.to_detour().next().is_some();
        silence.may_be_cut_off = self.links.uplink.is_in_doubt(is_alone, now);
        silence.router_link = self.links.uplink.proven_link(now);
        self.monitoring
            .judge_lives(&self.peers, now, &mut self.outputs);
        // Renew even while mute, so that the responder knows that the engine runs.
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

    /// Begins to leave. For a restart, the IPs stay if all peers can act as helpers. Otherwise the
    /// peers take the IPs over while we still answer.
    pub fn leave(&mut self, how: Leaving, now: Instant) {
        let mut others = self.peers.members().live();
        let helps = |node: &NodeName| self.peers.get(node).is_some_and(|peer| peer.helps);
        let helped = self.monitoring.restarts.are_enabled() && others.all(|(node, _)| helps(node));
        let restarts = how == Leaving::ToRestart && helped;
        // Still starting: do not publish `draining`, or peers would discard the claims that they
        // keep for this node.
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

    /// Turns a restart into a hand-over if no kubelet is left to start the next speaker.
    fn notice_own_shutdown(&mut self, now: Instant) {
        if self.monitoring.shutdowns.halted().contains(&self.node)
            && self.membership.is_leaving()
            && self.membership.stop_cause != StopCause::Shutdown
        {
            self.membership.stop_cause = StopCause::Shutdown;
            self.outputs.note(Note::Halted);
            self.outputs.publish(vec![gossip_keys::halted()]);
            self.leave(Leaving::ForGood, now);
        }
    }

    /// The IPs whose reports may have changed since the last call.
    pub fn take_touched(&mut self) -> Touched {
        std::mem::take(&mut self.changes.reports)
    }

    /// Whether we may exit: successors have our IPs, a helper answers for them, or the wait has
    /// timed out.
    #[must_use]
    pub fn has_left(&self, now: Instant) -> bool {
        let awaits_cause =
            self.membership.awaits_cause(now) && self.monitoring.shutdowns.sees_kubelet(&self.node);
        !awaits_cause && self.membership.has_left(self.are_ips_cared_for(), now)
    }

    fn are_ips_cared_for(&self) -> bool {
        let is_alone = self.peers.members().live().next().is_none();
        let helped = self.membership.is_restarting() && self.peers.help_me();
        self.published.is_empty() || is_alone || helped
    }

    /// The last gossip changes before we exit, which delete the claims that no peer took over. None
    /// if the next speaker on this node continues the claims.
    #[must_use]
    pub fn retire(&self) -> Option<Vec<KeyChange>> {
        let for_good = self.membership.is_draining();
        for_good.then(|| self.published.retraction())
    }
}
