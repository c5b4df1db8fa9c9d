//! A proxy keeps its connections to the substitutes of pods on its own bridge. The workload `echo` plays the proxy.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ferrolb_lab::connections::{self, Connections, Traffic};
use ferrolb_lab::forwarding::expect_active;
use ferrolb_lab::lab::Options;
use ferrolb_lab::pod::Pod;
use ferrolb_lab::{netns, run};

use super::site::{HTTP, all_survive, connects};
use super::terminating::{is_served_by, start};
use super::{SPEAKERS, expose, flannel};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE};

/// Linux keeps an unconfirmed neighbour for less than a minute.
const LIFETIME: Duration = Duration::from_secs(180);
/// A download that has frozen gives up only after a minute.
const RESET: Duration = Duration::from_secs(30);

pub(crate) fn one_node() -> Options {
    Options {
        nodes: 1,
        ..flannel::layout()
    }
}

pub(crate) fn never_freeze(fixture: &Fixture) -> Result<(), Failure> {
    expect_active(&fixture.lab)?;
    expose(fixture, "proxy", "echo", "Cluster")?;
    fixture.kubectl("annotate service proxy ferrolb.io/proxy=true")?;
    let proxy = Pod::find(&fixture.lab, NAMESPACE, "app.kubernetes.io/name=echo", 1)?;
    start(fixture, "shop-new", 1, 0)?;
    expose(fixture, "shop", "shop", "Cluster")?;

    a_draining_pod_stays_reachable(fixture, &proxy)?;

    // The control: without a substitute, the proxy gets no connection at all.
    fixture.kubectl("annotate service shop ferrolb.io/mark-pods=false")?;
    for address in former_pod(fixture, &proxy, "shop-control")? {
        ensure(!connects(&proxy, address)?, || format!("{address} answers"))?;
    }
    fixture.kubectl("annotate service shop ferrolb.io/mark-pods-")?;

    // Each kind of traffic has its own addresses, so that no download keeps an idle connection's neighbour alive.
    let open = |address, traffic| Connections::open_with(&proxy.network, address, 2, traffic);
    let [mut lasting, mut downloads] = [Vec::new(), Vec::new()];
    let mut pooled = Vec::new();
    for address in former_pod(fixture, &proxy, "shop-busy")? {
        lasting.push(open(address, Traffic::Download)?);
        downloads.push(open(address, Traffic::Download)?);
    }
    for address in former_pod(fixture, &proxy, "shop-idle")? {
        lasting.push(open(address, Traffic::Idle)?);
        pooled.push(netns::enter(&proxy.network, || connections::connect(address))??.1);
    }
    std::thread::sleep(LIFETIME);
    forget_neighbours(&proxy)?;
    all_survive(lasting)?;

    // The next speaker ends these connections, and the proxy must notice that.
    fixture.kubectl(&format!("rollout restart {SPEAKERS}"))?;
    expect_active(&fixture.lab)?;
    forget_neighbours(&proxy)?;
    let deadline = Instant::now() + RESET;
    for outcome in downloads.into_iter().map(Connections::finish) {
        ensure(
            outcome.open == 0 && outcome.last_break < Some(deadline),
            || format!("{outcome:?}"),
        )?;
    }
    for mut stream in pooled {
        let answer = connections::ask(&mut stream).map_err(|error| error.kind());
        ensure(answer == Err(ErrorKind::ConnectionReset), || {
            format!("an idle connection got {answer:?}")
        })?;
    }
    fixture.unexpose()
}

/// The addresses of a pod that has just been deleted.
fn former_pod(fixture: &Fixture, proxy: &Pod, name: &str) -> Result<Vec<SocketAddr>, Failure> {
    let addresses = used_pod(fixture, proxy, name, 0)?;
    fixture.kubectl(&format!("delete pod {name}"))?;
    Ok(addresses)
}

/// Both the pod and the speaker answer the proxy's requests for the pod's address.
fn a_draining_pod_stays_reachable(fixture: &Fixture, proxy: &Pod) -> Result<(), Failure> {
    let addresses = used_pod(fixture, proxy, "shop-slow", 15)?;
    fixture.kubectl("delete pod shop-slow --wait=false")?;
    fixture.wait("the speaker's sockets", || {
        fixture.on("node-1", "test $(ss --packet | grep -c cni0) = 2")
    })?;
    forget_neighbours(proxy)?;
    addresses
        .into_iter()
        .try_for_each(|address| is_served_by(proxy, address, "shop-slow"))
}

fn used_pod(
    fixture: &Fixture,
    proxy: &Pod,
    name: &str,
    drain: u8,
) -> Result<Vec<SocketAddr>, Failure> {
    start(fixture, name, 1, drain)?;
    let pod = Pod::find(&fixture.lab, NAMESPACE, &format!("pod={name}"), 1)?;
    let addresses = Vec::from_iter(pod.ips.iter().map(|ip| SocketAddr::new(*ip, HTTP)));
    for address in &addresses {
        is_served_by(proxy, *address, name)?;
    }
    let ready = "-ojsonpath={.items[*].endpoints[?(@.conditions.ready==true)].addresses}";
    for ip in &pod.ips {
        fixture.shows(&format!("get endpointslices {ready}"), &ip.to_string())?;
    }
    Ok(addresses)
}

/// The kernel does the same with stale entries, once a node has more than 128 neighbours in all its pods.
fn forget_neighbours(pod: &Pod) -> Result<(), Failure> {
    run::output(&mut netns::exec(
        &pod.network,
        ["ip", "neighbour", "flush", "all"],
    ))?;
    Ok(())
}
