//! The task that owns the speaker's state. Each message or deadline leads to one turn. The pure agent
//! decides what to do and in which order; this module has the channels and the clock.

mod checkpoint;
mod cluster;
mod forwarding;
mod history;
mod inputs;
mod local_links;
mod new_address;
mod outputs;
mod parts;
mod recorder;
mod report;
mod silent_nodes;
mod state;
mod takeovers;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ferrolb_api::report::Report;
use ferrolb_core::key::NodeName;
use ferrolb_core::proxy::ProxyHealth;
use ferrolb_eligibility::ServiceView;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use self::checkpoint::Checkpointer;
use self::cluster::ClusterState;
use self::forwarding::Forwarding;
use self::local_links::LocalLinks;
use self::new_address::PeerSearch;
pub use self::parts::{Checkpoints, Guards, Inputs, Parts};
use self::recorder::Recorder;
use self::report::ReportSources;
pub use self::report::Reporter;
use self::state::StatePage;
use crate::forwarding::agent::ForwardingAgent;
use crate::gossip::Gossip;
use crate::history::Witness;
use crate::host::neighbours::neighbours;
use crate::k8s::Refreshes;
use crate::layer2::agent::{Agent, Leaving};
use crate::layer2::io::port::PortChecks;
use crate::layer2::io::responder::Wire;

/// How often we look for further addresses of the IPv6 clients.
const NEIGHBOURS_INTERVAL: Duration = Duration::from_secs(5);

/// How many messages of a kind are handled in one turn: the engine has to tell the
/// responder regularly that it runs.
const BATCH: usize = 256;

/// For how long reports wait at most for IPs that clients cannot reach yet.
const REPORTS_WAIT: Duration = Duration::from_secs(3);

/// A task that the engine needs has stopped. The speaker then exits, because a restart is safer than
/// answering for IPs without knowing the other owners.
#[derive(Debug, Error)]
pub enum EngineError {
    /// The interfaces are no longer watched.
    #[error("the interfaces are no longer watched")]
    LinksLost,
    #[error("gossip ended unexpectedly")]
    GossipLost,
    /// The responder's thread ended.
    #[error("the responder thread ended unexpectedly")]
    WireLost,
}

/// The agent, with its inputs and the parts that carry out its decisions.
pub struct Engine {
    agent: Agent,
    cluster: ClusterState,
    refreshes: Refreshes,
    links: LocalLinks,
    peer_search: Option<PeerSearch>,
    gossip: Gossip,
    wire: Wire,
    port_checks: PortChecks,
    /// The last report about silent nodes.
    silent_nodes: Report,
    /// The nodes whose shutdown has been reported.
    shutdowns: BTreeSet<NodeName>,
    forwarding: Forwarding,
    recorder: Recorder,
    reporter: Reporter,
    witness: Witness,
    guards: Guards,
    checkpoint: Checkpointer,
    /// What the health port of this node's kube-proxy shows, once that is known.
    proxy: Option<ProxyHealth>,
    /// Until when the responder may answer, as far as this clock shows.
    renewed_until: Instant,
    /// The page `/state`, while it is made.
    page: Option<StatePage>,
}

impl Engine {
    /// An engine that does not own anything yet.
    #[must_use]
    pub fn new(parts: Parts) -> Self {
        Self {
            witness: Witness::new(parts.settings.node.clone()),
            forwarding: Forwarding::new(
                parts.settings.node.clone(),
                parts.forwarding,
                parts.settings.restart_limit,
            ),
            agent: Agent::new(parts.settings, Instant::now()),
            cluster: ClusterState::new(parts.node_filter, parts.gossip_address),
            refreshes: parts.refreshes,
            links: LocalLinks::new(parts.exclude, parts.gossip_address.ip()),
            peer_search: None,
            gossip: parts.gossip,
            wire: parts.wire,
            port_checks: parts.port_checks,
            silent_nodes: Report::default(),
            shutdowns: BTreeSet::new(),
            recorder: Recorder::new(parts.metrics),
            reporter: parts.reporter,
            guards: parts.guards,
            checkpoint: Checkpointer::new(parts.checkpoint),
            proxy: None,
            renewed_until: Instant::now(),
            page: None,
        }
    }

