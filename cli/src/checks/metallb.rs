//! What would change if FerroLB replaced MetalLB in this cluster.

use std::net::IpAddr;

use ferrolb_core::config::{BgpPeer, Config, IMPLIED_ADVERTISEMENT, Pool};
use ferrolb_core::names::ALLOW_SHARED_IP_NAMESPACES;
use ferrolb_core::range::Family;
use ferrolb_core::special_use::special_use;
use serde::Deserialize;
use serde_json::Value;

use super::config::of_reader;
use super::outcome::Outcome;
use crate::book;
use crate::model::manifest::name;
use crate::model::service::Service;
use crate::model::workload::Workload;
use crate::model::{MetalLb, Snapshot, Surroundings};
use crate::report::cell::{names, plural};
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Problem, Warning};

pub(crate) fn differences(snapshot: &Snapshot, around: &Surroundings) -> Option<Outcome> {
    let metallb = around.metallb.as_ref()?;
    let sources = snapshot.sources.as_ref()?;
    let namespace = &metallb.namespace;
    let maps = metallb.config_maps.as_ref()?;
    snapshot.services.as_ref()?;
    let map = |wanted| maps.iter().find(|map| name(map) == wanted);
    let legacy = map("config").filter(|_| !sources.has_pool_in(namespace));
    let loaded = sources.load(legacy.unwrap_or(&Value::Null), namespace);
    let mut findings = of_reader(&loaded);
    findings.extend(companions(metallb));
    let class = served_class(around);
    if let Ok(loaded) = &loaded {
        findings.extend(announcements(&loaded.config));
        findings.extend(lost_families(&loaded.config));
        for (ip, mut services) in snapshot.services_by_ip() {
            services.retain(|service| service.spec.load_balancer_class == class);
            findings.extend(address(snapshot, &loaded.config, ip, &services));
        }
    }
    findings.extend(class.map(|class| {
        Warning
            .finding(
                "LoadBalancerClass",
                "MetalLB",
                format!("MetalLB serves only class {class}."),
            )
            .next(format!("Start FerroLB with --load-balancer-class={class}."))
    }));
    findings.extend(map("metallb-excludel2").map(|_| {
        Note.finding(
            "ExcludedInterfaces",
            "ConfigMap metallb-excludel2",
            "FerroLB does not read this ConfigMap.",
        )
        .next("If you have added interfaces there, name them in --exclude-interfaces.")
    }));
    findings.push(
        Note.finding(
            "ConfigNamespace",
            "MetalLB",
            format!("The configuration is in namespace {namespace}."),
        )
        .next(format!(
            "Start the controller with --metallb-namespace={namespace}."
        )),
    );
    let always = "In every cluster: speakers use port 9618, a returning node gets no address back, a failed node's pods are marked not ready, \
        no webhook rejects invalid resources, and metrics and some Events have other names.";
    findings.push(
        Note.finding("Behaviour", "MetalLB", always)
            .see(book::MIGRATE),
    );
    Some(Outcome::new(plural(findings.len(), "difference"), findings))
}

/// The programs that run beside MetalLB, and that the usual steps would not stop, or would stop too soon.
fn companions(metallb: &MetalLb) -> impl Iterator<Item = Finding> {
    let operator = metallb.has_operator.then(|| {
        let message =
            "MetalLB's Operator would restore the controller and the speakers that you remove.";
        let finding = Warning.finding("Operator", "MetalLB", message);
        finding.next("Stop the Operator first.").see(book::OPERATOR)
    });
    let frr = (!metallb.frr_configurations.is_empty()).then(|| {
        let all = metallb.frr_configurations.iter().map(name);
        let others = names(all.filter(|name| !name.starts_with("metallb-")));
        let message =
            "Deleting frr-k8s ends all of its BGP sessions, and FerroLB learns no routes.";
        let finding = if others.is_empty() {
            Note.finding(
                "FRRInUse",
                "frr-k8s",
                format!("{message} Only MetalLB configures frr-k8s."),
            )
        } else {
            Warning.finding(
                "FRRInUse",
                "frr-k8s",
                format!("{message} These FRRConfigurations are not MetalLB's: {others}."),
            )
        };
        finding.see(book::FRR)
    });
    operator.into_iter().chain(frr)
}

