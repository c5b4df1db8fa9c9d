//! Tests of speakers that end while their nodes live: established connections of both
//! traffic policies go on, and the IPs stay where they are.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ferrolb_lab::chaos::Watch;
use ferrolb_lab::connections::{Connections, Outcome};
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::{observe, plan, wait};

use crate::announcing::reasons::pages;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, NAMESPACE, SYSTEM, note, service};
use crate::outages::failover::{OUTAGE_BOUND, SettledService, TIMEOUT, bounded, summary};

const CONNECTIONS: usize = 20;
/// How often one speaker is killed. The kubelet starts it later each time.
const KILLS: usize = 3;
const RESTART: Duration = Duration::from_secs(180);

pub(crate) fn a_killed_speaker_breaks_no_connection(fixture: &Fixture) -> Result<(), Failure> {
    undisturbed(fixture, |settled| {
        replaced(settled.lab, &format!("speaker-{}", settled.owner))
    })
}

pub(crate) fn repeated_kills_break_no_connection(fixture: &Fixture) -> Result<(), Failure> {
    undisturbed(fixture, |settled| {
        let speaker = format!("speaker-{}", settled.owner);
        (0..KILLS).try_for_each(|_| replaced(settled.lab, &speaker))
    })
}

/// Kills a speaker, and waits until the next one runs on its node.
fn replaced(lab: &Lab, speaker: &str) -> Result<(), Failure> {
    let before = lab.pids(speaker)?;
    lab.kill(speaker)?;
    wait_for_next(lab, speaker, &before)
}

/// Waits until a speaker has other processes than `before`.
fn wait_for_next(lab: &Lab, speaker: &str, before: &[i32]) -> Result<(), Failure> {
    let what = format!("another {speaker}");
    wait::until(&what, RESTART, || match lab.pids(speaker) {
        Ok(now) if now != before => Ok(()),
        Ok(_) => Err("it has not exited".to_owned()),
        Err(error) => Err(error.to_string()),
    })?;
    Ok(())
}

/// The second rollout replaces speakers that have inherited their claims.
pub(crate) fn two_rollouts_break_no_connection(fixture: &Fixture) -> Result<(), Failure> {
    undisturbed(fixture, |settled| {
        (0..2).try_for_each(|_| {
            let before = fixture.pods("speaker", None)?;
            roll_out(settled.lab)?;
            fixture.settle()?;
            let after = fixture.pods("speaker", None)?;
            ensure(!after.iter().any(|pod| before.contains(pod)), || {
                format!("the rollout turned {before:?} into {after:?}")
            })
        })
    })
}

fn roll_out(lab: &Lab) -> Result<(), Failure> {
    let speakers = "daemonset/ferrolb-speaker";
    lab.kubectl(["-n", SYSTEM, "rollout", "restart", speakers])?;
    Ok(())
}

pub(crate) fn a_rollout_beside_a_dead_node_breaks_no_connection(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let settled = SettledService::of(fixture)?;
    let dead = settled.owner % settled.lab.nodes() + 1;
    let result = settled.lab.fail(dead, FailureMode::Power);
    let result = result
        .map_err(Failure::from)
        .and_then(|()| rolled_out_beside(fixture, &settled, dead));
    settled.lab.heal(dead)?;
    fixture.settle()?;
    result
}

/// Replaces the speakers of all nodes but the dead one.
fn rolled_out_beside(
    fixture: &Fixture,
    settled: &SettledService<'_>,
    dead: u8,
) -> Result<(), Failure> {
    let timeout = format!("--timeout={}s", RESTART.as_secs());
    let node = format!("node/{}", plan::node_name(dead));
    let is_dead = ["wait", "--for=condition=Ready=Unknown", &node, &timeout];
    settled.lab.kubectl(is_dead)?;

    let connections = open(settled.lab, settled.ip)?;
    let mut before = Vec::new();
    for node in (1..=settled.lab.nodes()).filter(|node| *node != dead) {
        before.push((node, fixture.pods("speaker", Some(node))?));
    }
    roll_out(settled.lab)?;
    for (node, before) in before {
        let next = fixture.wait("another speaker", || {
            let pods = fixture.pods("speaker", Some(node))?;
            let next = pods.into_iter().find(|pod| !before.contains(pod));
            next.ok_or_else(|| Failure::new(format!("node {node} still has the old one")))
        })?;
        let is_ready = [
            "-n",
            SYSTEM,
            "wait",
            "--for=condition=Ready",
            &next,
            &timeout,
        ];
        settled.lab.kubectl(is_ready)?;
    }
    let owner = observe::wait_for_one_owner(settled.lab, settled.ip, TIMEOUT)?;
    let outcome = connections.finish();
    note(&text(outcome));
    stayed(settled, owner)?;
    timely(outcome.broken == 0, || text(outcome))
}

