//! `make bench-requests`: a client sends 50 requests a second to a Service with the default traffic
//! policy while a node fails. The table shows how long requests fail, and how many: with pod marking,
//! without it, and with MetalLB. Kubernetes has its default timing.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::ValueEnum;
use ferrolb_lab::demo::ingress;
use ferrolb_lab::failed_nodes::{active_controller, set_scope, wait_for_pods};
use ferrolb_lab::lab::{FailureMode, Lab, Options, Timing};
use ferrolb_lab::probe::{Probe, Silence, Target};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{metallb, netns, observe, plan, tools, wait};
use serde_json::json;

use crate::client::apply;
use crate::figures::{Figures, Table};
use crate::pause::pause;
use crate::say;
use crate::testbed::{DEMO, Testbed, deploy_workload};

/// How long the cluster may take to recover.
const TIMEOUT: Duration = Duration::from_secs(240);
/// How long the requests go on after the fault at least, and after the pods have left the Service.
const MARGIN: Duration = Duration::from_secs(3);

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct RequestsArgs {
    /// Trials per row with pod marking; without it and with MetalLB, a fifth as many.
    #[arg(long, default_value_t = 5)]
    trials: u32,
    /// Rows to measure, separated by commas [default: all].
    #[arg(long, value_enum, value_delimiter = ',')]
    rows: Vec<Row>,
    /// Rows to measure with MetalLB too.
    #[arg(long, value_enum, value_delimiter = ',', num_args = 0.., default_value = "link-owner,link-other,power-owner")]
    metallb: Vec<Row>,
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=6))]
    nodes: u8,
}

/// Which node fails, and how. Each node has one pod unless the name says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Row {
    LinkOwner,
    LinkOther,
    LinkController,
    PowerOwner,
    PowerOther,
    PowerController,
    /// The owner loses its link; its pod is behind two more Services.
    LinkThreeServices,
    /// The owner loses its link; requests pass a proxy without retries.
    LinkIngress,
    /// Node 1 loses its link, and has 30 pods.
    #[value(name = "link-30-pods")]
    Link30Pods,
    /// Node 1 loses its link, and has 100 pods.
    #[value(name = "link-100-pods")]
    Link100Pods,
}

impl Row {
    fn name(self) -> String {
        let value = self.to_possible_value();
        value.map(|it| it.get_name().to_owned()).unwrap_or_default()
    }

    const fn how(self) -> FailureMode {
        match self {
            Self::PowerOwner | Self::PowerOther | Self::PowerController => FailureMode::Power,
            _ => FailureMode::Link,
        }
    }

    /// The pods of the Service on node 1.
    const fn pods(self) -> u8 {
        match self {
            Self::Link30Pods => 30,
            Self::Link100Pods => 100,
            _ => 1,
        }
    }
}

/// The load balancer of a measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Balancer {
    Marking,
    NotMarking,
    MetalLb,
}

impl Balancer {
    const fn name(self) -> &'static str {
        match self {
            Self::Marking => "FerroLB",
            Self::NotMarking => "FerroLB, --mark-pods=none",
            Self::MetalLb => "MetalLB",
        }
    }
}

/// The Service of one row.
struct Scene<'a> {
    testbed: &'a Testbed,
    row: Row,
    ip: Ipv4Addr,
    namespace: &'static str,
    host: Option<&'static str>,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &RequestsArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        nodes: args.nodes,
        timing: Timing::Default,
        ..Options::default()
    })?;
    let head = [
        "row",
        "load balancer",
        "trials",
        "failing, s",
        "max",
        "failed requests",
        "max",
    ];
    let mut table = Table::new(2, &head);
    let measured = measure_all(args, &testbed, &mut table);
    table.lines().iter().for_each(|line| say::print(line));
    measured
}

fn measure_all(args: &RequestsArgs, testbed: &Testbed, table: &mut Table) -> Result<()> {
    let (lab, few) = (&testbed.lab, args.trials.div_ceil(5));
    let rows = match args.rows.as_slice() {
        [] => Row::value_variants(),
        chosen => chosen,
    };
    for &row in rows {
        let scene = Scene::prepare(testbed, row)?;
        set_scope(
            lab,
            if scene.host.is_some() {
                "all"
            } else {
                "served"
            },
        )?;
        table.row(scene.measure(Balancer::Marking, args.trials)?);
        set_scope(lab, "none")?;
        table.row(scene.measure(Balancer::NotMarking, few)?);
    }
    if !args.metallb.is_empty() {
        lab.kubectl(["delete", "-f", &file("deploy/ferrolb.yaml")])?;
        let pool = json!({ "addresses": ["10.77.0.240-10.77.0.250", "fd77::f0-fd77::ff"] });
        let copy = lab.dirs().file(metallb::MANIFEST);
        metallb::install(lab, &copy, &[("lan", pool)], &Stderr::new())?;
    }
    for &row in &args.metallb {
        table.row(Scene::prepare(testbed, row)?.measure(Balancer::MetalLb, few)?);
    }
    Ok(())
}

impl<'a> Scene<'a> {
    fn prepare(testbed: &'a Testbed, row: Row) -> Result<Self> {
        let lab = &testbed.lab;
        if row == Row::LinkThreeServices {
            deploy_workload(lab)?;
        } else {
            lab.kubectl([
                "-n",
                DEMO,
                "delete",
                "service/echo",
                "service/echo6",
                "--ignore-not-found",
            ])?;
        }
        add_pods(lab, row.pods() - 1)?;
        let (ip, namespace, host) = if row == Row::LinkIngress {
            let ip = ingress::deploy(lab, &Stderr::new())?;
            (ip, ingress::NAMESPACE, Some(ingress::SITES[0]))
        } else {
            lab.kubectl(["apply", "-f", &file("config/samples/service-cluster.yaml")])?;
            (observe::wait_for_ip(lab, DEMO, "echo-cluster")?, DEMO, None)
        };
        Ok(Self {
            testbed,
            row,
            ip,
            namespace,
            host,
        })
    }

