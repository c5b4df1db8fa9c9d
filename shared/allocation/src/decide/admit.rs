//! Which pools serve a Service, in the order in which they are tried, and why the
//! others do not. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::NonZeroU32;

use ferrolb_core::class::Installation;
use ferrolb_core::config::Pool;
use ferrolb_core::selector::Labels;

use super::refusal::Leaving;
use crate::allocator::{Allocator, PoolRefusal};
use crate::service::{Request, ServiceView};

pub type Namespaces = BTreeMap<String, Labels>;

/// What a decision depends on besides the Service and the allocator.
#[derive(Debug, Clone, Copy)]
pub struct Context<'a> {
    /// Which Services are served.
    pub installation: &'a Installation,
    /// The labels of each namespace.
    pub namespaces: &'a Namespaces,
    /// The Services that are being deleted.
    pub leaving: &'a Leaving,
    /// How often a conflict has already taken an address from this Service.
    pub moves: u8,
    /// The Service has waited in vain for its sharing partners to follow an edit.
    pub is_overdue: bool,
    /// The addresses that the Service gives up to begin a swap.
    pub vacated: &'a [IpAddr],
    /// Seconds since 1970.
    pub time: i64,
}

impl<'a> Context<'a> {
    /// The context of a Service without a history.
    #[must_use]
    pub fn new(
        installation: &'a Installation,
        namespaces: &'a Namespaces,
        leaving: &'a Leaving,
    ) -> Self {
        Self {
            installation,
            namespaces,
            leaving,
            moves: 0,
            is_overdue: false,
            vacated: &[],
            time: 0,
        }
    }
}

/// A pool by its index, and why it is not tried.
pub(super) type Candidate = (usize, Result<(), PoolRefusal>);

/// Whether a pool serves the Service, requested or not.
pub(super) fn admits(
    view: &ServiceView,
    pool: &Pool,
    context: &Context<'_>,
) -> Result<(), PoolRefusal> {
    let Some(allocation) = &pool.service_allocation else {
        return Ok(());
    };
    let namespace = &view.key.namespace;
    let unlabelled = Labels::new();
    let labels = context.namespaces.get(&**namespace).unwrap_or(&unlabelled);
    if !allocation.admits_namespace(namespace, labels) {
        return Err(PoolRefusal::Namespace(namespace.clone()));
    }
    // Without its labels nothing speaks against the addresses that it has.
    let is_known = view.request != Request::TooLarge;
    if is_known && !allocation.admits_service(&view.labels.unpack()) {
        return Err(PoolRefusal::Labels);
    }
    Ok(())
}

/// The pools for a Service that requests none: first the pinned pools by priority, then the general
/// pools, unless a pinned pool forbids the fallback.
pub(super) fn candidates(
    view: &ServiceView,
    allocator: &Allocator,
    context: &Context<'_>,
) -> Vec<Candidate> {
    let automatic = |pool: &Pool| {
        if pool.auto_assign {
            Ok(())
        } else {
            Err(PoolRefusal::NotAutoAssign)
        }
    };
    let (mut pinned, mut general): (Vec<_>, Vec<_>) = allocator
        .pools()
        .enumerate()
        .filter(|(_, pool)| !pool.is_for_api_address())
        .partition(|(_, pool)| pool.service_allocation.is_some());
    pinned.sort_by_key(|(_, pool)| rank(pool));
    let had_address = |pool| {
        view.families
            .iter()
            .any(|family| allocator.former(&view.key, pool, *family).is_some())
    };
    general.sort_by_key(|(pool, _)| !had_address(*pool));
    let mut all: Vec<Candidate> = Vec::new();
    let mut barrier = None;
    for (index, pool) in pinned {
        let verdict = admits(view, pool, context).and_then(|()| automatic(pool));
        if verdict.is_ok() && barrier.is_none() {
            barrier = Some(pool).filter(|pool| !falls_back(pool));
        }
        all.push((index, verdict));
    }
    for (index, pool) in general {
        let blocked = barrier.map_or(Ok(()), |pool| {
            Err(PoolRefusal::NoFallback(pool.name.clone()))
        });
        all.push((index, blocked.and_then(|()| automatic(pool))));
    }
    all
}

/// The first pool pinned to the Service, if any.
pub(super) fn pinned_to<'a>(
    view: &ServiceView,
    allocator: &'a Allocator,
    context: &Context<'_>,
) -> Option<&'a Pool> {
    let fits = |pool: &&Pool| {
        let pinned = pool.service_allocation.is_some() && pool.auto_assign;
        pinned && admits(view, pool, context).is_ok()
    };
    allocator.pools().filter(fits).min_by_key(|pool| rank(pool))
}

fn falls_back(pool: &Pool) -> bool {
    pool.service_allocation
        .as_ref()
        .is_none_or(|allocation| allocation.fallback)
}

/// Lower is tried first; without a priority last.
fn rank(pool: &Pool) -> u32 {
    let allocation = pool.service_allocation.as_ref();
    allocation
        .and_then(|allocation| allocation.priority)
        .map_or(u32::MAX, NonZeroU32::get)
}
