//! What the status of a Service should be. Pure: a function of the Service, its
//! context and the allocator, which it changes.
//!
//! An address stays as long as it may: it is taken away only if the user or
//! the configuration leaves no other way, and the decision gives the reason.

mod admit;
mod choose;
mod condition;
mod formers;
pub mod homes;
mod refusal;
mod request;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::class::Installation;
use ferrolb_core::range::Family;

use crate::allocator::{Allocator, ClaimRefusal, Opening};
use crate::service::{
    Condition, ConditionStatus, FamilyPolicy, HintValue, ObservedCondition, Request, ServiceView,
};

pub use admit::{Context, Namespaces};
pub use condition::{Caveats, assigned};
pub use formers::{FormerChanges, forget_all};
use homes::Wish;
pub(crate) use refusal::list;
pub use refusal::{Leaving, Missing, PARTNER_WAIT, REASONS, Refusal, ReleaseReason, Released};
pub use request::{grantable, unmet_request};

/// After so many moves a Service keeps an address that turns up on a node: some tool copies each
/// of the Service's addresses to an interface.
const MOVES_FOR_NODES: u8 = 2;

/// After so many moves a Service keeps an address that another host answers for: that host
/// probably answers for the whole pool.
const MOVES_FOR_HOSTS: u8 = 12;

/// The decision about one Service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decision {
    /// The addresses to write to the status, in the order of the Service's families;
    /// `None` if the status is correct.
    pub write: Option<Vec<IpAddr>>,
    /// Addresses in the status that the Service must release, and why.
    pub released: Vec<Released>,
    /// Addresses that stay claimed although the status must not show them.
    pub suspended: Vec<IpAddr>,
    pub formers: FormerChanges,
    /// Why the Service does not get what it requests.
    pub refusal: Option<Refusal>,
    /// What to do with the condition `Allocated`.
    pub condition: ConditionChange,
    /// What that condition says beyond its reason.
    pub caveats: Caveats,
    /// The changes that could improve this decision.
    pub waits: BTreeSet<Opening>,
    /// Another provider serves the Service, so the status stays untouched.
    pub is_foreign: bool,
}

impl Decision {
    /// Whether the status has to be written.
    #[must_use]
    pub fn changes_status(&self) -> bool {
        self.write.is_some() || self.condition != ConditionChange::Keep || !self.formers.is_empty()
    }
}

/// What to do with one of our conditions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ConditionChange {
    #[default]
    Keep,
    Remove,
    Set(Condition),
}

impl ConditionChange {
    /// The change from the `shown` condition to the `wanted` condition.
    #[must_use]
    pub fn to(wanted: Condition, shown: Option<&ObservedCondition>) -> Self {
        if shown.is_some_and(|shown| shown.matches(&wanted)) {
            Self::Keep
        } else {
            Self::Set(wanted)
        }
    }
}

/// Whether the Service is served by this controller.
#[must_use]
pub fn is_ours(view: &ServiceView, installation: &Installation) -> bool {
    view.load_balancer && installation.serves(&view.key, view.class.as_deref())
}

/// Before any address is chosen, claims the addresses that a Service's status shows, or may show after
/// an unconfirmed write. [`decide`] releases the addresses that the Service may not keep.
pub fn replay(view: &ServiceView, unconfirmed: &[IpAddr], allocator: &mut Allocator) {
    for &ip in view.status.iter().chain(unconfirmed) {
        let _refused = allocator.hold(view.claimant(), ip);
    }
}

/// Decides about one Service, and claims its new addresses. A released address stays claimed until the
/// status no longer shows that address; see [`Allocator::retain`].
pub fn decide(view: &ServiceView, context: &Context<'_>, allocator: &mut Allocator) -> Decision {
    replay(view, &[], allocator);
    if view.deleting {
        return Decision::default();
    }
    if !view.load_balancer {
        return clear_ours(view, allocator);
    }
    if !is_ours(view, context.installation) {
        return Decision::default();
    }
    let homes = homes::claim(view, &Wish::ALL, context, allocator);
    let (kept, mut released) = keep(view, &homes.regained, allocator, context);
    let mut choice = choose::choose(view, kept, allocator, context);
    stay_in_dispute(view, &released, &mut choice, allocator, context);
    let suspended = wait_for_partners(view, &mut choice, &mut released, allocator);
    choice.addresses = in_family_order(view, choice.addresses);
    choice.refusal = choice
        .refusal
        .map(|refusal| refusal.because_of(context.leaving, allocator));
    // Where nothing that becomes available would help, no pool is for this Service.
    let is_hopeless = choice.addresses.is_empty() && choice.waits.is_empty();
    let provider = other_provider(view, allocator).filter(|_| is_hopeless);
    let (condition, caveats) = condition::of(view, &choice, provider, allocator, context);
    let is_foreign = provider.is_some();
    let addresses = choice.addresses;
    choice.waits.extend(homes.waits);
    let released: Vec<_> = released
        .into_iter()
        .filter(|released| !is_foreign && !addresses.contains(&released.ip))
        .collect();
    let right = is_foreign || (view.ingress_is_canonical && view.status == addresses);
    let shown = if is_foreign { &view.status } else { &addresses };
    Decision {
        formers: formers::changes(view, shown, &released, context.time),
        write: (!right).then_some(addresses),
        released,
        suspended,
        refusal: choice.refusal,
        condition: ConditionChange::to(condition, view.allocated.as_ref()),
        caveats,
        waits: choice.waits,
        is_foreign,
    }
}

