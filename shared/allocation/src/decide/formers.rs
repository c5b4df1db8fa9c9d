//! Which lost addresses a Service remembers. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_api::former::{Departure, Former};
use ferrolb_core::range::Family;

use super::refusal::{ReleaseReason, Released};
use crate::allocator::ClaimRefusal;
use crate::service::{Request, ServiceView};

/// The most records of one family.
const MOST: usize = 4;

/// The records to set, and with `None` the records to remove.
pub type FormerChanges = BTreeMap<IpAddr, Option<Former>>;

#[must_use]
pub fn forget_all(view: &ServiceView) -> FormerChanges {
    view.formers
        .iter()
        .map(|former| (former.ip, None))
        .collect()
}

/// The changes that go with a status of these `addresses`.
pub(super) fn changes(
    view: &ServiceView,
    addresses: &[IpAddr],
    released: &[Released],
    now: i64,
) -> FormerChanges {
    let mut changes = forget_all(view);
    for former in Family::ALL
        .into_iter()
        .flat_map(|family| of_family(view, family, addresses, released, now))
    {
        if view.formers.contains(&former) {
            changes.remove(&former.ip);
        } else {
            changes.insert(former.ip, Some(former));
        }
    }
    changes
}

fn of_family(
    view: &ServiceView,
    family: Family,
    addresses: &[IpAddr],
    released: &[Released],
    now: i64,
) -> Vec<Former> {
    let all = view.formers.iter().copied();
    let mut all = Vec::from_iter(
        all.filter(|former| Family::of(former.ip) == family && now < former.expiry()),
    );
    let is_displaced = released.iter().any(|released| is_by_pools(&released.why));
    for &ip in view
        .status
        .iter()
        .filter(|ip| Family::of(**ip) == family && !addresses.contains(ip))
    {
        let is_requested = matches!(&view.request, Request::These(ips) if ips.contains(&ip));
        let is_wanted = match released.iter().find(|released| released.ip == ip) {
            Some(Released { why, .. }) => {
                is_by_pools(why) || matches!(why, ReleaseReason::Returns(_))
            }
            None => view.request == Request::Any,
        };
        if is_wanted && !is_requested {
            all.retain(|former| former.ip != ip);
            all.push(Former {
                ip,
                departure: if is_displaced {
                    Departure::Displaced
                } else {
                    Departure::Left
                },
                // The times keep the order of losses within one second.
                since: all.last().map_or(now, |last| now.max(last.since + 1)),
            });
        }
    }
    // The Service does not return to a replacement of the address that it has regained.
    if let Some(regained) = all.iter().position(|former| addresses.contains(&former.ip)) {
        all.remove(regained);
        all[regained..]
            .iter_mut()
            .for_each(|later| later.departure = Departure::Left);
    }
    // The earliest address stays, however many attempts a correction takes.
    while all.len() > MOST {
        all.remove(1);
    }
    all
}

fn is_by_pools(why: &ReleaseReason) -> bool {
    matches!(
        why,
        ReleaseReason::Uncovered
            | ReleaseReason::Barred(..)
            | ReleaseReason::Claim(ClaimRefusal::Avoided { .. })
    )
}
