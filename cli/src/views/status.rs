//! `status` and `check`: one row for each check, then the findings.

use super::source_ranges;
use crate::checks::outcome::Outcome;
use crate::checks::{
    api_address, bgp, config, gateways, metallb, network, pods, policies, services, sites,
    surroundings,
};
use crate::model::install::Component;
use crate::model::{Snapshot, Surroundings};
use crate::report::cell::Cell;
use crate::report::finding::Level;
use crate::report::{Report, Section};

type Checks = Vec<(&'static str, Option<Outcome>)>;

/// The result stands without these checks. The first two need the right to port-forward, which the viewer
/// role lacks; the others need rights that a role written for an earlier `check` may lack.
const OPTIONAL: [&str; 5] = ["gossip", "pools", "finalizers", "policies", "sites"];

pub(crate) fn status(snapshot: &Snapshot) -> Report {
    let mut checks = installation(snapshot);
    let mut services = services::services(snapshot);
    if let Some(outcome) = &mut services {
        let all = snapshot.services.iter().flatten();
        outcome
            .findings
            .extend(all.filter_map(source_ranges::bypassed));
    }
    checks.push(("services", services));
    report("Status", checks)
}

pub(crate) fn check(snapshot: &Snapshot, around: &Surroundings) -> Report {
    let mut checks = cluster(snapshot, around);
    checks.push(("policies", around.guards.as_deref().map(policies::check)));
    checks.extend(installation(snapshot));
    if let Some((_, Some(nodes))) = checks.iter_mut().find(|(name, _)| *name == "nodes") {
        nodes.findings.extend(gateways::missing(snapshot, |_| true));
    }
    if has_peers(snapshot) {
        checks.push(("bgp-failover", bgp::failover(snapshot)));
    }
    if let Some(api) = &around.api_address {
        checks.push(("api-address", api_address::check(snapshot, api)));
    }
    if let Some((_, Some(configuration))) =
        checks.iter_mut().find(|(name, _)| *name == "configuration")
    {
        let served = snapshot.install.served();
        let ours = snapshot.services.iter().flatten().filter(|service| {
            served
                .as_ref()
                .is_none_or(|served| service.is_served_by(served))
        });
        configuration
            .findings
            .extend(ours.filter_map(services::ignored));
    }
    checks.push(("sites", sites::check(snapshot, around)));
    report("Check", checks)
}

pub(crate) fn precheck(snapshot: &Snapshot, around: &Surroundings) -> Report {
    let mut checks = cluster(snapshot, around);
    checks.push(("nodes", network::future_nodes(snapshot)));
    if around.metallb.is_some() {
        checks.push(("metallb", metallb::differences(snapshot, around)));
    }
    report("Check", checks)
}

fn cluster(snapshot: &Snapshot, around: &Surroundings) -> Checks {
    vec![
        ("kubernetes", surroundings::kubernetes(around)),
        ("providers", surroundings::providers(snapshot, around)),
        ("finalizers", surroundings::finalizers(snapshot, around)),
        ("kube-proxy", surroundings::kube_proxy(snapshot, around)),
        ("pod-security", surroundings::pod_security(snapshot, around)),
        ("platform", surroundings::platform(snapshot)),
    ]
}

fn installation(snapshot: &Snapshot) -> Checks {
    let install = &snapshot.install;
    let mut controller = pods::component(install, Component::Controller);
    if let Some(outcome) = &mut controller {
        outcome.findings.extend(pods::placement(snapshot));
    }
    let mut checks = vec![("controller", controller)];
    if install.workloads.as_ref().is_some_and(Vec::is_empty) {
        return checks;
    }
    let is_routed_only = snapshot
        .config()
        .is_some_and(|config| config.l2_advertisements.is_empty());
    if !is_routed_only || install.workload(Component::Speaker).is_some() {
        checks.push(("speakers", pods::component(install, Component::Speaker)));
        checks.push(("gossip", network::gossip(snapshot)));
    }
    if has_peers(snapshot) {
        checks.push(("bgp", pods::component(install, Component::Bgp)));
        checks.push(("sessions", bgp::sessions(snapshot)));
    }
    checks.push(("nodes", network::nodes(snapshot)));
    checks.push(("configuration", config::configuration(snapshot)));
    checks.push(("pools", config::pools(snapshot)));
    checks
}

fn has_peers(snapshot: &Snapshot) -> bool {
    snapshot
        .config()
        .is_some_and(|config| !config.bgp.peers.is_empty())
}

fn report(kind: &'static str, checks: Checks) -> Report {
    let rows = checks.iter().map(|(name, outcome)| {
        [
            Cell::text(name),
            Cell::known(outcome.as_ref(), |outcome| {
                Cell::result(Level::of(&outcome.findings))
            }),
            Cell::known(outcome.as_ref(), |outcome| Cell::text(&outcome.summary)),
        ]
    });
    let table = Section::table("checks", ["check", "result", "summary"], 3, rows);
    let is_complete = checks
        .iter()
        .all(|(name, outcome)| outcome.is_some() || OPTIONAL.contains(name));
    let findings = checks
        .into_iter()
        .filter_map(|(_, outcome)| outcome)
        .flat_map(|outcome| outcome.findings);
    Report::new(kind, vec![table], findings.collect()).requires(is_complete.then_some(()))
}
