//! The speakers' metrics, as the client reads them; this works without the API server.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use ferrolb_lab::lab::Lab;
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::stalls::{Stall, Wait};

use crate::harness::cpu_waits;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

/// A speaker renders its metrics at most this often.
const REFRESH: Duration = Duration::from_secs(1);

/// A node's address on the LAN.
pub(crate) fn node_address(node: u8) -> Result<Ipv4Addr, Failure> {
    Ok(Network::Lan.v4(plan::node_host(node)).parse()?)
}

/// A metric of the node's speaker; the name includes its labels, if it has any.
pub(crate) fn metric(lab: &Lab, node: u8, name: &str) -> Result<f64, Failure> {
    read(lab, node, name, &["--retry", "3", "--max-time", "5"])
}

fn read(lab: &Lab, node: u8, name: &str, limits: &[&str]) -> Result<f64, Failure> {
    let url = format!("http://{}:9617/metrics", node_address(node)?);
    let metrics = lab.client(["curl", "-fsS", &url].iter().chain(limits))?;
    let mut lines = metrics.lines().filter_map(|line| line.split_once(' '));
    let found = lines.find(|(of, _)| *of == name);
    let (_, value) = found.ok_or_else(|| Failure::new(format!("{url} has no {name}")))?;
    Ok(value.parse()?)
}

/// Waits until every speaker counts all nodes as members.
pub(crate) fn wait_for_full_membership(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    fixture.wait("every speaker to see all others", || {
        (1..=lab.nodes()).try_for_each(|node| {
            let members = metric(lab, node, "ferrolb_speaker_gossip_members")?;
            ensure(members >= f64::from(lab.nodes()), || {
                format!("node {node} sees {members} members")
            })
        })
    })
}

/// Waits until the node has its default detect time. A speaker that has stalled twice asks its peers to wait a second,
/// and a busy machine causes such stalls.
pub(crate) fn wait_for_default_detect_time(fixture: &Fixture, node: u8) -> Result<(), Failure> {
    fixture.wait("the default detect time", || {
        let seconds = metric(&fixture.lab, node, "ferrolb_speaker_mute_after_seconds")?;
        ensure(seconds < 0.1, || {
            format!("node {node} mutes itself after {seconds} s")
        })
    })
}

/// Runs `work`. Also returns the stalls that the speakers have counted, and their waits for a CPU. The counters are
/// polled, since `work` may replace the speakers.
pub(crate) fn watch_for_stalls<T>(
    lab: &Lab,
    work: impl FnOnce() -> T,
) -> (T, Vec<Stall>, Vec<Wait>) {
    let stalls = |node| {
        read(
            lab,
            node,
            "ferrolb_speaker_stalls_total",
            &["--max-time", "1"],
        )
        .ok()
    };
    let mut last =
        Vec::from_iter((1..=lab.nodes()).map(|node| (node, Instant::now(), stalls(node))));
    let mut rises = move || {
        let rise = |(node, read_at, last): &mut (u8, Instant, Option<f64>)| {
            let since = std::mem::replace(read_at, Instant::now());
            // A speaker that starts later counts from zero.
            let before = last.unwrap_or(0.0);
            *last = stalls(*node).or(*last);
            last.is_some_and(|now| now > before).then(|| Stall {
                node: *node,
                between: since..=Instant::now(),
            })
        };
        Vec::from_iter(last.iter_mut().filter_map(rise))
    };
    let (done, is_done) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let watcher = scope.spawn(move || {
            let mut all = Vec::new();
            while is_done.recv_timeout(REFRESH) == Err(RecvTimeoutError::Timeout) {
                all.extend(rises());
            }
            [all, rises()].concat()
        });
        let running = Arc::new(());
        let alive = Arc::downgrade(&running);
        let waits = scope.spawn(move || cpu_waits::of_speakers(lab, &alive));
        let result = work();
        drop((done, running));
        (
            result,
            watcher.join().unwrap_or_default(),
            waits.join().unwrap_or_default(),
        )
    })
}
