//! Tests of failover: after any failure of the owner another node answers soon, and
//! when the owner is back, exactly one node does.

use std::net::Ipv4Addr;
use std::time::Duration;

use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::observe;
use ferrolb_lab::probe::{Probe, Silence, Target};
use ferrolb_lab::{failed_nodes, netns, plan, run};
use serde_json::json;

use crate::harness::failure::{Failure, ensure, premise};
use crate::harness::fixture::{Fixture, NAMESPACE, SYSTEM, note, service};
use crate::harness::speakers::{
    node_address, wait_for_default_detect_time, wait_for_full_membership,
};

/// How long to wait for a new owner.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
/// The bound on any single outage. It is generous, since the machine may be loaded.
pub(crate) const OUTAGE_BOUND: Duration = Duration::from_secs(5);
/// The bound on the median outage of [`FAILOVERS`] failovers.
const MEDIAN_BOUND: Duration = Duration::from_millis(500);
const FAILOVERS: usize = 5;
/// How long a late speaker keeps its addresses, and so does a silent node where a move would break connections.
pub(crate) const LATE_LIMIT: Duration = Duration::from_secs(5);
/// A longer time between two probes is a stall of the prober.
const PROBER_STALL: Duration = Duration::from_millis(100);
/// The bound on the outage of a graceful handover.
pub(crate) const GRACEFUL_BOUND: Duration = Duration::from_secs(1);

/// The Service of these tests, with a known owner.
pub(crate) struct SettledService<'a> {
    pub(crate) lab: &'a Lab,
    pub(crate) ip: Ipv4Addr,
    pub(crate) owner: u8,
}

impl<'a> SettledService<'a> {
    pub(crate) fn of(fixture: &'a Fixture) -> Result<Self, Failure> {
        fixture.settle()?;
        let ip = observe::wait_for_ip(&fixture.lab, NAMESPACE, "echo")?;
        observe::wait_for_answer(&fixture.lab, ip)?;
        let owner = observe::current_owner(&fixture.lab, ip)?;
        Ok(Self {
            lab: &fixture.lab,
            ip,
            owner,
        })
    }

    /// Probes while `fault` is injected at the owner, until another node answers; returns
    /// the outage.
    fn disturb(
        &self,
        fault: impl FnOnce(&Lab, u8) -> Result<(), Failure>,
    ) -> Result<Silence, Failure> {
        let probe = self.probe()?;
        fault(self.lab, self.owner)?;
        let owner = plan::node_name(self.owner);
        let what = format!("a node other than {owner} to answer");
        let successor = probe.expect(&what, TIMEOUT, |by| by.node != owner)?;
        // Keeps probing meanwhile, to detect an owner that flaps.
        let now = plan::node_name(observe::wait_for_one_owner(self.lab, self.ip, TIMEOUT)?);
        let silence = probe.finish()?;
        // On an overloaded machine the successor may stall too; then a third node takes over.
        let then = if now == successor.node {
            String::new()
        } else {
            format!(", then {now}")
        };
        note(&format!(
            "{owner} to {}{then}: {}",
            successor.node,
            summary(&silence)
        ));
        observe::wait_for_answer(self.lab, self.ip)?;
        Ok(silence)
    }

    pub(crate) fn probe(&self) -> Result<Probe, Failure> {
        let probe = Probe::start(&self.lab.client_namespace(), Target::udp((self.ip, 82)))?;
        probe.expect("an answer to the probes", TIMEOUT, |_| true)?;
        Ok(probe)
    }

    /// Undoes the fault while probing, and waits until every node can take the IP again. Returns
    /// the only owner. Needs no API server, whose view of a node lags anyway.
    fn restore(
        &self,
        fixture: &Fixture,
        node_port: u16,
        repair: impl FnOnce(&Lab, u8) -> Result<(), Failure>,
    ) -> Result<u8, Failure> {
        let probe = self.probe();
        repair(self.lab, self.owner)?;
        let probe = probe?;
        wait_for_full_membership(fixture)?;
        // The node's kube-proxy may serve its pod for a while before it learns of the mark.
        if self.lab.kubectl(["get", "--raw=/livez"]).is_ok() {
            failed_nodes::wait_for_pods(self.lab, NAMESPACE, self.owner, true)?;
        }
        wait_until_every_node_serves(fixture, node_port)?;
        let owner = observe::wait_for_one_owner(self.lab, self.ip, TIMEOUT)?;
        bounded(&probe.finish()?, OUTAGE_BOUND)?;
        Ok(owner)
    }

