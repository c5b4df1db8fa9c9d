//! `make bench NAME=busy`: what a false alarm costs. FerroLB and MetalLB each announce a Service with replicas from the
//! same node, and suffer each fault together.

mod faults;
pub(crate) mod starving;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_core::names::MARK_PODS;
use ferrolb_lab::failed_nodes::wait_for_pods;
use ferrolb_lab::lab::{Lab, Options, PodNetwork, Timing};
use ferrolb_lab::probe::Target;
use ferrolb_lab::sessions::Sessions;
use ferrolb_lab::{forwarding, observe};
use serde_json::json;

use self::faults::{Fault, NODE};
use crate::client::apply;
use crate::figures::{Table, cell};
use crate::pause::pause;
use crate::requests::clients::{announce_from, settle};
use crate::requests::workloads::{
    BASELINES, METALLB_CLASS, announced_by_metallb, configure, install_baseline, service,
};
use crate::say;
use crate::testbed::{DEMO, Testbed};
use crate::wire::observed::Answer;

/// Each round has one setup of each load balancer.
const ROUNDS: [[&str; 2]; 2] = [
    ["FerroLB", "MetalLB"],
    ["FerroLB without forwarding", "MetalLB, tuned"],
];
const HEAD: [&str; 6] = [
    "fault",
    "load balancer",
    "moves",
    "broken TCP connections",
    "changed UDP sessions",
    "ARP silence, s",
];
/// Linux takes a UDP flow for a session once it has been in use for two seconds.
const BEFORE: Duration = Duration::from_millis(2_500);
/// MetalLB moves an address back within this time.
const AFTERWARDS: Duration = Duration::from_secs(3);
const ARP_INTERVAL: Duration = Duration::from_millis(10);

/// The figures of one load balancer in one trial.
type Cells = [f64; 4];

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct BusyArgs {
    /// Trials per fault.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    trials: u8,
    /// Faults to measure, separated by commas.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Fault::value_variants().to_vec())]
    rows: Vec<Fault>,
}

/// Measures the faults and prints the table.
pub(crate) fn run(args: &BusyArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        timing: Timing::Default,
        pod_network: PodNetwork::Flannel,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    configure(lab, None)?;
    install_baseline(lab)?;
    if args.rows.contains(&Fault::SlowDisk) {
        starving::charge_code_to_pods(&testbed)?;
    }
    let theirs = announced_by_metallb(lab, NODE, |number| {
        expose(lab, BASELINES, &format!("busy-{number}"))
    })?;
    let ips = [expose(lab, DEMO, "busy")?, theirs];
    let mut results: BTreeMap<(Fault, usize, usize), Vec<Cells>> = BTreeMap::new();
    let measured = (0..ROUNDS.len()).try_for_each(|round| {
        if round == 0 {
            forwarding::expect_ready_for_pauses(lab)?;
        } else {
            forwarding::turn_off(lab)?;
            tune_metallb(lab)?;
        }
        for fault in (0..args.trials).flat_map(|_| &args.rows) {
            let cells = trial(&testbed, ips, *fault)?;
            say::note(&format!("{fault:?}, {:?}: {cells:.2?}", ROUNDS[round]));
            for (balancer, cells) in cells.into_iter().enumerate() {
                results
                    .entry((*fault, balancer, round))
                    .or_default()
                    .push(cells);
            }
        }
        Ok(())
    });
    let mut table = Table::new(2, &HEAD);
    for ((fault, balancer, round), trials) in results {
        let names = [fault.name(), ROUNDS[round][balancer].to_owned()];
        let column = |index: usize| cell(trials.iter().map(|trial| Some(trial[index])));
        table.row(
            names
                .into_iter()
                .chain((0..HEAD.len() - 2).map(column))
                .collect(),
        );
    }
    table.lines().iter().for_each(|line| say::print(line));
    say::print("Each cell has the median, and in brackets the worst trial.");
    measured
}

/// The Services in the namespace of the baselines are MetalLB's, and FerroLB leaves their pods alone.
fn expose(lab: &Lab, namespace: &str, name: &str) -> Result<Ipv4Addr> {
    let mut service = service(namespace, name, "echo");
    service["spec"]["ports"] =
        json!([{"name": "http", "port": 8080}, {"name": "udp", "port": 8082, "protocol": "UDP"}]);
    if namespace == BASELINES {
        service["metadata"]["annotations"] = json!({MARK_PODS: "false"});
        service["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
    }
    apply(lab, &service)?;
    Ok(observe::wait_for_ip(lab, namespace, name)?)
}

/// Shortens memberlist's probe interval from one second to 100 ms.
fn tune_metallb(lab: &Lab) -> Result<()> {
    let metadata = json!({"name": "metallb-memberlist-config", "namespace": "metallb-system"});
    let data = json!({"config.json": include_str!("memberlist.json")});
    apply(
        lab,
        &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}),
    )?;
    for step in ["restart", "status"] {
        lab.kubectl(["-n", "metallb-system", "rollout", step, "daemonset/speaker"])?;
    }
    Ok(())
}

fn trial(testbed: &Testbed, ips: [Ipv4Addr; 2], fault: Fault) -> Result<[Cells; 2]> {
    let lab = &testbed.lab;
    testbed.wait_until_ready()?;
    testbed.wait_until_agreed()?;
    announce_from(lab, NODE, &ips)?;
    settle(lab, &ips.map(|ip| Target::http((ip, 8080))))?;
    let open = |ip| -> Result<_> {
        Ok((
            Sessions::open(&lab.client_namespace(), ip)?,
            testbed.watch_every(ip, ARP_INTERVAL)?,
        ))
    };
    let clients = [open(ips[0])?, open(ips[1])?];
    pause(BEFORE)?;
    let start = Instant::now();
    fault.apply(lab)?;
    pause(AFTERWARDS)?;
    let cells = clients.map(|(sessions, watcher)| {
        let answers = watcher.since(start - ARP_INTERVAL * 10);
        let [tcp, udp] = sessions.finish();
        let gaps = answers
            .array_windows()
            .map(|[before, after]| after.at - before.at);
        [
            moves(&answers) as f64,
            tcp as f64,
            udp as f64,
            gaps.max().unwrap_or_default().as_secs_f64(),
        ]
    });
    lab.heal(NODE)?;
    for namespace in [DEMO, BASELINES] {
        wait_for_pods(lab, namespace, NODE, true)?;
    }
    Ok(cells)
}

/// How often the address has changed its node. Two nodes can answer together for a moment, so the first node to answer in
/// each quarter of a second counts.
fn moves(answers: &[Answer]) -> usize {
    let mut samples = Vec::from_iter(answers);
    samples.dedup_by(|later, earlier| later.at < earlier.at + Duration::from_millis(250));
    samples
        .array_windows()
        .filter(|[before, after]| before.mac != after.mac)
        .count()
}
