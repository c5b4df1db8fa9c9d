//! `explain`: one Service from its request to its clients.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ferrolb_api::views::Ownership;
use ferrolb_core::config::Pool;
use ferrolb_core::forwarding::Feature;
use ferrolb_core::names::{ADDRESS_POOL, ALLOCATED, ALLOW_SHARED_IP, ANNOUNCED, AVOID_NODE};
use ferrolb_core::range::Family;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde_json::json;

use super::{lists, node_roles, one_pod, source_ranges};
use crate::book;
use crate::checks::{bgp, config, gateways, network, obstacles, services};
use crate::model::service::Service;
use crate::model::{Policies, Snapshot};
use crate::report::cell::{Cell, age, names};
use crate::report::finding::Level::{Note, Problem, Warning};
use crate::report::finding::{Finding, Level};
use crate::report::{Report, Section};

type Record = Vec<(&'static str, Cell)>;

pub(crate) fn service(
    snapshot: &Snapshot,
    service: &Service,
    slices: Option<&[EndpointSlice]>,
    policies: &Policies,
) -> Report {
    let verdict = services::Judge::new(snapshot).verdict(service);
    let mut sections = vec![Section::records(
        "services",
        [summary(snapshot, service, &verdict)],
    )];
    if verdict.level != Note {
        sections.push(Section::records(
            "addresses",
            service.ips().map(|ip| address(snapshot, service, ip)),
        ));
        sections.push(node_roles::table(snapshot, service, slices));
    }
    if service.ips().any(|ip| snapshot.routes(ip).next().is_some()) {
        sections.push(lists::sessions(snapshot));
    }
    let is_announced = verdict.level == Level::Ok;
    let mut findings = match verdict.level {
        Level::Ok if snapshot.install.pods.is_none() => {
            let cause = "the plugin cannot see FerroLB's pods";
            vec![services::unconfirmed(service, cause)]
        }
        Level::Ok => Vec::from_iter(how_to_test(snapshot, service)),
        _ => vec![verdict],
    };
    findings.extend(
        snapshot
            .speakers
            .values()
            .flat_map(network::host)
            .filter(|finding| finding.level == Problem),
    );
    findings.extend(service.ips().filter_map(|ip| {
        let problem = snapshot.view_of(ip)?.spread.as_ref()?.problem.as_ref()?;
        let message = format!("Address {ip} is not spread over all eligible nodes: {problem}.");
        Some(
            Warning
                .finding("NotSpread", &service.key(), message)
                .see(book::FORWARDING),
        )
    }));
    findings.extend(slices.and_then(|slices| one_pod::failed_node(snapshot, service, slices)));
    findings.extend(slices.and_then(|slices| one_pod::left_out(snapshot, service, slices)));
    findings.extend(avoided_node(service));
    findings.extend(source_ranges::bypassed(service));
    if is_announced {
        findings.extend(obstacles::find(snapshot, service, policies));
    }
    findings.extend(gateways::of_service(snapshot, service));
    findings.extend(bgp::pool_warnings(snapshot, service));
    findings.extend(super::detours::findings(snapshot, &service.key()));
    findings.extend(deletion(service));
    Report::new("Explanation", sections, findings)
}

fn avoided_node(service: &Service) -> Option<Finding> {
    let namespace = &service.metadata.namespace;
    let name = &service.metadata.name;
    let node = service.metadata.labels.get(AVOID_NODE)?;
    let message = format!("The Service avoids {node}: a drill is running, or was killed.");
    let finding = Warning.finding("AvoidsNode", &service.key(), message);
    Some(finding.next(format!(
        "kubectl -n {namespace} label service {name} {AVOID_NODE}-"
    )))
}

/// A Service keeps its addresses until its last finalizer is gone.
fn deletion(service: &Service) -> Option<Finding> {
    let namespace = &service.metadata.namespace;
    let name = &service.metadata.name;
    let since = service.metadata.deletion_timestamp.as_ref()?;
    let finalizers = names(&service.metadata.finalizers);
    let message = format!(
        "The Service was deleted at {since}, but keeps its addresses until these finalizers are removed: {finalizers}."
    );
    let step = format!(
        "If the finalizer's controller is gone, remove the finalizer: kubectl -n {namespace} edit service {name}"
    );
    let finding = Warning.finding("DeletionPending", &service.key(), message);
    Some(finding.next(step))
}

/// Explains an address that no Service has.
pub(crate) fn unassigned(snapshot: &Snapshot, ip: IpAddr) -> Report {
    let place = match (snapshot.pool_of(ip), &snapshot.accepted) {
        (Some(pool), _) => format!(" The address is in pool {}.", pool.name),
        (None, Some(_)) => " No pool contains the address.".to_owned(),
        (None, None) => String::new(),
    };
    let subject = ip.to_string();
    let finding = Problem.finding(
        "NotAssigned",
        &subject,
        format!("No Service has this address.{place}"),
    );
    let conflicts = config::pools(snapshot)
        .into_iter()
        .flat_map(|outcome| outcome.findings)
        .filter(|finding| finding.subject == subject);
    Report::new(
        "Explanation",
        Vec::new(),
        conflicts
            .chain([finding.next("kubectl ferrolb services -A")])
            .collect(),
    )
}

fn summary(snapshot: &Snapshot, service: &Service, verdict: &Finding) -> Record {
    let any = format!("any {} address", service.spec.ip_families.join(" and "));
    let mut request = service.requested_ips().map_or(any, str::to_owned);
    request.extend(
        service
            .annotation(ADDRESS_POOL)
            .map(|pool| format!(" from pool {pool}")),
    );
    request.extend(
        service
            .annotation(ALLOW_SHARED_IP)
            .map(|key| format!(", with sharing key {key}")),
    );
    let policy = service.spec.external_traffic_policy.as_str();
    let meaning = match policy {
        "Local" => ": only a node with a ready pod announces, and pods see the client's address",
        "Cluster" => ": any node forwards to any pod, and pods do not see the client's address",
        _ => "",
    };
    // The finding shows the message of a condition that is not true.
    let message = |kind| {
        Cell::optional(
            service
                .condition(kind)
                .filter(|condition| condition.status == "True")
                .map(|condition| &condition.message),
        )
    };
    vec![
        ("service", Cell::text(service.key())),
        ("status", Cell::text(&verdict.reason).at(verdict.level)),
        ("request", Cell::text(request)),
        ("ports", Cell::list(service.ports())),
        (
            "policy",
            Cell::new(format!("{policy}{meaning}"), json!(policy)),
        ),
        (
            "sourceRanges",
            Cell::list(&service.spec.load_balancer_source_ranges),
        ),
        ("proxy", proxy(snapshot, service)),
        ("allocation", message(ALLOCATED)),
        ("announcement", message(ANNOUNCED)),
    ]
}

fn proxy(snapshot: &Snapshot, service: &Service) -> Cell {
    let Some(sign) = service.proxy_sign(snapshot.install.served().as_ref()) else {
        return Cell::default();
    };
    let answer = if sign.is_proxy() { "yes" } else { "no" };
    Cell::new(
        format!("{answer}, by the {sign}"),
        json!({"isProxy": sign.is_proxy(), "because": sign.to_string()}),
    )
}

fn address(snapshot: &Snapshot, service: &Service, ip: IpAddr) -> Record {
    let pool = snapshot.pool_of(ip);
    let gateway = pool.map(|pool| gateways::cell(snapshot, pool, Family::of(ip)));
    let view = snapshot.view_of(ip);
    let owner = view.map_or(snapshot.owner_of(ip), |view| view.owner.as_deref());
    let is_unowned = (owner.is_none() && (view.is_some() || snapshot.owners.is_some()))
        || !node_roles::is_on_layer_2(snapshot, service, ip);
    let if_owned = |cell: Option<Cell>| {
        if is_unowned {
            Cell::default()
        } else {
            Cell::known(cell, |cell| cell)
        }
    };
    let ownership = view.and_then(|view| view.ownership.as_ref());
    let age = ownership.map(|ownership| Duration::from_secs(ownership.since_seconds));
    let since = age.and_then(|age| snapshot.now.checked_sub(age).ok());
    let since = since.or_else(|| snapshot.owners.as_ref()?.get(&ip)?.since);
    let since = since.map(|time| Cell::since(Some(time), snapshot.now));
    let placement = view.and_then(|view| one_pod::placement(view, service));
    let detect_time =
        owner.and_then(|owner| node_roles::detect_time(snapshot.speakers.get(owner)?));
    let spread = view.iter().flat_map(|view| &view.spread);
    let spread = spread.flat_map(|spread| &spread.nodes);
    let services = view.into_iter().flat_map(|view| &view.services);
    let others = services.filter(|other| **other != service.key());
    vec![
        ("address", Cell::text(ip)),
        (
            "pool",
            Cell::known(snapshot.accepted.as_ref(), |_| {
                Cell::optional(pool.map(|pool| &pool.name))
            }),
        ),
        (
            "choice",
            Cell::optional(pool.map(|pool| choice(service, pool, ip))),
        ),
        ("gateway", gateway.unwrap_or_default()),
        ("sharedWith", Cell::list(others)),
        ("owner", if_owned(owner.map(Cell::text))),
        ("spreadOver", Cell::list(spread)),
        ("placement", placement.unwrap_or_default()),
        ("stays", view.and_then(one_pod::stays).unwrap_or_default()),
        ("interfaces", if_owned(ownership.map(interfaces))),
        ("since", if_owned(since)),
        ("cause", if_owned(ownership.map(cause))),
        ("detectTime", detect_time.unwrap_or_default()),
        (
            "lastRequest",
            if_owned(ownership.map(|ownership| last_request(ownership, ip))),
        ),
    ]
}

/// The rule under which the Service has this address today. The controller keeps no history.
fn choice(service: &Service, pool: &Pool, ip: IpAddr) -> &'static str {
    let names_ip = |list: &str| {
        list.split([',', ' '])
            .any(|word| ferrolb_core::range::address(word).ok() == Some(ip))
    };
    let is_refused = service
        .condition(ALLOCATED)
        .is_some_and(|condition| condition.status != "True");
    if service.requested_ips().is_some_and(names_ip) {
        "the Service requests this address"
    } else if service.annotation(ADDRESS_POOL) == Some(&pool.name) {
        "the Service requests this pool, and the address was available"
    } else if service
        .metadata
        .annotations
        .values()
        .any(|value| names_ip(value))
    {
        "another annotation of the Service names this address"
    } else if service
        .spec
        .external_ips
        .iter()
        .any(|listed| names_ip(listed))
    {
        "spec.externalIPs names this address"
    } else if is_refused || !pool.auto_assign {
        "the Service keeps an address that it got earlier"
    } else if pool.service_allocation.is_some() {
        "the pool is reserved for such Services, and the address was available"
    } else {
        "automatic: the first general pool with a free address, unless assigned earlier"
    }
}

