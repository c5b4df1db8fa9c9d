//! Requests in the annotations of Cilium, kube-vip and PureLB, and those of Gateway controllers. Pure.

use ferrolb_api::objects::Service;
use kube::ResourceExt;

use super::request::addresses;
use crate::service::{Hint, HintValue, hash};

const ADDRESSES: [&str; 4] = [
    "lbipam.cilium.io/ips",
    "io.cilium/lb-ipam-ips",
    "kube-vip.io/loadbalancerIPs",
    "purelb.io/addresses",
];
const POOL: [&str; 1] = ["purelb.io/service-group"];
const SHARING_KEY: [&str; 3] = [
    "lbipam.cilium.io/sharing-key",
    "io.cilium/lb-ipam-sharing-key",
    "purelb.io/allow-shared-ip",
];
const SHARING_NAMESPACES: [&str; 2] = [
    "lbipam.cilium.io/sharing-cross-namespace",
    "io.cilium/lb-ipam-sharing-cross-namespace",
];

/// The request in an annotation, or else in the external IPs.
pub(super) fn hint(object: &Service) -> Option<Box<Hint>> {
    let (source, value) = annotated(object).or_else(|| external(object))?;
    Some(Box::new(Hint { source, value }))
}

fn external(object: &Service) -> Option<(&'static str, HintValue)> {
    object.spec.as_ref()?.external_ips.as_ref()?.first()?;
    Some(("spec.externalIPs", HintValue::ExternalIps))
}

/// The request for addresses, or else for a pool.
fn annotated(object: &Service) -> Option<(&'static str, HintValue)> {
    Some(match first(object, &ADDRESSES) {
        Some((name, list)) => (
            name,
            addresses(list)
                .transpose()?
                .map_or(HintValue::Unreadable, HintValue::Addresses),
        ),
        None => first(object, &POOL).map(|(name, pool)| (name, HintValue::Pool(hash(pool))))?,
    })
}

pub(super) fn sharing_key(object: &Service) -> Option<String> {
    first(object, &SHARING_KEY).map(|(_, key)| key.to_owned())
}

pub(super) fn sharing_namespaces(object: &Service) -> Option<&str> {
    first(object, &SHARING_NAMESPACES).map(|(_, list)| list)
}

/// The first of these annotations that is not blank, with its value.
fn first<'a>(object: &'a Service, names: &[&'static str]) -> Option<(&'static str, &'a str)> {
    let mut present = names
        .iter()
        .filter_map(|name| Some((*name, object.annotations().get(*name)?.trim())));
    present.find(|(_, value)| !value.is_empty())
}