/// The other provider that wrote a Service's status, if the status has no address of our pools. After
/// our own assignment, we clear the status regardless of the last writer.
fn other_provider<'a>(view: &'a ServiceView, allocator: &Allocator) -> Option<&'a str> {
    let shown = view.allocated.as_ref();
    let was_ours = shown.is_some_and(|shown| shown.status == ConditionStatus::True);
    let in_a_pool = |ip: &IpAddr| allocator.pool_of(*ip).is_some();
    let is_other = view.has_ingress() && !was_ours && !view.status.iter().any(in_a_pool);
    view.status_writer.as_deref().filter(|_| is_other)
}

/// The decision while there is no configuration: a Service that waits for an address
/// learns why, and nothing else changes.
#[must_use]
pub fn without_configuration(
    view: &ServiceView,
    installation: &Installation,
    why: &str,
) -> Decision {
    if view.deleting || !is_ours(view, installation) || view.has_ingress() {
        return Decision::default();
    }
    let refusal = Refusal::NoConfiguration(why.to_owned());
    let reason = refusal.reason();
    let message = refusal.to_string();
    let condition = Condition::new(ConditionStatus::False, reason, message);
    Decision {
        refusal: Some(refusal),
        condition: ConditionChange::to(condition, view.allocated.as_ref()),
        ..Decision::default()
    }
}

/// A Service that is no longer of type `LoadBalancer`: the addresses of our
/// pools leave its status, others are left alone.
fn clear_ours(view: &ServiceView, allocator: &Allocator) -> Decision {
    let ours = view
        .status
        .iter()
        .any(|ip| allocator.pool_of(*ip).is_some());
    let condition = match &view.allocated {
        Some(_) => ConditionChange::Remove,
        None => ConditionChange::Keep,
    };
    Decision {
        write: ours.then(Vec::new),
        formers: forget_all(view),
        condition,
        ..Decision::default()
    }
}

/// Splits the addresses in the status, and those assigned besides (if the status was
/// cleared by hand), into those to keep and those to release.
fn keep(
    view: &ServiceView,
    regained: &[IpAddr],
    allocator: &mut Allocator,
    context: &Context<'_>,
) -> (Vec<IpAddr>, Vec<Released>) {
    let assigned_ips = allocator.addresses_of(&view.key);
    let beside = assigned_ips
        .into_iter()
        .filter(|ip| !view.status.contains(ip));
    let mut kept: Vec<IpAddr> = Vec::new();
    let mut released = Vec::new();
    for ip in view.status.iter().copied().chain(beside) {
        let home = regained
            .iter()
            .find(|home| **home != ip && Family::of(**home) == Family::of(ip));
        let stays = home.map_or(Ok(()), |home| Err(ReleaseReason::Returns(*home)));
        match may_keep(view, ip, &kept, allocator, context).and(stays) {
            Ok(()) => kept.push(ip),
            Err(why) if view.status.contains(&ip) => released.push(Released { ip, why }),
            Err(_) => {}
        }
    }
    (kept, released)
}

