//! `drill`: labels a Service so that its owner hands the address over, connects to the address
//! meanwhile, and removes the label. No other module writes to the cluster.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use ferrolb_api::views::SpeakerState;
use ferrolb_core::names::AVOID_NODE;
use futures::future::{join_all, select_all};
use serde_json::json;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};

use crate::args::Target;
use crate::cluster::connect::Session;
use crate::cluster::pods;
use crate::cluster::reader::{Query, Reader, cause, status_of};
use crate::cluster::subject::{self, Subject};
use crate::model::Snapshot;
use crate::model::service::Service;
use crate::report::Report;
use crate::terminal::note;
use crate::views::drill::{AFTERWARDS, Attempt, Measured, PROBE_INTERVAL, Plan, plan, report};

/// Shorter than the first retransmission of a SYN, so that one lost packet fails one attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(900);
const MOVE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a packet takes at most to appear in the counts of its node's speaker.
const COUNT_DELAY: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// What to do with an address whose outage this machine cannot measure.
#[derive(Clone, Copy)]
pub(crate) enum IfUnreachable {
    Refuse,
    Move,
}

/// Returns no report if a signal has ended the drill.
pub(crate) async fn run(
    session: &Session,
    target: &Target,
    unreachable: IfUnreachable,
) -> Result<Option<Report>> {
    let reader = Reader::new(session);
    let (snapshot, service) = match subject::read(&reader, target).await? {
        (snapshot, Subject::Service(service)) => (snapshot, service),
        (_, Subject::Unassigned(ip)) => bail!("no Service has the address {ip}"),
    };
    let wanted = service.ips().find(|ip| *target == Target::Ip(*ip));
    let plan = plan(&snapshot, &service, wanted)?;
    let address = match (reachable(&service, &plan).await, unreachable) {
        (Err(why), IfUnreachable::Refuse) => bail!(
            "{why}, so the drill would measure nothing; add --force to move the address anyway"
        ),
        (address, _) => reader.or_gap("measure the outage", address),
    };
    let interrupted = interruption()?;
    let (stop, stopped) = oneshot::channel();
    let probe = address.map(|address| tokio::spawn(probe(address, stopped)));
    // A signal must not cancel this request: the label could then arrive after its removal.
    if let Err(error) = label(&reader, &service, Some(&plan.from)).await {
        if !matches!(status_of(&error), Some(400..500)) {
            unlabel(&reader, &service).await?;
        }
        bail!(
            "cannot patch services/{}: {}",
            service.metadata.name,
            cause(&error)
        );
    }
    note(&format!("Moving {} away from {}.", plan.ip, plan.from));
    let moved = tokio::select! {
        to = successor(&reader, &snapshot.install.namespace, &service, &plan) => Some(to),
        () = interrupted => None,
    };
    drop(stop);
    unlabel(&reader, &service).await?;
    let Some(to) = moved else { return Ok(None) };
    let measured = match probe {
        Some(task) => Some(Measured {
            attempts: task.await?,
            strays: strays_since(&reader, &snapshot, &plan).await,
        }),
        None => None,
    };
    let mut report = report(&snapshot, &service, &plan, to.as_deref(), measured.as_ref());
    report.gaps = reader.gaps();
    Ok(Some(report))
}

/// Installs the handlers at once, before the future is polled.
#[cfg(unix)]
fn interruption() -> Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut signals = [
        signal(SignalKind::interrupt())?,
        signal(SignalKind::terminate())?,
        signal(SignalKind::hangup())?,
    ];
    Ok(
        async move { drop(select_all(signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await) },
    )
}

#[cfg(windows)]
fn interruption() -> Result<impl Future<Output = ()>> {
    use futures::FutureExt;
    use tokio::signal::windows::{ctrl_break, ctrl_c};
    let mut interrupt = ctrl_c()?;
    let mut stop = ctrl_break()?;
    Ok(async move { drop(select_all([interrupt.recv().boxed(), stop.recv().boxed()]).await) })
}

async fn label(reader: &Reader<'_>, service: &Service, node: Option<&str>) -> Result<()> {
    let services = Query::core("services")
        .within(&service.metadata.namespace)
        .path();
    let request = hyper::Request::patch(format!(
        "{services}/{}?fieldManager=kubectl-ferrolb",
        service.metadata.name
    ))
    .header("content-type", "application/merge-patch+json")
    .body(
        json!({"metadata": {"labels": {AVOID_NODE: node}}})
            .to_string()
            .into_bytes(),
    )?;
    reader.send(request).await.map(drop)
}

async fn unlabel(reader: &Reader<'_>, service: &Service) -> Result<()> {
    let namespace = &service.metadata.namespace;
    let name = &service.metadata.name;
    // The connection to the API server may itself use the address that has just moved.
    if label(reader, service, None).await.is_err() {
        label(reader, service, None).await.map_err(|error| {
            anyhow!("cannot remove the label ({}); run `kubectl -n {namespace} label service {name} {AVOID_NODE}-`", cause(&error))
        })?;
    }
    note(&format!("Removed the label {AVOID_NODE}."));
    Ok(())
}

async fn successor(
    reader: &Reader<'_>,
    namespace: &str,
    service: &Service,
    plan: &Plan,
) -> Option<String> {
    let polling = async {
        loop {
            let owner = subject::owners(reader, namespace, service)
                .await
                .and_then(|mut owners| owners.remove(&plan.ip));
            match owner {
                Some(owner) if owner.node != plan.from => return owner.node,
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    };
    let node = timeout(MOVE_TIMEOUT, polling).await.ok()?;
    sleep(AFTERWARDS).await;
    Some(node)
}

/// The connections that have strayed to the former owner since the snapshot; none if that node cannot count them.
async fn strays_since(reader: &Reader<'_>, snapshot: &Snapshot, plan: &Plan) -> Option<u64> {
    let node = &plan.from;
    let count = |state: &SpeakerState| state.forwarding.as_ref()?.strays;
    let before = count(snapshot.speakers.get(node)?)?;
    let pod = snapshot.install.speaker_on(node)?;
    sleep(COUNT_DELAY).await;
    let states = pods::speakers(reader, vec![pod], &pods::excerpt([plan.ip])).await;
    count(states.get(node)?)?.checked_sub(before)
}

async fn reachable(service: &Service, plan: &Plan) -> Result<SocketAddr> {
    match service
        .tcp_port()
        .map(|port| SocketAddr::new(plan.ip, port))
    {
        Some(address) if connects(address).await => Ok(address),
        Some(address) => bail!("this machine cannot connect to {address}"),
        None => bail!("the Service has no TCP port"),
    }
}

async fn connects(address: SocketAddr) -> bool {
    matches!(
        timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await,
        Ok(Ok(_))
    )
}

async fn probe(address: SocketAddr, mut stopped: oneshot::Receiver<()>) -> Vec<Attempt> {
    let start = Instant::now();
    let mut ticks = interval(PROBE_INTERVAL);
    let mut attempts = Vec::new();
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        let at = tokio::select! {
            at = ticks.tick() => at - start,
            _ = &mut stopped => break,
        };
        attempts.push(tokio::spawn(async move {
            Attempt {
                at,
                connected: connects(address).await,
            }
        }));
    }
    join_all(attempts).await.into_iter().flatten().collect()
}