/// The value of MetalLB's `--lb-class`.
fn served_class(around: &Surroundings) -> Option<String> {
    around.providers.iter().flatten().find_map(|(_, object)| {
        let workload = Workload::deserialize(object).ok()?;
        workload.flag("lb-class").map(str::to_owned)
    })
}

fn announcements(config: &Config) -> impl Iterator<Item = Finding> {
    let is_implied = config
        .l2_advertisements
        .iter()
        .any(|advertisement| advertisement.name == IMPLIED_ADVERTISEMENT);
    let implied = (is_implied && !config.pools.is_empty()).then(|| {
        let message = "There is no advertisement. MetalLB announces nothing, but FerroLB would announce every pool on layer 2.";
        Warning.finding("ImpliedAdvertisement", "configuration", message)
    });
    let bgp = (!config.bgp.peers.is_empty()).then(|| {
        let peers = names(config.bgp.peers.iter().map(|peer| &peer.name));
        Warning.finding(
            "NeedsBGP",
            "configuration",
            format!("The BGP sessions with {peers} need the optional DaemonSet ferrolb-bgp."),
        )
    });
    implied.into_iter().chain(bgp)
}

/// Before 0.15, MetalLB's FRR modes sent both IP families over every session.
fn lost_families(config: &Config) -> impl Iterator<Item = Finding> {
    let lost = |pool: &Pool| {
        let is_advertised = |peer: &&BgpPeer| {
            let mut advertisements = config.bgp.advertisements.iter();
            advertisements.any(|routed| routed.pools.selects(pool) && routed.is_for(&peer.name))
        };
        let peers: Vec<_> = config.bgp.peers.iter().filter(is_advertised).collect();
        let mut families = pool.ranges.iter().map(|range| range.family());
        families.find(|family| {
            !peers.is_empty() && !peers.iter().any(|peer| peer.carries(*family == Family::V6))
        })
    };
    config.pools.iter().filter_map(move |pool| {
        let message = format!(
            "No BGP session would carry the {} addresses of this pool.",
            lost(pool)?
        );
        let finding = Warning.finding("FamilyNotCarried", &format!("pool {}", pool.name), message);
        Some(
            finding
                .next("Set dualStackAddressFamily on the peer, or add a peer of that IP family."),
        )
    })
}

fn address(
    snapshot: &Snapshot,
    config: &Config,
    ip: IpAddr,
    services: &[&Service],
) -> Option<Finding> {
    let namespace = &services.first()?.metadata.namespace;
    let mut nodes = snapshot.nodes.iter().flatten();
    let node = nodes.find(|node| node.addresses.contains(&ip));
    let (level, reason, message) = if config.pool_of(ip).is_none() {
        (
            Problem,
            "OutsidePools",
            format!("No pool contains {ip}, so FerroLB would not announce the address."),
        )
    } else if let Some(what) = special_use(ip) {
        (
            Problem,
            "AddressInUse",
            format!("{ip} is {what}, so FerroLB would not announce the address."),
        )
    } else if let Some(node) = node {
        (
            Warning,
            "AddressInUse",
            format!(
                "{ip} belongs to node {}, so FerroLB would not fail the address over.",
                node.view.name
            ),
        )
    } else if services
        .iter()
        .any(|service| service.metadata.namespace != *namespace)
    {
        (
            Warning,
            "SharedAcrossNamespaces",
            format!(
                "These Services keep sharing {ip}. A new Service needs the annotation {ALLOW_SHARED_IP_NAMESPACES}."
            ),
        )
    } else if may_be_reserved(ip) {
        (
            Warning,
            "AddressInUse",
            format!(
                "If {ip} is the network or broadcast address of the nodes' subnet, FerroLB does not announce the address on layer 2."
            ),
        )
    } else {
        return None;
    };
    Some(level.finding(
        reason,
        &names(services.iter().map(|service| service.key())),
        message,
    ))
}

/// Only the speakers know the nodes' subnets, so this assumes /24 and /64.
fn may_be_reserved(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => matches!(ip.octets(), [.., 0 | 255]),
        IpAddr::V6(ip) => matches!(ip.segments(), [.., 0, 0, 0, 0]),
    }
}