    /// Runs until `leave` fires and the IPs are handed over.
    ///
    /// # Errors
    /// When gossip, the responder or the watch of the links ends by itself.
    pub async fn run(
        mut self,
        mut inputs: Inputs,
        leave: CancellationToken,
    ) -> Result<(), EngineError> {
        self.carry_out(Instant::now()).await;
        let mut neighbours_at = Instant::now();
        while !self.agent.has_left(Instant::now()) {
            // The list takes up to 20 ms, so it waits until all IPs are announced.
            let state = self.agent.state();
            if neighbours_at.elapsed() >= NEIGHBOURS_INTERVAL
                && state.clients.has_ipv6()
                && state.unannounced_since.is_none()
            {
                neighbours_at = Instant::now();
                self.agent.neighbours_listed(&neighbours().await);
            }
            self.check_own_kubelet(Instant::now());
            if self.search_unchanged_peer(Instant::now()).await
                || self.links.own_address.is_due(Instant::now())
                || self.links.carrier.is_due(Instant::now())
            {
                inputs.links.mark_changed();
            }
            self.next_input(&mut inputs, &leave).await?;
            self.turn(Instant::now()).await;
            // The kubelet passes the new address only to a new container.
            if !self.links.own_address.is_present()
                && !leave.is_cancelled()
                && let Some(address) = self.cluster.new_own_address()
            {
                tracing::info!(%address, "this node has a new address; restarting to rejoin the other speakers");
                leave.cancel();
            }
        }
        self.retire().await;
        Ok(())
    }

    /// Waits for a message or a deadline, and handles what has arrived with it.
    async fn next_input(
        &mut self,
        inputs: &mut Inputs,
        leave: &CancellationToken,
    ) -> Result<(), EngineError> {
        let deadline = self.agent.next_timeout().into();
        let leaving = self.agent.state().leaving;
        // A mute node needs replies to its hellos before it may answer again. Otherwise the replies can
        // wait for the next turn.
        let is_mute = self.renewed_until <= Instant::now();
        tokio::select! {
            () = leave.cancelled(), if !leaving => self.leave(),
            changed = inputs.links.changed() => {
                changed.map_err(|_| EngineError::LinksLost)?;
                let links = inputs.links.borrow_and_update().clone();
                self.links_changed(&links).await;
            }
            changed = inputs.view.changed() => {
                changed.map_err(|_| EngineError::GossipLost)?;
                let view = inputs.view.borrow_and_update().clone();
                self.view_changed(view);
            }
            event = inputs.wire_events.recv(is_mute) => {
                self.wire_event(event.ok_or(EngineError::WireLost)?).await;
            }
            Some(update) = inputs.updates.recv() => {
                self.updated(update);
                let more = std::iter::from_fn(|| inputs.updates.try_recv().ok());
                more.take(BATCH).for_each(|update| self.updated(update));
            }
            Some(answer) = inputs.port_answers.recv() => self.port_answered(answer),
            Some(health) = inputs.proxy.recv() => self.proxy = Some(health),
            Some(request) = inputs.state_requests.recv() => self.state_requested(request),
            () = self.forwarding.may_send() => {}
            () = tokio::time::sleep_until(deadline) => {}
        }
        // Reads all received answers before the agent judges a peer by a missing answer.
        while let Ok(answer) = inputs.port_answers.try_recv() {
            self.port_answered(answer);
        }
        for _ in 0..BATCH {
            let Some(event) = inputs.wire_events.try_recv() else {
                break;
            };
            self.wire_event(event).await;
        }
        Ok(())
    }

    /// One turn of the agent; reports to the cluster last.
    async fn turn(&mut self, now: Instant) {
        // Before the agent can settle: peers must not see a restarted speaker without these keys.
        if let Some(keys) = self
            .forwarding
            .take_keys(self.proxy, &self.agent.state(), now)
        {
            self.gossip.publish(keys).await;
        }
        self.sync_cluster(now);
        if self.gossip.take_newer_keys() {
            self.agent.newer_key_heard(now);
        }
        if was_suspended(self.wire.is_mute(), Instant::now(), self.renewed_until) {
            // As after a carrier that was lost: another node may have taken over.
            self.agent.carrier_flapped(now);
        }
        self.agent.poll(now);
        self.carry_out(now).await;
        self.share_changes(now);
        self.report_silent_nodes();
        self.report_shutdowns();
        let is_at_rest = self.agent.state().monitor.needs_no_gossip();
        self.gossip.set_at_rest(is_at_rest);
        self.guards.check_joined(&self.agent, &self.cluster);
        if may_report(self.agent.state().unannounced_since, now) {
            self.report(now);
        }
        self.continue_page();
    }

