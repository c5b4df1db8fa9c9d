//! The pods, Services and pools that the rows need.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use anyhow::{Result, bail};
use ferrolb_core::names::MARK_PODS;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::probe::Target;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{metallb, observe, plan, tools};
use serde_json::{Value, json};

use super::TIMEOUT;
use super::rows::Row;
use crate::client::apply;
use crate::testbed::{DEMO, SYSTEM, deploy_workload};

/// The label of all objects that belong to one row only, and a selector of the baselines' objects.
const OF_ROW: &str = "bench=row";
pub(super) const OF_BASELINES: &str = "bench=baseline";
const BASELINES: &str = "baselines";
pub(crate) const METALLB_CLASS: &str = "example.com/metallb";
/// The UDP port of the sample Service, and of the baselines.
pub(super) const UDP_PORT: u16 = 82;
const TENANTS: u8 = 20;
/// The size of MetalLB's pool.
const METALLB_ADDRESSES: u8 = 32;

/// A row's Service or Services.
pub(super) struct Measured {
    pub(super) ip: Ipv4Addr,
    pub(super) target: Target,
    /// kubectl's arguments that select the EndpointSlices.
    pub(super) slices: String,
}

/// Replaces the previous row's objects.
pub(super) fn prepare(lab: &Lab, row: Row) -> Result<Measured> {
    let kubectl = |line: &str| lab.kubectl(line.split(' '));
    kubectl(&format!(
        "delete deployments,services -A -l {OF_ROW} --cascade=foreground"
    ))?;
    kubectl(&format!(
        "-n {DEMO} delete service/echo service/echo6 --ignore-not-found"
    ))?;
    let sample = Sample::read(lab)?;
    let more = |pods| apply(lab, &sample.deployment(DEMO, 1, pods));
    match row {
        Row::LinkNamespaces => return tenants(lab, &sample),
        Row::LinkThreeServices => drop(deploy_workload(lab)?),
        Row::LinkServicePerPod => service_per_pod(lab)?,
        Row::Link30Pods => more(29).and_then(|()| wait_for_deployments(lab))?,
        Row::Link100Pods => more(99).and_then(|()| wait_for_deployments(lab))?,
        _ => {}
    }
    let file = tools::checkout().join("config/samples/service-cluster.yaml");
    lab.kubectl(["apply", "-f", &file.display().to_string()])?;
    let ip = observe::wait_for_ip(lab, DEMO, "echo-cluster")?;
    Ok(Measured {
        ip,
        target: Target::http((ip, 80)),
        slices: format!("-n {DEMO}"),
    })
}

/// As the members of Kafka have them.
fn service_per_pod(lab: &Lab) -> Result<()> {
    for node in (1..=lab.nodes()).map(plan::node_name) {
        let label =
            format!("-n {DEMO} label pods --field-selector=spec.nodeName={node} member={node}");
        lab.kubectl(label.split(' '))?;
        let mut service = service(DEMO, &node, "echo");
        service["spec"]["type"] = json!("ClusterIP");
        service["spec"]["selector"]["member"] = json!(node);
        apply(lab, &service)?;
    }
    Ok(())
}

/// Each namespace has a Service with two pods on node 1, and one pod on another node.
fn tenants(lab: &Lab, sample: &Sample) -> Result<Measured> {
    let address = |number| Ipv4Addr::new(10, 77, 0, 100 + number);
    let mut objects = Vec::new();
    for number in 0..TENANTS {
        let name = format!("tenant-{number}");
        let mut service = service(&name, "echo", "echo");
        service["spec"]["loadBalancerIP"] = json!(address(number));
        objects.extend([
            namespace(&name),
            service,
            sample.deployment(&name, 1, 2),
            sample.deployment(&name, 2 + number % (lab.nodes() - 1), 1),
        ]);
    }
    lab.kubectl([
        "-n",
        DEMO,
        "delete",
        "service/echo-cluster",
        "--ignore-not-found",
    ])?;
    apply(
        lab,
        &json!({"apiVersion": "v1", "kind": "List", "items": objects}),
    )?;
    wait_for_deployments(lab)?;
    let ip = address(0);
    let target = Target {
        addresses: TENANTS,
        ..Target::http((ip, 80))
    };
    Ok(Measured {
        ip,
        target,
        slices: format!("-A -l {OF_ROW}"),
    })
}

fn wait_for_deployments(lab: &Lab) -> Result<()> {
    let wait = format!("wait deployments -A -l {OF_ROW} --for=condition=Available --timeout=480s");
    lab.kubectl(wait.split(' '))?;
    Ok(())
}

/// Sets FerroLB's pools. With `only`, no other node may announce.
pub(crate) fn configure(lab: &Lab, only: Option<u8>) -> Result<()> {
    configure_pools(lab, [only; 2])
}

/// Like [`configure`], with a choice for each of the two pools.
pub(crate) fn configure_pools(lab: &Lab, [lan, tenants]: [Option<u8>; 2]) -> Result<()> {
    let advertise = |pool: &str, only: Option<u8>| {
        let node = only
            .map(|node| json!({"matchLabels": {"kubernetes.io/hostname": plan::node_name(node)}}));
        json!({"name": pool, "ipAddressPools": [pool], "nodeSelectors": Vec::from_iter(node)})
    };
    let config = json!({
        "pools": [
            {"name": "lan", "addresses": ["10.77.0.240-10.77.0.250", "fd77::f0-fd77::ff"]},
            {"name": "tenants", "addresses": ["10.77.0.100-10.77.0.119"], "autoAssign": false},
        ],
        "l2Advertisements": [advertise("lan", lan), advertise("tenants", tenants)],
    });
    let patch = json!({"data": {"config.yaml": config.to_string()}}).to_string();
    lab.kubectl([
        "-n",
        SYSTEM,
        "patch",
        "configmap/ferrolb",
        "--type=merge",
        "--patch",
        &patch,
    ])?;
    Ok(())
}