    /// Makes one owner after the other fail and return, and bounds the median outage.
    fn survives(
        mut self,
        fixture: &Fixture,
        node_port: u16,
        fault: impl Fn(&Lab, u8) -> Result<(), Failure>,
        repair: impl Fn(&Lab, u8) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        wait_until_every_node_serves(fixture, node_port)?;
        let mut outages = Vec::new();
        // Once most of the failovers are within the bound, the others cannot raise the median above it.
        let is_proven = |outages: &[Duration]| {
            outages
                .iter()
                .filter(|outage| **outage <= MEDIAN_BOUND)
                .count()
                > FAILOVERS / 2
        };
        while outages.len() < FAILOVERS && !is_proven(&outages) {
            wait_for_default_detect_time(fixture, self.owner)?;
            let silence = self.disturb(&fault)?;
            bounded(&silence, OUTAGE_BOUND)?;
            outages.push(silence.longest);
            self.owner = self.restore(fixture, node_port, &repair)?;
        }
        self.still_has_one_owner()?;

        ensure(is_proven(&outages), || {
            format!("the median outage is longer than {MEDIAN_BOUND:?}: {outages:.0?}")
        })
    }

    fn still_has_one_owner(&self) -> Result<(), Failure> {
        let owners = observe::owners(self.lab, self.ip)?;
        ensure(owners.len() == 1, || {
            format!("first one owner, then nodes {owners:?}")
        })
    }
}

/// The node port of the Service `echo`.
fn node_port(lab: &Lab) -> Result<u16, Failure> {
    let path = "-ojsonpath={.spec.ports[?(@.port==80)].nodePort}";
    let port = lab.kubectl(["-n", NAMESPACE, "get", "service", "echo", path])?;
    Ok(port.parse()?)
}

/// With policy Local, a node port answers only if the node's own pod runs and kube-proxy knows it.
fn wait_until_every_node_serves(fixture: &Fixture, node_port: u16) -> Result<(), Failure> {
    (1..=fixture.lab.nodes()).try_for_each(|node| {
        let url = format!("http://{}:{node_port}/", node_address(node)?);
        fixture.wait(&format!("an answer from {url}"), || {
            fixture
                .lab
                .client(["curl", "-fsS", "--max-time", "1", &url])?;
            Ok(())
        })
    })
}

pub(crate) fn summary(silence: &Silence) -> String {
    let (longest, stalled) = (silence.longest.as_millis(), silence.stalled.as_millis());
    format!(
        "longest outage {longest} ms, {} of {} probes lost (longest stall of the prober {stalled} ms)",
        silence.lost, silence.sent
    )
}

pub(crate) fn bounded(silence: &Silence, bound: Duration) -> Result<(), Failure> {
    let is_explained = silence.stalled > PROBER_STALL
        && (bound..bound + silence.stalled).contains(&silence.longest);
    premise(!is_explained, || summary(silence))?;
    ensure(silence.longest < bound, || {
        format!("outage longer than {bound:?}: {}", summary(silence))
    })
}

/// A failure injected and undone by the lab.
fn survives(fixture: &Fixture, how: FailureMode) -> Result<(), Failure> {
    let fault = |lab: &Lab, owner| Ok(lab.fail(owner, how)?);
    SettledService::of(fixture)?.survives(fixture, node_port(&fixture.lab)?, fault, heal)
}

fn unplug(lab: &Lab, node: u8) -> Result<(), Failure> {
    Ok(lab.fail(node, FailureMode::Link)?)
}

fn heal(lab: &Lab, node: u8) -> Result<(), Failure> {
    Ok(lab.heal(node)?)
}

pub(crate) fn survives_power_loss(fixture: &Fixture) -> Result<(), Failure> {
    survives(fixture, FailureMode::Power)
}

