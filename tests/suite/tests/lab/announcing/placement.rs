//! Following a pod must never serve a client worse than any other owner would.

use std::net::Ipv4Addr;
use std::time::Duration;

use ferrolb_lab::connections::Connections;
use ferrolb_lab::forwarding::{self, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::{observe, plan};

use crate::harness::commands;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};

const TIMEOUT: Duration = Duration::from_secs(30);

fn start(lab: &Lab, node: u8, flags: &[&str]) -> Result<Ipv4Addr, Failure> {
    one_pod::roll_out(lab, node, Strategy::Recreate)?;
    let ip = one_pod::expose(lab, "web", flags)?;
    expect_owner(lab, ip.into(), |owner| owner == node)?;
    Ok(ip)
}

/// Waits until the plugin prints `part`.
fn shows(fixture: &Fixture, command: &str, part: &str) -> Result<(), Failure> {
    let folder = commands::folder()?;
    fixture.wait(part, || {
        let command = format!("kubectl ferrolb {command} || true");
        let text = commands::shell(&fixture.lab, folder.path(), &command)?;
        ensure(text.contains(part), || text.clone())
    })
}

fn stays(fixture: &Fixture, reason: &str) -> Result<(), Failure> {
    shows(
        fixture,
        "explain web -o json",
        &format!(r#""stays": "{reason}""#),
    )
}

/// kube-proxy on the pod's next node misses the rollout. The control is an address that opts out of following.
pub(crate) fn leaves_a_stale_kube_proxy(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = start(lab, 3, &[])?;
    let control = one_pod::expose(lab, "control", &[])?;
    lab.kubectl([
        "annotate",
        "service/control",
        "ferrolb.io/follow-pods=false",
    ])?;
    let policy = r#"--overrides={"spec":{"externalTrafficPolicy":"Local"}}"#;
    let local = one_pod::expose(lab, "local", &[policy])?;
    expect_ready_for_pauses(lab)?;
    let probe = |ip| Probe::start(&lab.client_namespace(), Target::http((ip, 8080)));
    let probes = [probe(ip)?, probe(control)?, probe(local)?];
    fixture.on("node-2", "kill -STOP $(pidof kube-proxy)")?;
    let served = one_pod::roll_out(lab, 2, Strategy::RollingUpdate).and_then(|()| {
        let answer = |probe: &Probe| probe.expect("the new pod", TIMEOUT, |by| by.node == "node-2");
        probes
            .iter()
            .try_for_each(|probe| answer(probe).map(drop))?;
        expect_owner(lab, ip.into(), |owner| owner != 2)?;
        probes[0].expect_further(50, TIMEOUT)
    });
    let [ours, control, local] = probes.map(Probe::finish);
    fixture.on("node-2", "kill -CONT $(pidof kube-proxy)")?;
    served?;
    let (ours, control, local) = (ours?.failing, control?.failing, local?.failing);
    note(&format!(
        "requests failed for {ours:?}, for {local:?} with `Local`, and for {control:?} in the control"
    ));
    ensure(ours < control + Duration::from_secs(1), String::new)?;
    ensure(local < control + Duration::from_secs(3), String::new)?;
    expect_owner(lab, ip.into(), |owner| owner == 2)?;
    Ok(one_pod::delete(lab)?)
}

/// A `Local` address has had no pod and no owner, as in a reboot. kube-proxy on the next pod's node misses that pod.
pub(crate) fn serves_a_returning_pod_ahead_of_kube_proxy(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let policy = r#"--overrides={"spec":{"externalTrafficPolicy":"Local"}}"#;
    let ip = start(lab, 3, &[policy])?;
    expect_ready_for_pauses(lab)?;
    lab.kubectl(["delete", "deployment/web"])?;
    fixture.wait("the address to be withdrawn", || {
        let owners = observe::owners(lab, ip)?;
        ensure(owners.is_empty(), || format!("{owners:?} answer"))
    })?;
    fixture.on("node-2", "kill -STOP $(pidof kube-proxy)")?;
    let served =
        one_pod::roll_out(lab, 2, Strategy::Recreate).and_then(|()| one_pod::serving_node(lab, ip));
    fixture.on("node-2", "kill -CONT $(pidof kube-proxy)")?;
    ensure(served? == "node-2", String::new)?;
    Ok(one_pod::delete(lab)?)
}

/// The pod's node admits only the cluster to the pod's port. With the opt-in, that node announces, as a control.
pub(crate) fn stays_away_from_the_host_network(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = start(lab, 1, &[])?;
    expect_ready_for_pauses(lab)?;
    let client = plan::Network::Lan.v4(plan::CLIENT);
    let firewall = format!(
        "nft 'add table ip host; add chain ip host input {{ type filter hook input priority 0; }}; add rule ip host input ip saddr {client} tcp dport 8080 drop'"
    );
    fixture.on("node-2", &firewall)?;
    let patch = r#"{"spec":{"template":{"spec":{"hostNetwork":true,"nodeName":"node-2"}}}}"#;
    lab.kubectl(["patch", "deployment/web", "-p", patch])?;
    stays(fixture, "host_network")?;
    ensure(one_pod::serving_node(lab, ip)? == "node-2", String::new)?;
    expect_owner(lab, ip.into(), |owner| owner == 1)?;

    lab.kubectl(["annotate", "service/web", "ferrolb.io/follow-pods=maybe"])?;
    fixture.wait("an Event with field, value and fix", || {
        let events = lab.kubectl(["get", "events", "--field-selector=involvedObject.name=web"])?;
        let words = r#"ferrolb.io/follow-pods: "maybe" (use true or false)"#;
        ensure(events.contains(words), || events.clone())
    })?;
    lab.kubectl([
        "annotate",
        "--overwrite",
        "service/web",
        "ferrolb.io/follow-pods=true",
    ])?;
    expect_owner(lab, ip.into(), |owner| owner == 2)?;
    let is_served = fixture
        .on("client", &format!("curl -sm1 http://{ip}:8080/"))
        .is_ok();
    fixture.on("node-2", "nft delete table ip host")?;
    ensure(!is_served, || "the firewall admits the client".to_owned())?;
    Ok(one_pod::delete(lab)?)
}

/// Starts a second application, whose pod has the label `app=mail`.
fn second_pod(lab: &Lab, node: u8) -> Result<(), Failure> {
    let spec = lab.kubectl(["get", "deployment/web", "-ojsonpath={.spec.template.spec}"])?;
    let mut spec: serde_json::Value = serde_json::from_str(&spec)?;
    spec["nodeName"] = plan::node_name(node).into();
    let overrides = format!("--overrides={}", serde_json::json!({"spec": spec}));
    lab.kubectl(["run", "web", "--image=any", "--labels=app=mail", &overrides])?;
    lab.kubectl(["wait", "pod/web", "--for=condition=Ready"])?;
    Ok(())
}

pub(crate) fn keeps_connections_in_a_switch_without_forwarding(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    forwarding::turn_off(lab)?;
    let ip = start(lab, 1, &[])?;
    second_pod(lab, 2)?;
    let kept = Connections::open(&lab.client_namespace(), (ip, 8080).into(), 10)?;
    lab.kubectl(["set", "selector", "service/web", "app=mail"])?;
    stays(fixture, "connections")?;
    fixture.wait("the green pod", || {
        ensure(one_pod::serving_node(lab, ip)? == "node-2", String::new)
    })?;
    let broken = kept.finish().broken;
    ensure(broken == 0, || format!("{broken} connections broke"))?;
    lab.kubectl(["delete", "pod/web"])?;
    one_pod::delete(lab)?;
    Ok(forwarding::turn_on(lab)?)
}

pub(crate) fn shares_with_other_pods(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let shared = r#"--overrides={"metadata":{"annotations":{"ferrolb.io/allow-shared-ip":"home","ferrolb.io/allow-shared-ip-other-pods":"true","ferrolb.io/loadBalancerIPs":"10.77.0.249"}},"spec":{"externalTrafficPolicy":"Local"}}"#;
    let ip = start(lab, 2, &[shared])?;
    second_pod(lab, 2)?;
    let expose = "expose pod/web --name=mail --type=LoadBalancer --port=25 --target-port=8080 --labels=app=web";
    lab.kubectl(expose.split(' ').chain([shared]))?;
    ensure(
        observe::wait_for_ip(lab, "default", "mail")? == ip,
        String::new,
    )?;
    let fetch = |port| fixture.on("client", &format!("curl -fsSm1 http://{ip}:{port}/"));
    fixture.wait("both Services", || fetch(25).and_then(|_| fetch(8080)))?;

    // The owner passes the port to a node whose kube-proxy does not know its new pod yet.
    fixture.on("node-3", "kill -STOP $(pidof kube-proxy)")?;
    one_pod::roll_out(lab, 3, Strategy::RollingUpdate)?;
    let served = fixture.wait("the new pod", || {
        let answer = fetch(8080)?;
        ensure(answer.contains("node-3"), || answer)
    });
    fixture.on("node-3", "kill -CONT $(pidof kube-proxy)")?;
    served?;
    fixture.wait("both Services", || fetch(25).and_then(|_| fetch(8080)))?;
    forwarding::turn_off(lab)?;
    let owner = expect_owner(lab, ip.into(), |_| true)?;
    let (served, left_out) = if owner == 2 {
        ("mail", "web")
    } else {
        ("web", "mail")
    };
    shows(fixture, &format!("explain {left_out}"), "NoCommonNode")?;
    for (name, status) in [(left_out, "false"), (served, "true")] {
        let condition = format!("--for=condition=ferrolb.io/Announced={status}");
        lab.kubectl(["wait", "service", name, &condition])?;
    }
    note(&lab.kubectl(["get", "service", left_out, "-ojsonpath={..message}"])?);
    one_pod::roll_out(lab, 2, Strategy::RollingUpdate)?;
    fixture.wait("both Services", || fetch(25).and_then(|_| fetch(8080)))?;
    lab.kubectl([
        "wait",
        "services",
        "-lapp=web",
        "--for=condition=ferrolb.io/Announced",
    ])?;
    lab.kubectl(["delete", "pod/web"])?;
    shows(fixture, "explain mail", "problem: NoEndpoint")?;
    one_pod::delete(lab)?;
    Ok(forwarding::turn_on(lab)?)
}

/// The Service publishes the dead pod for as long as its node is off.
pub(crate) fn avoids_a_published_pod_on_a_dead_node(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = start(
        lab,
        1,
        &[r#"--overrides={"spec":{"publishNotReadyAddresses":true}}"#],
    )?;
    expect_ready_for_pauses(lab)?;
    lab.fail(1, FailureMode::Power)?;
    shows(fixture, "status", "default/web: problem")?;
    // The scheduler still takes the node for Ready.
    lab.kubectl(["cordon", "node-1"])?;
    lab.kubectl(["delete", "pods", "-lapp=web", "--wait=false"])?;
    fixture.wait("the replacement", || {
        ensure(one_pod::serving_node(lab, ip)? != "node-1", String::new)
    })?;
    let probe = Probe::start(&lab.client_namespace(), Target::http((ip, 8080)))?;
    let served = probe.expect_further(200, TIMEOUT);
    let lost = probe.finish()?.lost;
    lab.heal(1)?;
    lab.kubectl(["uncordon", "node-1"])?;
    served?;
    ensure(lost == 0, || format!("{lost} requests failed"))?;
    fixture.settle()?;
    Ok(one_pod::delete(lab)?)
}
