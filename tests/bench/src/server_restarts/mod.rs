//! `make bench-server-restarts`: an upgrade of three k3s servers. Each server in turn is drained and
//! restarted, while clients request the same pods through FerroLB and through MetalLB.

mod starting;

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrolb_lab::lab::{ControlPlane, Lab, Options, Timing};
use ferrolb_lab::probe::Target;
use ferrolb_lab::{observe, plan, servers, wait};
use serde_json::{Value, json};

use crate::client::apply;
use crate::figures::Table;
use crate::pause::pause;
use crate::requests::clients::{finish, start_probes};
use crate::requests::workloads::{METALLB_CLASS, install_metallb, service};
use crate::say;
use crate::testbed::{DEMO, Testbed};
use crate::wire::observed::moves;

/// How long a starting server answers 503.
const STARTING: Duration = Duration::from_secs(15);
/// Requests go on for this long after a server's return.
const AFTERWARDS: Duration = Duration::from_secs(5);
/// The interval of the ARP requests that show the moves. Six speakers read each request.
const ARP_INTERVAL: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_secs(180);
/// The Deployment with one pod, and the label of the node that its next pod prefers.
const SINGLE: &str = "single";
const NEXT: &str = "example.com/next";
/// The load balancer and the traffic policy of each Service.
const SERVICES: [(&str, &str); 4] = [
    ("FerroLB", "Local"),
    ("MetalLB", "Local"),
    ("FerroLB", "Cluster"),
    ("MetalLB", "Cluster"),
];

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct ServerRestartsArgs {
    /// How often each server is restarted.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// For how long the evicted pod goes on serving.
    #[arg(long, default_value_t = 1)]
    pod_drain_seconds: u8,
}

/// Restarts the servers and prints the table.
pub(crate) fn run(args: &ServerRestartsArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        timing: Timing::K3s,
        control_plane: ControlPlane::ThreeNodes,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    install_metallb(lab)?;
    prefer(lab, 1)?;
    deploy_single_pod(lab, args.pod_drain_seconds)?;
    let ips = SERVICES.iter().map(|service| expose(lab, *service));
    let ips = ips.collect::<Result<Vec<_>>>()?;
    servers::wait_for_api_servers(lab)?;
    let head = [
        "server",
        "load balancer",
        "policy",
        "requests",
        "failed",
        "moved after, s",
    ];
    let mut table = Table::new(3, &head);
    let mut nodes = (0..args.rounds).flat_map(|_| 1..=lab.nodes());
    let measured = nodes.try_for_each(|node| {
        let results = measure(&testbed, node, &ips)?;
        for ((balancer, policy), figures) in SERVICES.into_iter().zip(results) {
            let words = [plan::node_name(node), balancer.into(), policy.into()];
            table.row([words, figures].concat());
        }
        Ok(())
    });
    table.lines().iter().for_each(|line| say::print(line));
    measured
}

/// For each address: the requests, the failed requests and the times of the moves during one server's upgrade.
fn measure(testbed: &Testbed, node: u8, ips: &[Ipv4Addr]) -> Result<Vec<[String; 3]>> {
    let lab = &testbed.lab;
    prefer(lab, node % lab.nodes() + 1)?;
    let watchers = ips.iter().map(|ip| testbed.watch_every(*ip, ARP_INTERVAL));
    let watchers = watchers.collect::<Result<Vec<_>>>()?;
    let start = Instant::now();
    let targets = Vec::from_iter(ips.iter().map(|ip| Target::http((*ip, 80))));
    let probes = start_probes(lab, &targets)?;
    upgrade(lab, node)?;
    pause(AFTERWARDS)?;
    let results = finish(probes)?.into_iter().zip(watchers);
    let results = results.map(|(requests, watcher)| {
        let moves = moves(&watcher.since(start)).into_iter();
        let moves = Vec::from_iter(moves.map(|at| format!("{:.2}", (at - start).as_secs_f64())));
        [
            requests.sent.to_string(),
            requests.lost.to_string(),
            moves.join(", "),
        ]
    });
    Ok(results.collect())
}

