//! Wires the parts of the speaker together and runs them until cancelled.
//!
//! The engine and gossip share a thread, and the watch of the links has another. Whatever
//! depends on the API server or on clients runs on the caller's runtime: a long list
//! takes long to parse, and a speaker whose engine stalls stops answering.

mod membership;

use std::sync::Arc;
use std::time::Instant;

use ::kube::Client;
use ferrolb_api::views::SpeakerState;
use ferrolb_core::names::SPEAKER;
use ferrolb_runtime::http::{self, Pages};
use ferrolb_runtime::kube::events::{self, EventSender, Outcome};
use ferrolb_runtime::kube::{self, LastAnswer, LastAnswers};
use ferrolb_runtime::metrics::Metrics;
use ferrolb_runtime::ready::Readiness;
use ferrolb_runtime::state_page::{self, StateRequest};
use ferrolb_runtime::tasks::Tasks;
use ferrolb_runtime::thread::{OwnThread, give_way};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use self::membership::{generation, join};
use crate::args::Args;
use crate::checkpoint::storage::Storage;
use crate::engine::{Checkpoints, Engine, Guards, Inputs, Parts, Reporter};
use crate::error::Error;
use crate::gossip::SecretKeys;
use crate::host::interfaces::{Links, Patterns, active_bond};
use crate::host::strict_arp_watch::{self, SETTINGS};
use crate::host::{links, proxy_watch};
use crate::k8s::{self, Refreshes, Update, Watches};
use crate::keys::StartKeys;
use crate::layer2::io::counters::WireCounters;
use crate::layer2::io::port::{self, PortChecks};
use crate::layer2::io::responder::{Wire, WireEvents};
use crate::metrics::{self, SpeakerMetrics};
use crate::report::l2_status::mailbox::mailbox;
use crate::report::l2_status::publisher::Publisher;
use crate::report::{l2_status, networks};
use ferrolb_core::proxy::ProxyHealth;

/// How many changes may queue up between the watches and the engine.
const UPDATES: usize = 1024;

/// Runs a speaker until `leave` fires, then hands its IPs over.
///
/// # Errors
/// When a part cannot start, or one stops by itself.
pub async fn run(args: Args, leave: CancellationToken) -> Result<(), Error> {
    let metrics = Metrics::for_program()?;
    let readiness = Readiness::default();
    // The other tasks continue until the engine has left.
    let done = CancellationToken::new();
    let mut tasks = Tasks::default();
    tasks.abandon_after(done.clone());
    let own_thread = OwnThread::start("engine").map_err(Error::Thread)?;
    let engine_runtime = own_thread.handle();
    // Each query of a link can wait for the kernel's network lock.
    let links_thread = OwnThread::start("links").map_err(Error::Thread)?;

    let recovery = kube::Recovery::default();
    let client = kube::client(recovery.clone()).await?;
    let starting = readiness.expect("start");
    let (state, state_requests) = state_page::channel();
    let pages = Pages {
        program: SPEAKER,
        metrics: metrics.clone(),
        readiness: readiness.clone(),
        state,
        client: client.clone(),
    };
    http::start(&args.common, pages, &done, &mut tasks)?;

    let process = Process {
        args: &args,
        client: &client,
        recovery: &recovery,
        metrics: &metrics,
        readiness: &readiness,
        done: &done,
        links_runtime: links_thread.handle(),
    };
    let started = tokio::select! {
        started = start(process, state_requests, engine_runtime, &mut tasks) => Some(started?),
        () = leave.cancelled() => None,
    };
    drop(starting);
    if let Some((engine, inputs)) = started {
        let leave = leave.clone();
        let guard = done.clone().drop_guard();
        tasks.spawn_on(engine_runtime, "engine", async move {
            let outcome = engine.run(inputs, leave).await;
            drop(guard);
            outcome
        });
    } else {
        done.cancel();
    }
    Ok(tasks.run(&leave).await?)
}

/// What every part of the speaker needs.
#[derive(Clone, Copy)]
struct Process<'a> {
    args: &'a Args,
    client: &'a Client,
    recovery: &'a kube::Recovery,
    metrics: &'a Metrics,
    readiness: &'a Readiness,
    done: &'a CancellationToken,
    links_runtime: &'a Handle,
}

