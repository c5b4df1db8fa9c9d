//! A node that is away for a moment breaks no connection, and loses no pod.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_lab::connections::{Connections, Traffic};
use ferrolb_lab::failed_nodes::{marks, readiness, wait_for_pods};
use ferrolb_lab::forwarding::{self, expect_owner, expect_ready_for_pauses, expect_serving};
use ferrolb_lab::lab::{FailureMode, Options, Timing};
use ferrolb_lab::pauses::Pause;

use super::{expose, expose_both_policies, refuse_trials};
use crate::cli::shell;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, NAMESPACE, note};

const KINDS: [(Pause, u64); 5] = [
    (Pause::Frames, 300),
    (Pause::Frames, 4_000),
    (Pause::Carrier, 3_000),
    (Pause::Machine, 2_000),
    // The speaker is late for five seconds. The grace time does not apply while the kernel replies.
    (Pause::Speaker, 12_000),
];
const MIXED: [(Traffic, usize); 3] = [
    (Traffic::BUSY, 5),
    (Traffic::Idle, 5),
    (Traffic::Download, 1),
];

/// With the lab's fast timing, Kubernetes itself would mark the pods of a paused node.
pub(crate) fn nodes<const COUNT: u8>() -> Options {
    Options {
        nodes: COUNT,
        timing: Timing::Default,
        ..Options::default()
    }
}

/// Connections of all kinds to some addresses.
#[derive(Default)]
struct Clients(Vec<(String, Connections)>);

impl Clients {
    fn open(
        &mut self,
        fixture: &Fixture,
        ips: &[IpAddr],
        kinds: &[(Traffic, usize)],
    ) -> Result<(), Failure> {
        let client = fixture.lab.client_namespace();
        for ip in ips {
            for &(traffic, count) in kinds {
                let connections =
                    Connections::open_with(&client, SocketAddr::new(*ip, 80), count, traffic)?;
                self.0.push((format!("{traffic:?} to {ip}"), connections));
            }
        }
        Ok(())
    }

    fn all_work(self, what: &str) -> Result<(), Failure> {
        let outcomes = Vec::from_iter(self.0.into_iter().map(|(name, open)| (name, open.finish())));
        let longest = outcomes.iter().map(|(_, outcome)| outcome.longest).max();
        let broken = outcomes.iter().filter(|(_, outcome)| outcome.broken > 0);
        let broken = Vec::from_iter(broken.map(|(name, outcome)| (name, outcome.broken)));
        note(&format!(
            "{what}: longest wait {:.1?}",
            longest.unwrap_or_default()
        ));
        timely(broken.is_empty(), || format!("{what} broke {broken:?}"))
    }
}

/// Pauses the owner of the first address. The connections that begin meanwhile must survive its return too.
fn survive(
    fixture: &Fixture,
    ips: &[IpAddr],
    (pause, milliseconds): (Pause, u64),
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    expect_ready_for_pauses(lab)?;
    let (owner, earlier_marks) = (expect_owner(lab, ips[0], |_| true)?, marks(lab)?);
    let mut clients = Clients::default();
    clients.open(fixture, ips, &MIXED)?;
    let time = Duration::from_millis(milliseconds);
    let must_move = time > Duration::from_secs(1);
    pause.during(lab, owner, time, || {
        if !must_move {
            return Ok(());
        }
        // Only the successor can answer by then.
        std::thread::sleep(time / 2);
        clients.open(fixture, &ips[..1], &MIXED[..1])
    })??;
    expect_ready_for_pauses(lab)?;
    let successor = expect_owner(lab, ips[0], |_| true)?;
    let what = format!("{pause:?} for {time:?}, node {owner} to {successor}");
    clients.all_work(&what)?;
    ensure(!must_move || successor != owner, || {
        format!("{what}: the address did not move")
    })?;
    timely(marks(lab)?.is_subset(&earlier_marks), || {
        "a pod was marked".into()
    })
}

pub(crate) fn one_pause(fixture: &Fixture) -> Result<(), Failure> {
    survive(
        fixture,
        &expose(fixture, "cluster", "echo", "Cluster")?,
        (Pause::Frames, 2_000),
    )?;
    fixture.unexpose()
}

pub(crate) fn all_kinds(fixture: &Fixture) -> Result<(), Failure> {
    survive_each(fixture, &KINDS, &KINDS[1..4])
}

/// For variants of the cluster: one pause with a carrier, and one without.
pub(crate) fn two_kinds(fixture: &Fixture) -> Result<(), Failure> {
    survive_each(
        fixture,
        &[(Pause::Machine, 2_000)],
        &[(Pause::Carrier, 3_000)],
    )
}

/// Pauses the owners of plain addresses, and then those of spread addresses.
fn survive_each(
    fixture: &Fixture,
    plain: &[(Pause, u64)],
    spread: &[(Pause, u64)],
) -> Result<(), Failure> {
    let mut ips = expose_both_policies(fixture)?;
    for kind in plain {
        survive(fixture, &ips, *kind)?;
        ips.rotate_left(1);
    }
    fixture.kubectl("annotate services -l exposed ferrolb.io/spread=true")?;
    let nodes = Vec::from_iter(1..=fixture.lab.nodes());
    for kind in spread {
        ips.iter()
            .try_for_each(|ip| expect_serving(&fixture.lab, *ip, &nodes).map(drop))?;
        survive(fixture, &ips, *kind)?;
    }
    fixture.unexpose()
}

/// As on Talos, the kernel refuses `dup`.
pub(crate) fn with_tee(fixture: &Fixture) -> Result<(), Failure> {
    let owners = refuse_trials(fixture, &["passing"])?;
    two_kinds(fixture)?;
    fixture.on_nodes("nft list chain ip ferrolb keep | grep 'vmap @owners'")?;
    owners
        .into_iter()
        .try_for_each(|mut owner| Ok(owner.wait().map(drop)?))
}

