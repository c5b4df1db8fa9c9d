//! Tests that an announced address is served: its owner has a network plugin and a working proxy.

use ferrolb_lab::observe;
use serde_json::json;

use crate::announcing::advertisements::{advertise, on_node, settled_service};
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, NAMESPACE, service};

pub(crate) fn curl_works_as_soon_as_a_service_is_announced(
    fixture: &Fixture,
) -> Result<(), Failure> {
    for number in 0..5 {
        let name = format!("new-{number}");
        fixture.apply(&service(&name, "echo", "Cluster"))?;
        let ip = observe::wait_for_ip(&fixture.lab, NAMESPACE, &name)?;
        fixture.kubectl(&format!(
            "wait service {name} --for=condition=ferrolb.io/Announced"
        ))?;
        // Too short for a second SYN.
        fixture.on(
            "client",
            &format!("curl -fsS --connect-timeout 0.9 http://{ip}/"),
        )?;
        fixture.kubectl(&format!("delete service {name}"))?;
    }
    Ok(())
}

pub(crate) fn nodes_without_network_plugin_or_proxy_get_no_new_ip(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let plugin = fixture.lab.dirs().node(3).join("cni/10-lab.conflist");
    std::fs::rename(&plugin, plugin.with_extension("off"))?;
    // Each node has its own PID namespace.
    fixture.on("node-2", "kill -STOP $(pidof kube-proxy)")?;
    fixture.wait("/state to name both nodes", || {
        let state = fixture.on("node-1", "curl -fsS http://127.0.0.1:9617/state")?;
        ensure(
            state.contains("NotReady") && state.contains("ProxyUnhealthy"),
            || state,
        )
    })?;
    for ip in fixture.expose(4)? {
        let owner = observe::current_owner(&fixture.lab, ip)?;
        ensure(owner == 1, || format!("node {owner} answers for {ip}"))?;
        observe::curl(&fixture.lab, ip)?;
    }
    advertise(fixture, &format!("nodeSelectors: [{}]", on_node(2)))?;
    fixture.shows(
        "describe services -l exposed",
        "no working kube-proxy on node-2",
    )?;
    fixture.on("node-2", "kill -CONT $(pidof kube-proxy)")?;
    std::fs::rename(plugin.with_extension("off"), &plugin)?;
    fixture.expose(4)?;
    fixture.unexpose()
}

pub(crate) fn nodes_with_ciliums_taint_get_no_new_ip(fixture: &Fixture) -> Result<(), Failure> {
    let taint = "taint nodes node-1 node-2 node.cilium.io/agent-not-ready:NoSchedule";
    fixture.kubectl(taint)?;
    for ip in fixture.expose(4)? {
        let owner = observe::current_owner(&fixture.lab, ip)?;
        ensure(owner == 3, || format!("node {owner} answers for {ip}"))?;
    }
    let status = fixture
        .lab
        .kubectl_command()
        .args(["ferrolb", "status"])
        .output()?;
    let status = String::from_utf8_lossy(&status.stdout).into_owned();
    ensure(
        status.contains("node-1: warning: NetworkUnavailable"),
        || status,
    )?;
    fixture.kubectl(&format!("{taint}-"))?;
    fixture.unexpose()
}

pub(crate) fn a_restart_of_the_network_plugin_moves_nothing(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let (ip, owner) = settled_service(fixture)?;
    let set = |status: &str| {
        let patch =
            json!({"status": {"conditions": [{"type": "NetworkUnavailable", "status": status}]}});
        fixture.kubectl(&format!(
            "patch node node-{owner} --subresource=status -p {patch}"
        ))
    };
    set("True")?;
    // New addresses avoid the node, so the speakers have seen its condition.
    for new in fixture.expose(4)? {
        let chosen = observe::current_owner(&fixture.lab, new)?;
        ensure(chosen != owner, || format!("node {owner} got {new}"))?;
    }
    let owners = observe::owners(&fixture.lab, ip)?;
    set("False")?;
    timely(owners == [owner], || format!("{ip} moved to {owners:?}"))?;
    fixture.unexpose()
}