fn may_keep(
    view: &ServiceView,
    ip: IpAddr,
    kept: &[IpAddr],
    allocator: &mut Allocator,
    context: &Context<'_>,
) -> Result<(), ReleaseReason> {
    let family = Family::of(ip);
    if !families(view).contains(&family) {
        return Err(ReleaseReason::Family(family));
    }
    if kept.iter().any(|other| Family::of(*other) == family) {
        return Err(ReleaseReason::Surplus(family));
    }
    if context.vacated.contains(&ip) {
        return Err(ReleaseReason::Swap);
    }
    let claim = if context.is_overdue {
        allocator.claim(view.claimant(), ip)
    } else {
        allocator.hold(view.claimant(), ip)
    };
    claim.map_err(|refusal| match refusal {
        ClaimRefusal::Uncovered(_) => ReleaseReason::Uncovered,
        other => ReleaseReason::Claim(other),
    })?;
    let pool = allocator.pool_of(ip).ok_or(ReleaseReason::Uncovered)?;
    // An address that clients know stays in spite of any role, because a node can report any address as
    // its own.
    let role = allocator.reserved.role(ip, Some(&view.key));
    let stays_on_node = requests(view, ip) || context.moves >= MOVES_FOR_NODES;
    let role = role.filter(|role| !(role.is_answered() && stays_on_node));
    if let Some(role) = role.filter(|role| role.is_certain() && !view.is_established(ip)) {
        return Err(ReleaseReason::Claim(ClaimRefusal::Reserved { ip, role }));
    }
    let pool = allocator.pool(pool);
    admit::admits(view, pool, context)
        .map_err(|why| ReleaseReason::Barred(pool.name.clone(), why))?;
    match allocator.foreign_host(ip) {
        Some(host)
            if !requests(view, ip)
                && !view.is_established(ip)
                && context.moves < MOVES_FOR_HOSTS =>
        {
            Err(ReleaseReason::ForeignHost(host))
        }
        _ => Ok(()),
    }
}

/// Lets a guest wait for its sharing partners. Returns the addresses that leave the status meanwhile,
/// because a partner has the same port.
fn wait_for_partners(
    view: &ServiceView,
    choice: &mut choose::Choice,
    released: &mut Vec<Released>,
    allocator: &Allocator,
) -> Vec<IpAddr> {
    let mut suspended = Vec::new();
    for ip in allocator.guest_addresses(&view.key) {
        if !choice.addresses.contains(&ip) {
            continue;
        }
        choice.waits.insert(Opening::Address(ip));
        if let Err(refusal) = allocator.check(view.claimant(), ip) {
            choice.refusal = Some(Refusal::Partner(refusal));
        }
        if let Some(refusal) = allocator.port_in_use(view.claimant(), ip) {
            choice.addresses.retain(|chosen| *chosen != ip);
            suspended.push(ip);
            let why = ReleaseReason::Claim(refusal);
            released.extend(view.status.contains(&ip).then_some(Released { ip, why }));
        }
    }
    suspended
}

/// Keeps addresses that another host uses or tests if there are no others: it may be an attacker,
/// who would leave the Service without any.
fn stay_in_dispute(
    view: &ServiceView,
    released: &[Released],
    choice: &mut choose::Choice,
    allocator: &mut Allocator,
    context: &Context<'_>,
) {
    let in_dispute = |released: &&Released| matches!(released.why, ReleaseReason::ForeignHost(_));
    let is_missing = |ip: &IpAddr| {
        let mut chosen = choice.addresses.iter();
        chosen.all(|other| Family::of(*other) != Family::of(*ip))
    };
    let disputed = released.iter().filter(in_dispute).map(|release| release.ip);
    let staying: Vec<IpAddr> = disputed.filter(is_missing).collect();
    if !staying.is_empty() {
        let kept = [&choice.addresses[..], &staying].concat();
        let again = choose::choose(view, kept, allocator, context);
        // The Service moves as soon as another address is free.
        let before = std::mem::replace(choice, again);
        choice.waits.extend(before.waits);
    }
}

/// Whether the user requests this address. A request that cannot be parsed, or is
/// unknown, counts as one for the present address, since no other could be chosen.
#[must_use]
pub fn requests(view: &ServiceView, ip: IpAddr) -> bool {
    match &view.request {
        Request::Any => view.hint.as_ref().is_some_and(
            |hint| matches!(&hint.value, HintValue::Addresses(ips) if ips.contains(&ip)),
        ),
        Request::These(ips) => ips.contains(&ip),
        Request::Malformed(_) | Request::TooLarge => true,
    }
}

/// The families in which a Service needs an address: the primary one, or both if
/// its policy is dual stack.
fn families(view: &ServiceView) -> &[Family] {
    let count = match view.policy {
        FamilyPolicy::Single => 1,
        FamilyPolicy::PreferDual | FamilyPolicy::RequireDual => 2,
    };
    &view.families[..view.families.len().min(count)]
}

fn in_family_order(view: &ServiceView, mut addresses: Vec<IpAddr>) -> Vec<IpAddr> {
    let place = |ip: &IpAddr| view.families.iter().position(|f| *f == Family::of(*ip));
    addresses.sort_by_key(place);
    addresses
}
