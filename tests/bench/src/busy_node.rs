//! `make bench-busy-node`: does a speaker keep up on a node full of busy pods, with
//! different CPU requests?

use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::{plan, wait};
use serde_json::{Value, json};

use crate::client::apply;
use crate::count::Count;
use crate::figures::Table;
use crate::manifests;
use crate::pause::pause;
use crate::say;
use crate::testbed::{SYSTEM, Testbed};
use crate::workload::Workload;

/// The node with the busy pods.
const NODE: u8 = 1;
/// The sample workload, which can also be busy.
const IMAGE: &str = concat!("ferrolb.local/ferrolb-echo:", env!("CARGO_PKG_VERSION"));
const SERVICES: usize = 30;
/// How long a speaker may take to start again on the busy node.
const RESTART: Duration = Duration::from_secs(120);
/// The metric that tells one process of a speaker from the next.
const STARTED: &str = "process_start_time_seconds";

/// How to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct BusyNodeArgs {
    /// CPU requests of the speakers in thousandths of a processor, separated by commas.
    /// Name the smallest last: replacing a speaker that gets no processor can take minutes.
    #[arg(long, value_delimiter = ',', default_values_t = [200, 100, 50, 20, 0])]
    requests: Vec<u16>,
    /// Number of busy pods; each requests half a processor and keeps one busy.
    #[arg(long, default_value_t = 4)]
    pods: u8,
    /// Seconds for each request.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
}

/// Measures each request and prints the table.
pub(crate) fn run(args: &BusyNodeArgs) -> Result<()> {
    let testbed = Testbed::up(3)?;
    apply(&testbed.lab, &manifests::configuration())?;
    let workload = Workload::of(&testbed.lab)?;
    workload.create(SERVICES)?;
    apply(&testbed.lab, &busy_pods(args.pods))?;
    let head = ["CPU request", "stalls", "mute, s", "false failovers"];
    let mut table = Table::new(0, &head);
    for request in &args.requests {
        let quantity = format!("--requests=cpu={request}m");
        let speakers = "daemonset/ferrolb-speaker";
        let set = ["-n", SYSTEM, "set", "resources", speakers, &quantity];
        testbed.lab.kubectl(set)?;
        testbed.wait_until_ready()?;
        testbed.wait_until_agreed()?;
        let mut cells = vec![format!("{request}m")];
        cells.extend(measure(&testbed, Duration::from_secs(args.seconds))?);
        say::note(&cells.join("  "));
        table.row(cells);
    }
    for line in table.lines() {
        say::print(&line);
    }
    Ok(())
}

/// The stalls of the speaker on the busy node, its seconds without answers, and the IPs that
/// others took over, in this time.
fn measure(testbed: &Testbed, time: Duration) -> Result<[String; 3]> {
    let own = || {
        wait::until("the metrics of the busy node's speaker", RESTART, || {
            testbed.metrics(NODE).map_err(|error| format!("{error:#}"))
        })
    };
    let others = || {
        let nodes = (1..=testbed.nodes()).filter(|node| *node != NODE);
        let all: Result<Vec<_>> = nodes.map(|node| testbed.metrics(node)).collect();
        Ok::<_, anyhow::Error>(Count::of(&all?))
    };
    let (before, others_before) = (own()?, others()?);
    pause(time)?;
    let after = own()?;
    let failovers = (others()? - others_before).failovers.to_string();
    // The kubelet restarts a speaker that is too slow for its probes, and its counters are lost.
    if after.sum(STARTED, "") > before.sum(STARTED, "") {
        return Ok(["restarted".to_owned(), "–".to_owned(), failovers]);
    }
    let own = Count::of(&[after]) - Count::of(&[before]);
    let mute = format!("{:.1}", own.mute);
    Ok([own.stalls.to_string(), mute, failovers])
}

/// Pods that compute, on one node.
fn busy_pods(count: u8) -> Value {
    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "busy", "namespace": "default"},
        "spec": {
            "replicas": count,
            "selector": {"matchLabels": {"app": "busy"}},
            "template": {
                "metadata": {"labels": {"app": "busy"}},
                "spec": {
                    "nodeName": plan::node_name(NODE),
                    "containers": [{
                        "name": "busy",
                        "image": IMAGE,
                        "env": [{"name": "ECHO_BUSY_THREADS", "value": "1"}],
                        "resources": {"requests": {"cpu": "500m"}},
                    }],
                },
            },
        },
    })
}