async fn start(
    process: Process<'_>,
    state_requests: mpsc::Receiver<StateRequest<SpeakerState>>,
    engine_runtime: &Handle,
    tasks: &mut Tasks,
) -> Result<(Engine, Inputs), Error> {
    let args = process.args;
    let metrics = process.metrics;
    let done = process.done;
    let guards = guards(process.readiness);
    // First, because it fails without the privilege.
    let (wire, wire_events) = open_wire(metrics)?;
    give_way_to_started_threads();
    let exclude = Patterns::with_defaults(&args.exclude_interfaces);
    let links = watch_links(&exclude, process.links_runtime, tasks, done);

    let answers = LastAnswers::register(SPEAKER, metrics, process.readiness)?;
    let (updates, refreshes) = spawn_watches(process, &answers, tasks)?;
    let secret = watch_secret(process, answers.of("gossip keys"), tasks);
    let failures = answers.failures();
    let counters = SpeakerMetrics::register(metrics)?;
    let (reporter, events) = spawn_reporter(process, &answers, &counters, &links, tasks);

    let storage = args.state_directory.clone().map(Storage::new);
    let keys = StartKeys::read(&args.node_name, secret, failures, storage.clone()).await?;
    let api_deadline = keys.api_deadline;
    let gossip = join(process, keys, &wire, events, engine_runtime, tasks).await?;
    let (port_checks, port_answers) = PortChecks::new(wire.counters());
    open_port(args.gossip_port, tasks, done);
    let proxy = watch_proxy(args.proxy_health_port, tasks, done);
    let has_bond = has_bond(links.clone(), &exclude).await;
    let inputs = Inputs {
        updates,
        view: gossip.view(),
        links,
        proxy,
        wire_events,
        port_answers,
        state_requests,
    };
    let checkpoint = kept_states(storage, api_deadline, tasks, done);
    let engine = Engine::new(Parts {
        settings: args.agent(generation(), checkpoint.former.as_ref(), has_bond),
        checkpoint,
        refreshes,
        gossip_address: (args.gossip_address, args.gossip_port).into(),
        forwarding: args.forwarding(),
        gossip,
        wire,
        port_checks,
        exclude,
        node_filter: args.node_filter(),
        metrics: counters,
        reporter,
        guards,
    });
    Ok((engine, inputs))
}

fn watch_links(
    exclude: &Patterns,
    runtime: &Handle,
    tasks: &mut Tasks,
    done: &CancellationToken,
) -> watch::Receiver<Arc<Links>> {
    let (sender, links) = watch::channel(Arc::default());
    let watching = links::watch(sender, exclude.clone(), done.clone());
    tasks.spawn_on(runtime, "links", watching);
    links
}

fn watch_proxy(
    port: u16,
    tasks: &mut Tasks,
    done: &CancellationToken,
) -> mpsc::Receiver<ProxyHealth> {
    let (sender, changes) = mpsc::channel(1);
    if port != 0 {
        tasks.spawn_infallible("kube-proxy", proxy_watch::watch(port, sender, done.clone()));
    }
    changes
}

/// Whether the node has a bond, according to the first list of its links.
async fn has_bond(mut links: watch::Receiver<Arc<Links>>, exclude: &Patterns) -> bool {
    // The engine reports it if the watch has ended.
    let Ok(links) = links.wait_for(|links| !links.is_empty()).await else {
        return false;
    };
    let bond = active_bond(&links, exclude);
    if let Some(bond) = bond {
        tracing::info!(
            bond,
            "this node has a bond, so the default of --detect-time-ms is 1000"
        );
    }
    bond.is_some()
}

/// Others wait for the engine and the responder, while this thread reads long lists.
fn give_way_to_started_threads() {
    if let Err(error) = give_way() {
        tracing::warn!(%error, "cannot lower the main thread's priority; large API lists may delay a failover");
    }
}

fn spawn_watches(
    process: Process<'_>,
    answers: &LastAnswers,
    tasks: &mut Tasks,
) -> Result<(mpsc::Receiver<Update>, Refreshes), Error> {
    let ignored = metrics::ignored_objects(process.metrics)?;
    let (update, updates) = mpsc::channel(UPDATES);
    let refreshes = Refreshes::default();
    let watches = Watches {
        client: process.client,
        updates: update,
        refreshes: &refreshes,
        recovery: process.recovery,
        answers,
        ignored: &ignored,
        readiness: process.readiness,
        cancel: process.done,
        forwards: process.args.forwarder_socket.is_some(),
    };
    let args = process.args;
    watches.spawn(tasks, &args.common.namespace, args.common.installation());
    Ok((updates, refreshes))
}

