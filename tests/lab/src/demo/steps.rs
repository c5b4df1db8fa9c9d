//! The steps of the demo. Each step ends with an observation; a missing or
//! unexpected observation is an error.

use std::net::Ipv4Addr;
use std::time::Duration;

use super::StepError;
use super::printer::Printer;
use super::samples::{NAME, NAMESPACE, SERVICE, Samples};
use crate::clients::connections::Connections;
use crate::clients::observe;
use crate::clients::phone;
use crate::clients::probe::{Probe, Silence, Target};
use crate::host::wait;
use crate::lab::{FailureMode, Lab};
use crate::plan;
use crate::scenarios::pauses::Pause;
use crate::scenarios::{failed_nodes, forwarding};

/// How long to wait for an owner before the demo fails.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long the client goes on after the pods have left the Service, so that late failures count.
const AFTERWARDS: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_secs(2);

/// Runs all steps; returns the external IP.
pub(super) fn run(
    lab: &Lab,
    samples: &Samples<'_>,
    out: &mut Printer<'_>,
) -> Result<Ipv4Addr, StepError> {
    workload(samples, out)?;
    let ip = address(lab, samples, out)?;
    client_access(lab, ip, out)?;
    let owner = owner(lab, ip, out)?;
    let owner = pause(lab, ip, owner, out)?;
    let successor = link_down(lab, ip, owner, out).inspect_err(|_| {
        // The first failure is reported; a second one here adds nothing.
        let _ = lab.heal(owner);
    })?;
    link_up(lab, ip, owner, successor, out)?;
    explain(lab, out)?;
    Ok(ip)
}

fn explain(lab: &Lab, out: &mut Printer<'_>) -> Result<(), StepError> {
    out.step("Ask the kubectl plugin whether all is well, and why this node announces the IP")?;
    let explain = format!("ferrolb explain {NAMESPACE}/{NAME}");
    let status = format!(
        "ferrolb status -n {NAMESPACE} --wait {}",
        wait::timeout_flag(60)?
    );
    for words in [status, explain] {
        out.command(&format!("kubectl {words}"))?;
        out.text(&lab.kubectl(words.split(' '))?)?;
    }
    Ok(())
}

/// What to try next: commands for a lab that stays up, or how to get one.
pub(super) fn next(ip: Ipv4Addr, stays: bool) -> String {
    if !stays {
        return "make demo KEEP=1    # the same, and the cluster stays\n\
                docs/install.md tells how to install FerroLB on a cluster of yours."
            .to_owned();
    }
    format!(
        "cargo lab exec client -- curl http://{ip}/\n\
         cargo lab kubectl ferrolb dashboard                # a status page for your browser\n\
         cargo lab fail node-1 --how power                  # cargo lab heal node-1 switches it on again\n\
         make down                                          # removes the cluster\n\
         tests/lab/README.md has more."
    )
}

fn workload(samples: &Samples<'_>, out: &mut Printer<'_>) -> Result<(), StepError> {
    out.step("Create a pool of addresses, and a pod on every node")?;
    out.command("kubectl apply -f config/samples/pool.yaml -f config/samples/echo.yaml")?;
    Ok(out.text(&samples.apply_workload()?)?)
}

fn address(lab: &Lab, samples: &Samples<'_>, out: &mut Printer<'_>) -> Result<Ipv4Addr, StepError> {
    out.step("Create a Service of type LoadBalancer; it gets an external IP")?;
    out.command(&format!("kubectl apply -f config/samples/{SERVICE}"))?;
    out.text(&samples.apply_service()?)?;
    let ip = observe::wait_for_ip(lab, NAMESPACE, NAME)?;
    out.command(&format!("kubectl -n {NAMESPACE} get service {NAME}"))?;
    out.text(&lab.kubectl(["-n", NAMESPACE, "get", "service", NAME])?)?;
    Ok(ip)
}

fn client_access(lab: &Lab, ip: Ipv4Addr, out: &mut Printer<'_>) -> Result<(), StepError> {
    out.step("Access the Service from a client on the LAN")?;
    let responder = observe::wait_for_answer(lab, ip)?;
    out.command(&format!("curl http://{ip}/"))?;
    Ok(out.text(&format!("pod={} node={}", responder.pod, responder.node))?)
}

fn owner(lab: &Lab, ip: Ipv4Addr, out: &mut Printer<'_>) -> Result<u8, StepError> {
    out.step("Check that one node answers ARP for the IP and that no interface has it")?;
    let owner = observe::wait_for_one_owner(lab, ip, TIMEOUT)?;
    out.command(&format!("arping -b -c 3 -I eth0 {ip}"))?;
    out.text(&answered_by(owner))?;
    let carriers = observe::carriers(lab, ip.into())?;
    if !carriers.is_empty() {
        return Err(StepError::OnInterface {
            ip,
            nodes: carriers.join(", "),
        });
    }
    out.text(&format!(
        "{ip} is not configured on any interface of any node"
    ))?;
    Ok(owner)
}

fn answered_by(owner: u8) -> String {
    let mac = plan::Network::Lan.mac(plan::node_host(owner));
    format!("only {} answers ({mac})", plan::node_name(owner))
}

