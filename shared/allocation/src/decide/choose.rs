//! Chooses addresses for a Service. Pure.
//!
//! The order is: the requested addresses; the requested pool; the Service's present addresses; one pool
//! with all families; for `PreferDualStack`, one pool with the primary family, or else with the other
//! family. Both addresses of a Service come from one pool unless the user requests otherwise.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::range::Family;

use super::admit::{self, Candidate, Context};
use super::families;
use super::refusal::{Missing, Refusal};
use super::request::{families_fit, permits, requested_pool};
use crate::allocator::{Allocator, ClaimRefusal, Opening, PoolRefusal};
use crate::service::{FamilyPolicy, HintValue, Request, ServiceView, hash};

/// The addresses of a Service, why it does not get more, and what would help.
#[derive(Debug, Default)]
pub(super) struct Choice {
    pub(super) addresses: Vec<IpAddr>,
    pub(super) refusal: Option<Refusal>,
    /// A preference that is not met.
    pub(super) missing: Option<Missing>,
    pub(super) waits: BTreeSet<Opening>,
}

impl Choice {
    fn done(addresses: Vec<IpAddr>) -> Self {
        Self {
            addresses,
            ..Self::default()
        }
    }

    fn refused(addresses: Vec<IpAddr>, refusal: Refusal) -> Self {
        Self {
            addresses,
            refusal: Some(refusal),
            ..Self::default()
        }
    }

    fn waiting_for(self, waits: BTreeSet<Opening>) -> Self {
        Self { waits, ..self }
    }
}

pub(super) fn choose(
    view: &ServiceView,
    kept: Vec<IpAddr>,
    allocator: &mut Allocator,
    context: &Context<'_>,
) -> Choice {
    let needed = families(view);
    if needed.is_empty() {
        return Choice::refused(kept, Refusal::NoFamily);
    }
    if view.policy == FamilyPolicy::RequireDual && needed.len() < 2 {
        return Choice::refused(kept, Refusal::NotDual);
    }
    let pool = match requested_pool(view, allocator) {
        Ok(pool) => pool,
        Err(refusal) => return Choice::refused(kept, refusal),
    };
    let mut chooser = Chooser {
        view,
        allocator,
        context,
        pool,
    };
    match &view.request {
        Request::Malformed(problem) => Choice::refused(kept, Refusal::Malformed(problem.clone())),
        Request::TooLarge => Choice::refused(kept, Refusal::TooLarge),
        Request::These(ips) => chooser.requested(ips, kept),
        Request::Any if kept.is_empty() => chooser.hinted().unwrap_or_else(|| chooser.fill(kept)),
        Request::Any => chooser.fill(kept),
    }
}

type Reasons = Vec<(String, PoolRefusal)>;

struct Chooser<'a> {
    view: &'a ServiceView,
    allocator: &'a mut Allocator,
    context: &'a Context<'a>,
    /// The pool that the user requests.
    pool: Option<usize>,
}

