//! The book's recipe for a mail server beside an Ingress, whose pods come and go on different nodes.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use ferrolb_lab::connections::{Connections, Traffic};
use ferrolb_lab::forwarding::{exclude, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::probe::{Probe, Silence, Target};
use ferrolb_lab::{observe, plan};
use serde_json::{Value, json};

use crate::cli::shell::answers;
use crate::harness::commands;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, note};
use crate::outages::failover::TIMEOUT;

/// Each Service has a namespace of its own name.
const SERVICES: [(&str, u16); 2] = [("traefik", 80), ("mail", 25)];
const ROLLOUTS: usize = 20;
/// TCP repeats a segment after 6.5 s, and again after 13 s.
const RESET: Duration = Duration::from_secs(16);

/// Runs `replicas` pods on different nodes, with at most the `nodes`.
fn deploy(fixture: &Fixture, name: &str, replicas: u8, nodes: &[u8]) -> Result<(), Failure> {
    let field = |name, path| json!({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}});
    let labels = json!({"app": name});
    let nodes = Vec::from_iter(nodes.iter().copied().map(plan::node_name));
    let term = json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": nodes}]});
    let apart = json!({"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": labels}, "matchLabelKeys": ["pod-template-hash"]});
    let pod: Value = json!({
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}},
        "topologySpreadConstraints": [apart],
        "containers": [{
            "name": name, "image": fixture.kubectl("get daemonset/echo -ojsonpath={..image}")?, "lifecycle": {"preStop": {"sleep": {"seconds": 2}}},
            "env": [field("POD_NAME", "metadata.name"), field("NODE_NAME", "spec.nodeName")],
            // A pod without a request gets almost no CPU time while its node starts other pods.
            "resources": {"requests": {"cpu": "100m"}},
        }],
    });
    fixture.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}))?;
    fixture.apply(&json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
    }))?;
    rolled_out(fixture, name)
}

fn rolled_out(fixture: &Fixture, name: &str) -> Result<(), Failure> {
    fixture
        .kubectl(&format!(
            "-n {name} rollout status deployment/{name} --timeout=120s"
        ))
        .map(drop)
}

/// The mail server runs on node 3, and the Ingress on the other nodes.
fn follow_the_recipe(fixture: &Fixture) -> Result<Ipv4Addr, Failure> {
    let lab = &fixture.lab;
    deploy(fixture, "traefik", 2, &[1, 2])?;
    deploy(fixture, "mail", 1, &[3])?;
    for (name, port) in SERVICES {
        let local = r#"--overrides={"spec":{"externalTrafficPolicy":"Local"}}"#;
        fixture.kubectl(&format!("-n {name} expose deployment/{name} --type=LoadBalancer --port={port} --target-port=8080 {local}"))?;
    }
    let ip = observe::wait_for_ip(lab, "traefik", "traefik")?;
    commands::run_all(
        lab,
        commands::folder()?.path(),
        "docs/configure.md",
        "A mail server beside an Ingress",
    )?;
    expect_ready_for_pauses(lab)?;
    for (name, port) in SERVICES {
        fixture.wait(name, || {
            fixture.on(
                "client",
                &format!("curl -fsSm1 http://{ip}:{port}/client | grep -Fx 10.77.0.200"),
            )
        })?;
    }
    answers(fixture, "kubectl ferrolb status", 0, &["3 announced"])?;
    Ok(ip)
}

/// What the clients of the Ingress and of the mail server see of an event.
fn during(
    fixture: &Fixture,
    ip: Ipv4Addr,
    what: &str,
    event: impl FnOnce() -> Result<(), Failure>,
) -> Result<[Silence; 2], Failure> {
    let start = |port| -> Result<Probe, Failure> {
        let probe = Probe::start(&fixture.lab.client_namespace(), Target::http((ip, port)))?;
        probe.expect_further(5, TIMEOUT)?;
        Ok(probe)
    };
    let probes = [start(80)?, start(25)?];
    event()?;
    let [ingress, mail] = probes.map(Probe::finish);
    let both = [ingress?, mail?];
    let [ingress, mail] = both.each_ref().map(|seen| {
        format!(
            "{} of {}, silent for {:.2?}",
            seen.lost, seen.sent, seen.longest
        )
    });
    note(&format!(
        "{what}: the Ingress lost {ingress}; mail lost {mail}"
    ));
    Ok(both)
}

