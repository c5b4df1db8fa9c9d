//! Translates objects of the API into the values that decisions are made from.

use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_api::former::Former;
use ferrolb_api::objects::Service;
use ferrolb_api::reason::Reason;
use ferrolb_api::source_ranges::restricted_families;
use ferrolb_api::tenure::Tenure;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::ALLOW_SHARED_IP_OTHER_PODS;
use ferrolb_core::names::{
    ALLOCATED, ALLOW_SHARED_IP_NAMESPACES, ANNOUNCED, CONTROLLER, TOO_LARGE,
};
use ferrolb_core::range::{Family, address};
use ferrolb_core::switch;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, ServiceSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::ResourceExt;

use self::request::Requests;
use crate::service::{
    ConditionStatus, FamilyPolicy, ObservedCondition, Protocol, ServiceView, Terms, hash,
};

pub mod api_server;
mod dialects;
pub mod endpoints;
pub mod nodes;
pub mod request;
pub mod sources;
#[cfg(test)]
mod tests;

/// The most addresses that count of a Service's external IPs, or of an EndpointSlice. A tenant
/// decides how many there are, and each takes about 500 bytes of memory.
const MOST_ADDRESSES: usize = 8;

/// Names the pool of a Service's address, as under MetalLB.
pub const POOL_ANNOTATION: &str = "metallb.io/ip-allocated-from-pool";

/// The most other namespaces with which a Service shares its address.
const MOST_NAMESPACES: usize = 100;

/// The longest sharing key that is stored verbatim, in bytes.
const LONGEST_KEY: usize = 253;

/// What decisions need of a Service.
#[must_use]
pub fn service(object: &Service) -> ServiceView {
    let empty = ServiceSpec::default();
    let spec = object.spec.as_ref().unwrap_or(&empty);
    let created = object.metadata.creation_timestamp.as_ref();
    let (status, ingress_is_canonical) = status(object);
    let requests = Requests::read(object, spec);
    let source_ranges = spec.load_balancer_source_ranges.as_deref();
    let mut view = ServiceView {
        key: key_of(object),
        uid: object.uid().unwrap_or_default(),
        version: object.resource_version().unwrap_or_default(),
        created: created.map_or(0, |time| time.0.as_second()),
        deleting: object.metadata.deletion_timestamp.is_some(),
        load_balancer: spec.type_.as_deref() == Some("LoadBalancer"),
        class: spec.load_balancer_class.clone(),
        families: families(spec),
        policy: policy(spec),
        labels: object.labels().into(),
        request: requests.addresses,
        pool: requests.pool,
        hint: dialects::hint(object),
        pool_annotation: object.annotations().get(POOL_ANNOTATION).map(hash),
        terms: None,
        unknown_annotations: requests.unknown,
        cluster_ips: addresses(spec.cluster_ips.iter().flatten().chain(&spec.cluster_ip)),
        external_ips: addresses(spec.external_ips.iter().flatten().take(MOST_ADDRESSES)),
        restricted: restricted_families(source_ranges.unwrap_or_default()),
        allocated: condition(object, ALLOCATED),
        announced: condition(object, ANNOUNCED),
        tenures: tenures(object),
        formers: formers(object),
        status,
        ingress_is_canonical,
        status_writer: status_writer(object),
    };
    let key = requests
        .sharing_key
        .or_else(|| dialects::sharing_key(object));
    view.terms = key.map(|key| Arc::new(terms(object, spec, key, &view)));
    let mut texts = [object.labels(), object.annotations()].into_iter();
    if view.is_too_large() || texts.any(|texts| texts.contains_key(TOO_LARGE)) {
        view.reduced()
    } else {
        view
    }
}

fn key_of(object: &impl ResourceExt) -> ObjectKey {
    ObjectKey::new(object.namespace().unwrap_or_default(), object.name_any())
}

/// What of a field's values is an address: `clusterIP` may be `None` or empty.
fn addresses<'a>(texts: impl Iterator<Item = &'a String>) -> Vec<IpAddr> {
    let mut addresses: Vec<_> = texts.filter_map(|text| address(text).ok()).collect();
    addresses.sort_unstable();
    addresses.dedup();
    addresses
}

/// The client that last wrote the addresses of the status, if it was another than this
/// program. The API server keeps for each field which client changed it last.
fn status_writer(object: &Service) -> Option<String> {
    let writes_addresses = |entry: &&ManagedFieldsEntry| {
        let fields = entry.fields_v1.as_ref().map(|fields| &fields.0);
        let status = fields.and_then(|fields| fields.get("f:status"));
        status.is_some_and(|status| status.get("f:loadBalancer").is_some())
    };
    let entries = object.managed_fields().iter().filter(writes_addresses);
    let last = entries.max_by_key(|entry| entry.time.as_ref().map(|time| time.0))?;
    let writer = last.manager.as_deref().unwrap_or("unknown");
    (writer != CONTROLLER).then(|| writer.to_owned())
}