    /// One line of the table.
    fn measure(&self, balancer: Balancer, trials: u32) -> Result<Vec<String>> {
        let (mut seconds, mut failed) = (Vec::new(), Vec::new());
        for _ in 0..trials {
            let requests = self.trial(balancer)?;
            seconds.push(requests.failing.as_secs_f64());
            failed.push(f64::from(u32::try_from(requests.lost)?));
        }
        let figures = Figures::of(&seconds).zip(Figures::of(&failed));
        let (seconds, failed) = figures.context("no trial; set --trials to 1 or more")?;
        let mut line = vec![
            self.row.name(),
            balancer.name().to_owned(),
            trials.to_string(),
        ];
        line.extend([seconds.median, seconds.max].map(|it| format!("{it:.2}")));
        line.extend([failed.median, failed.max].map(|it| it.to_string()));
        say::note(&line.join("  "));
        Ok(line)
    }

    fn trial(&self, balancer: Balancer) -> Result<Silence> {
        let lab = &self.testbed.lab;
        self.settle(balancer)?;
        let node = self.victim(balancer)?;
        let probe = self.probe()?;
        lab.fail(node, self.row.how())?;
        pause(MARGIN)?;
        wait_for_pods(lab, self.namespace, node, false)?;
        pause(MARGIN)?;
        let requests = probe.finish()?;
        lab.heal(node)?;
        wait_for_pods(lab, self.namespace, node, true)?;
        Ok(requests)
    }

    fn victim(&self, balancer: Balancer) -> Result<u8> {
        let lab = &self.testbed.lab;
        let owner = observe::wait_for_one_owner(lab, self.ip, TIMEOUT)?;
        let controller = match balancer {
            Balancer::MetalLb => None,
            Balancer::Marking | Balancer::NotMarking => Some(active_controller(lab)?),
        };
        match self.row {
            Row::LinkOwner | Row::PowerOwner | Row::LinkThreeServices | Row::LinkIngress => {
                Ok(owner)
            }
            Row::LinkOther | Row::PowerOther => {
                let others = (1..=lab.nodes()).filter(|node| *node != owner);
                let other = others.min_by_key(|node| Some(*node) == controller);
                other.context("the lab has only one node")
            }
            Row::LinkController | Row::PowerController => {
                controller.context("MetalLB has no standby controller; choose another row")
            }
            Row::Link30Pods | Row::Link100Pods => Ok(1),
        }
    }

    /// Waits until all nodes serve, and a second passes without a failed request.
    fn settle(&self, balancer: Balancer) -> Result<()> {
        let lab = &self.testbed.lab;
        if balancer != Balancer::MetalLb {
            self.testbed.wait_until_ready()?;
            self.testbed.wait_until_agreed()?;
        }
        for node in 1..=lab.nodes() {
            // A client that reuses the port of a failed request would follow that request's entry.
            let delete = ["conntrack", "--delete", "--orig-dst", &self.ip.to_string()];
            // Its exit status is 1 if there was no entry.
            netns::exec(&lab.node_namespace(node), delete).output()?;
        }
        let is_clean = || -> Result<bool> {
            let probe = self.probe()?;
            for node in (1..=lab.nodes()).map(plan::node_name) {
                probe.expect(&format!("an answer from {node}"), TIMEOUT, |by| {
                    by.node == node
                })?;
            }
            pause(Duration::from_secs(1))?;
            Ok(probe.finish()?.lost == 0)
        };
        wait::until("a second without a failed request", TIMEOUT, || {
            let is_clean = is_clean().map_err(|error| format!("{error:#}"))?;
            is_clean
                .then_some(())
                .ok_or_else(|| "some failed".to_owned())
        })?;
        Ok(())
    }

    fn probe(&self) -> Result<Probe> {
        let target = Target {
            host: self.host,
            ..Target::http((self.ip, 80))
        };
        let probe = Probe::start(&self.testbed.lab.client_namespace(), target)?;
        probe.expect("an answer", TIMEOUT, |_| true)?;
        Ok(probe)
    }
}

/// Runs `count` more pods of the sample workload on node 1, and waits until there are no others.
fn add_pods(lab: &Lab, count: u8) -> Result<()> {
    let sample = lab.kubectl(["-n", DEMO, "get", "daemonset/echo", "-ojson"])?;
    let sample: serde_json::Value = serde_json::from_str(&sample)?;
    let mut template = sample["spec"]["template"].clone();
    template["metadata"]["labels"]["bench"] = json!("more");
    template["spec"]["nodeName"] = json!(plan::node_name(1));
    // A hundred probes a second, or the CPU requests of as many pods, are too much for a small machine.
    template["spec"]["containers"][0]["readinessProbe"] = json!(null);
    template["spec"]["containers"][0]["resources"] = json!({});
    let selector = json!({"matchLabels": {"bench": "more"}});
    let more = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "more", "namespace": DEMO},
        "spec": {"replicas": count, "selector": selector, "template": template},
    });
    apply(lab, &more)?;
    wait::until("the pods on node 1", TIMEOUT * 2, || {
        let pods = ferrolb_lab::failed_nodes::readiness(lab, DEMO, 1);
        let pods = pods.map_err(|error| error.sentence())?;
        if pods == vec!["True"; usize::from(count) + 1] {
            return Ok(());
        }
        std::thread::sleep(MARGIN);
        Err(format!("{} exist, perhaps not ready", pods.len()))
    })?;
    Ok(())
}

fn file(path: &str) -> String {
    tools::checkout().join(path).display().to_string()
}
