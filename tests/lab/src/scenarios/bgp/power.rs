//! A node loses its power, with or without `kubectl drain`, while each router's client sends requests.

use std::time::{Duration, Instant};

use super::{expect, kubectl};
use crate::clients::probe::{Probe, ProbeError, Target};
use crate::error::LabError;
use crate::host::{files, run, wait};
use crate::lab::{FailureMode, Lab};
use crate::scenarios::router::Router;
use crate::tools;

/// The address of the default Service `web`.
pub const WEB: &str = "10.90.0.3";
const HTTP: ([u8; 4], u16) = ([10, 90, 0, 3], 80);

/// The time that an administrator needs from the end of the drain to the power switch.
const WALK: Duration = Duration::from_secs(10);
/// Longer than any router keeps a route with default timers.
const TIMEOUT: Duration = Duration::from_secs(240);

/// Runs the sample workload as the Deployment `web`, whose pods a drain evicts, behind a default Service.
pub fn deploy(lab: &Lab) -> Result<(), LabError> {
    let workload = files::read(&tools::checkout().join("config/samples/echo.yaml"))?
        .replace("kind: DaemonSet", "kind: Deployment")
        .replace("name: echo", "name: web")
        .replace("spec:\n  selector:", "spec:\n  replicas: 3\n  selector:")
        .replace("value: \"1\"", "value: \"3\"");
    let service = format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: demo, annotations: {{metallb.io/loadBalancerIPs: {WEB}}}}}, \
         spec: {{type: LoadBalancer, selector: {{app.kubernetes.io/name: web}}, ports: [{{port: 80, targetPort: http}}]}}}}"
    );
    let objects = format!("{workload}---\n{service}");
    run::with_input(lab.kubectl_command().args(["apply", "-f", "-"]), &objects).map(drop)
}

/// Removes what [`deploy`] has created.
pub fn remove(lab: &Lab) -> Result<(), LabError> {
    kubectl(lab, "-n demo delete deployment,service web").map(drop)
}

/// Why a trial has no outcome.
#[derive(Debug, thiserror::Error)]
pub enum CutError {
    /// A step in the lab failed.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// A client could not send its requests.
    #[error(transparent)]
    Probe(#[from] ProbeError),
}

/// What precedes the loss of power.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Notice {
    None,
    /// A plain `kubectl drain`.
    Drain,
}

/// The nodes in a router's tables for [`WEB`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// All paths of the routing daemon.
    pub paths: Vec<u8>,
    /// The next hops in the kernel.
    pub next_hops: Vec<u8>,
}

/// What one router and its client have seen.
#[derive(Debug)]
pub struct Outcome {
    /// The tables before the notice, right after the loss of power, and at the end.
    pub held: [Held; 3],
    /// From the loss of power until the router has no path of the node.
    pub gone_after: Duration,
    /// The requests without an answer.
    pub lost: usize,
    pub sent: usize,
    /// When the client sent the first and the last of the lost requests, counted from its start before the notice.
    pub lost_between: Option<(Duration, Duration)>,
    /// When the node lost its power, on the same clock.
    pub cut_at: Duration,
    /// The longest time in which the client did not get to send a request.
    pub stalled: Duration,
}

fn held(routers: &[Router<'_>]) -> Result<Vec<Held>, LabError> {
    let of = |router: &Router<'_>| {
        Ok(Held {
            paths: router.paths(WEB)?,
            next_hops: router.route(WEB)?.1,
        })
    };
    routers.iter().map(of).collect()
}

/// Switches the last node off until every router has dropped its path, and on again.
pub fn cut(routers: &[Router<'_>], notice: Notice) -> Result<Vec<Outcome>, CutError> {
    let (lab, node) = (routers[0].lab, routers[0].lab.nodes());
    let all: Vec<u8> = (1..=node).collect();
    kubectl(lab, "-n demo rollout restart deployment/web")?;
    kubectl(lab, "-n demo rollout status deployment/web --timeout=120s")?;
    expect(routers, WEB, &all)?;
    let began = Instant::now();
    let probes = routers
        .iter()
        .map(|router| Probe::start(&router.client(), Target::http(HTTP)));
    let (probes, before) = (probes.collect::<Result<Vec<_>, _>>()?, held(routers)?);
    if notice == Notice::Drain {
        kubectl(
            lab,
            &format!("drain node-{node} --ignore-daemonsets --delete-emptydir-data"),
        )?;
        std::thread::sleep(WALK);
    }
    let start = Instant::now();
    lab.fail(node, FailureMode::Power)?;
    let during = held(routers)?;
    let mut gone = vec![None; routers.len()];
    wait::until("every router to drop the node's path", TIMEOUT, || {
        for (router, gone) in routers
            .iter()
            .zip(&mut gone)
            .filter(|(_, gone)| gone.is_none())
        {
            let paths = router.paths(WEB).map_err(|error| error.sentence())?;
            *gone = (!paths.contains(&node)).then(|| start.elapsed());
        }
        gone.iter()
            .all(Option::is_some)
            .then_some(())
            .ok_or_else(|| format!("{gone:?}"))
    })?;
    expect(routers, WEB, &all[..all.len() - 1])?;
    let (after, mut outcomes) = (held(routers)?, Vec::new());
    for (index, probe) in probes.into_iter().enumerate() {
        let seen = probe.finish()?;
        outcomes.push(Outcome {
            held: [&before, &during, &after].map(|held| held[index].clone()),
            gone_after: gone[index].unwrap_or(TIMEOUT),
            lost: seen.lost,
            sent: seen.sent,
            lost_between: seen.lost_between,
            cut_at: start - began,
            stalled: seen.stalled,
        });
    }
    lab.heal(node)?;
    kubectl(lab, &format!("uncordon node-{node}"))?;
    expect(routers, WEB, &all)?;
    Ok(outcomes)
}
