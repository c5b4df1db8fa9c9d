//! The condition `Allocated` of a Service. It depends only on the present state,
//! not on its history, so that the same state is never written twice. Pure.

use std::net::IpAddr;

use ferrolb_api::reason::Reason;
use ferrolb_api::source_ranges::{BYPASS, CURE};
use ferrolb_core::names::{ADDRESS_POOL, LOAD_BALANCER_IPS};

use super::admit::{Context, pinned_to};
use super::choose::Choice;
use super::refusal::{list, shortened};
use crate::allocator::{Allocator, Role};
use crate::service::ConditionStatus::{False, True};
use crate::service::{Condition, Hint, HintValue, Request, ServiceView, hash};

/// What the condition says beyond its reason.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Caveats {
    /// The addresses that the Service keeps although FerroLB would not assign them.
    pub exceptions: Vec<IpAddr>,
    /// The user should change something, even if the Service has addresses.
    pub needs_warning: bool,
}

/// The condition and its caveats. `provider` is the other provider that serves the Service.
pub(super) fn of(
    view: &ServiceView,
    choice: &Choice,
    provider: Option<&str>,
    allocator: &Allocator,
    context: &Context<'_>,
) -> (Condition, Caveats) {
    let explained = |ip: &IpAddr| Some((*ip, exception(view, *ip, allocator)?));
    let (exceptions, mut caveats): (Vec<_>, String) =
        choice.addresses.iter().filter_map(explained).unzip();
    let hint = unmet_hint(view, &choice.addresses, allocator);
    caveats.extend(hint.into_iter().chain([ignored(view)]));
    caveats.extend(unprotected(view, &choice.addresses));
    caveats.extend(apart(view, &choice.addresses, allocator));
    let summary = Caveats {
        exceptions,
        needs_warning: !caveats.is_empty() || choice.missing.is_some(),
    };
    if let Some(refusal) = &choice.refusal {
        let keeps = match (&choice.addresses[..], provider) {
            ([], None) => String::new(),
            ([], Some(provider)) => format!("; leaving the status to {provider}, which wrote it"),
            (kept, _) => format!("; keeping {}", list(kept)),
        };
        let step = match provider {
            None => refusal.next_step(),
            Some(_) => String::new(),
        };
        let message = format!("{refusal}{keeps}{caveats}{step}");
        return (Condition::new(False, refusal.reason(), message), summary);
    }
    let assigned = assigned(view, &choice.addresses, allocator, context);
    let (reason, message) = match &choice.missing {
        Some(missing) => (
            Reason::PartiallyAssigned,
            format!("{assigned}; {missing}{caveats}"),
        ),
        None => (Reason::Assigned, format!("{assigned}{caveats}")),
    };
    (Condition::new(True, reason, message), summary)
}

/// Why the Service should not have an address that it keeps.
fn exception(view: &ServiceView, ip: IpAddr, allocator: &Allocator) -> Option<String> {
    let role = allocator.reserved.role(ip, Some(&view.key));
    let cause = match role.filter(|role| role.is_certain() && !allocator.offers(ip)) {
        Some(role @ Role::Node(_)) => format!(
            "{role}: request another address, or stop the tool that puts it there, such as kube-vip"
        ),
        Some(role) => format!("{role}: request another address"),
        None => {
            let (other, rule) = allocator.tolerated(view.claimant(), ip)?;
            format!(
                "also held by Service {other}{rule}. The sharing ends when either Service is deleted"
            )
        }
    };
    Some(format!("; but {ip} is {cause}"))
}

/// Names a hint that asks for something else than these addresses.
fn unmet_hint(view: &ServiceView, addresses: &[IpAddr], allocator: &Allocator) -> Option<String> {
    let Hint { source, value } = view.hint.as_deref()?;
    let pool = allocator.pool(allocator.pool_of(*addresses.first()?)?);
    let unannounced = || {
        let is_missed = |ip: &&IpAddr| {
            let role = allocator.reserved.role(**ip, Some(&view.key));
            !addresses.contains(ip)
                && allocator.pool_of(**ip).is_some()
                && !role.is_some_and(|role| role.is_answered())
        };
        let ip = view.external_ips.iter().find(is_missed)?;
        let cause = if view.bypasses_source_ranges(*ip) {
            ", because loadBalancerSourceRanges would not protect it"
        } else {
            ""
        };
        Some(format!(
            "; {ip} in {source} is not announced for this Service{cause}: request it with ferrolb.io/{LOAD_BALANCER_IPS} instead"
        ))
    };
    let (problem, ours) = match value {
        HintValue::ExternalIps => return unannounced(),
        HintValue::Addresses(ips) if ips.iter().all(|ip| addresses.contains(ip)) => return None,
        HintValue::Pool(name) if *name == hash(&pool.name) => return None,
        HintValue::Addresses(ips) => (format!("asks for {}", list(ips)), LOAD_BALANCER_IPS),
        HintValue::Pool(_) => ("asks for another pool".to_owned(), ADDRESS_POOL),
        HintValue::Unreadable => (
            "is not one address per IP family".to_owned(),
            LOAD_BALANCER_IPS,
        ),
    };
    Some(format!(
        "; annotation {source} {problem} and has no effect: remove it, or use ferrolb.io/{ours}"
    ))
}

/// Names an address of the Service that its source ranges do not protect.
fn unprotected(view: &ServiceView, addresses: &[IpAddr]) -> Option<String> {
    let ip = addresses
        .iter()
        .find(|ip| view.bypasses_source_ranges(**ip))?;
    Some(format!("; but {ip} {BYPASS}. {CURE}"))
}

/// Warns a Service that has not asked to be apart from the others with its sharing key.
fn apart(view: &ServiceView, addresses: &[IpAddr], allocator: &Allocator) -> Option<String> {
    let is_apart = |ip: &IpAddr| allocator.groups.is_apart(view.claimant(), *ip);
    (view.request == Request::Any && addresses.iter().any(is_apart)).then(|| {
        format!(
            "; a Service of this namespace has the same sharing key and another address: request one address for both with ferrolb.io/{LOAD_BALANCER_IPS}, or use different keys"
        )
    })
}

/// Names annotations that have our prefix and mean nothing.
fn ignored(view: &ServiceView) -> String {
    match &view.unknown_annotations[..] {
        [] => String::new(),
        unknown => {
            let names = shortened(unknown.iter().map(String::as_str), ", ");
            format!("; ignored because they are unknown: {names}")
        }
    }
}

/// The addresses of a Service and their pools, as text.
#[must_use]
pub fn assigned(
    view: &ServiceView,
    addresses: &[IpAddr],
    allocator: &Allocator,
    context: &Context<'_>,
) -> String {
    let pool = |ip: &IpAddr| Some((*ip, allocator.pool(allocator.pool_of(*ip)?)));
    let each: Vec<_> = addresses.iter().filter_map(pool).collect();
    let texts: Vec<_> = each
        .iter()
        .map(|(ip, pool)| format!("{ip} from pool {}", pool.name))
        .collect();
    let general = each.iter().any(|(_, p)| p.service_allocation.is_none());
    let requested_pool = view.pool.is_some() || view.request != Request::Any;
    let pinned = pinned_to(view, allocator, context).filter(|_| general && !requested_pool);
    let fallback = pinned.map(|pool| format!(", falling back from pool {}", pool.name));
    format!(
        "Assigned {}{}",
        texts.join(", "),
        fallback.unwrap_or_default()
    )
}
