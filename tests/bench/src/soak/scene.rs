//! The workloads of a soak, and their Services.

use std::net::{IpAddr, Ipv4Addr};

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_core::names::STICKY_COOKIE;
pub(super) use ferrolb_lab::demo::ingress::NAMESPACE;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::observe;
use serde_json::{Value, json};

use super::balancers::VLAN_POOL;
use super::events::Workload::{
    self, Broker, Cart, Db, Dns, Game, Mail, Media, Shop, Traefik, Wiki,
};
use super::events::name;
use super::evidence::Setup;
use super::work::kubectl;
use crate::client::apply;
use crate::ingress::site::{self, Balancer};
use crate::planned;

const LABEL: &str = "app.kubernetes.io/name";
/// Set to false, it makes Traefik name the address that it has dialled. A substitute has another address.
const PASS_HOST: &str = "traefik.ingress.kubernetes.io/service.passhostheader";

/// Both load balancers read MetalLB's annotations.
pub(super) const SHARING_KEY: &str = "metallb.io/allow-shared-ip";
const REQUESTED_IPS: &str = "metallb.io/loadBalancerIPs";

/// How a Service is exposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Exposure {
    Cluster,
    Local,
    /// With policy `Cluster`, on the nodes' second NIC.
    Vlan,
}

/// The external address of a Service.
pub(super) struct Entrance {
    pub(super) workload: Workload,
    pub(super) exposure: Exposure,
    pub(super) ip: Ipv4Addr,
    /// Only the proxy has both families.
    pub(super) ipv6: Option<IpAddr>,
}

impl Workload {
    pub(super) fn replicas(self) -> u8 {
        match self {
            Shop => 3,
            Traefik | Cart | Db | Dns => 2,
            Wiki | Media | Broker | Game | Mail => 1,
        }
    }

    /// Whether no other pod can serve a client.
    pub(super) fn is_single(self) -> bool {
        self == Db || self.replicas() == 1
    }

    /// The workload to whose addresses the clients connect.
    pub(super) fn front(self) -> Self {
        match self {
            Traefik | Shop | Wiki | Cart | Db => Traefik,
            Media | Broker | Game | Dns | Mail => self,
        }
    }

    pub(super) fn port(self) -> u16 {
        match self {
            Traefik => 8000,
            Shop | Wiki | Cart => 8080,
            Db => 9200,
            Media => 8096,
            Broker => 1883,
            Game => 19132,
            Dns => 5300,
            Mail => 2525,
        }
    }

    fn is_udp(self) -> bool {
        matches!(self, Game | Dns)
    }
}

pub(super) fn deploy(lab: &Lab, setup: Setup) -> Result<Vec<Entrance>> {
    let proxy = planned::site::proxy()?;
    Balancer::FerroLB.deploy(lab, &["traefik", "visitors"], || site::apply(lab, &proxy))?;
    let applications = Workload::value_variants()
        .iter()
        .filter(|workload| **workload != Traefik);
    let items = Vec::from_iter(applications.copied().map(pods).chain(routes()));
    apply(
        lab,
        &json!({"apiVersion": "v1", "kind": "List", "items": items}),
    )?;
    let both = [Traefik, Media, Broker, Game]
        .into_iter()
        .flat_map(|workload| {
            [Exposure::Cluster, Exposure::Local].map(|exposure| (workload, exposure))
        });
    let mut entrances = Vec::new();
    for (workload, exposure) in both.chain([(Dns, Exposure::Cluster), (Traefik, Exposure::Vlan)]) {
        let name = format!("{}-{}", name(workload), name(exposure));
        apply(lab, &load_balancer(&name, workload, exposure, &name))?;
        let ip = observe::wait_for_ip(lab, NAMESPACE, &name)?;
        let ips = observe::external_ips(lab, NAMESPACE, &name)?;
        let ipv6 = ips.into_iter().find(IpAddr::is_ipv6);
        entrances.push(Entrance {
            workload,
            exposure,
            ip,
            ipv6,
        });
        let share = |partner: &str, workload| {
            let mut service = load_balancer(partner, workload, exposure, &name);
            service["metadata"]["annotations"][REQUESTED_IPS] = json!(ip);
            service["spec"]["ports"][0]["protocol"] = json!("TCP");
            apply(lab, &service)
        };
        if workload == Game {
            share(&format!("{name}-tcp"), Game)?;
        }
        // Without forwarding, and with MetalLB, `Local` Services can share an address only if their pods stay together.
        if (workload, exposure, setup) == (Traefik, Exposure::Local, Setup::Forwarding) {
            share("mail", Mail)?;
            entrances.push(Entrance {
                workload: Mail,
                exposure,
                ip,
                ipv6: None,
            });
        }
    }
    kubectl(lab, "rollout status deployments,statefulsets --timeout=15s")?;
    Ok(entrances)
}

