//! Pods terminate while kube-proxy and a proxy lag behind. The workload `echo` plays the proxy.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use ferrolb_lab::connections::Connections;
use ferrolb_lab::forwarding::{expect_owner, expect_ready_for_pauses};
use ferrolb_lab::phone;
use ferrolb_lab::pod::Pod;
use serde_json::{Value, json};

use super::site::{HERE, HTTP, all_survive, answers, connects};
use super::{expose, open};
use crate::harness::failure::{Failure, ensure, premise};
use crate::harness::fixture::{Fixture, NAMESPACE};

pub(crate) fn is_avoided(fixture: &Fixture) -> Result<(), Failure> {
    expect_ready_for_pauses(&fixture.lab)?;
    fixture.kubectl("annotate service echo ferrolb.io/proxy=true")?;
    let proxy = Pod::find(&fixture.lab, NAMESPACE, "app.kubernetes.io/name=echo", HERE)?;
    start(fixture, "shop-new", 3, 0)?;
    a_draining_pod_keeps_the_proxy_and_its_connections(fixture, &proxy)?;
    another_application_gets_the_address(fixture, &proxy)?;
    let warnings = fixture.kubectl(
        "get events -A --field-selector=type=Warning,reportingComponent=ferrolb-speaker",
    )?;
    ensure(warnings.is_empty(), || warnings)?;
    fixture.unexpose()?;
    fixture.kubectl("delete pods -lpod --grace-period=1")?;
    fixture
        .kubectl("annotate service echo ferrolb.io/proxy-")
        .map(drop)
}

fn a_draining_pod_keeps_the_proxy_and_its_connections(
    fixture: &Fixture,
    proxy: &Pod,
) -> Result<(), Failure> {
    let old = start(fixture, "shop-old", 1, 60)?;
    let external = expose(fixture, "shop", "shop", "Cluster")?[0];
    let owner = expect_owner(&fixture.lab, external, |_| true)?;
    let curl =
        format!("curl -fsSm3 --fail-early -H 'Connection: close' 'http://{external}/?[1-40]'");
    let stray = owner % 3 + 1;
    phone::pin(&fixture.lab, external, stray)?;
    for client in ["client", phone::PHONE] {
        fixture.wait("kube-proxy", || {
            fixture.on(client, &format!("{curl} | grep shop-old"))
        })?;
    }
    let mut kept = vec![
        open(fixture, external, 20)?,
        Connections::open(&proxy.network, old, 3)?,
    ];

    fixture.on_nodes("kill -STOP $(pidof kube-proxy)")?;
    terminate(fixture, "shop-old")?;
    fixture.wait(
        "the detours of the owner and of the pinned client's node",
        || {
            let detour =
                |node| fixture.on(&format!("node-{node}"), "nft list table ip ferrolb-detour");
            detour(owner).and_then(|_| detour(stray))
        },
    )?;
    let served = fixture.on("client", &curl)? + &fixture.on(phone::PHONE, &curl)?;
    phone::forget(&fixture.lab)?;
    fixture.on_nodes("kill -CONT $(pidof kube-proxy)")?;
    ensure(!served.contains("shop-old"), || served)?;
    is_served_by(proxy, old, "shop-old")?;
    kept.push(Connections::open(&proxy.network, old, 3)?);

    fixture.wait("the end of the detours", || {
        fixture.on_nodes("! nft list tables | grep ferrolb-detour")
    })?;
    is_served_by(proxy, old, "shop-old")?;
    all_survive(kept)
}

/// The rules on the proxy's node stand still, as with a lagging watch, while the bank gets the address.
fn another_application_gets_the_address(fixture: &Fixture, proxy: &Pod) -> Result<(), Failure> {
    let address = start(fixture, "shop-brief", 1, 0)?;
    fixture
        .kubectl("expose pod shop-new --name=bank --selector=pod=bank-heir --labels=exposed=yes")?;
    terminate(fixture, "shop-brief")?;
    let here = format!("node-{HERE}");
    fixture.wait("the detours", || {
        fixture.on(&here, "nft list table ip ferrolb-detour")
    })?;
    fixture.on(&here, "kill -STOP $(pidof ferrolb-forwarder)")?;
    fixture.wait("the pod's end", || {
        ensure(!connects(proxy, address)?, || format!("{address} answers"))
    })?;
    let IpAddr::V4(ip) = address.ip() else {
        return Err(Failure::new("the pod has no IPv4 address"));
    };
    // The plugin host-local goes on from its last address.
    let before = Ipv4Addr::from_bits(ip.to_bits() - 1);
    let rewind = format!(
        "cd /var/lib/cni/networks/* && test ! -e {ip} && printf {before} >last_reserved_ip.0"
    );
    fixture.wait("a free address", || fixture.on("node-1", &rewind))?;
    let heir = start(fixture, "bank-heir", 1, 0)?;
    premise(heir == address, || format!("{heir} is not {address}"))?;
    let served = is_served_by(proxy, address, "bank-heir");
    fixture.on(&here, "kill -CONT $(pidof ferrolb-forwarder)")?;
    served
}

/// Starts a pod of the application with which its name begins. The pod serves for `drain` seconds after SIGTERM.
pub(super) fn start(
    fixture: &Fixture,
    name: &str,
    node: u8,
    drain: u8,
) -> Result<SocketAddr, Failure> {
    let mut spec: Value = serde_json::from_str(
        &fixture.kubectl("get daemonset echo -ojsonpath={.spec.template.spec}")?,
    )?;
    spec["nodeName"] = json!(format!("node-{node}"));
    spec["terminationGracePeriodSeconds"] = json!(drain + 5);
    spec["containers"][0]["env"][2] =
        json!({"name": "ECHO_DRAIN_SECONDS", "value": drain.to_string()});
    let labels = json!({"app.kubernetes.io/name": name.split('-').next(), "pod": name});
    let metadata = json!({"name": name, "namespace": NAMESPACE, "labels": labels});
    fixture
        .apply(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}))?;
    fixture.kubectl(&format!(
        "wait pod/{name} --for=condition=Ready --timeout=60s"
    ))?;
    let ip = fixture.kubectl(&format!("get pod {name} -ojsonpath={{.status.podIP}}"))?;
    Ok(SocketAddr::new(ip.parse()?, HTTP))
}

fn terminate(fixture: &Fixture, name: &str) -> Result<(), Failure> {
    // Kubernetes may merge the pod's readiness and its deletion into one change, and then no proxy uses the pod.
    let ready = "-ojsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}";
    fixture.shows(
        &format!("get endpointslices -lkubernetes.io/service-name=shop {ready}"),
        name,
    )?;
    fixture
        .kubectl(&format!("delete pod {name} --wait=false"))
        .map(drop)
}

fn is_served_by(from: &Pod, address: SocketAddr, pod: &str) -> Result<(), Failure> {
    let found = answers(from, address, "")?;
    ensure(found.iter().all(|answer| answer.contains(pod)), || {
        format!("{address} led to {found:?}, not to {pod}")
    })
}
