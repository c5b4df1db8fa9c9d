//! Where a Service goes after a change of the pools has displaced it. Pure.
//!
//! Router rules and DNS records name its address, so the Service gets that address back if it can, and otherwise the
//! most similar one. Requests, sharing and the rules of pools always win.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_api::former::Former;
use ferrolb_core::range::Family;

use super::admit::{self, Context};
use super::request::{permits, requested_pool};
use super::{families, is_ours};
use crate::allocator::{Allocator, ClaimRefusal, Opening, PoolRefusal};
use crate::service::{FamilyPolicy, HintValue, Request, ServiceView, hash};

/// A claim to an address, the strongest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    /// A former address, for a Service that has none.
    Former,
    /// A former address in exchange for its replacement.
    Return,
    HostNumber,
    Offset,
}

impl Wish {
    pub const ALL: [Self; 4] = [Self::Former, Self::Return, Self::HostNumber, Self::Offset];
}

#[derive(Debug, Default)]
pub struct Homes {
    /// Former addresses that the Service has claimed, and that replace those in its status.
    pub(super) regained: Vec<IpAddr>,
    /// What would let the Service return to a former address.
    pub(super) waits: BTreeSet<Opening>,
}

/// Claims, in each family, the first available address that the Service wishes for.
pub fn claim(
    view: &ServiceView,
    wishes: &[Wish],
    context: &Context<'_>,
    allocator: &mut Allocator,
) -> Homes {
    let is_granted = matches!(&view.request, Request::These(ips) if ips.iter().all(|ip| allocator.check(view.claimant(), *ip).is_ok()));
    let is_served = is_ours(view, context.installation) && !view.deleting;
    let mut homes = Homes::default();
    let (Ok(pool), true) = (requested_pool(view, allocator), is_served && !is_granted) else {
        return homes;
    };
    let mut search = Search {
        view,
        context,
        allocator,
        pool,
    };
    for &wish in wishes {
        for &family in families(view) {
            search.claim(wish, family, &mut homes);
        }
    }
    homes
}

struct Search<'a> {
    view: &'a ServiceView,
    context: &'a Context<'a>,
    allocator: &'a mut Allocator,
    /// The pool that the user requests.
    pool: Option<usize>,
}