/// The nodes pause in turn, and all connections stay open until the end.
pub(crate) fn ten_in_a_row(fixture: &Fixture) -> Result<(), Failure> {
    let (lab, mut clients) = (&fixture.lab, Clients::default());
    let ips = expose_both_policies(fixture)?;
    let owners = || -> Result<Vec<u8>, _> {
        ips.iter()
            .map(|ip| expect_owner(lab, *ip, |_| true))
            .collect()
    };
    let first_owners = owners()?;
    let mut paused = Vec::new();
    for round in 0..10_u8 {
        expect_ready_for_pauses(lab)?;
        clients.open(
            fixture,
            &ips,
            &[
                (Traffic::Requests(Duration::from_millis(300)), 1),
                (Traffic::Idle, 1),
            ],
        )?;
        let node = round % lab.nodes() + 1;
        let pause = [Pause::Frames, Pause::Carrier, Pause::Machine][usize::from(round % 3)];
        pause.of(lab, node, Duration::from_millis(1_500))?;
        paused.push((node, owners()?));
    }
    for (index, first) in first_owners.iter().enumerate() {
        let has_moved = paused.iter().any(|(_, owners)| owners[index] != *first);
        ensure(has_moved, || {
            format!("{} never left node {first}", ips[index])
        })?;
    }
    expect_ready_for_pauses(lab)?;
    clients.all_work(&format!(
        "paused nodes, and the owners afterwards: {paused:?}"
    ))?;
    fixture.unexpose()
}

/// Returns whether the first address has moved, and the connections that were open meanwhile.
fn pause_owner(
    fixture: &Fixture,
    ips: &[IpAddr],
    pause: Pause,
    milliseconds: u64,
) -> Result<(bool, Clients), Failure> {
    let lab = &fixture.lab;
    let (owner, mut clients) = (expect_owner(lab, ips[0], |_| true)?, Clients::default());
    clients.open(fixture, ips, &MIXED)?;
    pause.during(lab, owner, Duration::from_millis(milliseconds), || {
        if pause != Pause::Speaker {
            return Ok(());
        }
        // A new client needs an ARP reply from the helper.
        std::thread::sleep(Duration::from_millis(250));
        fixture.on("client", "ip neighbour flush all")?;
        fixture
            .on("client", &format!("curl -fsSm2 http://{}/", ips[0]))
            .map(drop)
    })??;
    Ok((expect_owner(lab, ips[0], |_| true)? != owner, clients))
}

/// The control is a paused machine in a cluster that forwards: its address moves.
pub(crate) fn false_alarms_move_nothing(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = expose(fixture, "cluster", "echo", "Cluster")?;
    let has_moved = |pause, milliseconds| pause_owner(fixture, &ips, pause, milliseconds);
    let earlier_marks = marks(lab)?;
    let stays = |pause, milliseconds| {
        let (has_moved, clients) = has_moved(pause, milliseconds)?;
        let what = format!("{pause:?} for {milliseconds} ms");
        timely(!has_moved, || format!("{what} moved the address"))?;
        clients.all_work(&what)
    };
    expect_ready_for_pauses(lab)?;
    stays(Pause::Speaker, 4_000)?;
    ensure(has_moved(Pause::Machine, 2_000)?.0, || {
        "with forwarding, a pause moved nothing".into()
    })?;

    forwarding::turn_off(lab)?;
    shell::answers(
        fixture,
        "kubectl ferrolb nodes",
        0,
        &["5000ms (a node cannot forward)"],
    )?;
    for pause in [
        Pause::Speaker,
        Pause::Machine,
        Pause::Frames,
        Pause::Carrier,
    ] {
        stays(
            pause,
            if pause == Pause::Carrier {
                3_000
            } else {
                4_000
            },
        )?;
    }
    timely(marks(lab)?.is_subset(&earlier_marks), || {
        "a pod was marked".into()
    })?;
    forwarding::turn_on(lab)?;
    shell::answers(
        fixture,
        "kubectl ferrolb explain demo/cluster",
        0,
        &["112ms (default)"],
    )?;
    fixture.unexpose()
}

/// The node stays away for longer than the grace time.
pub(crate) fn after_the_grace_time(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = expose_both_policies(fixture)?;
    let owner = expect_owner(lab, ips[0], |_| true)?;
    expect_ready_for_pauses(lab)?;
    let mut idle = Clients::default();
    idle.open(fixture, &ips, &[(Traffic::Idle, 10)])?;
    let busy = super::open(fixture, ips[0], 10)?;
    let start = Instant::now();
    lab.fail(owner, FailureMode::Link)?;
    expect_owner(lab, ips[0], |node| node != owner)?;
    let busy = busy.finish();
    let reset = busy.last_break.map(|at| at - start);
    note(&format!(
        "{} busy connections were reset within {reset:.1?}",
        busy.broken
    ));
    let after_grace = Duration::from_secs(5)..Duration::from_secs(15);
    ensure(
        busy.open == 0 && reset.is_some_and(|time| after_grace.contains(&time)),
        || format!("{busy:?}"),
    )?;
    wait_for_pods(lab, NAMESPACE, owner, false)?;
    let pods = readiness(lab, NAMESPACE, owner)?;
    ensure(pods == ["False FerroLBNodeSilent"], || format!("{pods:?}"))?;
    fixture.wait("the log of the mark", || {
        ensure(!marks(lab)?.is_empty(), String::new)
    })?;
    lab.heal(owner)?;
    expect_ready_for_pauses(lab)?;
    idle.all_work("a long absence")?;
    fixture.unexpose()
}
