//! The rows for replicas: the announcing node is away for a moment. FerroLB and MetalLB each have a Service of
//! both traffic policies on that node, with open connections and with new requests.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::connections::{Connections, Outcome, Traffic};
use ferrolb_lab::failed_nodes::{marks, wait_for_pods};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::probe::Target;
use ferrolb_lab::{forwarding, observe, tools};

use super::BALANCERS;
use crate::figures::{Table, cell};
use crate::pause::pause;
use crate::requests::clients::{announce_from, finish, settle, start_probes};
use crate::requests::workloads::{configure, install_baseline, of_metallb};
use crate::say;
use crate::testbed::{DEMO, Testbed};

/// The node that is away.
const NODE: u8 = 2;
/// The busy connections to each Service, and the idle ones.
const CONNECTIONS: usize = 15;
/// Requests go on for this long after the node's return. MetalLB then moves its addresses back.
const AFTERWARDS: Duration = Duration::from_secs(5);

/// A kind of [`Pause`] with its seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Row {
    #[value(name = "frames-0.2")]
    FramesBriefly,
    #[value(name = "frames-1")]
    Frames1,
    #[value(name = "frames-4")]
    Frames4,
    #[value(name = "carrier-3")]
    Carrier3,
    #[value(name = "machine-2")]
    Machine2,
    #[value(name = "speaker-1")]
    Speaker1,
    #[value(name = "frames-8")]
    Frames8,
    #[value(name = "frames-30")]
    Frames30,
    /// The link stays down until every busy connection has ended. The row has no idle connections.
    Death,
}

impl Row {
    const fn pause(self) -> Option<(Pause, Duration)> {
        let (pause, milliseconds) = match self {
            Self::FramesBriefly => (Pause::Frames, 200),
            Self::Frames1 => (Pause::Frames, 1_000),
            Self::Frames4 => (Pause::Frames, 4_000),
            Self::Carrier3 => (Pause::Carrier, 3_000),
            Self::Machine2 => (Pause::Machine, 2_000),
            Self::Speaker1 => (Pause::Speaker, 1_000),
            Self::Frames8 => (Pause::Frames, 8_000),
            Self::Frames30 => (Pause::Frames, 30_000),
            Self::Death => return None,
        };
        Some((pause, Duration::from_millis(milliseconds)))
    }
}

/// The columns of one balancer in one trial.
type Cells = [Option<f64>; 6];

/// Measures the rows and prints the table.
pub(super) fn run(testbed: &Testbed, rows: &[Row], trials: u8) -> Result<()> {
    let lab = &testbed.lab;
    configure(lab, None)?;
    let file = tools::checkout().join("config/samples/service-cluster.yaml");
    lab.kubectl(["apply", "-f", &file.display().to_string()])?;
    let ips = [
        [observe::wait_for_ip(lab, DEMO, "echo-cluster")?, testbed.v4],
        [
            install_baseline(lab).and_then(|()| of_metallb(lab, NODE, "Cluster"))?,
            of_metallb(lab, NODE, "Local")?,
        ],
    ];
    let head = [
        "row",
        "load balancer",
        "broken, Cluster",
        "broken, Local",
        "longest wait, s",
        "last break, s",
        "failed requests",
        "marked pods",
    ];
    let mut table = Table::new(2, &head);
    let rows = match rows {
        [] => Row::value_variants(),
        chosen => chosen,
    };
    let measured = rows.iter().try_for_each(|row| {
        let name = row
            .to_possible_value()
            .map(|value| value.get_name().to_owned())
            .unwrap_or_default();
        say::note(&name);
        let trials = (0..trials).map(|_| trial(testbed, ips, *row));
        let trials = trials.collect::<Result<Vec<_>>>()?;
        for (index, balancer) in BALANCERS.into_iter().enumerate() {
            let columns = (0..head.len() - 2)
                .map(|column| cell(trials.iter().map(|trial| trial[index][column])));
            table.row(
                [name.clone(), balancer.to_owned()]
                    .into_iter()
                    .chain(columns)
                    .collect(),
            );
        }
        Ok(())
    });
    table.lines().iter().for_each(|line| say::print(line));
    say::print("Each cell has the median, and in brackets the worst trial.");
    measured
}

/// `ips` has each balancer's addresses with the policies `Cluster` and `Local`.
fn trial(testbed: &Testbed, ips: [[Ipv4Addr; 2]; 2], row: Row) -> Result<[Cells; 2]> {
    let lab = &testbed.lab;
    let targets = ips.map(|[cluster, _]| Target::http((cluster, 80)));
    testbed.wait_until_ready()?;
    testbed.wait_until_agreed()?;
    announce_from(lab, NODE, ips.as_flattened())?;
    settle(lab, &targets)?;
    forwarding::expect_ready_for_pauses(lab)?;
    let earlier_marks = marks(lab)?;
    let open = |traffic, count| -> Result<Vec<Connections>> {
        let open = |ip: &Ipv4Addr| {
            Connections::open_with(&lab.client_namespace(), (*ip, 80).into(), count, traffic)
        };
        Ok(ips
            .as_flattened()
            .iter()
            .map(open)
            .collect::<Result<_, _>>()?)
    };
    let busy = open(Traffic::BUSY, CONNECTIONS)?;
    let idle = open(Traffic::Idle, row.pause().map_or(0, |_| CONNECTIONS))?;
    let probes = start_probes(lab, &targets)?;
    let start = Instant::now();
    match row.pause() {
        Some((kind, time)) => kind.of(lab, NODE, time)?,
        None => lab.fail(NODE, FailureMode::Link)?,
    }
    pause(AFTERWARDS)?;
    let requests = finish(probes)?;
    let [busy, idle] =
        [busy, idle].map(|all| Vec::from_iter(all.into_iter().map(Connections::finish)));
    lab.heal(NODE)?;
    wait_for_pods(lab, DEMO, NODE, true)?;
    // The node has one pod that FerroLB may mark.
    let marked = u8::from(!marks(lab)?.is_subset(&earlier_marks));
    Ok([0, 1].map(|balancer| {
        let (busy, idle): (&[Outcome], _) = (&busy[2 * balancer..][..2], &idle[2 * balancer..]);
        let broken = |policy: usize| Some((busy[policy].broken + idle[policy].broken) as f64);
        let survivors = busy.iter().filter(|outcome| outcome.open > 0);
        let last_break = busy.iter().filter_map(|outcome| outcome.last_break).max();
        [
            broken(0),
            broken(1),
            survivors
                .map(|outcome| outcome.longest)
                .max()
                .map(|time| time.as_secs_f64()),
            last_break.map(|at| (at - start).as_secs_f64()),
            row.pause().map(|_| requests[balancer].lost as f64),
            (balancer == 0).then_some(marked.into()),
        ]
    }))
}
