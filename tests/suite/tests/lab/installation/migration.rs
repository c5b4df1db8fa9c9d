//! A test of replacing MetalLB: the commands of docs/migrate.md on a cluster that runs
//! the real MetalLB, forth and back.

use std::net::Ipv4Addr;
use std::path::Path;

use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::progress::Silent;
use ferrolb_lab::{metallb, observe};
use serde_json::{Value, json};

use super::install::follow;
use crate::cli::shell::answers;
use crate::harness::commands::{folder, run_all, shell};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, note, service};
use crate::outages::failover::summary;

pub(super) const DOCUMENT: &str = "docs/migrate.md";
const REMOVE: &str = "kubectl delete -f metallb-native.yaml";
pub(super) const ADDRESSES: &str = "kubectl get services -A -o jsonpath='{range .items[?(@.spec.type==\"LoadBalancer\")]}\
    {.metadata.name}={.status.loadBalancer.ingress[*].ip} {end}'";

pub(crate) fn every_service_keeps_its_address(fixture: &Fixture) -> Result<(), Failure> {
    fixture.remove_ferrolb()?;
    let lab = &fixture.lab;
    let folder = folder()?;
    let manifest = folder.path().join(metallb::MANIFEST);
    metallb::install(lab, &manifest, &pools(), &Silent)?;
    fixture.apply(&services())?;
    let addresses = || shell(lab, folder.path(), ADDRESSES);
    fixture.wait("MetalLB to assign every address", || {
        let now = addresses()?;
        let well = now.contains("old-wish=10.77.0.249 ") && now.contains("other-pool=10.77.0.100 ");
        ensure(well && !now.contains("= "), || now)
    })?;
    let before = addresses()?;
    note(&before);
    let differences = [
        "OtherProvider",
        "SharedAcrossNamespaces",
        "belongs to node node-1",
    ];
    answers(fixture, "kubectl ferrolb check --pre", 4, &differences)?;
    let ip = observe::wait_for_ip(lab, NAMESPACE, "echo")?;
    observe::wait_for_answer(lab, ip)?;
    a_trial_leaves_metallbs_services_alone(fixture, folder.path(), ip)?;
    for direction in ["Step by step", "The way back"] {
        let probe = Probe::start(&lab.client_namespace(), Target::udp((ip, 82)))?;
        run_all(lab, folder.path(), DOCUMENT, direction)?;
        observe::wait_for_answer(lab, ip)?;
        note(&format!("{direction}: {}", summary(&probe.finish()?)));
        for last in [11, 248] {
            observe::wait_for_answer(lab, [10, 77, 0, last].into())?;
        }
        let after = addresses()?;
        ensure(after == before, || {
            format!("before {before}; after {after}")
        })?;
    }
    metallb_takes_an_edited_pool(fixture)?;
    shell(lab, folder.path(), REMOVE)?;
    lab.kubectl([
        "-n",
        NAMESPACE,
        "delete",
        "service",
        "old-wish",
        "other-pool",
        "on-node",
        "front",
    ])?;
    lab.kubectl(["-n", "default", "delete", "service", "front"])?;
    fixture.install_ferrolb()
}

fn a_trial_leaves_metallbs_services_alone(
    fixture: &Fixture,
    folder: &Path,
    theirs: Ipv4Addr,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let versions =
        || fixture.kubectl("get services -ojsonpath={.items[*].metadata.resourceVersion}");
    let before = versions()?;
    one_pod::roll_out(lab, 2, Strategy::Recreate)?;
    follow(lab, folder, "docs/install.md", "Beside MetalLB")?;
    let ours = observe::wait_for_ip(lab, "default", "web-trial")?;
    ensure(ours.octets() == [10, 77, 0, 230], || ours.to_string())?;
    let answers_at = |ip| -> Result<(), Failure> {
        fixture.on("client", "ip neighbour flush all")?;
        Ok(observe::wait_for_answer(lab, ip).map(drop)?)
    };
    answers_at(ours)?;
    answers_at(theirs)?;
    follow(lab, folder, "docs/install.md", "End the trial")?;
    answers_at(theirs)?;
    lab.kubectl(["delete", "deployment/web"])?;
    let after = versions()?;
    ensure(after == before, || {
        format!("the Services' versions {before} became {after}")
    })
}

/// A controller that starts without the conversion webhook in its CRD becomes Ready, but never serves its webhooks.
pub(super) fn metallb_takes_an_edited_pool(fixture: &Fixture) -> Result<(), Failure> {
    let kubectl = |words: &str| -> Result<String, Failure> {
        Ok(fixture
            .lab
            .kubectl(format!("-n metallb-system {words}").split(' '))?)
    };
    kubectl("rollout restart deployments")?;
    kubectl("rollout status deployments --timeout=120s")?;
    let edit = |range: &str| {
        let patch = json!({"spec": {"addresses": [range]}});
        kubectl(&format!("patch ipaddresspool lan --type=merge -p {patch}"))
    };
    fixture.wait("MetalLB's webhook to accept an edit", || {
        edit("10.77.0.235-10.77.0.250")
    })?;
    let refusal = format!("{:?}", edit("10.77.0.180-10.77.0.250"));
    ensure(refusal.contains("overlaps"), || refusal)?;
    fixture.apply(&service("later", "echo", "Cluster"))?;
    let ip = observe::wait_for_ip(&fixture.lab, NAMESPACE, "later")?;
    ensure(ip.octets() == [10, 77, 0, 235], || ip.to_string())?;
    observe::wait_for_answer(&fixture.lab, ip)?;
    fixture.kubectl("delete service later").map(drop)
}

pub(super) fn pools() -> [(&'static str, Value); 3] {
    [
        (
            "node",
            json!({ "addresses": ["10.77.0.11/32"], "autoAssign": false }),
        ),
        ("lan", json!({ "addresses": ["10.77.0.240-10.77.0.250"] })),
        (
            "wide",
            json!({ "addresses": ["10.77.0.100-10.77.0.180"], "autoAssign": false }),
        ),
    ]
}

/// Services that ask for their address as MetalLB's users do.
pub(super) fn services() -> Value {
    let with = |name: &str, annotation: &str, value: &str| {
        let mut one = service(name, "echo", "Cluster");
        one["metadata"]["annotations"] = json!({ annotation: value });
        one
    };
    let front = with("front", "metallb.universe.tf/allow-shared-ip", "front");
    let [mut web, mut ssh] = [front.clone(), front];
    ssh["metadata"]["namespace"] = json!("default");
    ssh["spec"]["ports"] = json!([{"port": 22}]);
    for one in [&mut web, &mut ssh] {
        one["spec"]["loadBalancerIP"] = json!("10.77.0.248");
    }
    let items = [
        web,
        ssh,
        with("on-node", "metallb.io/address-pool", "node"),
        with(
            "old-wish",
            "metallb.universe.tf/loadBalancerIPs",
            "10.77.0.249",
        ),
        with("other-pool", "metallb.io/address-pool", "wide"),
    ];
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}
