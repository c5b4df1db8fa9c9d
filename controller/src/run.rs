//! Wires the parts of the controller together and runs them until cancelled.

use std::sync::{Arc, Once};

use ferrolb_api::views::SilentNode;
use ferrolb_core::names::CONTROLLER;
use ferrolb_runtime::http::{self, Pages};
use ferrolb_runtime::kube::{LastAnswers, Recovery};
use ferrolb_runtime::metrics::Metrics;
use ferrolb_runtime::ready::Readiness;
use ferrolb_runtime::state_page;
use ferrolb_runtime::tasks::Tasks;
use futures::future::OptionFuture;
use kube::Client;
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

use crate::args::Args;
use crate::engine::Engine;
use crate::error::Error;
use crate::failed_nodes::marks::Scope;
use crate::k8s::api_address::ApiAddress;
use crate::k8s::cluster::nodes::NodeStore;
use crate::k8s::failed_nodes::{FailedNodes, Marker};
use crate::k8s::leadership::Leadership;
use crate::k8s::leadership::lease::Elector;
use crate::k8s::watches::Sources;
use crate::k8s::writers::background::BackgroundWriter;
use crate::k8s::writers::status::StatusWriter;
use crate::k8s::writers::{crds, events, secret};
use crate::metrics::ControllerMetrics;
use ferrolb_allocation::reconcile::Reconciler;

/// Runs a controller until cancelled; then finishes its writes and releases
/// the lease. Dropping the future instead stops everything at once, as a failed
/// node would.
///
/// # Errors
/// When it cannot start, or a task ended that should have gone on. An API
/// server that cannot be reached is no error; it is waited for.
pub async fn run(
    args: Args,
    client: Client,
    recovery: Recovery,
    cancel: CancellationToken,
) -> Result<(), Error> {
    let registry = Metrics::for_program()?;
    let metrics = Arc::new(ControllerMetrics::register(&registry)?);
    let readiness = Readiness::default();
    let identity = identity(&args.pod_name)?;
    let (elector, leadership) = elector(&args, &client, &identity, &readiness);
    let namespaces = args.namespaces();
    let (sender, events) = events::channel(client.clone(), namespaces, &identity, metrics.clone());
    let (idle_since, quiet_periods) = watch::channel(None);
    let events = events.behind(quiet_periods);
    let (state, state_requests) = state_page::channel();
    let verdicts = watch::Sender::default();
    let mut tasks = Tasks::default();
    let answers = LastAnswers::register(CONTROLLER, &registry, &readiness)?;
    let engine = Engine {
        sources: Sources {
            client: client.clone(),
            namespaces: args.namespaces(),
            nodes: NodeStore::spawn(client.clone(), answers.of("Nodes"), &mut tasks, &cancel),
            answers,
            verdicts: verdicts.subscribe(),
        },
        reconciler: Reconciler::new(args.common.installation(), args.api_address()),
        leadership: leadership.clone(),
        writer: StatusWriter::new(client.clone(), leadership.clone(), args.status_writes.get()),
        background: BackgroundWriter::new(client.clone(), leadership, args.namespaces()),
        events: sender,
        idle_since,
        metrics,
        unlisted: Some(readiness.expect("lists")),
        state_requests,
    };
    let quiet = CancellationToken::new();
    let pages = Pages {
        program: CONTROLLER,
        metrics: registry,
        readiness,
        state,
        client: client.clone(),
    };
    http::start(&args.common, pages, &cancel, &mut tasks)?;
    spawn_setup(&args, client, &mut tasks, &cancel);
    spawn_failed_nodes(&args, &engine, verdicts, recovery, &mut tasks, &cancel);
    spawn_api_address(&args, &engine, &mut tasks, &cancel);
    tasks.spawn_infallible("lease", elector.run(cancel.clone(), quiet.clone()));
    tasks.spawn_infallible("events", events.run(cancel.clone()));
    tasks.spawn("engine", engine.run(cancel.clone(), quiet));
    tasks.run(&cancel).await.map_err(Error::from)
}

fn elector(
    args: &Args,
    client: &Client,
    identity: &str,
    readiness: &Readiness,
) -> (Elector, watch::Receiver<Leadership>) {
    Elector::new(
        client.clone(),
        &args.common.namespace,
        identity.to_owned(),
        args.timing(),
        &args.published(),
        readiness.expect("lease"),
    )
}

/// Starts the task that creates the CRDs, and then keeps the gossip keys. So the CRDs of a new installation exist by the
/// time that its speakers are ready.
fn spawn_setup(args: &Args, client: Client, tasks: &mut Tasks, cancel: &CancellationToken) {
    let crds = args
        .create_crds
        .then(|| crds::create_missing(client.clone()));
    let secret = secret::run(
        client,
        args.common.namespace.clone(),
        args.gossip_key_age(),
        cancel.clone(),
    );
    let cancel = cancel.clone();
    tasks.spawn_infallible("CRDs and gossip secret", async move {
        cancel.run_until_cancelled(OptionFuture::from(crds)).await;
        secret.await;
    });
}

/// Starts the task that marks the pods of failed nodes, unless that is turned off.
fn spawn_failed_nodes(
    args: &Args,
    engine: &Engine,
    verdicts: watch::Sender<Vec<SilentNode>>,
    recovery: Recovery,
    tasks: &mut Tasks,
    cancel: &CancellationToken,
) {
    if args.mark_pods == Scope::None {
        return;
    }
    let failed_nodes = FailedNodes {
        marker: Arc::new(Marker {
            client: engine.sources.client.clone(),
            scope: args.mark_pods,
            installation: args.common.installation(),
            events: engine.events.clone(),
            metrics: Arc::clone(&engine.metrics),
            leadership: engine.leadership.clone(),
            pods_warning: Once::new(),
            slices_warning: Once::new(),
            spared_turn: Mutex::default(),
        }),
        pod_name: args.pod_name.clone(),
        sources: engine.sources.clone(),
        verdicts,
        recovery,
    };
    tasks.spawn_until("failed nodes", cancel, failed_nodes.run());
}

/// Starts the task that keeps the endpoints of the API server's address, if there is such an address.
fn spawn_api_address(args: &Args, engine: &Engine, tasks: &mut Tasks, cancel: &CancellationToken) {
    let Some(address) = args.api_address else {
        return;
    };
    let task = ApiAddress {
        address,
        sources: engine.sources.clone(),
        leadership: engine.leadership.clone(),
    };
    let cancel = cancel.clone();
    tasks.spawn("API address", async move {
        let result = cancel.run_until_cancelled(task.run()).await;
        result.unwrap_or(Ok(()))
    });
}

/// A name that no other process has, not even the next one of the same pod.
fn identity(pod: &str) -> Result<String, Error> {
    Ok(format!("{pod}_{:08x}", getrandom::u32()?))
}