/// Like k3s's upgrade controller, this does not wait for the evicted pod's successor.
fn upgrade(lab: &Lab, node: u8) -> Result<()> {
    let name = plan::node_name(node);
    kubectl(
        lab,
        &format!("drain {name} --ignore-daemonsets --delete-emptydir-data"),
    )?;
    let refuse = || starting::refuse_requests(lab, node, STARTING);
    let refused = servers::while_stopped(lab, node, refuse)??;
    // Only the new kubelet renews the Lease.
    let renewal = format!("-n kube-node-lease get lease/{name} -ojsonpath={{.spec.renewTime}}");
    let before = kubectl(lab, &renewal)?;
    wait::until("the kubelet to return", TIMEOUT, || {
        let now = kubectl(lab, &renewal).map_err(|error| error.to_string())?;
        (now != before).then_some(()).ok_or(now)
    })?;
    servers::wait_for_api_servers(lab)?;
    kubectl(lab, &format!("uncordon {name}"))?;
    let get = format!("-n {DEMO} get pods -l app.kubernetes.io/name={SINGLE}");
    let now_on = kubectl(lab, &format!("{get} -ojsonpath={{..nodeName}}"))?;
    say::note(&format!(
        "{name} answered 503 to {refused} requests; the pod is now on {now_on}"
    ));
    Ok(())
}

/// Repeats the command until it succeeds, because the control plane may be electing a leader.
fn kubectl(lab: &Lab, line: &str) -> Result<String> {
    let run = || {
        lab.kubectl(line.split(' '))
            .map_err(|error| error.sentence())
    };
    Ok(wait::until(line, TIMEOUT, run)?)
}

/// Sends the next pod to the server that is drained next, so that every drain moves the pod.
fn prefer(lab: &Lab, node: u8) -> Result<()> {
    kubectl(lab, &format!("label nodes --all {NEXT}-"))?;
    kubectl(
        lab,
        &format!("label node {} {NEXT}=", plan::node_name(node)),
    )
    .map(drop)
}

fn deploy_single_pod(lab: &Lab, drain_seconds: u8) -> Result<()> {
    let get = format!("-n {DEMO} get daemonset/echo -ojsonpath={{.spec.template.spec}}");
    let mut spec: Value = serde_json::from_str(&kubectl(lab, &get)?)?;
    let variables = spec["containers"][0]["env"]
        .as_array_mut()
        .into_iter()
        .flatten();
    for variable in variables.filter(|variable| variable["name"] == "ECHO_DRAIN_SECONDS") {
        variable["value"] = json!(drain_seconds.to_string());
    }
    spec["terminationGracePeriodSeconds"] = json!(u32::from(drain_seconds) + 5);
    let is_next = json!({"matchExpressions": [{"key": NEXT, "operator": "Exists"}]});
    spec["affinity"] = json!({"nodeAffinity": {
        "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": is_next}],
    }});
    let labels = json!({"app.kubernetes.io/name": SINGLE});
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": SINGLE, "namespace": DEMO},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}},
    });
    apply(lab, &deployment)
}

/// A `Local` Service leads to the single pod, and a default Service to one pod on each node.
fn expose(lab: &Lab, (balancer, policy): (&str, &str)) -> Result<Ipv4Addr> {
    let name = format!("{balancer}-{policy}").to_lowercase();
    let mut service = service(DEMO, &name, if policy == "Local" { SINGLE } else { "echo" });
    service["spec"]["externalTrafficPolicy"] = json!(policy);
    service["spec"]["loadBalancerClass"] = json!((balancer == "MetalLB").then_some(METALLB_CLASS));
    apply(lab, &service)?;
    let ip = observe::wait_for_ip(lab, DEMO, &name)?;
    observe::wait_for_answer(lab, ip)?;
    Ok(ip)
}
