//! Tests of the limits and locks of real kernels.

use std::collections::BTreeSet;
use std::fs::{read_dir, read_to_string};
use std::time::Duration;

use ferrolb_lab::{observe, run};

use crate::announcing::advertisements::settled_service;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration};

/// 20,480 is the default of Debian 12; 4,096 has no room for the pools' networks.
pub(crate) fn a_pool_of_many_prefixes_silences_no_node(fixture: &Fixture) -> Result<(), Failure> {
    for (optmem, last) in [(4096, "fffd"), (20480, "fffe")] {
        fixture.on_nodes(&format!("sysctl net.core.optmem_max={optmem}"))?;
        let pool = format!("- {{name: odd, addresses: ['fd77::1:1-fd77::1:{last}']}}\n");
        fixture.apply(&configuration(&pool))?;
        for ip in fixture.expose(3)? {
            observe::current_owner(&fixture.lab, ip)?;
        }
        fixture.unexpose()?;
    }
    let log = fixture.lab.logs("speaker-1")?;
    ensure(!log.contains("cannot answer on this link"), || log)
}

pub(crate) fn a_link_without_sockets_gets_no_ip_and_says_so(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let (ip, owner) = settled_service(fixture)?;
    let node = format!("node-{owner}");
    fixture.on(&node, "sysctl net.core.optmem_max=200")?;
    fixture.apply(&configuration(
        "- {name: more, addresses: [10.77.0.90/32]}\n",
    ))?;
    let describe = format!("describe node {node}");
    fixture.shows(&describe, "announces nothing on eth0")?;
    for ip in fixture.expose(3)?.into_iter().chain([ip]) {
        let now = observe::current_owner(&fixture.lab, ip)?;
        ensure(now != owner, || format!("{node} has {ip}"))?;
    }
    fixture.on(&node, "sysctl net.core.optmem_max=20480")?;
    fixture.wait("the link to be used again", || {
        let state = fixture.on(&node, "curl -fsS http://127.0.0.1:9617/state")?;
        ensure(!state.contains("packet socket"), || state)
    })?;
    fixture.unexpose()
}

/// The kernel holds its network lock while it deletes a bridge with many ports.
const HOLD_LOCK: &str = "{ echo link add big type bridge
    for i in $(seq 300); do echo link add port$i up master big type veth; done
    echo link del big; } | ip -batch -";

pub(crate) fn engine_and_responder_never_wait_for_the_network_lock(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let tasks = format!("/proc/{}/task", fixture.lab.pids("speaker-1")?[0]);
    let mut waiting = BTreeSet::new();
    fixture.wait("any thread to wait for the lock", || {
        let mut holder = run::command("unshare", ["--net", "sh", "-ec", HOLD_LOCK]).spawn()?;
        while holder.try_wait()?.is_none() {
            for thread in read_dir(&tasks)?.flatten() {
                let read = |file| read_to_string(thread.path().join(file)).unwrap_or_default();
                if ["rtnl", "rtnetlink"]
                    .iter()
                    .any(|symbol| read("wchan").contains(symbol))
                {
                    waiting.insert(read("comm").trim().to_owned());
                }
            }
            std::thread::sleep(Duration::from_millis(2));
        }
        ensure(!waiting.is_empty(), || "no query met the lock".to_owned())
    })?;
    ensure(
        waiting
            .iter()
            .all(|thread| thread == "links" || thread == "sockets"),
        || format!("{waiting:?} waited"),
    )
}
