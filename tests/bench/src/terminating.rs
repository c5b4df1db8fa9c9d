//! `make bench NAME=terminating`: the CPU time that one terminating pod costs a speaker, by the number of Services.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrolb_lab::lab::{ControlPlane, Lab, Options, Timing};
use ferrolb_lab::{bgp, forwarding, observe, plan};
use futures::{StreamExt, TryStreamExt};
use kube::api::PostParams;
use kube::core::Request;
use nix::sys::signal::{Signal, kill};
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::client::{apply, client};
use crate::figures::Table;
use crate::pause::pause;
use crate::requests::clients::wait_for_owner;
use crate::requests::workloads::{configure, service};
use crate::say;
use crate::testbed::{DEMO, Testbed};

const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
const SLICE_CONTROLLER: &str = "endpointslice-controller.k8s.io";
const OWNER: u8 = 1;
const EVERY: Duration = Duration::from_millis(400);
/// Longer than a speaker avoids a terminating pod, so that the removal of the rules counts too.
const AFTER: Duration = Duration::from_secs(13);
const REST: Duration = Duration::from_secs(15);
/// The time for the speakers to read the last of the new Services.
const CATCH_UP: Duration = Duration::from_secs(5);
/// The node of the terminating pods.
const OTHER: u8 = 2;

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct TerminatingArgs {
    /// Numbers of other Services, ascending and separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "100,1000,5000")]
    services: Vec<u16>,
    /// Terminating pods per row.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=1000))]
    pods: u16,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &TerminatingArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        control_plane: ControlPlane::OneNode,
        timing: Timing::Default,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    prepare(&testbed)?;
    let head = [
        "Services",
        "speaker at rest, ms/s",
        "for one pod, ms",
        "forwarder at rest, ms/s",
        "for one pod, ms",
        "pods with a rule",
    ];
    let mut table = Table::new(1, &head);
    let (mut created, mut oldest) = (0, 0);
    for &count in &args.services {
        say::note(&format!("{count} Services"));
        tokio::runtime::Runtime::new()?.block_on(create(lab, created..count))?;
        created = count;
        pause(CATCH_UP)?;
        let (rest_seconds, rest) = spent(lab, || pause(REST))?;
        let mut avoided = 0;
        let (seconds, busy) = spent(lab, || {
            for _ in 0..args.pods {
                avoided += u16::from(terminate(lab, oldest)?);
                oldest += 1;
            }
            pause(AFTER)
        })?;
        let mut row = vec![count.to_string()];
        for (rest, busy) in rest.into_iter().zip(busy) {
            let rate = rest / rest_seconds;
            let each = (busy - rate * seconds) / f64::from(args.pods);
            row.extend([format!("{rate:.2}"), format!("{each:.2}")]);
        }
        row.push(format!("{avoided} of {}", args.pods));
        table.row(row);
    }
    table.lines().iter().for_each(|line| say::print(line));
    Ok(())
}

/// Gives the measured node the address of the Service whose pods terminate.
fn prepare(testbed: &Testbed) -> Result<()> {
    let lab = &testbed.lab;
    // It would delete slices that have its label and no pods.
    kill(pid(lab, 1, "kube-controller-manager")?, Signal::SIGSTOP)?;
    apply(lab, &service(DEMO, "web", "web"))?;
    apply(lab, &slice(0, false))?;
    let ip = observe::wait_for_ip(lab, DEMO, "web")?;
    testbed.wait_until_served(&[ip.into()])?;
    configure(lab, Some(OWNER))?;
    wait_for_owner(lab, OWNER, ip)?;
    forwarding::expect_ready_for_pauses(lab)?;
    // They would keep the CPUs busy for minutes with the other Services.
    (1..=lab.nodes()).try_for_each(|node| Ok(kill(pid(lab, node, "kube-proxy")?, Signal::SIGSTOP)?))
}

