//! Combines our own evidence of peers' restarts with the reports of other peers, and publishes ours.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use super::lost_answers::LostAnswers;
use super::output::{Note, Outputs};
use crate::layer2::gossip_keys::{self, Stage};
use crate::layer2::liveness::table::Neighbours;
use crate::layer2::liveness::targets::{Role, Target, Targets};
use crate::layer2::peers::Peers;

/// A peer can withdraw its report before the news reaches us that the next speaker is ready. Until then we
/// see a dead speaker, or a new one without claims, so the report counts for this much longer.
const NEWS_DELAY: Duration = Duration::from_millis(250);
/// For how long we publish that our answers for a node are lost. Each watcher then ends that restart.
const LOSS_REPORT: Duration = Duration::from_secs(2);

/// The reports about restarts that we receive and publish.
#[derive(Debug)]
pub(super) struct RestartReports {
    /// The longest time that a restart may take; zero turns graceful restart off.
    limit: Duration,
    /// The gossip addresses of the speakers that have exited according to their kubelets.
    pub(super) exited: BTreeSet<SocketAddr>,
    /// The restarts that we have published, each with the revision of the peer's claims.
    published: BTreeMap<NodeName, u64>,
    /// When other peers last reported each restart.
    last_reported: BTreeMap<NodeName, Instant>,
    answers: LostAnswers,
    /// The nodes for which we answer in vain, each with the end of that report.
    unhelped: BTreeMap<NodeName, Instant>,
}

impl RestartReports {
    pub(super) fn new(limit: Duration) -> Self {
        Self {
            limit,
            exited: BTreeSet::new(),
            published: BTreeMap::new(),
            last_reported: BTreeMap::new(),
            answers: LostAnswers::default(),
            unhelped: BTreeMap::new(),
        }
    }

    /// We have answered a `client` on behalf of `owner`. If such answers are lost, the owner's IPs must move.
    pub(super) fn answered(
        &mut self,
        owner: &NodeName,
        ip: IpAddr,
        client: Mac,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        if self.answers.answered(ip, client, now)
            && self
                .unhelped
                .insert(owner.clone(), now + LOSS_REPORT)
                .is_none()
        {
            outputs.note(Note::AnswersLost(owner.clone()));
            outputs.publish(vec![gossip_keys::unhelped(owner, true)]);
        }
    }

    /// Whether a node keeps its IPs while its speaker restarts.
    pub(super) const fn are_enabled(&self) -> bool {
        !self.limit.is_zero()
    }

    /// The ports of the targets that we watch for a restart.
    pub(super) fn ports(&self, targets: &Targets, peers: &Peers) -> BTreeMap<NodeName, SocketAddr> {
        let targets = targets.iter().filter(|_| self.are_enabled());
        let ports = targets.filter_map(|(node, target)| {
            let port = peers.view().members.get(node)?.addr.port();
            Some((node.clone(), port_of(target, port)?))
        });
        ports.collect()
    }

    /// Publishes the restarts that we detected, and returns all nodes whose speaker is restarting. A
    /// report does not count if our own checks show that the restart has failed, or the node has `halted`.
    pub(super) fn update(
        &mut self,
        table: &mut Neighbours,
        peers: &Peers,
        halted: &BTreeSet<NodeName>,
        now: Instant,
        outputs: &mut Outputs,
    ) -> BTreeSet<NodeName> {
        if !self.are_enabled() {
            return BTreeSet::new();
        }
        let reported: BTreeSet<&NodeName> = peers.reported_restarts().collect();
        self.adopt(table, &reported, peers);
        for (node, _) in self.unhelped.extract_if(.., |_, until| *until <= now) {
            outputs.publish(vec![gossip_keys::unhelped(&node, false)]);
        }
        let unhelped = self
            .unhelped
            .keys()
            .chain(peers.reporting().flat_map(|peer| &peer.unhelped));
        let unhelped = unhelped.filter(|node| peers.restarting().contains(*node));
        for node in halted.iter().chain(unhelped) {
            table.give_up_restart(node, now);
        }
        let has_exited = |node: &str| {
            let member = peers.view().members.get(node);
            member.is_some_and(|member| self.exited.contains(&member.addr))
        };
        let own = table.poll_restarts(&reported, has_exited, self.limit, now);
        self.publish(&own, peers, outputs);
        self.last_reported.retain(|node, at| {
            let member = peers.view().members.get(node);
            let is_awaited = member.is_some_and(|member| {
                !member.alive || gossip_keys::stage(member) == Stage::Starting
            });
            is_awaited && now < *at + NEWS_DELAY
        });
        self.last_reported
            .extend(reported.into_iter().map(|node| (node.clone(), now)));
        let reported = self.last_reported.keys();
        let reported =
            reported.filter(|node| !table.has_restart_failed(node) && !halted.contains(*node));
        own.into_iter().chain(reported.cloned()).collect()
    }

    /// Takes over the restarts that lost their last reporter, as happens in a rollout.
    fn adopt(&self, table: &mut Neighbours, reported: &BTreeSet<&NodeName>, peers: &Peers) {
        let lost = peers.restarting().iter();
        let lost =
            lost.filter(|node| !reported.contains(node) && !self.published.contains_key(*node));
        for last in lost.filter_map(|node| peers.orphaned_restart(node)) {
            table.adopt_restart(last);
        }
    }

    fn publish(&mut self, own: &BTreeSet<NodeName>, peers: &Peers, outputs: &mut Outputs) {
        let over = self.published.keys().filter(|node| !own.contains(*node));
        for node in over.cloned().collect::<Vec<_>>() {
            self.published.remove(&node);
            outputs.publish(vec![gossip_keys::restarting_other(&node, None)]);
            outputs.note(Note::Restarting(node, false));
        }
        for node in own {
            let revision = peers.get(node).map_or(0, |peer| peer.revision);
            let before = self.published.insert(node.clone(), revision);
            if before != Some(revision) {
                outputs.publish(vec![gossip_keys::restarting_other(node, Some(revision))]);
            }
            if before.is_none() {
                outputs.note(Note::Restarting(node.clone(), true));
            }
        }
    }
}

/// Where to check a target's port. We use its LAN address, so that a dead LAN port fails the check.
/// A peer that gossip does not reach can restart like any other.
fn port_of(target: &Target, port: u16) -> Option<SocketAddr> {
    let watched = !matches!(target.role, Role::Reported | Role::Witness);
    let address = target
        .adjacencies
        .iter()
        .find_map(|adjacency| adjacency.address);
    address
        .filter(|_| watched)
        .map(|address| SocketAddr::new(address, port))
}