fn families(spec: &ServiceSpec) -> Vec<Family> {
    let names = spec.ip_families.iter().flatten();
    let family = |name: &String| match name.as_str() {
        "IPv4" => Some(Family::V4),
        "IPv6" => Some(Family::V6),
        _ => None,
    };
    names.filter_map(family).collect()
}

fn policy(spec: &ServiceSpec) -> FamilyPolicy {
    match spec.ip_family_policy.as_deref() {
        Some("PreferDualStack") => FamilyPolicy::PreferDual,
        Some("RequireDualStack") => FamilyPolicy::RequireDual,
        _ => FamilyPolicy::Single,
    }
}

/// The addresses in the status, and whether the status has the form that we write. The API server adds
/// `ipMode: VIP` itself, and an old server drops that field.
fn status(object: &Service) -> (Vec<IpAddr>, bool) {
    let status = object
        .status
        .as_ref()
        .and_then(|status| status.load_balancer.as_ref());
    let ingress = status
        .and_then(|status| status.ingress.as_deref())
        .unwrap_or_default();
    let ips = ingress
        .iter()
        .filter_map(|entry| entry.ip.as_ref()?.parse().ok());
    (ips.collect(), ingress.iter().all(is_canonical))
}

fn is_canonical(entry: &LoadBalancerIngress) -> bool {
    let vip = entry.ip_mode.as_deref().is_none_or(|mode| mode == "VIP");
    entry.ip.is_some() && entry.hostname.is_none() && vip
}

/// A condition of ours as the status shows it.
fn condition(object: &Service, kind: &str) -> Option<ObservedCondition> {
    let conditions = object.status.as_ref()?.conditions.as_ref()?;
    let ours = conditions.iter().find(|c| c.type_ == kind)?;
    Some(ObservedCondition {
        status: ConditionStatus::read(&ours.status),
        reason: Reason::read(&ours.reason),
        message: ours.message.clone(),
        since: ours.last_transition_time.0.to_string(),
    })
}

fn tenures(object: &Service) -> Vec<(IpAddr, Tenure)> {
    let conditions = object.status.iter().flat_map(|status| &status.conditions);
    let tenures = conditions
        .flatten()
        .filter_map(|shown| Tenure::read(&shown.type_, &shown.reason));
    // Unlike `collect`, this leaves no spare capacity in each of many Services.
    let mut tenures = Box::from_iter(tenures).into_vec();
    tenures.sort_unstable();
    tenures
}

fn formers(object: &Service) -> Box<[Former]> {
    let conditions = object.status.iter().flat_map(|status| &status.conditions);
    let formers = conditions.flatten().filter_map(|shown| {
        Former::read(
            &shown.type_,
            &shown.reason,
            shown.last_transition_time.0.as_second(),
        )
    });
    let mut formers = Box::from_iter(formers);
    formers.sort_by_key(|former| former.since);
    formers
}

/// The terms on which a Service with this key shares its address.
fn terms(object: &Service, spec: &ServiceSpec, key: String, view: &ServiceView) -> Terms {
    let protocol = |name: Option<&str>| match name {
        Some("UDP") => Protocol::Udp,
        Some("SCTP") => Protocol::Sctp,
        _ => Protocol::Tcp,
    };
    let ports = spec.ports.iter().flatten().filter_map(|port| {
        let number = u16::try_from(port.port).ok()?;
        Some((protocol(port.protocol.as_deref()), number))
    });
    let local = spec.external_traffic_policy.as_deref() == Some("Local");
    let selector = spec
        .selector
        .as_ref()
        .filter(|selector| local && !selector.is_empty());
    let others = object.annotations().get(ALLOW_SHARED_IP_NAMESPACES);
    let others = others
        .map(String::as_str)
        .or(dialects::sharing_namespaces(object));
    let others = others.into_iter().flat_map(request::items);
    let other_pods = object
        .annotations()
        .get(ALLOW_SHARED_IP_OTHER_PODS)
        .map(String::as_str);
    Terms {
        key: if key.len() > LONGEST_KEY {
            hash(&key).to_string()
        } else {
            key
        },
        ports: ports.collect(),
        local: selector.map(hash),
        accepts_other_pods: switch::read(ALLOW_SHARED_IP_OTHER_PODS, other_pods) == Ok(Some(true)),
        inherited: view
            .status
            .iter()
            .copied()
            .filter(|ip| view.tenure(*ip) == Tenure::Inherited)
            .collect(),
        namespaces: others.take(MOST_NAMESPACES).map(hash).collect(),
    }
}