/// Lets a pod terminate, and returns whether a detour of the measured node then leads only to other pods.
fn terminate(lab: &Lab, pod: u16) -> Result<bool> {
    apply(lab, &slice(pod, true))?;
    pause(EVERY)?;
    let rules = lab.node(OWNER).exec(["nft", "list", "ruleset", "ip"])?;
    let names = |table: &str, pod| table.contains(&format!("to {}", address(pod)));
    Ok(rules
        .split("table ip ")
        .filter(|table| table.starts_with("ferrolb-detour "))
        .any(|table| names(table, pod + 1) && !names(table, pod)))
}

/// Each address has the same length, so that none is the beginning of another.
fn address(pod: u16) -> Ipv4Addr {
    Ipv4Addr::new(10, 78, OTHER, 100 + (pod % 150) as u8)
}

/// Four pods of a rollout, from the oldest on.
fn slice(oldest: u16, terminates: bool) -> Value {
    let endpoint = |pod| {
        let terminating = terminates && pod == oldest;
        json!({
            "addresses": [address(pod)], "nodeName": plan::node_name(OTHER),
            "conditions": {"ready": !terminating, "serving": true, "terminating": terminating},
        })
    };
    let labels = json!({"kubernetes.io/service-name": "web", MANAGED_BY: SLICE_CONTROLLER});
    json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {"name": "web", "namespace": DEMO, "labels": labels},
        "addressType": "IPv4", "ports": [{"name": "", "port": 8080}],
        "endpoints": Vec::from_iter((oldest..oldest + 4).map(endpoint)),
    })
}

/// The seconds that `work` takes, and the milliseconds of CPU time that speaker and forwarder use meanwhile.
fn spent(lab: &Lab, work: impl FnOnce() -> Result<()>) -> Result<(f64, [f64; 2])> {
    let speaker = clock_getcpuclockid(pid(lab, OWNER, "ferrolb-speaker")?)?;
    let forwarder = clock_getcpuclockid(pid(lab, OWNER, "ferrolb-forwarder")?)?;
    let (began, before) = (Instant::now(), [speaker.now()?, forwarder.now()?]);
    work()?;
    let used = [speaker.now()? - before[0], forwarder.now()? - before[1]];
    let used = used.map(|time| Duration::from(time).as_secs_f64() * 1000.0);
    Ok((began.elapsed().as_secs_f64(), used))
}

fn pid(lab: &Lab, node: u8, program: &str) -> Result<Pid> {
    let pid = bgp::pids(lab, node, program).pop().map(Pid::from_raw);
    pid.with_context(|| format!("{program} does not run on node {node}"))
}

/// Creates ClusterIP Services with two endpoints each.
async fn create(lab: &Lab, numbers: Range<u16>) -> Result<()> {
    let client = &client(&lab.dirs().file("admin.kubeconfig")).await?;
    let objects = numbers.flat_map(|number| {
        let name = format!("internal-{number}");
        let metadata = json!({"name": name, "labels": {MANAGED_BY: SLICE_CONTROLLER, "kubernetes.io/service-name": name}});
let selector = json!({"app": name});
        let [high, low] = number.to_be_bytes();
        let endpoints = [OWNER, OTHER].map(|node| json!({"addresses": [Ipv4Addr::new(10, node, high, low)], "nodeName": plan::node_name(node)}));
        let ports = json!([{"port": 80}]);
        let slice = json!({"metadata": metadata, "addressType": "IPv4", "ports": ports, "endpoints": endpoints});
        [
            ("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", slice),
            ("/api/v1/namespaces/default/services", json!({"metadata": metadata, "spec": {"ports": ports, "selector": selector}})),
        ]
    });
    let post = |(path, object): (&'static str, Value)| async move {
        let request =
            Request::new(path).create(&PostParams::default(), serde_json::to_vec(&object)?)?;
        Ok(client.request_text(request).await.map(drop)?)
    };
    futures::stream::iter(objects)
        .map(Ok)
        .try_for_each_concurrent(16, post)
        .await
}
