//! From what the speakers report about a Service to its condition `Announced`, and
//! to its addresses that another host uses. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::class::Classes;
use ferrolb_core::ineligible::UnannouncedReason;

use super::Announcements;
use super::announcement_state::AnnouncementState;
use crate::allocator::Allocator;
use crate::decide::{ConditionChange, Decision, is_ours, list, requests};
use crate::service::ConditionStatus::{False, True, Unknown};
use crate::service::{Condition, ServiceView};

/// For how long no speaker may report addresses that were announced. While the speaker of a node
/// is replaced, the node keeps its addresses, for five minutes at most; then another one takes
/// them over and reports them.
const REPLACEMENT: Duration = Duration::from_secs(310);

impl Announcements {
    /// The change of the condition `Announced`, given what was decided about the
    /// addresses, by a controller that serves this class.
    pub(super) fn condition_change(
        &mut self,
        view: &ServiceView,
        class: &Classes,
        decision: &Decision,
        allocator: &Allocator,
        now: Duration,
    ) -> ConditionChange {
        let observed = view.announced.as_ref();
        let addresses = decision.write.as_ref().unwrap_or(&view.status);
        if view.deleting || (view.load_balancer && !is_ours(view, class)) {
            self.grace.end(&view.key);
            return ConditionChange::Keep;
        }
        if !view.load_balancer || addresses.is_empty() || decision.is_foreign {
            self.grace.end(&view.key);
            return observed.map_or(ConditionChange::Keep, |_| ConditionChange::Remove);
        }
        match self.condition(view, addresses, allocator, now) {
            Some(condition) if observed.is_some_and(|o| o.matches(&condition)) => {
                ConditionChange::Keep
            }
            Some(condition) => ConditionChange::Set(condition),
            // One that is kept must be about the addresses that the Service has.
            None if observed.is_some_and(|o| !o.addresses().eq(addresses.iter().copied())) => {
                ConditionChange::Remove
            }
            None => ConditionChange::Keep,
        }
    }

    /// The condition for these addresses; `None` while it is too early to report one.
    fn condition(
        &mut self,
        view: &ServiceView,
        addresses: &[IpAddr],
        allocator: &Allocator,
        now: Duration,
    ) -> Option<Condition> {
        if !self.listed {
            self.grace.end(&view.key);
            return None;
        }
        let (state, message) = self.state_of(view, addresses, allocator);
        let is_over = match state {
            AnnouncementState::Unannounced(reason)
                if reason == UnannouncedReason::NotAnnounced.as_str()
                    && is_shown_announced(view, addresses) =>
            {
                self.grace
                    .has_lasted(REPLACEMENT, &view.key, addresses, now)
            }
            AnnouncementState::Unannounced(..) => self.grace.is_over(&view.key, addresses, now),
            _ => {
                self.grace.end(&view.key);
                true
            }
        };
        let (status, reason) = match state {
            AnnouncementState::Announced => (True, "Announced"),
            AnnouncementState::OnNode => (True, "AnsweredByNode"),
            AnnouncementState::NodeNotReady => (Unknown, "NodeNotReady"),
            AnnouncementState::Conflict => (False, "AddressConflict"),
            AnnouncementState::Unannounced(reason) => (False, reason),
        };
        is_over.then_some(Condition::new(status, reason, message))
    }

    /// The addresses of a Service that another host uses or tests, with that host: those that
    /// stay all the same, because the user requests them or clients know them, or the others.
    pub(super) fn conflicts(
        &self,
        view: &ServiceView,
        staying: bool,
    ) -> BTreeMap<IpAddr, ForeignHost> {
        let stays = |ip: IpAddr| requests(view, ip) || view.is_established(ip);
        let addresses = view.status.iter();
        let addresses = addresses.filter(|ip| stays(**ip) == staying);
        let conflicts = addresses.filter_map(|ip| {
            let (host, _) = self.foreign_host(&view.key, *ip)?;
            Some((*ip, host))
        });
        conflicts.collect()
    }
}

/// The condition of a Service that has addresses while no configuration is active, as in a
/// migration. Speakers that have announced the addresses go on with their last configuration.
pub(super) fn unconfigured(view: &ServiceView, class: &Classes, why: &str) -> ConditionChange {
    let is_silent =
        !view.status.is_empty() && !view.status.iter().any(|ip| view.was_announced(*ip));
    if view.deleting || !is_ours(view, class) || !is_silent {
        return ConditionChange::Keep;
    }
    let message = format!("FerroLB does not announce {}: {why}", list(&view.status));
    ConditionChange::to(
        Condition::new(False, "NoConfiguration", message),
        view.announced.as_ref(),
    )
}

/// Whether the condition says that these addresses are announced.
fn is_shown_announced(view: &ServiceView, addresses: &[IpAddr]) -> bool {
    let shown = view.announced.as_ref();
    let shown = shown.filter(|shown| shown.status == True);
    shown.is_some_and(|shown| shown.addresses().eq(addresses.iter().copied()))
}
