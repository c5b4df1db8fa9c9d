//! The task that owns the plan. It gives each change to BIRD at once, and reads BIRD back every second.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrolb_api::bgp_status::BgpState;
use ferrolb_core::change::Change;
use ferrolb_core::proxy::ProxyHealth;
use ferrolb_runtime::outage::Outage;
use ferrolb_runtime::ready::Guard;
use ferrolb_runtime::state_page::StateRequest;
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::bird::Bird;
use crate::errors::BirdError;
use crate::health_checks::HealthChecks;
use crate::history::History;
use crate::host::{self, Host};
use crate::k8s::{Handover, ReportWriter};
use crate::metrics::BgpMetrics;
use crate::phase::Phase;
use crate::plan::{Exit, NodeState, Plan, Update};
use crate::render;
use crate::replies::BirdSession;
use crate::report::{self, ServicePeers};
use crate::sessions::{Paths, sessions};

const TICK: Duration = Duration::from_secs(1);
/// The time in which BIRD sends the withdrawals at the end of a drain.
const WITHDRAWAL: Duration = Duration::from_secs(1);

pub(crate) struct Inputs {
    pub(crate) updates: mpsc::Receiver<Update>,
    pub(crate) proxy: mpsc::Receiver<ProxyHealth>,
    pub(crate) requests: mpsc::Receiver<StateRequest<BgpState>>,
    pub(crate) stop: CancellationToken,
}

/// Where the engine shows its state.
pub(crate) struct Outputs {
    pub(crate) metrics: BgpMetrics,
    pub(crate) report: watch::Sender<Option<BgpState>>,
    pub(crate) statuses: watch::Sender<ServicePeers>,
    /// Turns the watch of the other nodes' reports on and off.
    pub(crate) needs_successors: watch::Sender<bool>,
    /// Delays a rollout until BIRD runs and the previous pod's sessions are back.
    pub(crate) unready: Option<Guard>,
    /// Whether the log says that the neighbour cache cannot be read.
    neighbours_outage: Outage,
}

impl Outputs {
    pub(crate) fn new(
        metrics: BgpMetrics,
        needs_successors: watch::Sender<bool>,
        unready: Guard,
    ) -> Self {
        Self {
            metrics,
            report: watch::Sender::default(),
            statuses: watch::Sender::default(),
            needs_successors,
            unready: Some(unready),
            neighbours_outage: Outage::default(),
        }
    }
}

/// How far BIRD and the reported state have followed the plan.
#[derive(Clone, PartialEq, Eq)]
enum Progress {
    Planned,
    Failed(BirdError),
    Applied,
    Observed,
}

pub(crate) struct Engine {
    writer: ReportWriter,
    plan: Plan,
    bird: Bird,
    outputs: Outputs,
    phase: Phase,
    progress: Progress,
    checks: HealthChecks,
    paths: Paths,
    /// The file that BIRD runs with.
    file: String,
    seen: Vec<BirdSession>,
    history: History,
    state: BgpState,
}

impl Engine {
    pub(crate) fn new(writer: ReportWriter, outputs: Outputs) -> Self {
        Self {
            plan: writer.args.plan(),
            bird: Bird(writer.args.state_directory.clone()),
            writer,
            outputs,
            phase: Phase::Listing,
            progress: Progress::Planned,
            checks: HealthChecks::default(),
            paths: Paths::new(),
            file: String::new(),
            seen: Vec::new(),
            history: History::default(),
            state: BgpState::default(),
        }
    }

    /// Runs until stopped; then drains the node, unless another pod follows. Returns what a pod that
    /// replaces this pod must know.
    pub(crate) async fn run(mut self, mut inputs: Inputs) -> Result<Option<Handover>> {
        let _keep_running = self.bird.keep_running()?;
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut updates = Vec::new();
        loop {
            tokio::select! {
                () = inputs.stop.cancelled() => break,
                1.. = inputs.updates.recv_many(&mut updates, usize::MAX) => {
                    self.apply(std::mem::take(&mut updates)).await;
                }
                Some(health) = inputs.proxy.recv() => self.plan.proxy.checked(health, Instant::now()),
                Some(checks) = self.checks.passed() => {
                    self.plan.passed(&checks);
                    self.progress = Progress::Planned;
                }
                Some(request) = inputs.requests.recv() => drop(request.reply.send(self.state.clone())),
                _ = ticks.tick() => self.tick().await,
            }
            self.configure().await;
        }
        let is_deleted = self.writer.is_deleted().await;
        let exit = self.plan.stop(is_deleted);
        tracing::info!(?exit, "stopping");
        if exit == Exit::Drain {
            self.configure().await;
            if let NodeState::Draining(_, until) = self.plan.node_state {
                sleep_until(until.into()).await;
                self.configure().await;
            }
            sleep(WITHDRAWAL).await;
        }
        Ok(self.handover().filter(|_| is_deleted))
    }

    /// Before the first report, the handover of the previous pod is still in place.
    fn handover(&self) -> Option<Handover> {
        let established = self
            .state
            .sessions
            .iter()
            .filter(|session| session.is_established());
        let peers = established.map(|session| session.peer.clone());
        let awaited: BTreeSet<_> = peers.chain(self.history.awaited()).collect();
        let node_uid = self.plan.cluster.own_details()?.uid.clone();
        (!awaited.is_empty()).then_some(Handover { node_uid, awaited })
    }

