//! Derives the condition `Announced`, the tenures and the conflicts of a Service from the reports.
//! Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::reason::Reason;
use ferrolb_api::tenure::Tenure;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::class::Installation;
use ferrolb_core::config::Protocols;

use super::{Announcements, status_of};
use crate::allocator::Allocator;
use crate::decide::{ConditionChange, Decision, is_ours, list, requests};
use crate::reconcile::action::PoolAnnotation;
use crate::reconcile::services::entry::Desired;
use crate::service::ConditionStatus::{False, True};
use crate::service::{Condition, ServiceView};

/// How long an announced address may lack a report. While a speaker's pod is replaced, the node
/// keeps its addresses for up to five minutes.
const POD_REPLACEMENT: Duration = Duration::from_secs(310);

/// How long a routed address may lack a route. When an endpoint moves, the reports of two nodes arrive
/// up to this far apart.
const REPORT_SKEW: Duration = Duration::from_secs(1);

impl Announcements {
    /// Adds the rest of the status to the decision about a Service's addresses. `unconfigured` says
    /// why no configuration is active.
    pub(in crate::reconcile) fn desired(
        &mut self,
        view: &ServiceView,
        installation: &Installation,
        decision: Decision,
        unconfigured: Option<&str>,
        allocator: &Allocator,
        now: Duration,
    ) -> Desired {
        let addresses = decision.write.as_ref().unwrap_or(&view.status);
        let is_other_class = view.load_balancer && !is_ours(view, installation);
        let (announced, tenures) = if let Some(why) = unconfigured {
            (
                without_configuration(view, installation, why),
                view.tenures.clone(),
            )
        } else if view.deleting || is_other_class {
            self.debounce.end(&view.key);
            (ConditionChange::Keep, view.tenures.clone())
        } else if !view.load_balancer || addresses.is_empty() || decision.is_foreign {
            self.debounce.end(&view.key);
            (remove_announced(view), Vec::new())
        } else {
            let (change, served) = self.condition(view, addresses, allocator, now);
            // A tentative address becomes established once it is served, or assigned as an exception.
            let is_known = |ip| served.contains(ip) || decision.caveats.exceptions.contains(ip);
            let in_pools = addresses
                .iter()
                .filter(|ip| allocator.pool_of(**ip).is_some());
            let tenures = in_pools.map(|ip| match view.tenure(*ip) {
                Tenure::Tentative if is_known(ip) => (*ip, Tenure::Established),
                tenure => (*ip, tenure),
            });
            (change, tenures.collect())
        };
        let is_routed = |ip: &IpAddr| self.bgp.protocols(view, *ip) != Protocols::Layer2;
        Desired {
            announced,
            tenures,
            is_routed: addresses.iter().any(is_routed),
            pool: if is_other_class {
                PoolAnnotation::Keep
            } else {
                PoolAnnotation::of(view, &decision, allocator)
            },
            conflicts: self.conflicts(view, |ip| must_keep(view, ip)),
            decision,
        }
    }

    /// The change of the condition `Announced`, and the addresses that the condition shows as served.
    fn condition(
        &mut self,
        view: &ServiceView,
        addresses: &[IpAddr],
        allocator: &Allocator,
        now: Duration,
    ) -> (ConditionChange, Vec<IpAddr>) {
        // The first of the worst addresses gives the condition its reason.
        let each = addresses
            .iter()
            .map(|ip| self.state_of(view, *ip, allocator));
        let (reasons, texts): (Vec<_>, Vec<_>) = each.unzip();
        let worst = reasons
            .iter()
            .copied()
            .rev()
            .max_by_key(|reason| severity(*reason));
        let reason = worst.unwrap_or(Reason::Announced);
        let status = status_of(reason);
        let shown = view.announcement_of(addresses);
        let was_announced = shown.is_some_and(|shown| shown.status == True);
        let mut each = addresses.iter().zip(&reasons);
        let lacks_route = each.any(|(ip, reason)| {
            self.bgp.protocols(view, *ip) == Protocols::Bgp
                && status_of(*reason) == False
                && *reason != Reason::NoBGPSpeaker
        });
        // `False` is written only after a delay that depends on the cause; a conflict shows at once.
        let is_due = if !self.listed || status != False || reason == Reason::AddressConflict {
            self.debounce.end(&view.key);
            self.listed
        } else if was_announced && lacks_route {
            self.debounce
                .has_lasted(REPORT_SKEW, &view.key, addresses, now)
        } else if reason == Reason::NotAnnounced && was_announced && !self.lacks_speakers {
            self.debounce
                .has_lasted(POD_REPLACEMENT, &view.key, addresses, now)
        } else {
            self.debounce.has_expired(&view.key, addresses, now)
        };
        if !is_due {
            let change = shown.map_or_else(|| remove_announced(view), |_| ConditionChange::Keep);
            return (change, Vec::new());
        }
        let message = texts.join(if status == False { ". " } else { ", " });
        let condition = Condition::new(status, reason, message);
        let each = addresses.iter().zip(reasons);
        let served = each.filter_map(|(ip, reason)| (status_of(reason) != False).then_some(*ip));
        let change = ConditionChange::to(condition, view.announced.as_ref());
        (change, served.collect())
    }

    /// The addresses that another host uses or is probing, and that the Service may give up.
    pub(in crate::reconcile) fn movable_conflicts(
        &self,
        view: &ServiceView,
    ) -> BTreeMap<IpAddr, ForeignHost> {
        self.conflicts(view, |ip| !must_keep(view, ip))
    }

    /// The selected addresses that another host uses or is probing.
    fn conflicts(
        &self,
        view: &ServiceView,
        is_selected: impl Fn(IpAddr) -> bool,
    ) -> BTreeMap<IpAddr, ForeignHost> {
        let addresses = view.status.iter();
        let addresses = addresses.filter(|ip| is_selected(**ip));
        let conflicts = addresses.filter_map(|ip| {
            let (host, _) = self.foreign_host(view, *ip)?;
            Some((*ip, host))
        });
        conflicts.collect()
    }
}

/// Whether a Service keeps an address in a conflict, because it requests the address or clients know it.
fn must_keep(view: &ServiceView, ip: IpAddr) -> bool {
    requests(view, ip) || view.is_established(ip)
}

/// The condition of a Service that has addresses while no configuration is active, as in a
/// migration. Speakers that have announced the addresses go on with their last configuration.
fn without_configuration(
    view: &ServiceView,
    installation: &Installation,
    why: &str,
) -> ConditionChange {
    let is_established = view.status.iter().any(|ip| view.is_established(*ip));
    let was_announced = is_established && view.announcement_of(&view.status).is_some();
    if view.deleting || !is_ours(view, installation) || view.status.is_empty() || was_announced {
        return ConditionChange::Keep;
    }
    let message = format!("FerroLB does not announce {}: {why}", list(&view.status));
    ConditionChange::to(
        Condition::new(False, Reason::NoConfiguration, message),
        view.announced.as_ref(),
    )
}

fn remove_announced(view: &ServiceView) -> ConditionChange {
    match view.announced {
        Some(_) => ConditionChange::Remove,
        None => ConditionChange::Keep,
    }
}

/// The address with the highest severity gives the condition its reason.
fn severity(reason: Reason) -> u8 {
    match reason {
        Reason::Announced => 0,
        Reason::AnsweredByNode => 1,
        Reason::NodeNotReady => 2,
        Reason::AddressConflict => 4,
        _ => 3,
    }
}
