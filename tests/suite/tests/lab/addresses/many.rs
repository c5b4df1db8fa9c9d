//! Tests of many Services that are created at once: `make bench-scale` in short.

use std::net::Ipv4Addr;
use std::thread;
use std::time::{Duration, Instant};

use ferrolb_lab::chaos::Watch;
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::{plan, run};
use serde_json::{Value, json};

use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, configuration, note};
use crate::harness::speakers::metric;
use crate::outages::failover::OUTAGE_BOUND;

const NAMESPACE: &str = "many";
/// Each kubectl creates so many.
const SHARE: usize = 125;
/// Every IP is asked for about once a second: two nodes may answer one question.
const OVERLAP: Duration = Duration::from_secs(3);
/// How long the addresses must stay on their nodes after the last one is announced.
const STEADY: Duration = Duration::from_secs(10);
/// On two cores, the API server, the clients and the suites beside the lab would leave each node
/// less than half a core, and a speaker would wait for a CPU for longer than its detect time.
const NODE_WEIGHT: u32 = 8;

pub(crate) fn none_moves_between_healthy_nodes(fixture: &Fixture) -> Result<(), Failure> {
    let watch = prepare(fixture, 100)?;
    nothing_moves_while_they_are_created(fixture, &watch, 100)?;
    remove(fixture)
}

/// Leaves its Services behind: deleting them takes longer than starting a new lab.
pub(crate) fn each_has_one_owner(fixture: &Fixture) -> Result<(), Failure> {
    let watch = prepare(fixture, 1_000)?;
    nothing_moves_while_they_are_created(fixture, &watch, 1_000)?;
    others_take_over(fixture, &watch)
}

/// Gives the nodes the CPUs first, adds the pool and the namespace, and starts to request the IPs
/// of so many Services.
fn prepare(fixture: &Fixture, services: u32) -> Result<Watch, Failure> {
    fixture.lab.weigh_nodes(NODE_WEIGHT)?;
    let pool = "- name: many\n  addresses: [10.200.0.0/21]\n";
    fixture.apply(&configuration(pool))?;
    fixture.lab.kubectl(["create", "namespace", NAMESPACE])?;
    Ok(Watch::start(&fixture.lab, (0..services).map(ip).collect())?)
}

fn remove(fixture: &Fixture) -> Result<(), Failure> {
    fixture.lab.weigh_nodes(1)?;
    let delete = ["delete", "namespace", NAMESPACE, "--timeout=300s"];
    fixture.lab.kubectl(delete)?;
    Ok(())
}

fn nothing_moves_while_they_are_created(
    fixture: &Fixture,
    watch: &Watch,
    services: u32,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let before = failovers(lab)?;
    let start = Instant::now();
    create(lab, services)?;
    let created = start.elapsed();
    let owners = || {
        fixture.wait("one owner of each IP", || {
            watch.owners().map_err(Failure::new)
        })
    };
    let first = owners()?;
    let settled = start.elapsed();
    // Nothing may happen, so there is no condition to wait for.
    thread::sleep(STEADY);
    let stayed = owners()? == first;
    let taken = failovers(lab)? - before;
    let (_, overlap) = watch.take_worst();
    note(&format!(
        "{services} Services created in {created:.1?}, settled after {settled:.1?}: {taken} \
         failovers, two owners for {overlap:.1?}"
    ));
    timely(taken < 0.5, || {
        format!("{taken} IPs were taken from live owners")
    })?;
    timely(stayed, || "IPs moved between healthy nodes".to_owned())?;
    timely(overlap <= OVERLAP, || {
        format!("two nodes answered for an IP for {overlap:.1?}")
    })
}

/// When the node fails that owns most.
fn others_take_over(fixture: &Fixture, watch: &Watch) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let owners = watch.owners().map_err(Failure::new)?;
    let held = |node: &u8| owners.values().filter(|owner| *owner == node).count();
    let failed = (1..=lab.nodes()).max_by_key(held).unwrap_or(1);
    watch.fails(failed);
    lab.fail(failed, FailureMode::Link)?;
    let moved = fixture.wait("another owner of each IP", || {
        let owners = watch.owners().map_err(Failure::new)?;
        let left = owners.values().filter(|owner| **owner == failed).count();
        ensure(left == 0, || format!("{left} IPs are still there"))
    });
    let (silence, _) = watch.take_worst();
    lab.heal(failed)?;
    moved?;
    let (count, name) = (held(&failed), plan::node_name(failed));
    note(&format!(
        "{count} IPs of {name} moved: nobody answered for one for {silence:.1?}"
    ));
    timely(silence <= OUTAGE_BOUND, || {
        format!("nobody answered for an IP for {silence:.1?}")
    })
}

fn failovers(lab: &Lab) -> Result<f64, Failure> {
    let name = "ferrolb_speaker_takeovers_total{cause=\"failover\"}";
    (1..=lab.nodes()).map(|node| metric(lab, node, name)).sum()
}

/// Creates the Services over several connections.
fn create(lab: &Lab, services: u32) -> Result<(), Failure> {
    let numbers: Vec<u32> = (0..services).collect();
    thread::scope(|scope| {
        let shares = numbers.chunks(SHARE).map(|numbers| {
            let objects = numbers
                .iter()
                .flat_map(|number| [service(*number), slice(*number)]);
            let objects: Vec<Value> = objects.collect();
            let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string();
            scope.spawn(move || {
                let mut create = lab.kubectl_command();
                run::with_input(create.args(["create", "-f", "-"]), &list)
            })
        });
        // All of them run before the first is waited for.
        let shares: Vec<_> = shares.collect();
        for share in shares {
            let created = share.join();
            created.map_err(|_| Failure::new("a thread panicked"))??;
        }
        Ok(())
    })
}

fn ip(number: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 200, 0, 1).to_bits() + number)
}

/// Without node ports, of which there are not enough.
fn service(number: u32) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "name": format!("many-{number}"),
            "namespace": NAMESPACE,
            "annotations": { "ferrolb.io/loadBalancerIPs": ip(number) },
        },
        "spec": {
            "type": "LoadBalancer",
            "allocateLoadBalancerNodePorts": false,
            "ports": [{ "port": 80 }],
        },
    })
}

/// Its endpoint, without a pod that would keep a kubelet busy.
fn slice(number: u32) -> Value {
    let name = format!("many-{number}");
    json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "name": name,
            "namespace": NAMESPACE,
            "labels": { "kubernetes.io/service-name": name },
        },
        "addressType": "IPv4",
        "ports": [{ "port": 8080 }],
        "endpoints": [{
            "addresses": ["10.78.1.200"],
            "conditions": { "ready": true, "serving": true },
        }],
    })
}