fn load_balancer(name: &str, workload: Workload, exposure: Exposure, sharing_key: &str) -> Value {
    let mut service = service(name, workload);
    let mut annotations = json!({SHARING_KEY: sharing_key});
    match (workload, exposure) {
        (_, Exposure::Vlan) => annotations["metallb.io/address-pool"] = json!(VLAN_POOL),
        (Traefik, _) => service["spec"]["ipFamilyPolicy"] = json!("RequireDualStack"),
        _ => {}
    }
    if exposure == Exposure::Local {
        service["spec"]["externalTrafficPolicy"] = json!("Local");
        if matches!(workload, Traefik | Mail) {
            annotations["ferrolb.io/allow-shared-ip-other-pods"] = json!("true");
        }
    }
    service["metadata"]["annotations"] = annotations;
    service["metadata"]["labels"] = service["spec"]["selector"].clone();
    service["spec"]["type"] = json!("LoadBalancer");
    service
}

fn object(version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec})
}

fn pods(workload: Workload) -> Value {
    let (name, port) = (name(workload), workload.port());
    let selector = json!({"matchLabels": {LABEL: name}});
    let pod = json!({
        "automountServiceAccountToken": false,
        "topologySpreadConstraints": [{
            "topologyKey": "kubernetes.io/hostname", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule",
            "nodeTaintsPolicy": "Honor", "labelSelector": selector, "matchLabelKeys": ["pod-template-hash"],
        }],
        "containers": [{
            "name": name, "image": "ferrolb.local/visitors:1", "args": [format!("-address=:{port}"), "-arp"],
            "env": [{"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}],
            "resources": {"requests": {"cpu": "50m"}},
            "readinessProbe": (!workload.is_udp()).then(|| json!({"tcpSocket": {"port": port}})),
            "lifecycle": (workload == Cart).then(|| json!({"preStop": {"sleep": {"seconds": 5}}})),
        }],
    });
    let template = json!({"metadata": {"labels": {LABEL: name}}, "spec": pod});
    let mut spec =
        json!({"replicas": workload.replicas(), "selector": selector, "template": template});
    match workload {
        Db => spec["serviceName"] = json!(name),
        Broker | Game | Mail => spec["strategy"] = json!({"type": "Recreate"}),
        _ => {}
    }
    let kind = if workload == Db {
        "StatefulSet"
    } else {
        "Deployment"
    };
    object("apps/v1", kind, &name, &spec)
}

fn service(service: &str, workload: Workload) -> Value {
    let protocol = if workload.is_udp() { "UDP" } else { "TCP" };
    let port = json!({"name": "main", "port": workload.port(), "protocol": protocol});
    object(
        "v1",
        "Service",
        service,
        &json!({"selector": {LABEL: name(workload)}, "ports": [port]}),
    )
}

/// The Services behind Traefik, and an Ingress whose hosts have their names.
fn routes() -> Vec<Value> {
    let site = |workload| {
        let mut site = service(&name(workload), workload);
        site["metadata"]["annotations"] = json!({PASS_HOST: "false"});
        if workload == Cart {
            site["metadata"]["annotations"][STICKY_COOKIE] = json!("true");
        }
        site
    };
    let member = |pod| {
        let mut member = service(pod, Db);
        let target = format!("{pod}.db.{NAMESPACE}.svc.cluster.local");
        member["spec"] = json!({"type": "ExternalName", "externalName": target, "ports": member["spec"]["ports"]});
        member
    };
    let mut objects = vec![
        site(Shop),
        site(Wiki),
        site(Cart),
        member("db-0"),
        member("db-1"),
    ];
    let rules = Vec::from_iter(objects.iter().map(|service| {
        let name = &service["metadata"]["name"];
        let backend = json!({"service": {"name": name, "port": {"name": "main"}}});
        json!({"host": name, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}})
    }));
    let mut headless = service("db", Db);
    headless["spec"]["clusterIP"] = json!("None");
    let spec = json!({"ingressClassName": "traefik", "rules": rules});
    objects.extend([
        headless,
        object("networking.k8s.io/v1", "Ingress", "sites", &spec),
    ]);
    objects
}
