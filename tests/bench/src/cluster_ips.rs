//! `make bench-cluster-ips`: a node fails in a cluster with many ClusterIP Services. The table shows
//! for how long an external address fails, and the stalls and the memory of its owner's speaker pod.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrolb_lab::failed_nodes::wait_for_pods;
use ferrolb_lab::lab::{FailureMode, Lab, Options, Timing};
use ferrolb_lab::probe::Target;
use ferrolb_lab::{bgp, forwarding, observe, plan, wait};
use futures::{StreamExt, TryStreamExt};
use kube::api::PostParams;
use kube::core::Request;
use serde_json::{Value, json};

use crate::client::{apply, client};
use crate::figures::Table;
use crate::figures::cell;
use crate::pause::pause;
use crate::proc::{Processors, container_peak};
use crate::requests::clients::{announce_from, finish, settle, start_probes};
use crate::requests::workloads::service;
use crate::say;
use crate::testbed::{DEMO, Testbed};

pub(crate) const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
pub(crate) const SLICE_CONTROLLER: &str = "endpointslice-controller.k8s.io";
pub(crate) const OWNER: u8 = 1;
const FAILING: u8 = 3;
/// The Services with an endpoint on the failing node: two for each pod of a full node.
const AFFECTED: u16 = 220;
const TIMEOUT: Duration = Duration::from_secs(600);

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct ClusterIpsArgs {
    /// Numbers of ClusterIP Services, ascending and separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "0,500,5000")]
    services: Vec<u16>,
    /// Trials per row.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    trials: u8,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &ClusterIpsArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        timing: Timing::Default,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    apply(lab, &service(DEMO, "web", "echo"))?;
    let ip = observe::wait_for_ip(lab, DEMO, "web")?;
    let mut table = Table::new(
        1,
        &[
            "Services",
            "external address fails, ms",
            "stalls",
            "speaker, MiB",
            "forwarder, MiB",
        ],
    );
    let mut created = 0;
    for &count in &args.services {
        say::note(&format!("{count} Services"));
        tokio::runtime::Runtime::new()?.block_on(create(lab, created..count, false))?;
        created = count;
        let trials = (0..args.trials)
            .map(|_| trial(&testbed, ip))
            .collect::<Result<Vec<_>>>()?;
        let mut row = vec![count.to_string()];
        row.extend([0, 1].map(|column| cell(trials.iter().map(|figures| Some(figures[column])))));
        for program in ["ferrolb-speaker", "ferrolb-forwarder"] {
            let pid = bgp::pids(lab, OWNER, program)
                .pop()
                .context("a container has ended")?;
            row.push(format!("{:.0}", container_peak(pid)?));
        }
        table.row(row);
    }
    table.lines().iter().for_each(|line| say::print(line));
    Ok(())
}

/// The milliseconds for which requests to `ip` fail, and how often the owner's speaker stalls.
fn trial(testbed: &Testbed, ip: Ipv4Addr) -> Result<[f64; 2]> {
    let lab = &testbed.lab;
    let stalls = || {
        testbed
            .metrics(OWNER)
            .map(|metrics| metrics.sum("ferrolb_speaker_stalls_total", ""))
    };
    let targets = [Target {
        every: Duration::from_millis(5),
        ..Target::http((ip, 80))
    }];
    wait::until("kube-proxy to finish its work", TIMEOUT, || match load() {
        Ok(share) if share < 0.5 => Ok(()),
        other => Err(format!("the load is {other:?}")),
    })?;
    announce_from(lab, OWNER, &[ip])?;
    settle(lab, &targets)?;
    forwarding::expect_ready_for_pauses(lab)?;
    let earlier_stalls = stalls()?;
    let probes = start_probes(lab, &targets)?;
    lab.fail(FAILING, FailureMode::Link)?;
    pause(Duration::from_secs(2))?;
    let failing = finish(probes)?[0].failing;
    lab.heal(FAILING)?;
    wait_for_pods(lab, DEMO, FAILING, true)?;
    Ok([failing.as_millis() as f64, stalls()? - earlier_stalls])
}

fn load() -> Result<f64> {
    let before = Processors::now()?;
    pause(Duration::from_secs(2))?;
    Ok(Processors::now()?.used_since(before))
}

/// Each Service has two endpoints, without pods. `managed` ones have a selector, and Kubernetes' label on their slice.
pub(crate) async fn create(lab: &Lab, numbers: Range<u16>, managed: bool) -> Result<()> {
    let client = &client(&lab.dirs().file("admin.kubeconfig")).await?;
    let objects = numbers.flat_map(|number| {
        let name = format!("internal-{number}");
        let mut metadata = json!({"name": name, "labels": {"kubernetes.io/service-name": name}});
        if managed {
            metadata["labels"][MANAGED_BY] = json!(SLICE_CONTROLLER);
        }
        let selector = managed.then(|| json!({"app": name}));
        let [high, low] = number.to_be_bytes();
        let second = if number < AFFECTED { FAILING } else { OWNER + 1 };
        let endpoints = [OWNER, second].map(|node| json!({"addresses": [Ipv4Addr::new(10, node, high, low)], "nodeName": plan::node_name(node)}));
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
