//! What the user of a Service requests by `spec.loadBalancerIP` and by annotations.
//! Templates leave blank values, commas at the end and the same value under several
//! names; none of these is a contradiction. Pure.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::IpAddr;

use ferrolb_api::objects::Service;
use ferrolb_core::names::{
    ADDRESS_POOL, ALLOW_SHARED_IP, ALLOW_SHARED_IP_NAMESPACES, ALLOW_SHARED_IP_OTHER_PODS,
    ANNOTATION_PREFIXES, FOLLOW_PODS, IP_ALLOCATED_FROM_POOL, LOAD_BALANCER_IPS, MARK_PODS, PROXY,
    SPREAD,
};
use ferrolb_core::range::address;
use ferrolb_core::switch;
use ferrolb_core::text::Quoted;
use k8s_openapi::api::core::v1::ServiceSpec;
use kube::ResourceExt;

use crate::service::Request;

/// Every annotation with one of our prefixes that means something on a Service.
const KNOWN: [&str; 4] = [
    LOAD_BALANCER_IPS,
    ADDRESS_POOL,
    ALLOW_SHARED_IP,
    IP_ALLOCATED_FROM_POOL,
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Requests {
    /// The addresses; malformed also if anything else contradicts itself.
    pub(super) addresses: Request,
    /// The name of a pool.
    pub(super) pool: Option<String>,
    /// The key under which the address may be shared.
    pub(super) sharing_key: Option<String>,
    /// Annotations with our prefixes that mean nothing, such as misspelt ones.
    pub(super) unknown: Vec<String>,
}

impl Requests {
    pub(super) fn read(object: &Service, spec: &ServiceSpec) -> Self {
        let mut sources = annotations(object, LOAD_BALANCER_IPS);
        let field = spec.load_balancer_ip.as_deref().map(str::trim);
        let field = field.filter(|ip| !ip.is_empty());
        if let Some(ip) = field {
            sources.insert(0, ("spec.loadBalancerIP".to_owned(), ip));
        }
        let text = |name| {
            agreed(annotations(object, name), |value| {
                Ok(Some(value.to_owned()))
            })
        };
        let sharing = text(ALLOW_SHARED_IP);
        // Whatever else is wrong: without its key, a Service would lose an address that it shares.
        let sharing_key = sharing.clone().unwrap_or_default();
        let (addresses, pool) = match (agreed(sources, addresses), text(ADDRESS_POOL), sharing) {
            (Ok(ips), Ok(pool), Ok(_)) => (ips.map_or(Request::Any, Request::These), pool),
            (Err(problem), ..) | (_, Err(problem), _) | (.., Err(problem)) => {
                (Request::Malformed(problem), None)
            }
        };
        Self {
            addresses,
            pool,
            sharing_key,
            unknown: ignored_annotations(object.annotations()),
        }
    }
}

/// The items of a list: commas and blanks separate, empty items are left out.
pub(super) fn items(list: &str) -> impl Iterator<Item = &str> {
    let items = list.split(|c: char| c == ',' || c.is_whitespace());
    items.filter(|item| !item.is_empty())
}

/// An annotation under each prefix that has it, with its value unless that is blank.
fn annotations<'a>(object: &'a Service, name: &str) -> Vec<(String, &'a str)> {
    let names = ANNOTATION_PREFIXES.map(|prefix| format!("{prefix}{name}"));
    let values = names.into_iter().filter_map(|name| {
        let value = object.annotations().get(&name)?.trim();
        Some((name, value))
    });
    values.filter(|(_, value)| !value.is_empty()).collect()
}

/// What all sources agree upon; `None` where none has a value. A problem names both
/// sources.
fn agreed<T: PartialEq + Debug>(
    sources: Vec<(String, &str)>,
    parse: impl Fn(&str) -> Result<Option<T>, String>,
) -> Result<Option<T>, String> {
    let mut agreed: Option<(String, &str, T)> = None;
    for (name, text) in sources {
        let value = parse(text).map_err(|problem| format!("{name}: {problem}"))?;
        match (value, &agreed) {
            (Some(value), Some((first, other_text, other))) if value != *other => {
                let other_text = Quoted(other_text);
                let text = Quoted(text);
                return Err(format!(
                    "{first} is {other_text}, but {name} is {text}; remove one of them"
                ));
            }
            (Some(value), None) => agreed = Some((name, text, value)),
            _ => {}
        }
    }
    Ok(agreed.map(|(_, _, value)| value))
}

/// One address, or one of each family; `None` for a list without items.
pub(super) fn addresses(list: &str) -> Result<Option<Vec<IpAddr>>, String> {
    let parsed = items(list).map(address).collect::<Result<Vec<_>, _>>();
    let mut ips = parsed.map_err(|error| error.to_string())?;
    ips.sort_unstable();
    ips.dedup();
    match ips[..] {
        [] => Ok(None),
        [_] | [IpAddr::V4(_), IpAddr::V6(_)] => Ok(Some(ips)),
        _ => {
            let list = Quoted(list);
            Err(format!("{list} is more than one address of a family"))
        }
    }
}

/// The annotations that are true or false.
const SWITCHES: [&str; 5] = [
    ALLOW_SHARED_IP_OTHER_PODS,
    FOLLOW_PODS,
    MARK_PODS,
    PROXY,
    SPREAD,
];

/// The annotations with our prefixes that have no effect: unknown names, and switches with an unknown value.
#[must_use]
pub fn ignored_annotations(annotations: &BTreeMap<String, String>) -> Vec<String> {
    let is_unknown = |name: &&String| {
        let mut prefixes = ANNOTATION_PREFIXES.iter();
        let suffix = prefixes.find_map(|prefix| name.strip_prefix(prefix));
        suffix.is_some_and(|suffix| !KNOWN.contains(&suffix))
            && *name != ALLOW_SHARED_IP_NAMESPACES
            && !SWITCHES.contains(&name.as_str())
    };
    let names = annotations.keys().filter(is_unknown).cloned();
    let value = |name| annotations.get(name).map(String::as_str);
    let invalid = SWITCHES.map(|name| switch::read(name, value(name)).err());
    names.chain(invalid.into_iter().flatten()).collect()
}