/// Services with pods of their own, which FerroLB never marks.
pub(crate) struct Baselines {
    /// FerroLB announces this address.
    pub(super) unmarked: Ipv4Addr,
    /// For each node, an address that MetalLB announces from there. MetalLB chooses the node by a hash.
    pub(crate) metallb: BTreeMap<u8, Ipv4Addr>,
}

impl Baselines {
    /// Installs MetalLB, and creates the Services.
    pub(crate) fn install(lab: &Lab) -> Result<Self> {
        install_metallb(lab)?;
        apply(lab, &namespace(BASELINES))?;
        let sample = Sample::read(lab)?;
        for app in ["unmarked", "metallb"] {
            apply(lab, &sample.workload("DaemonSet", BASELINES, app, app))?;
            lab.kubectl([
                "-n",
                BASELINES,
                "rollout",
                "status",
                &format!("daemonset/{app}"),
            ])?;
        }
        let mut metallb = BTreeMap::new();
        for node in 1..=lab.nodes() {
            metallb.insert(node, of_metallb(lab, node, "Cluster")?);
        }
        let unmarked = expose(lab, "unmarked", ("unmarked", None), "Cluster")?;
        Ok(Self { unmarked, metallb })
    }
}

/// Installs MetalLB beside FerroLB, for the Services of [`METALLB_CLASS`].
pub(crate) fn install_metallb(lab: &Lab) -> Result<()> {
    let pools = [("lan", json!({"addresses": ["10.77.0.128/27"]}))];
    Ok(metallb::install_for_class(
        lab,
        METALLB_CLASS,
        &pools,
        &Stderr::new(),
    )?)
}

/// An address with this traffic policy that MetalLB announces from `node`.
pub(crate) fn of_metallb(lab: &Lab, node: u8, policy: &str) -> Result<Ipv4Addr> {
    announced_by_metallb(lab, node, |number| {
        let name = format!("metallb-{}-{number}", policy.to_lowercase());
        expose(lab, &name, ("metallb", Some(METALLB_CLASS)), policy)
    })
}

/// Lets `expose` create numbered Services until MetalLB announces one from `node`.
pub(crate) fn announced_by_metallb(
    lab: &Lab,
    node: u8,
    expose: impl Fn(u8) -> Result<Ipv4Addr>,
) -> Result<Ipv4Addr> {
    for number in 0..METALLB_ADDRESSES {
        let ip = expose(number)?;
        if observe::wait_for_one_owner(lab, ip, TIMEOUT)? == node {
            return Ok(ip);
        }
    }
    bail!("MetalLB announces no address of its pool from node {node}")
}

fn expose(
    lab: &Lab,
    name: &str,
    (app, class): (&str, Option<&str>),
    policy: &str,
) -> Result<Ipv4Addr> {
    let mut service = service(BASELINES, name, app);
    service["metadata"]["labels"] = json!({"bench": "baseline"});
    service["metadata"]["annotations"] = json!({MARK_PODS: "false"});
    service["spec"]["loadBalancerClass"] = json!(class);
    service["spec"]["externalTrafficPolicy"] = json!(policy);
    service["spec"]["ports"] = json!([
        {"name": "http", "port": 80, "targetPort": "http"},
        {"name": "udp", "port": UDP_PORT, "targetPort": "udp", "protocol": "UDP"},
    ]);
    apply(lab, &service)?;
    Ok(observe::wait_for_ip(lab, BASELINES, name)?)
}

/// The pod spec of the sample workload.
struct Sample(Value);

impl Sample {
    fn read(lab: &Lab) -> Result<Self> {
        let spec = lab.kubectl([
            "-n",
            DEMO,
            "get",
            "daemonset/echo",
            "-ojsonpath={.spec.template.spec}",
        ])?;
        let mut spec: Value = serde_json::from_str(&spec)?;
        // A hundred probes a second, or the CPU requests of as many pods, are too much for a small machine.
        spec["containers"][0]["readinessProbe"] = json!(null);
        spec["containers"][0]["resources"] = json!({});
        Ok(Self(spec))
    }

    fn workload(&self, kind: &str, namespace: &str, name: &str, app: &str) -> Value {
        let labels = json!({"app.kubernetes.io/name": app, "workload": name});
        json!({
            "apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": namespace},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": self.0}},
        })
    }

    /// Pods on one node. The Deployment is available when all of them are ready.
    fn deployment(&self, namespace: &str, node: u8, pods: u8) -> Value {
        let node = plan::node_name(node);
        let mut deployment = self.workload("Deployment", namespace, &node, "echo");
        deployment["metadata"]["labels"] = json!({"bench": "row"});
        deployment["spec"]["replicas"] = json!(pods);
        deployment["spec"]["strategy"] = json!({"type": "Recreate"});
        deployment["spec"]["template"]["spec"]["nodeName"] = json!(node);
        deployment
    }
}

fn namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

pub(crate) fn service(namespace: &str, name: &str, app: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name, "namespace": namespace, "labels": {"bench": "row"}},
        "spec": {
            "type": "LoadBalancer", "selector": {"app.kubernetes.io/name": app},
            "ports": [{"port": 80, "targetPort": "http"}],
        },
    })
}