pub(crate) fn the_recipe_survives_rollouts_and_drains(fixture: &Fixture) -> Result<(), Failure> {
    let ip = follow_the_recipe(fixture)?;
    let kept = Connections::open(&fixture.lab.client_namespace(), (ip, 25).into(), 5)?;
    let [ingress, mail] = during(fixture, ip, &format!("{ROLLOUTS} rollouts"), || {
        // The pods part and meet in turn.
        (0..ROLLOUTS).try_for_each(|round| {
            deploy(
                fixture,
                "traefik",
                2,
                &[[2, 3], [1, 2], [1, 3], [1, 2]][round % 4],
            )
        })
    })?;
    let broken = kept.finish().broken;
    timely(
        mail.lost + broken == 0 && ingress.lost * 100 < ingress.sent,
        || format!("{broken} connections broke; mail: {mail:?}"),
    )?;
    deploy(fixture, "traefik", 2, &[1, 2, 3])?;
    deploy(fixture, "mail", 1, &[1, 2, 3])?;
    for node in [1, 2, 3].map(plan::node_name) {
        let [ingress, _] = during(fixture, ip, &format!("a drain of {node}"), || {
            fixture.kubectl(&format!("drain {node} --pod-selector=app --force"))?;
            SERVICES
                .into_iter()
                .try_for_each(|(name, _)| rolled_out(fixture, name))
        })?;
        fixture.kubectl(&format!("uncordon {node}"))?;
        timely(ingress.lost * 10 < ingress.sent, String::new)?;
    }
    Ok(())
}

pub(crate) fn the_recipe_survives_failures(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = follow_the_recipe(fixture)?;
    deploy(fixture, "traefik", 3, &[1, 2, 3])?;
    expect_owner(lab, ip.into(), |owner| owner == 3)?;
    let kept = Connections::open(&lab.client_namespace(), (ip, 25).into(), 5)?;
    Pause::Machine.of(lab, 3, Duration::from_secs(8))?;
    expect_ready_for_pauses(lab)?;
    let broken = kept.finish().broken;
    ensure(broken == 0, || {
        format!("a pause broke {broken} connections to the only pod")
    })?;
    for (node, has_api_server) in [(1, true), (2, true), (3, true), (3, false)] {
        rolled_out(fixture, "traefik")?;
        expect_owner(lab, ip.into(), |owner| owner == 3)?;
        if !has_api_server {
            lab.kill("api")?;
        }
        let what = format!("a power cut of node {node}, API server: {has_api_server}");
        let [ingress, mail] = during(fixture, ip, &what, || {
            lab.fail(node, FailureMode::Power)?;
            std::thread::sleep(Duration::from_secs(3));
            Ok(())
        })?;
        timely(
            ingress.longest < Duration::from_millis(500) && (node == 3 || mail.lost == 0),
            String::new,
        )?;
        if !has_api_server {
            lab.restart("api")?;
        } else if node == 3 {
            answers(
                fixture,
                "kubectl ferrolb status",
                4,
                &["mail/mail: problem"],
            )?;
        }
        lab.heal(node)?;
        fixture.settle()?;
        expect_ready_for_pauses(lab)?;
    }
    the_connections_to_a_passed_port_are_reset(fixture, ip)
}

/// The owner has no pod that could reset the connections of a dead node.
fn the_connections_to_a_passed_port_are_reset(
    fixture: &Fixture,
    ip: Ipv4Addr,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    [1, 2]
        .into_iter()
        .try_for_each(|node| exclude(lab, node, true))?;
    deploy(fixture, "traefik", 2, &[1, 2])?;
    fixture.wait("the end of the owner's pod", || {
        let pods = fixture.kubectl("-n traefik get pods -oname")?;
        ensure(pods.lines().count() == 2, || pods)
    })?;
    expect_owner(lab, ip.into(), |owner| owner == 3)?;
    let traffic = Traffic::Requests(Duration::from_millis(500));
    let busy = Connections::open_with(&lab.client_namespace(), (ip, 80).into(), 5, traffic)?;
    let node = if busy.on(1) > 0 { 1 } else { 2 };
    let stuck = busy.on(node);
    lab.fail(node, FailureMode::Power)?;
    let start = Instant::now();
    std::thread::sleep(Duration::from_secs(1));
    let outcome = busy.finish();
    lab.heal(node)?;
    fixture.settle()?;
    let waited = outcome.last_break.map(|at| at - start);
    note(&format!(
        "{stuck} passed connections ended after {waited:.1?}"
    ));
    ensure(outcome.broken == stuck && waited < Some(RESET), || {
        format!("{outcome:?}")
    })
}
