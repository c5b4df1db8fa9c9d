//! The speakers' metrics, as the client reads them; this works without the API server.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::plan::{self, Network};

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

/// Runs `work`. If a speaker counted a stall meanwhile, also returns the speakers' longest wait for a CPU. The
/// counters are polled, since `work` may replace the speakers.
pub(crate) fn watch_for_stalls<T>(lab: &Lab, work: impl FnOnce() -> T) -> (T, Option<Duration>) {
    let stalls = |node| {
        read(
            lab,
            node,
            "ferrolb_speaker_stalls_total",
            &["--max-time", "1"],
        )
        .ok()
    };
    let mut last: Vec<_> = (1..=lab.nodes()).map(|node| (node, stalls(node))).collect();
    let mut any_rose = move || {
        last.iter_mut().any(|(node, last)| {
            // A speaker that starts later counts from zero.
            let before = last.unwrap_or(0.0);
            *last = stalls(*node).or(*last);
            last.is_some_and(|now| now > before)
        })
    };
    let (done, is_done) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let watcher = scope.spawn(move || {
            while is_done.recv_timeout(REFRESH) == Err(RecvTimeoutError::Timeout) {
                if any_rose() {
                    return true;
                }
            }
            any_rose()
        });
        let running = Arc::new(());
        let alive = Arc::downgrade(&running);
        let waits = scope.spawn(move || cpu_waits::longest(lab, &alive));
        let result = work();
        drop((done, running));
        let has_stalled = watcher.join().unwrap_or(false);
        (result, waits.join().ok().filter(|_| has_stalled))
    })
}
