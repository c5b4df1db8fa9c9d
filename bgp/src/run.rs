//! Wires the parts together for each job of the program.

use std::io::Write;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrolb_cluster::proxy_watch;
use ferrolb_cluster::watches::Watcher;
use ferrolb_core::bgp::Password;
use ferrolb_core::names::BGP;
use ferrolb_core::proxy::ProxyHealth;
use ferrolb_runtime::http::{self, Pages};
use ferrolb_runtime::kube::{LastAnswers, Recovery, client};
use ferrolb_runtime::metrics::Metrics;
use ferrolb_runtime::ready::Readiness;
use ferrolb_runtime::tasks::Tasks;
use ferrolb_runtime::{shutdown, state_page};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::args::{Args, Command};
use crate::bird::Bird;
use crate::engine::{Engine, Inputs, Outputs};
use crate::host::Host;
use crate::k8s::{self, ReportWriter};
use crate::lost_rules;
use crate::metrics::BgpMetrics;
use crate::plan::{Proxy, Update};
use crate::render;
use crate::sessions::sessions;

/// Changes that wait for the engine.
const BACKLOG: usize = 256;
/// How long `print` waits for each list.
const LIST_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the job that the arguments name.
///
/// # Errors
/// When the program cannot start, or one of its tasks ends.
pub async fn run(args: Args) -> Result<()> {
    if let Some(Command::Bird) = args.command {
        return Bird(args.state_directory)
            .supervise(&shutdown::on_signal()?)
            .await;
    }
    let client = client(Recovery::default()).await?;
    let registry = Metrics::for_program()?;
    let readiness = Readiness::default();
    let mut tasks = Tasks::default();
    let cancel = CancellationToken::new();
    let metrics = BgpMetrics::register(&registry)?;
    let (sender, updates) = mpsc::channel(BACKLOG);
    let watcher = Watcher {
        client: &client,
        updates: sender.clone(),
        answers: &LastAnswers::register(BGP, &registry, &readiness)?,
        ignored: &metrics.ignored,
        readiness: &readiness,
        cancel: &cancel,
        tasks: &mut tasks,
        relister: None,
    };
    let needs_successors = watch::Sender::new(false);
    k8s::watch(watcher, &args, needs_successors.subscribe());
    if let Some(Command::Print) = args.command {
        return print(&args, updates).await;
    }
    let proxy = watch_proxy(&args, sender, &mut tasks, &cancel).await?;
    let unready = readiness.expect("BIRD and its sessions");
    let outputs = Outputs::new(metrics, needs_successors, unready);
    let (state, requests) = state_page::channel();
    let pages = Pages {
        program: BGP,
        metrics: registry,
        readiness,
        state,
        client: client.clone(),
    };
    http::start(&args.common, pages, &cancel, &mut tasks)?;
    let inputs = Inputs {
        updates,
        proxy,
        requests,
        stop: shutdown::on_signal()?,
    };
    tokio::select! {
        result = announce(ReportWriter { client, args }, inputs, outputs) => result,
        result = tasks.run(&cancel) => Ok(result?),
    }
}

/// Starts the checks of kube-proxy's health port and of its rules.
async fn watch_proxy(
    args: &Args,
    updates: mpsc::Sender<Update>,
    tasks: &mut Tasks,
    cancel: &CancellationToken,
) -> Result<mpsc::Receiver<ProxyHealth>> {
    let (health, changes) = mpsc::channel(1);
    if args.proxy_health_port == 0 {
        health.send(ProxyHealth::Healthy).await?;
        return Ok(changes);
    }
    let polling = proxy_watch::watch(args.proxy_health_port, health, cancel.clone());
    tasks.spawn_infallible("kube-proxy", polling);
    if args.speaker_http_port != 0 {
        let polling = lost_rules::watch(args.speaker_http_port, updates);
        let polling = cancel.clone().run_until_cancelled_owned(polling);
        tasks.spawn_infallible("kube-proxy's rules", async {
            polling.await.unwrap_or_default()
        });
    }
    Ok(changes)
}

/// Runs the engine and the writers until the engine ends.
async fn announce(writer: ReportWriter, inputs: Inputs, outputs: Outputs) -> Result<()> {
    let report = outputs.report.subscribe();
    let statuses = outputs.statuses.subscribe();
    let handover = tokio::select! {
        handover = Engine::new(writer.clone(), outputs).run(inputs) => handover?,
        () = writer.keep_report(report) => None,
        () = writer.keep_statuses(statuses) => None,
    };
    if let Some(handover) = handover
        && let Err(error) = writer.hand_over(&handover).await
    {
        tracing::info!("the next pod will not wait for the sessions: {error:#}");
    }
    Ok(())
}

/// Prints the file that the node gets once its health checks pass.
async fn print(args: &Args, mut updates: mpsc::Receiver<Update>) -> Result<()> {
    let mut plan = args.plan();
    while !plan.cluster.is_listed() {
        let update = tokio::time::timeout(LIST_TIMEOUT, updates.recv()).await;
        plan.apply(
            update
                .ok()
                .flatten()
                .context("the API server does not answer")?,
        );
    }
    ensure!(
        plan.cluster.own_node().is_some(),
        "--node-name: there is no Node {:?}; see kubectl get nodes",
        args.node_name
    );
    for password in plan.cluster.passwords.values_mut() {
        if let Password::Set(text) = password {
            "(hidden)".clone_into(text);
        }
    }
    plan.proxy = Proxy::Working;
    plan.update(Instant::now());
    plan.passed(&plan.pending_checks());
    let sessions = sessions(&plan.cluster, &Host::read()?.paths(&plan.cluster).await);
    let mut out = std::io::stdout();
    for session in &sessions {
        if let Err(why) = &session.transport {
            writeln!(out, "# No session with {:?}: {why}", session.peer.name)?;
        }
    }
    Ok(write!(
        out,
        "{}",
        render::file(&plan, &sessions, args.bgp_port)
    )?)
}