/// The keys in the Secret, each time they change.
fn watch_secret(
    process: Process<'_>,
    answer: LastAnswer,
    tasks: &mut Tasks,
) -> watch::Receiver<SecretKeys> {
    let (sender, secret) = watch::channel(SecretKeys::default());
    let namespace = process.args.common.namespace.clone();
    let task = k8s::watch_gossip_keys(process.client.clone(), namespace, answer, sender);
    let done = process.done.clone();
    tasks.spawn_infallible("gossip Secret", async move {
        done.run_until_cancelled(task).await;
    });
    secret
}

fn kept_states(
    storage: Option<Storage>,
    api_deadline: Instant,
    tasks: &mut Tasks,
    done: &CancellationToken,
) -> Checkpoints {
    let former = storage.as_ref().and_then(Storage::state);
    let (checkpoint_sender, states) = watch::channel(None);
    if let Some(storage) = storage {
        tasks.spawn_infallible("kept state", storage.keep(states, done.clone()));
    }
    Checkpoints {
        api_deadline,
        former,
        checkpoint_sender,
    }
}

fn open_wire(metrics: &Metrics) -> Result<(Wire, WireEvents), Error> {
    let counters = Arc::new(WireCounters::register(metrics)?);
    Ok(Wire::start(counters)?)
}

/// Without the port everything works except that IPs stay where they are while this speaker is
/// restarted.
fn open_port(port: u16, tasks: &mut Tasks, done: &CancellationToken) {
    match port::open(port) {
        Ok(opened) => tasks.spawn_infallible("port", port::serve(opened, done.clone())),
        Err(error) => tracing::warn!(
            port,
            %error,
            "cannot open TCP port, so a restart of this speaker will move its IPs; if another \
             process uses the port, change --gossip-port on every node"
        ),
    }
}

fn guards(readiness: &Readiness) -> Guards {
    Guards {
        joined: Some(readiness.expect("gossip")),
        listening: Some(readiness.expect("packet sockets")),
        configured: Some(readiness.expect("the accepted configuration")),
    }
}

/// Starts the tasks that report to the cluster, independently of the engine.
fn spawn_reporter(
    process: Process<'_>,
    answers: &LastAnswers,
    counters: &SpeakerMetrics,
    links: &watch::Receiver<Arc<Links>>,
    tasks: &mut Tasks,
) -> (Reporter, EventSender) {
    let Process {
        args, client, done, ..
    } = process;
    let by = events::Reporter {
        controller: SPEAKER,
        instance: args.node_name.clone(),
    };
    let events = counters.events.clone();
    let count = move |result: Outcome| events.with_label_values(&[result.label()]).inc();
    let (sender, writer) = events::channel(client.clone(), by, Arc::new(count));
    tasks.spawn_infallible("events", writer.run(done.clone()));

    let (statuses, status_changes) = mailbox();
    let node = args.node_name.clone();
    let changes = statuses.clone();
    let settings = args.published();
    let report = move |networks| changes.send(l2_status::of_node(&node, networks, &settings));
    let task = networks::watch(links.clone(), report, done.clone());
    tasks.spawn_infallible("networks", task);
    let namespace = &args.common.namespace;
    let author = args.author();
    let writer = Publisher::new(
        client,
        process.recovery,
        namespace,
        author,
        answers,
        counters.announced.clone(),
    );
    let task = writer.run(status_changes, done.clone());
    tasks.spawn_infallible("ServiceL2Status", task);

    let node = args.node_name.clone();
    let events = sender.clone();
    let report = move |loose| strict_arp_watch::report(&node, &events, loose);
    let watching = strict_arp_watch::watch(SETTINGS.into(), links.clone(), report, done.clone());
    tasks.spawn_infallible("strict ARP", watching);
    let reporter = Reporter::new(
        args.node_name.clone(),
        sender.clone(),
        statuses,
        args.node_filter().kube_proxy_lag,
    );
    (reporter, sender)
}
