//! `make bench-ingress`: a client sends 50 requests a second to a site behind Traefik, while the announcing
//! node dies or pauses. The same fault hits a second site behind MetalLB. Kubernetes has k3s's timing.

mod session;
mod site;

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::connections::{Connections, Traffic};
use ferrolb_lab::demo::ingress::SITES;
use ferrolb_lab::failed_nodes::marks;
use ferrolb_lab::forwarding;
use ferrolb_lab::lab::{ControlPlane, FailureMode, Lab, Options, Timing};
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::pod::Pod;
use ferrolb_lab::probe::{Silence, Target};
use ferrolb_lab::servers::wait_for_api_servers;

use self::session::Session;
use self::site::NAMESPACES;
use crate::figures::Table;
use crate::pause::pause;
use crate::pauses::cell;
use crate::requests::clients::{announce_from, finish, settle, start_probes};
use crate::say;
use crate::testbed::Testbed;

const BALANCERS: [&str; 2] = ["FerroLB", "MetalLB"];
const HEAD: [&str; 8] = [
    "row",
    "load balancer",
    "trials",
    "failed requests",
    "failing, s",
    "broken",
    "at a wrong pod",
    "marks",
];
/// Requests go on for this long after a pause.
const AFTERWARDS: Duration = Duration::from_secs(8);
/// The connections from a proxy's pod to an application's pod on the paused node.
const CONNECTIONS: usize = 15;

