//! Whether the configuration allows what a Service requests, whichever Service has the address now. Pure.

use std::net::IpAddr;

use ferrolb_core::class::Installation;
use ferrolb_core::range::Family;

use super::admit::{self, Context};
use super::refusal::Refusal;
use super::{families, is_ours};
use crate::allocator::{Allocator, ClaimRefusal, Role};
use crate::service::{FamilyPolicy, Request, ServiceView};

/// The addresses that a Service requests from this controller, and that its status lacks.
#[must_use]
pub fn unmet_request(view: &ServiceView, installation: &Installation) -> Vec<IpAddr> {
    match &view.request {
        Request::These(ips) if is_ours(view, installation) && !view.deleting => {
            let unmet = ips.iter().filter(|ip| !view.status.contains(ip));
            unmet.copied().collect()
        }
        _ => Vec::new(),
    }
}

/// The addresses that a Service requests, if it would get them once other Services have left them.
#[must_use]
pub fn grantable<'a>(
    view: &'a ServiceView,
    allocator: &Allocator,
    context: &Context<'_>,
) -> Option<&'a [IpAddr]> {
    let Request::These(ips) = &view.request else {
        return None;
    };
    let pool = requested_pool(view, allocator).ok()?;
    let is_permitted = |&ip: &IpAddr| {
        let claim = allocator.check(view.claimant(), ip);
        matches!(claim, Ok(()) | Err(ClaimRefusal::InUse { .. }))
            && permits(
                view,
                ip,
                view.status.contains(&ip),
                pool,
                allocator,
                context,
            )
            .is_ok()
    };
    let is_served = is_ours(view, context.installation) && !view.deleting;
    let fits =
        families_fit(view, ips) && (view.policy != FamilyPolicy::RequireDual || ips.len() == 2);
    (is_served && fits && ips.iter().all(is_permitted)).then_some(ips)
}

/// The index of the pool that the user requests.
pub(super) fn requested_pool(
    view: &ServiceView,
    allocator: &Allocator,
) -> Result<Option<usize>, Refusal> {
    let Some(name) = &view.pool else {
        return Ok(None);
    };
    let index = allocator.pools().position(|pool| pool.name == *name);
    let unknown = || Refusal::UnknownPool {
        requested: name.clone(),
        known: allocator
            .pools()
            .filter(|pool| !pool.is_for_api_address())
            .map(|pool| pool.name.clone())
            .collect(),
    };
    index.map(Some).ok_or_else(unknown)
}

/// Checks the role of an address, its pool and the quota. A `kept` address stays even if the address has
/// got another role.
pub(super) fn permits(
    view: &ServiceView,
    ip: IpAddr,
    kept: bool,
    requested_pool: Option<usize>,
    allocator: &Allocator,
    context: &Context<'_>,
) -> Result<(), ClaimRefusal> {
    let role = allocator
        .reserved
        .role(ip, Some(&view.key))
        .filter(|_| !kept && !allocator.offers(ip));
    if let Some(role) = role.filter(|role| !role.allows_requests()) {
        return Err(ClaimRefusal::Reserved { ip, role });
    }
    let index = allocator.pool_of(ip);
    let index = index.ok_or(ClaimRefusal::Uncovered(ip))?;
    let pool = allocator.pool(index);
    if let Some(requested) = requested_pool.filter(|requested| *requested != index) {
        return Err(ClaimRefusal::OtherPool {
            ip,
            pool: pool.name.clone(),
            requested: allocator.pool(requested).name.clone(),
        });
    }
    let admitted = admit::admits(view, pool, context);
    if admitted.is_err() && pool.is_for_api_address() {
        let role = Role::ApiAddress;
        return Err(ClaimRefusal::Reserved { ip, role });
    }
    let key = &view.key;
    admitted
        .and_then(|()| allocator.within_quota(key, index, ip))
        .map_err(|why| ClaimRefusal::Barred {
            ip,
            pool: pool.name.clone(),
            why,
        })
}

/// Whether there is one address for each family; for a preference for two one is
/// enough.
pub(super) fn families_fit(view: &ServiceView, ips: &[IpAddr]) -> bool {
    let needed = families(view);
    let once = |family: &Family| ips.iter().filter(|ip| Family::of(**ip) == *family).count() == 1;
    let covered = needed.iter().filter(|family| once(family)).count();
    let enough = covered == needed.len() || view.policy == FamilyPolicy::PreferDual;
    covered == ips.len() && enough
}