impl Chooser<'_> {
    /// Chooses exactly the requested addresses. If they are unavailable, the Service keeps its present
    /// addresses, which clients already know.
    fn requested(&mut self, ips: &[IpAddr], kept: Vec<IpAddr>) -> Choice {
        if !families_fit(self.view, ips) {
            let refusal = Refusal::RequestedFamilies {
                requested: ips.to_vec(),
                needed: families(self.view).to_vec(),
            };
            return Choice::refused(kept, refusal);
        }
        let checks = ips.iter().map(|ip| self.check(*ip, kept.contains(ip)));
        let refused: Vec<_> = checks.filter_map(Result::err).collect();
        if refused.is_empty() {
            for ip in ips {
                let _checked = self.allocator.claim(self.view.claimant(), *ip);
            }
            return Choice::done(ips.to_vec());
        }
        let waits = refused.iter().filter_map(|refusal| self.opening(refusal));
        let waits = waits.collect();
        Choice::refused(kept, Refusal::Requested(refused)).waiting_for(waits)
    }

    /// What a hint asks for, if that is available.
    fn hinted(&mut self) -> Option<Choice> {
        let choice = match &self.view.hint.as_ref()?.value {
            HintValue::Addresses(ips) => self.requested(ips, Vec::new()),
            HintValue::Pool(name) if self.pool.is_none() => {
                let pool = self
                    .allocator
                    .pools()
                    .position(|pool| hash(&pool.name) == *name)?;
                Chooser {
                    pool: Some(pool),
                    allocator: self.allocator,
                    ..*self
                }
                .fresh(Vec::new())
            }
            HintValue::ExternalIps => self.external(),
            HintValue::Pool(_) | HintValue::Unreadable => return None,
        };
        choice.refusal.is_none().then_some(choice)
    }

    /// The first available external IP of each family. Other families get an address from a pool.
    fn external(&mut self) -> Choice {
        let available = self.view.external_ips.iter().copied().filter(|ip| {
            !self.view.bypasses_source_ranges(*ip)
                && self.allocator.foreign_host(*ip).is_none()
                && self.check(*ip, false).is_ok()
        });
        let of_family = |family: &Family| available.clone().find(|ip| Family::of(*ip) == *family);
        let ips = Vec::from_iter(families(self.view).iter().filter_map(of_family));
        for ip in &ips {
            let _checked = self.allocator.claim(self.view.claimant(), *ip);
        }
        self.fill(ips)
    }

    /// Whether the Service may have an address.
    fn check(&self, ip: IpAddr, kept: bool) -> Result<(), ClaimRefusal> {
        self.allocator.check(self.view.claimant(), ip)?;
        permits(self.view, ip, kept, self.pool, self.allocator, self.context)
    }

    /// What would help against the refusal of a certain address.
    fn opening(&self, refusal: &ClaimRefusal) -> Option<Opening> {
        match refusal {
            ClaimRefusal::InUse { ip, .. } | ClaimRefusal::Reserved { ip, .. } => {
                Some(Opening::Address(*ip))
            }
            ClaimRefusal::Barred {
                pool,
                why: PoolRefusal::Quota { family, .. },
                ..
            } => Some(self.quota(pool, *family)),
            _ => None,
        }
    }

    fn quota(&self, pool: &str, family: Family) -> Opening {
        Opening::Quota(pool.to_owned(), self.view.key.namespace.clone(), family)
    }

    /// Adds the missing families to the addresses that the Service keeps.
    fn fill(&mut self, kept: Vec<IpAddr>) -> Choice {
        let fits = |ip: &IpAddr| self.pool.is_none() || self.allocator.pool_of(*ip) == self.pool;
        if kept.is_empty() || !kept.iter().all(fits) {
            return self.fresh(kept);
        }
        let has = |family: &&Family| kept.iter().any(|ip| Family::of(*ip) == **family);
        let missing: Vec<Family> = families(self.view)
            .iter()
            .filter(|f| !has(f))
            .copied()
            .collect();
        let Some(pool) = kept.first().and_then(|ip| self.allocator.pool_of(*ip)) else {
            return self.fresh(kept);
        };
        if missing.is_empty() {
            return Choice::done(kept);
        }
        let claimant = self.view.claimant();
        match self.allocator.allocate(claimant, pool, &missing) {
            Ok(more) => Choice::done([kept, more].concat()),
            Err(why) if self.view.policy == FamilyPolicy::PreferDual => {
                self.partial(kept, pool, &missing, why)
            }
            Err(_) => self.fresh(kept),
        }
    }

    /// A preference for two families, met by one.
    fn partial(
        &self,
        kept: Vec<IpAddr>,
        pool: usize,
        families: &[Family],
        why: PoolRefusal,
    ) -> Choice {
        let pool = self.allocator.pool(pool).name.clone();
        let waits = self.openings(&pool, &why);
        let missing = Missing {
            families: families.to_vec(),
            pool,
            why,
        };
        Choice {
            missing: Some(missing),
            ..Choice::done(kept).waiting_for(waits)
        }
    }

    /// Chooses all addresses of a Service anew. The Service keeps its present addresses meanwhile.
    fn fresh(&mut self, kept: Vec<IpAddr>) -> Choice {
        let candidates = match self.pool {
            Some(pool) => {
                let config = self.allocator.pool(pool);
                vec![(pool, admit::admits(self.view, config, self.context))]
            }
            None => admit::candidates(self.view, self.allocator, self.context),
        };
        let families = families(self.view);
        let reasons = match self.try_pools(&candidates, families) {
            Ok(addresses) => return Choice::done(addresses),
            Err(reasons) => reasons,
        };
        let mut refusals = reasons.clone();
        if self.view.policy == FamilyPolicy::PreferDual && families.len() > 1 {
            for family in families {
                match self.try_pools(&candidates, &[*family]) {
                    // A second attempt with the other family yields the reason.
                    Ok(single) => return self.fill(single),
                    Err(more) => refusals.extend(more),
                }
            }
        }
        if kept.is_empty()
            && let Some(addresses) = self.disputed(&candidates)
        {
            return self.fill(addresses);
        }
        let waits = refusals.iter().flat_map(|(p, why)| self.openings(p, why));
        let waits = waits.collect();
        Choice::refused(kept, Refusal::NoPool(reasons)).waiting_for(waits)
    }

    /// Addresses that another host uses or tests, for a Service that would have none. That host may
    /// be an attacker, who would empty the pool; speakers find out before they announce them. For a
    /// Service that has such an address, another one is no better.
    fn disputed(&mut self, candidates: &[Candidate]) -> Option<Vec<IpAddr>> {
        let assigned_ips = self.allocator.addresses_of(&self.view.key);
        let is_disputed = |ip: &IpAddr| self.allocator.foreign_host(*ip).is_some();
        if assigned_ips.iter().any(is_disputed) {
            return None;
        }
        let all = families(self.view);
        let is_content = self.view.policy == FamilyPolicy::PreferDual;
        let single = all.chunks(1).filter(|_| is_content);
        for families in std::iter::once(all).chain(single) {
            for (pool, _) in candidates.iter().filter(|(_, verdict)| verdict.is_ok()) {
                let claimant = self.view.claimant();
                let given = self.allocator.allocate_disputed(claimant, *pool, families);
                if given.is_some() {
                    return given;
                }
            }
        }
        None
    }

    /// What would help against the refusal of a pool.
    fn openings(&self, pool: &str, why: &PoolRefusal) -> BTreeSet<Opening> {
        let first = match why {
            PoolRefusal::Exhausted(family)
            | PoolRefusal::Withheld { family, .. }
            | PoolRefusal::Unshareable { family, .. } => Opening::Free(pool.to_owned(), *family),
            PoolRefusal::Quota { family, .. } => self.quota(pool, *family),
            _ => return BTreeSet::new(),
        };
        let terms = self.view.terms.as_ref();
        let key = terms.map(|terms| Opening::Key(terms.key.clone()));
        key.into_iter().chain([first]).collect()
    }

    /// The first pool that can provide all families, or the reason of each pool.
    fn try_pools(
        &mut self,
        candidates: &[Candidate],
        families: &[Family],
    ) -> Result<Vec<IpAddr>, Reasons> {
        let mut reasons = Vec::new();
        for (pool, verdict) in candidates {
            let claimant = self.view.claimant();
            let allocated = verdict
                .clone()
                .and_then(|()| self.allocator.allocate(claimant, *pool, families));
            match allocated {
                Ok(addresses) => return Ok(addresses),
                Err(why) => reasons.push((self.allocator.pool(*pool).name.clone(), why)),
            }
        }
        Err(reasons)
    }
}