    /// Tells the other parts what the agent has changed. Only forwarding acts at once.
    fn share_changes(&mut self, now: Instant) {
        let mut touched = self.agent.take_touched();
        let state = self.agent.state();
        self.forwarding.update(&touched, &state, now);
        if let Some(request) = self.forwarding.agent().map(ForwardingAgent::resume_request) {
            let resume = &self.refreshes.resume;
            resume.send_if_modified(|latest| std::mem::replace(latest, request) != request);
        }
        if touched.any() {
            self.checkpoint.schedule.changed();
        }
        self.forwarding
            .tell(|agent| touched.ips.append(&mut agent.routes.shared.unreported));
        self.witness.outages.touch(touched.ips.iter().copied());
        self.reporter.touch(touched);
    }

    /// Keeps and reports what has changed.
    fn report(&mut self, now: Instant) {
        self.keep_state(now);
        self.report_unheard(now);
        let sources = ReportSources {
            cluster: &self.cluster,
            agent: &self.agent,
            links: &self.links,
            metrics: &self.recorder.metrics,
        };
        let ports = self.forwarding.agent().map(|agent| &agent.routes.shared);
        let passes =
            |service: &ServiceView, ip| ports.is_some_and(|ports| ports.leads_to(&service.key, ip));
        self.reporter.report(&sources, &passes, now);
        self.forwarding.report(&sources, &self.reporter, now);
        self.witness(now);
    }

    fn leave(&mut self) {
        let owned = self.agent.state().answering.len();
        // A drained node may still serve connections. In a restart, its peers watch its kernel.
        let only_forwards = owned == 0 && self.forwarding.takes_part();
        let how = match self
            .cluster
            .policy
            .eligibility
            .why_node_goes(self.reporter.node())
            .filter(|_| !only_forwards)
        {
            None => {
                tracing::info!(
                    owned,
                    "shutting down; this node keeps its IPs for the next speaker"
                );
                Leaving::ToRestart
            }
            Some(reason) => {
                tracing::info!(owned, reason, "shutting down; handing over IPs");
                Leaving::ForGood
            }
        };
        self.agent.leave(how, Instant::now());
    }

    async fn retire(self) {
        let Some(unclaimed) = self.agent.retire() else {
            self.wire.stop();
            self.gossip.stop().await;
            return;
        };
        if !unclaimed.is_empty() {
            tracing::warn!(
                ips = unclaimed.len(),
                "shut down although no other node took over these IPs in time"
            );
            self.gossip.publish(unclaimed).await;
        }
        self.reporter.leave();
        self.wire.stop();
        self.gossip.stop().await;
        tracing::info!("left the gossip cluster");
    }
}

/// Whether the machine was suspended since the responder was allowed to answer until `until`. Its
/// clock ran on meanwhile, so that it is mute; [`Instant`] stood still, and shows no stall.
fn was_suspended(is_mute: bool, now: Instant, until: Instant) -> bool {
    is_mute && now < until
}

/// Whether reports may be made. They keep this node and the API server busy, and if a node has
/// failed, thousands are due at the moment when clients wait for the IPs.
fn may_report(unannounced_since: Option<Instant>, now: Instant) -> bool {
    unannounced_since.is_none_or(|since| now >= since + REPORTS_WAIT)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{REPORTS_WAIT, may_report, was_suspended};

    #[test]
    fn reports_wait_until_all_ips_are_announced_but_not_for_long() {
        let now = Instant::now();
        assert!(may_report(None, now));
        assert!(!may_report(Some(now), now + REPORTS_WAIT / 2));
        assert!(may_report(Some(now), now + REPORTS_WAIT));
    }

    #[test]
    fn a_responder_that_is_mute_before_its_time_shows_that_the_machine_was_suspended() {
        let (now, moment) = (Instant::now(), Duration::from_millis(1));
        assert!(was_suspended(true, now, now + moment));
        assert!(!was_suspended(false, now, now + moment));
        // A stall, or a node that is to be mute.
        assert!(!was_suspended(true, now, now));
    }
}