fn interfaces(ownership: &Ownership) -> Cell {
    let each = ownership
        .interfaces
        .iter()
        .map(|(name, mac)| format!("{name} ({mac})"));
    Cell::new(names(each), json!(ownership.interfaces))
}

fn cause(ownership: &Ownership) -> Cell {
    let from = ownership.from.as_deref().unwrap_or("the previous owner");
    let words = match ownership.cause.as_str() {
        "fresh" => "elected while the address had no owner".to_owned(),
        "failover" => format!("failover, because {from} stopped responding"),
        "hand_over" => format!("handed over by {from}"),
        "preferred" => format!("preferred to {from}"),
        "rebalance" => format!("taken from {from} to balance the load"),
        "pods" => format!("handed over by {from}, which had no ready pod"),
        "resumed" => "the speaker restarted, and the node kept the address".to_owned(),
        other => other.to_owned(),
    };
    Cell::new(words, json!(ownership.cause))
}

fn last_request(ownership: &Ownership, ip: IpAddr) -> Cell {
    let protocol = if ip.is_ipv4() { "ARP" } else { "NDP" };
    let words = ownership
        .last_request
        .as_ref()
        .map_or("none".to_owned(), |request| {
            let sender = request
                .node
                .as_ref()
                .map_or(request.mac.clone(), |node| format!("node {node}"));
            format!("{protocol} from {sender}, {} ago", age(request.seconds_ago))
        });
    Cell::new(words, json!(ownership.last_request))
}