impl Search<'_> {
    fn claim(&mut self, wish: Wish, family: Family, homes: &mut Homes) {
        let usable = self.usable();
        let usable = usable
            .iter()
            .copied()
            .filter(|ip| Family::of(*ip) == family);
        let (shown, claimed): (Vec<_>, Vec<_>) =
            usable.partition(|ip| self.view.status.contains(ip));
        let present = shown.first().copied();
        let wanted = match (wish, present) {
            (Wish::Former, None) | (Wish::Return, Some(_)) => self.formers(family, present),
            (Wish::HostNumber | Wish::Offset, None) => self.similar(wish, family),
            _ => return,
        };
        let earlier = wanted.iter().find(|ip| claimed.contains(ip)).copied();
        if earlier.is_none() && !claimed.is_empty() {
            return;
        }
        let found = earlier.or_else(|| {
            wanted
                .iter()
                .copied()
                .find(|ip| self.is_available(*ip, present))
        });
        if let Some(ip) = found {
            let _checked = self.allocator.claim(self.view.claimant(), ip);
        }
        if matches!(wish, Wish::Former | Wish::Return) {
            homes.regained.extend(found);
            let missed = wanted.into_iter().take_while(|ip| Some(*ip) != found);
            homes.waits.extend(missed.flat_map(|ip| self.openings(ip)));
        }
    }

    /// What may keep the Service from an address: its assignee, and the pool's quota.
    fn openings(&self, ip: IpAddr) -> Vec<Opening> {
        let key = &self.view.key;
        self.allocator.pool_of(ip).map_or_default(|pool| {
            let name = self.allocator.pool(pool).name.clone();
            let is_full = self.allocator.within_quota(key, pool, ip).is_err();
            let quota =
                is_full.then(|| Opening::Quota(name, key.namespace.clone(), Family::of(ip)));
            quota.into_iter().chain([Opening::Address(ip)]).collect()
        })
    }

    /// The Service's addresses that the pools still allow it.
    fn usable(&self) -> Vec<IpAddr> {
        let mut all = self.allocator.addresses_of(&self.view.key);
        all.retain(|ip| {
            self.is_admitted(*ip)
                && (self.pool.is_none() || self.allocator.pool_of(*ip) == self.pool)
        });
        all
    }

    fn is_admitted(&self, ip: IpAddr) -> bool {
        let pool = self
            .allocator
            .pool_of(ip)
            .map(|pool| self.allocator.pool(pool));
        pool.is_some_and(|pool| admit::admits(self.view, pool, self.context).is_ok())
    }

    fn remembered(&self, family: Family) -> impl DoubleEndedIterator<Item = &Former> + Clone {
        let all = self.view.formers.iter();
        all.filter(move |former| {
            Family::of(former.ip) == family && self.context.time < former.expiry()
        })
    }

    /// First the address from before a series of recent changes, because clients know that one.
    fn formers(&self, family: Family, present: Option<IpAddr>) -> Vec<IpAddr> {
        let all = self.remembered(family);
        let is_recent = |former: &&Former| former.outranks_replacement(self.context.time);
        let recent = all.clone().filter(is_recent).map(|former| former.ip);
        match present {
            Some(_) if self.view.request != Request::Any => Vec::new(),
            Some(present) => recent
                .filter(|ip| self.allocator.all_remember(present, *ip))
                .collect(),
            None => recent.chain(all.rev().map(|former| former.ip)).collect(),
        }
    }

    /// The counterparts of the address that the Service has lost, in its own pool first.
    fn similar(&self, wish: Wish, family: Family) -> Vec<IpAddr> {
        let (view, allocator) = (self.view, &*self.allocator);
        let in_a_pool = |ips: &[IpAddr]| ips.iter().any(|ip| allocator.pool_of(*ip).is_some());
        let has_own_wish = match view.hint.as_ref().map(|hint| &hint.value) {
            Some(HintValue::Addresses(ips)) => in_a_pool(ips),
            Some(HintValue::ExternalIps) => in_a_pool(&view.external_ips),
            _ => false,
        };
        let shown = view
            .status
            .iter()
            .copied()
            .find(|ip| Family::of(*ip) == family);
        let is_ours = |ip: IpAddr| view.tenures.iter().any(|(recorded, _)| *recorded == ip);
        if view.request != Request::Any
            || has_own_wish
            || shown.is_some_and(|ip| self.is_admitted(ip) || !is_ours(ip))
        {
            return Vec::new();
        }
        let mut formers = self.remembered(family);
        let recent = formers
            .clone()
            .find(|former| former.outranks_replacement(self.context.time));
        let lost = recent
            .map(|former| former.ip)
            .filter(|_| wish == Wish::HostNumber)
            .or(shown);
        let Some(lost) = lost.or_else(|| Some(formers.next_back()?.ip)) else {
            return Vec::new();
        };
        let counterparts = if wish == Wish::HostNumber {
            Allocator::with_host_number
        } else {
            Allocator::with_offset
        };
        self.pool_for_similar()
            .map_or_default(|pool| counterparts(allocator, pool, lost))
    }

    /// Both addresses of a Service come from one pool.
    fn pool_for_similar(&self) -> Option<usize> {
        let (view, allocator) = (self.view, &*self.allocator);
        let of_other_family = self.usable().first().and_then(|ip| allocator.pool_of(*ip));
        let own = allocator.pools().position(|pool| {
            view.pool_annotation == Some(hash(&pool.name))
                && admit::admits(view, pool, self.context).is_ok()
        });
        self.pool.or(of_other_family).or(own).or_else(|| {
            let candidates = admit::candidates(view, allocator, self.context);
            candidates
                .into_iter()
                .find_map(|(pool, verdict)| verdict.ok().map(|()| pool))
        })
    }

    fn is_available(&mut self, ip: IpAddr, present: Option<IpAddr>) -> bool {
        let (view, claimant) = (self.view, self.view.claimant());
        let Some(pool) = self.allocator.pool_of(ip) else {
            return false;
        };
        let is_permitted = match permits(view, ip, false, self.pool, self.allocator, self.context) {
            // An exchange within a pool adds no address.
            Err(ClaimRefusal::Barred {
                why: PoolRefusal::Quota { .. },
                ..
            }) => present.is_some_and(|present| self.allocator.pool_of(present) == Some(pool)),
            verdict => verdict.is_ok(),
        };
        is_permitted
            && self.allocator.check(claimant, ip).is_ok()
            && self.allocator.is_unwanted(ip)
            && (view.policy != FamilyPolicy::RequireDual || self.can_complete(ip, pool))
    }

    /// Whether the Service has an address of the other family, or the pool has one for it.
    fn can_complete(&mut self, ip: IpAddr, pool: usize) -> bool {
        let other = if ip.is_ipv4() { Family::V6 } else { Family::V4 };
        self.usable().iter().any(|ip| Family::of(*ip) == other)
            || self
                .allocator
                .first(self.view.claimant(), pool, other)
                .is_ok()
    }
}