    async fn apply(&mut self, updates: Vec<Update>) {
        let concerns_peers = updates
            .iter()
            .any(|update| matches!(update, Update::Config(_) | Update::Node(_)));
        for update in updates {
            match &update {
                // The garbage collector may delete the report of the previous pod late.
                Update::Report(Change::Delete(_) | Change::Reset(_)) => {
                    self.outputs.report.send_modify(|_| ())
                }
                Update::Config(change) => {
                    if let Some(Err(faults)) = change.clone().single() {
                        tracing::error!(%faults, "cannot read the accepted configuration; keeping the routes");
                    }
                }
                // A Service can join an address without changing a route.
                Update::Service(_) if self.progress == Progress::Observed => {
                    self.progress = Progress::Applied
                }
                _ => {}
            }
            self.plan.apply(update);
        }
        if concerns_peers {
            self.find_paths().await;
        }
    }

    async fn find_paths(&mut self) {
        let host = match Host::read() {
            Ok(host) => host,
            Err(error) => {
                tracing::warn!(%error, "cannot read the node's addresses; keeping the previous paths");
                return;
            }
        };
        self.plan.set_subnets(host.subnets());
        let paths = host.paths(&self.plan.cluster).await;
        if paths != self.paths {
            self.paths = paths;
            self.progress = Progress::Planned;
        }
    }

    async fn configure(&mut self) {
        if !self.plan.cluster.is_listed() || self.plan.cluster.config.is_none() {
            return;
        }
        let now = Instant::now();
        if self.plan.update(now) {
            self.checks.set_pending(self.plan.pending_checks());
            self.progress = Progress::Planned;
            self.outputs
                .needs_successors
                .send_replace(self.plan.node_state.needs_successors());
        }
        let is_checked =
            self.checks.is_empty() && !matches!(self.plan.node_state, NodeState::Starting(_));
        self.phase = self.phase.planned(is_checked, now);
        if !self.phase.configures() || self.progress != Progress::Planned {
            return;
        }
        let file = render::file(
            &self.plan,
            &sessions(&self.plan.cluster, &self.paths),
            self.writer.args.bgp_port,
        );
        let result = if file == self.file {
            Ok(())
        } else {
            self.bird.configure(&file).await
        };
        (self.file, self.progress) = match result {
            Ok(()) => (file, Progress::Applied),
            Err(error) => (String::new(), Progress::Failed(error)),
        };
    }

    async fn tick(&mut self) {
        if self.plan.cluster.is_listed() && self.plan.cluster.config.is_none() {
            // An installation must become ready before its first configuration.
            self.outputs.unready = None;
        }
        if !self.phase.configures() {
            return;
        }
        if matches!(self.progress, Progress::Failed(_)) {
            self.progress = Progress::Planned;
            self.configure().await;
        }
        if self.plan.lan.is_probing() {
            self.probe().await;
        }
        let has_changed = self.observe().await;
        let are_up = self
            .state
            .sessions
            .iter()
            .all(|session| session.is_established());
        if self.phase.publishes(are_up, has_changed, Instant::now()) {
            self.phase = Phase::Running;
            self.publish();
        }
        if !are_up {
            self.find_paths().await;
        }
    }

    /// Advances the probes for conflicts. Without the neighbour cache, their routes go on waiting.
    async fn probe(&mut self) {
        let outage = &mut self.outputs.neighbours_outage;
        match host::resolutions().await {
            Ok(cache) => {
                *outage = Outage::default();
                self.plan.probed(&cache).into_iter().for_each(host::solicit);
            }
            Err(error) if outage.failed(()) => tracing::warn!(
                %error,
                "cannot read the neighbour cache; new addresses in the node's subnets get no route"
            ),
            Err(_) => {}
        }
    }

    /// Reads BIRD back; false if the state is certain to be the same.
    async fn observe(&mut self) -> bool {
        let sessions = sessions(&self.plan.cluster, &self.paths);
        let is_current = self.progress == Progress::Observed;
        let mut error = match &self.progress {
            Progress::Failed(error) => Some(error.to_string()),
            _ => None,
        };
        let mut seen = Vec::new();
        for (index, session) in sessions.iter().enumerate() {
            let observed = self
                .bird
                .observe(session, self.seen.get(index).filter(|_| is_current))
                .await;
            seen.push(observed.unwrap_or_else(|cause| {
                error.get_or_insert(cause.to_string());
                BirdSession::new(&session.peer.name, "")
            }));
        }
        let states = Vec::from_iter(seen.iter().map(|seen| &seen.session));
        let now = Instant::now();
        self.history
            .update(&self.plan.cluster.report.awaited, &states, now);
        let is_reported = self
            .history
            .warnings(now)
            .all(|due| self.state.warnings.contains(&due));
        if is_current && is_reported && seen == self.seen && error == self.state.error {
            return false;
        }
        if self.progress == Progress::Applied {
            self.progress = Progress::Observed;
        }
        let mut state = report::state(&self.plan, &sessions, &seen, error.as_deref());
        state.settings = Some(self.writer.args.published());
        state.awaited = self.history.awaited();
        state.warnings.extend(self.history.warnings(now));
        log_changes(&self.state, &state);
        self.outputs.metrics.show(&state);
        self.state = state;
        self.seen = seen;
        true
    }

    fn publish(&mut self) {
        if self.state.error.is_none() && self.state.awaited.is_empty() {
            self.outputs.unready = None;
        }
        self.outputs.report.send_if_modified(|report| {
            report.replace(self.state.clone()).as_ref() != Some(&self.state)
        });
        self.outputs
            .statuses
            .send_replace(report::service_peers(&self.plan, &self.state));
    }
}

fn log_changes(before: &BgpState, now: &BgpState) {
    if let Some(error) = now.error.as_ref().filter(|_| now.error != before.error) {
        tracing::warn!(error, "routes are not up to date");
    }
    for session in &now.sessions {
        if !before
            .sessions
            .iter()
            .any(|known| known.peer == session.peer && known.state == session.state)
        {
            tracing::info!(
                peer = session.peer,
                state = %session.state,
                "session changed"
            );
        }
    }
}