/// Each speaker goes on with what the one before it has kept.
pub(crate) fn all_answer_again_without_the_api_server(fixture: &Fixture) -> Result<(), Failure> {
    let settled = SettledService::of(fixture)?;
    let probe = settled.probe()?;
    let connections = open(settled.lab, settled.ip)?;
    let speakers = (1..=settled.lab.nodes()).map(|node| format!("speaker-{node}"));
    let with_pids = |speaker: String| {
        let pids = settled.lab.pids(&speaker);
        pids.map(|pids| (pids, speaker))
    };
    let speakers = speakers.map(with_pids).collect::<Result<Vec<_>, _>>()?;
    let watch = Watch::start(settled.lab, vec![settled.ip])?;
    settled.lab.kill("api")?;
    for (_, speaker) in &speakers {
        settled.lab.kill(speaker)?;
    }
    let killed = Instant::now();
    let mut next = speakers.iter();
    let next = next.try_for_each(|(pids, speaker)| wait_for_next(settled.lab, speaker, pids));
    let kubelets = killed.elapsed().as_millis();
    let again = observe::wait_for_one_owner(settled.lab, settled.ip, TIMEOUT);
    let silent = watch.take_worst().0.as_millis();
    let answered = probe.expect_further(100, TIMEOUT);
    let states = pages(fixture, "state");
    let (silence, outcome) = (probe.finish()?, connections.finish());
    settled.lab.restart("api")?;
    let (probes, connections) = (summary(&silence), text(outcome));
    note(&format!(
        "ARP is answered again after {silent} ms, of which the kubelets took {kubelets} ms to start \
         all speakers; {probes}; {connections}"
    ));
    fixture.settle()?;
    next?;
    answered?;
    for state in states? {
        let says = state.contains("keptSeconds");
        ensure(says, || format!("the kept state is not mentioned: {state}"))?;
    }
    stayed(&settled, again?)?;
    timely(outcome.broken == 0, || text(outcome))?;
    bounded(&silence, OUTAGE_BOUND)
}

/// Checks that a fault breaks no connection, and moves nothing.
fn undisturbed(
    fixture: &Fixture,
    fault: impl FnOnce(&SettledService<'_>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let settled = SettledService::of(fixture)?;
    fixture.apply(&service("any-node", "echo", "Cluster"))?;
    let other = observe::wait_for_ip(settled.lab, NAMESPACE, "any-node")?;
    observe::wait_for_answer(settled.lab, other)?;
    let before = observe::current_owner(settled.lab, other)?;

    let probe = settled.probe()?;
    let policies = [settled.ip, other].map(|ip| open(settled.lab, ip));
    fault(&settled)?;
    fixture.settle()?;
    let owners =
        [settled.ip, other].map(|ip| observe::wait_for_one_owner(settled.lab, ip, TIMEOUT));
    let silence = probe.finish()?;
    let mut outcomes = Vec::new();
    for connections in policies {
        outcomes.push(connections?.finish());
    }
    let delete = ["-n", NAMESPACE, "delete", "service", "any-node"];
    fixture.lab.kubectl(delete)?;

    let texts = outcomes.iter().map(|outcome| text(*outcome));
    let texts = texts.collect::<Vec<_>>().join("; ");
    note(&format!("{}; Local: {texts} (Cluster)", summary(&silence)));
    let [own, others] = owners;
    stayed(&settled, own?)?;
    timely(others? == before, || "the other IP moved".to_owned())?;
    timely(outcomes.iter().all(|outcome| outcome.broken == 0), || texts)?;
    bounded(&silence, OUTAGE_BOUND)
}

fn open(lab: &Lab, ip: std::net::Ipv4Addr) -> Result<Connections, Failure> {
    let to = SocketAddr::from((ip, 80));
    Ok(Connections::open(&lab.client_namespace(), to, CONNECTIONS)?)
}

fn stayed(settled: &SettledService<'_>, owner: u8) -> Result<(), Failure> {
    timely(owner == settled.owner, || {
        format!("the IP moved from node {} to node {owner}", settled.owner)
    })
}

fn text(outcome: Outcome) -> String {
    let (open, broken) = (outcome.open, outcome.broken);
    let longest = outcome.longest.as_millis();
    format!("{open} connections open, {broken} broken, longest wait {longest} ms")
}