/// The nodes that fail, each with the two sites' addresses for its trials.
type Servers = Vec<(u8, [Ipv4Addr; 2])>;

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct IngressArgs {
    /// Trials per row [default: 6 for `server`, else 3].
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    trials: Option<u8>,
    /// Rows to measure, separated by commas [default: all].
    #[arg(long, value_enum, value_delimiter = ',')]
    rows: Vec<Row>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Row {
    /// Each of three servers in turn loses its link for 75 s.
    Server,
    /// Each of three servers in turn is frozen, without frames, for 2 s.
    #[value(name = "pause-2")]
    Pause2,
    #[value(name = "pause-10")]
    Pause10,
    /// Of two nodes, the only server loses its link for 20 s.
    OnlyServer,
}

impl Row {
    fn options(self) -> Options {
        let (nodes, control_plane) = match self {
            Self::OnlyServer => (2, ControlPlane::OneNode),
            _ => (3, ControlPlane::ThreeNodes),
        };
        Options {
            nodes,
            control_plane,
            timing: Timing::K3s,
            ..Options::default()
        }
    }
}

/// What one site's clients saw in a trial. Only a pause has the optional counts.
struct Outcome {
    requests: Silence,
    broken: Option<usize>,
    at_wrong_pod: Option<usize>,
    marks: Option<usize>,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &IngressArgs) -> Result<()> {
    let mut table = Table::new(2, &HEAD);
    let rows = match args.rows.as_slice() {
        [] => Row::value_variants(),
        chosen => chosen,
    };
    let mut labs = rows.chunk_by(|row, next| row.options() == next.options());
    let measured = labs.try_for_each(|rows| {
        let testbed = Testbed::up_with(&rows[0].options())?;
        site::deploy(&testbed.lab)?;
        // Before any fault, because MetalLB's choice of a node depends on which of its speakers are present.
        let servers = (1..=rows[0].options().control_plane.servers())
            .map(|node| Ok((node, site::addresses(&testbed.lab, node)?)))
            .collect::<Result<Servers>>()?;
        rows.iter()
            .try_for_each(|row| measure(&testbed, &servers, *row, args.trials, &mut table))
    });
    table.lines().iter().for_each(|line| say::print(line));
    say::print("Each cell has the median, and in brackets the worst trial.");
    measured
}

fn measure(
    testbed: &Testbed,
    servers: &Servers,
    row: Row,
    trials: Option<u8>,
    table: &mut Table,
) -> Result<()> {
    let name = row
        .to_possible_value()
        .unwrap_or_default()
        .get_name()
        .to_owned();
    let trials = trials.unwrap_or(if row == Row::Server { 6 } else { 3 });
    let mut results = BALANCERS.map(|balancer| (balancer, Vec::new()));
    for &(node, ips) in servers.iter().cycle().take(trials.into()) {
        for ((balancer, outcomes), outcome) in
            results.iter_mut().zip(trial(testbed, row, node, ips)?)
        {
            let Silence { lost, failing, .. } = outcome.requests;
            say::note(&format!(
                "{name}, node {node}, {balancer}: {lost} failed, {failing:.2?}"
            ));
            outcomes.push(outcome);
        }
    }
    for (balancer, outcomes) in results {
        let count = |of: fn(&Outcome) -> Option<usize>| {
            cell(outcomes.iter().map(|outcome| Some(of(outcome)? as f64)))
        };
        table.row(vec![
            name.clone(),
            balancer.to_owned(),
            trials.to_string(),
            count(|outcome| Some(outcome.requests.lost)),
            cell(
                outcomes
                    .iter()
                    .map(|outcome| Some(outcome.requests.failing.as_secs_f64())),
            ),
            count(|outcome| outcome.broken),
            count(|outcome| outcome.at_wrong_pod),
            count(|outcome| outcome.marks),
        ]);
    }
    Ok(())
}

fn trial(testbed: &Testbed, row: Row, node: u8, ips: [Ipv4Addr; 2]) -> Result<Vec<Outcome>> {
    let lab = &testbed.lab;
    wait_for_api_servers(lab)?;
    testbed.wait_until_ready()?;
    site::wait_until_ready(lab)?;
    announce_from(lab, node, &ips)?;
    settle(lab, &ips.map(shop))?;
    forwarding::expect_ready_for_pauses(lab)?;
    match row {
        Row::Server => dies(lab, node, ips, Duration::from_secs(75)),
        Row::OnlyServer => dies(lab, node, ips, Duration::from_secs(20)),
        Row::Pause2 => pauses(lab, node, ips, Duration::from_secs(2)),
        Row::Pause10 => pauses(lab, node, ips, Duration::from_secs(10)),
    }
}

fn shop(ip: Ipv4Addr) -> Target {
    Target {
        host: Some(SITES[0]),
        ..Target::http((ip, 80))
    }
}

fn dies(lab: &Lab, node: u8, ips: [Ipv4Addr; 2], time: Duration) -> Result<Vec<Outcome>> {
    let probes = start_probes(lab, &ips.map(shop))?;
    lab.fail(node, FailureMode::Link)?;
    pause(time)?;
    let outcomes = finish(probes)?.into_iter().map(|requests| Outcome {
        requests,
        broken: None,
        at_wrong_pod: None,
        marks: None,
    });
    lab.heal(node)?;
    Ok(outcomes.collect())
}

fn pauses(lab: &Lab, node: u8, ips: [Ipv4Addr; 2], time: Duration) -> Result<Vec<Outcome>> {
    let earlier_marks = marks(lab)?;
    let mut clients = Vec::new();
    for (namespace, ip) in NAMESPACES.into_iter().zip(ips) {
        let proxy = Pod::find(
            lab,
            namespace,
            "app.kubernetes.io/name=traefik",
            node % lab.nodes() + 1,
        )?;
        let wiki = Pod::find(lab, namespace, "site=wiki", node)?;
        let traffic = Traffic::Requests(Duration::from_millis(250));
        let connections = Connections::open_with(
            &proxy.network,
            (wiki.ips[0], 8080).into(),
            CONNECTIONS,
            traffic,
        )?;
        clients.push((connections, Session::start(lab, ip, node)?));
    }
    let probes = start_probes(lab, &ips.map(shop))?;
    Pause::Machine.of(lab, node, time)?;
    let returned = Instant::now();
    pause(AFTERWARDS)?;
    let mut outcomes = Vec::new();
    for (requests, (connections, session)) in finish(probes)?.into_iter().zip(clients) {
        let strays = session.finish(returned)?;
        if let Some(last) = strays.iter().max() {
            say::note(&format!(
                "the last request at a wrong pod began {last:.2?} after the return"
            ));
        }
        outcomes.push(Outcome {
            requests,
            broken: Some(connections.finish().broken),
            at_wrong_pod: Some(strays.len()),
            marks: None,
        });
    }
    outcomes[0].marks = Some(marks(lab)?.difference(&earlier_marks).count());
    Ok(outcomes)
}