/// Keeps a connection open while the owner is away; returns the new owner.
fn pause(lab: &Lab, ip: Ipv4Addr, owner: u8, out: &mut Printer<'_>) -> Result<u8, StepError> {
    out.step(
        "Take that node away for two seconds, as a snapshot does, while a connection is open",
    )?;
    forwarding::expect_ready_for_pauses(lab)?;
    let connection = Connections::open(&lab.client_namespace(), (ip, 80).into(), 1)?;
    let (requests, name) = (probe(lab, ip)?, plan::node_name(owner));
    out.command(&format!(
        "cargo lab fail {name} --how partition; sleep 2; cargo lab heal {name}"
    ))?;
    Pause::Frames.of(lab, owner, PAUSE)?;
    let outcome = connection.finish();
    if outcome.broken > 0 {
        return Err(StepError::ConnectionBroke);
    }
    let successor = observe::wait_for_one_owner(lab, ip, TIMEOUT)?;
    out.text(&format!(
        "the open connection waited for {:.1} s, and still works\n{} announces the IP; of the new connections, {}",
        outcome.longest.as_secs_f64(),
        plan::node_name(successor),
        summary(&requests.finish()?)
    ))?;
    forwarding::expect_ready_for_pauses(lab)?;
    Ok(successor)
}

/// Sends requests while the owner's link goes down; returns the node that took over.
fn link_down(
    lab: &Lab,
    ip: Ipv4Addr,
    owner: u8,
    out: &mut Printer<'_>,
) -> Result<String, StepError> {
    out.step(
        "Disconnect the announcing node while a laptop and a phone each send 50 requests a second",
    )?;
    let phone = Probe::start(&phone::namespace(lab), Target::http((ip, 80)))?;
    phone.expect("an answer to the phone", TIMEOUT, |_| true)?;
    // Linux keeps a new neighbour entry for a second, whatever a unicast reply says.
    std::thread::sleep(Duration::from_secs(1));
    let laptop = probe(lab, ip)?;
    let successor = disconnect(lab, (ip, NAMESPACE), owner, out)?;
    out.text(&format!("laptop: {}", summary(&laptop.finish()?)))?;
    out.text(&format!("phone:  {}", summary(&phone.finish()?)))?;
    let responder = observe::wait_for_answer(lab, ip)?;
    out.command(&format!("curl http://{ip}/"))?;
    out.text(&format!("pod={} node={}", responder.pod, responder.node))?;
    Ok(successor)
}

/// Disconnects the owner of `ip`, and waits until its pods in `namespace` have left their Services.
/// Returns the node that took over.
pub(super) fn disconnect(
    lab: &Lab,
    (ip, namespace): (Ipv4Addr, &str),
    owner: u8,
    out: &mut Printer<'_>,
) -> Result<String, StepError> {
    let name = plan::node_name(owner);
    out.command(&format!("cargo lab fail {name} --how link"))?;
    lab.fail(owner, FailureMode::Link)?;
    failed_nodes::wait_for_pods(lab, namespace, owner, false)?;
    std::thread::sleep(AFTERWARDS);
    let successor = plan::node_name(observe::wait_for_one_owner(lab, ip, TIMEOUT)?);
    out.text(&format!("{successor} took over from {name}"))?;
    let columns = "-ocustom-columns=POD:.metadata.name,NODE:.spec.nodeName,\
                   READY:.status.conditions[?(@.type==\"Ready\")].status,\
                   REASON:.status.conditions[?(@.type==\"Ready\")].reason";
    out.text(&lab.kubectl(["-n", namespace, "get", "pods", columns])?)?;
    Ok(successor)
}

fn link_up(
    lab: &Lab,
    ip: Ipv4Addr,
    node: u8,
    successor: String,
    out: &mut Printer<'_>,
) -> Result<(), StepError> {
    out.step("Reconnect the node; its pod is ready again, and still exactly one node answers")?;
    let probe = probe(lab, ip)?;
    out.command(&format!("cargo lab heal {}", plan::node_name(node)))?;
    lab.heal(node)?;
    failed_nodes::wait_for_pods(lab, NAMESPACE, node, true)?;
    let ready = format!("node/{}", plan::node_name(node));
    lab.kubectl([
        "wait",
        "--for=condition=Ready",
        &ready,
        &wait::timeout_flag(60)?,
    ])?;
    lab.kubectl([
        "-n",
        "ferrolb-system",
        "rollout",
        "status",
        "daemonset/ferrolb-speaker",
        &wait::timeout_flag(60)?,
    ])?;
    let owner = observe::wait_for_one_owner(lab, ip, TIMEOUT)?;
    let requests = probe.finish()?;
    out.command(&format!("arping -b -c 3 -I eth0 {ip}"))?;
    out.text(&answered_by(owner))?;
    let outcome = if plan::node_name(owner) == successor {
        "the IP stayed on the new owner"
    } else {
        "the IP moved once more"
    };
    Ok(out.text(&format!("{outcome}; {}", summary(&requests)))?)
}

pub(super) fn summary(requests: &Silence) -> String {
    let (lost, sent, seconds) = (requests.lost, requests.sent, requests.failing.as_secs_f64());
    match lost {
        0 => format!("none of {sent} requests failed"),
        _ => format!("{lost} of {sent} requests failed, within {seconds:.1} s"),
    }
}

/// Starts the requests, and waits for the first answer.
fn probe(lab: &Lab, ip: Ipv4Addr) -> Result<Probe, StepError> {
    let probe = Probe::start(&lab.client_namespace(), Target::http((ip, 80)))?;
    probe.expect("an answer to the requests", TIMEOUT, |_| true)?;
    Ok(probe)
}