/// The kernel still accepts connections for the speaker, which is therefore only late at first.
pub(crate) fn survives_a_frozen_node(fixture: &Fixture) -> Result<(), Failure> {
    let (settled, node_port) = (SettledService::of(fixture)?, node_port(&fixture.lab)?);
    wait_until_every_node_serves(fixture, node_port)?;
    let silence = settled.disturb(|lab, owner| Ok(lab.fail(owner, FailureMode::Freeze)?))?;
    bounded(&silence, LATE_LIMIT + MEDIAN_BOUND)?;
    ensure(silence.longest > LATE_LIMIT - MEDIAN_BOUND, || {
        summary(&silence)
    })?;
    settled.restore(fixture, node_port, heal)?;
    settled.still_has_one_owner()
}

pub(crate) fn survives_a_partition(fixture: &Fixture) -> Result<(), Failure> {
    survives(fixture, FailureMode::Partition)
}

/// kube-proxy may not know the Service on every node yet, so only the generous bound holds.
pub(crate) fn survives_right_after_its_creation(fixture: &Fixture) -> Result<(), Failure> {
    fixture.settle()?;
    let mut new = service("new", "echo", "Local");
    let probed = json!({ "name": "udp", "port": 82, "targetPort": 8082, "protocol": "UDP" });
    if let Some(ports) = new["spec"]["ports"].as_array_mut() {
        ports.push(probed);
    }
    fixture.apply(&new)?;
    let lab = &fixture.lab;
    let ip = observe::wait_for_ip(lab, NAMESPACE, "new")?;
    let by = observe::wait_for_answer(lab, ip)?;
    let mut nodes = 1..=lab.nodes();
    let owner = nodes.find(|node| plan::node_name(*node) == by.node);
    let owner = owner.ok_or_else(|| Failure::new(format!("{by} is on no node")))?;
    let new = SettledService { lab, ip, owner };
    bounded(&new.disturb(unplug)?, OUTAGE_BOUND)?;
    new.restore(fixture, node_port(lab)?, heal)?;
    new.still_has_one_owner()?;
    lab.kubectl(["-n", NAMESPACE, "delete", "service", "new"])?;
    Ok(())
}

/// The link set down with `ip link` only, independent of the lab's own code.
pub(crate) fn survives_a_port_down_on_the_bridge(fixture: &Fixture) -> Result<(), Failure> {
    let port = |lab: &Lab, node: u8, state: &str| -> Result<(), Failure> {
        let port = lab.node_port(node);
        run::output(&mut netns::exec(
            &lab.lan_namespace(),
            ["ip", "link", "set", &port, state],
        ))?;
        Ok(())
    };
    SettledService::of(fixture)?.survives(
        fixture,
        node_port(&fixture.lab)?,
        |lab, owner| port(lab, owner, "down"),
        |lab, owner| port(lab, owner, "up"),
    )
}

/// A deleted pod receives SIGTERM. Without a restart limit, its speaker hands over before it exits.
pub(crate) fn hands_over_gracefully(fixture: &Fixture) -> Result<(), Failure> {
    let no_limit = "FERROLB_RESTART_LIMIT_SECONDS=0";
    fixture.kubectl(&format!(
        "-n {SYSTEM} set env daemonset/ferrolb-speaker {no_limit}"
    ))?;
    fixture.delete_speakers()?;
    wait_for_full_membership(fixture)?;
    let settled = SettledService::of(fixture)?;

    let silence = settled.disturb(|lab, owner| Ok(lab.restart(&format!("speaker-{owner}"))?))?;
    bounded(&silence, GRACEFUL_BOUND)?;
    // A failover would be within that bound too.
    let cause = format!("{}, handed over by node-{}", settled.ip, settled.owner);
    fixture.shows("get events --field-selector=reason=Announced", &cause)?;
    fixture
        .kubectl(&format!(
            "-n {SYSTEM} set env daemonset/ferrolb-speaker FERROLB_RESTART_LIMIT_SECONDS-"
        ))
        .map(drop)
}

pub(crate) fn works_without_the_api_server(fixture: &Fixture) -> Result<(), Failure> {
    let settled = SettledService::of(fixture)?;
    let (lab, ip) = (settled.lab, settled.ip);
    let node_port = node_port(lab)?;
    lab.kill("api")?;
    settled.survives(fixture, node_port, unplug, heal)?;
    lab.restart("api")?;
    fixture.settle()?;
    observe::wait_for_answer(lab, ip)?;
    Ok(())
}
