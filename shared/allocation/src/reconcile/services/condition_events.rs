//! Turns the conditions of a Service into Events, because `kubectl describe service` prints no
//! conditions. Pure.

use std::time::Duration;

use ferrolb_api::reason::Reason::{AddressConflict, Announced};

use crate::reconcile::action::Notice;
use crate::service::ConditionStatus::True;
use crate::service::{ObservedCondition, ServiceView};

/// How often a lasting warning is repeated. The API server deletes an Event after an hour.
pub(in crate::reconcile) const REMINDER: Duration = Duration::from_secs(1800);

/// Facts from the last decision that choose a Service's Events, and that its conditions do not show.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::reconcile) struct EventFlags {
    /// `Allocated` is true, but its message asks the user to change something.
    pub(in crate::reconcile) has_caveat: bool,
    /// A BGP advertisement selects an address.
    pub(in crate::reconcile) is_routed: bool,
}

/// The Events for conditions that have changed. Refusals, conflicts, new addresses and the speakers'
/// announcements have Events of their own.
pub(in crate::reconcile) fn changed(
    before: &ServiceView,
    now: &ServiceView,
    event_flags: EventFlags,
) -> Vec<Notice> {
    let mut notices = Vec::new();
    if let Some(shown) = &now.allocated
        && shown.status == True
        && now.allocated != before.allocated
    {
        // The condition has changed while the addresses stay, so no Event about new addresses follows.
        let is_corrected = before.allocated.is_some() && before.status == now.status;
        let correction = is_corrected.then(|| Notice::Assigned(shown.message.clone()));
        notices.extend(allocation_warning(shown, event_flags).or(correction));
    }
    if let Some(shown) = &now.announced
        && now.announced != before.announced
        && (event_flags.is_routed || !matches!(shown.reason, Some(Announced | AddressConflict)))
    {
        let announced = || Notice::Announced(shown.message.clone());
        notices.push(announcement_warning(shown).unwrap_or_else(announced));
    }
    notices
}

/// The Events for all conditions that report a problem.
pub(in crate::reconcile) fn warnings(
    view: &ServiceView,
    event_flags: EventFlags,
) -> impl Iterator<Item = Notice> {
    let allocated = view.allocated.iter();
    let allocated = allocated.filter_map(move |shown| allocation_warning(shown, event_flags));
    allocated.chain(view.announced.iter().filter_map(announcement_warning))
}

fn allocation_warning(condition: &ObservedCondition, event_flags: EventFlags) -> Option<Notice> {
    let text = || condition.message.clone();
    match condition.status {
        True => event_flags.has_caveat.then(|| Notice::Caveat(text())),
        _ => Some(Notice::StillRefused(text())),
    }
}

fn announcement_warning(condition: &ObservedCondition) -> Option<Notice> {
    let reason = condition.reason?.as_str();
    let message = &condition.message;
    (condition.status != True).then(|| Notice::NotAnnounced(format!("{reason}: {message}")))
}