/// FerroLB has done its part, so any fault is between the client and the node.
fn how_to_test(snapshot: &Snapshot, service: &Service) -> Option<Finding> {
    let mut test =
        "Test from a machine outside the cluster, because a node bypasses the LAN. ".to_owned();
    test += if snapshot
        .speakers
        .values()
        .flat_map(|speaker| &speaker.forwarding)
        .any(|view| view.active || view.features.contains(&Feature::Ping))
    {
        "Ping reaches only the owner, not the Service."
    } else {
        "A Service does not answer ping."
    };
    let ip = service.ips().next()?;
    let ownership = snapshot
        .view_of(ip)
        .and_then(|view| view.ownership.as_ref());
    // The speaker keeps only the last request, so a node's request says nothing about clients.
    let finding = match ownership.map(|owner| &owner.last_request) {
        Some(None) => Note.finding("NoClientRequest", &service.key(), format!(
            "The owner has no record of a client asking for {ip}. If clients fail to connect, a switch, hypervisor, cloud or Wi-Fi network may drop their requests. {test}"
        )),
        _ => Note.finding("HowToTest", &service.key(), format!(
            "{test} If ARP works but connections fail, the owner's firewall may drop routed packets."
        )),
    };
    let command = match (service.tcp_port(), ip) {
        (Some(port @ (80 | 8080)), _) => {
            format!("curl http://{}/", SocketAddr::new(ip, port)).replace(":80/", "/")
        }
        (Some(port), _) => format!("nc -vz {ip} {port}"),
        (None, _) => format!("Send a request to {ip}, port {}.", names(service.ports())),
    };
    Some(finding.next(command).see(book::UNREACHABLE))
}
