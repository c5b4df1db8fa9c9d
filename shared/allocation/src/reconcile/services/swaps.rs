//! Finds Services that wait for each other's addresses. One of them makes way: its status loses the
//! address, and the others follow as ordinary requests. So no address is shown twice, and the next leader
//! needs no record to finish. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::key::ObjectKey;

use super::Services;
use crate::allocator::{Allocator, may_share};
use crate::decide::{Context, grantable};
use crate::service::ServiceView;

/// The most Services in one swap, which bounds the work of a decision.
const MOST: usize = 256;

pub(in crate::reconcile) struct Swaps<'a> {
    services: &'a Services,
    allocator: &'a Allocator,
    context: Context<'a>,
}

impl<'a> Swaps<'a> {
    pub(in crate::reconcile) fn new(
        services: &'a Services,
        allocator: &'a Allocator,
        context: Context<'a>,
    ) -> Self {
        Self {
            services,
            allocator,
            context,
        }
    }

    /// The addresses that a Service must give up before it can get its requested addresses. `None` unless
    /// every Service in its way, directly or not, will get its request too.
    pub(in crate::reconcile) fn to_vacate(&self, first: &ObjectKey) -> Option<Vec<IpAddr>> {
        let requests = &self.allocator.requests;
        let is_requested = |ip: &IpAddr| requests.contains(*ip);
        if !requests.is_waiting(first)
            || !self.allocator.addresses_of(first).iter().any(is_requested)
        {
            return None;
        }
        let mut movers = BTreeMap::from([(first, self.request_of(first)?)]);
        let mut unvisited = vec![first];
        let mut vacated = BTreeSet::new();
        while let Some(key) = unvisited.pop() {
            let (view, ips) = *movers.get(key)?;
            for &ip in ips {
                for (holder, _) in self.allocator.obstacles(view.claimant(), ip) {
                    let request @ (_, wanted) = self.request_of(holder)?;
                    if wanted.contains(&ip) || movers.len() > MOST {
                        return None;
                    }
                    if holder == first {
                        vacated.insert(ip);
                    } else if self.services.get(holder)?.is_making_way() {
                        return None;
                    } else if movers.insert(holder, request).is_none() {
                        unvisited.push(holder);
                    }
                }
            }
        }
        let mut moves = movers
            .values()
            .flat_map(|&(view, ips)| ips.iter().map(move |ip| (view, *ip)));
        let gains = moves.clone().map(|(view, ip)| (&*view.key.namespace, ip));
        let succeeds = !vacated.is_empty()
            && self.allocator.within_quotas(gains.collect())
            && !moves.any(|(view, ip)| self.has_rival(view, ip));
        succeeds.then(|| Vec::from_iter(vacated))
    }

    /// A Service and the addresses that it requests, if only other Services keep it from them.
    fn request_of(&self, key: &ObjectKey) -> Option<(&ServiceView, &[IpAddr])> {
        let view = &self.services.get(key)?.view;
        Some((view, grantable(view, self.allocator, &self.context)?))
    }

    /// Whether another Service could take the address midway, and leave a mover without any.
    fn has_rival(&self, view: &ServiceView, ip: IpAddr) -> bool {
        let others = self
            .allocator
            .requests
            .of(ip)
            .filter(|key| **key != view.key);
        let mut others = others.filter_map(|key| self.request_of(key));
        others.any(|(other, _)| !may_share(view.claimant(), other.claimant()))
    }
}
