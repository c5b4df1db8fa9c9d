//! Turns the conditions of a Service into Events, because `kubectl describe service` prints no
//! conditions. Pure.

use std::time::Duration;

use super::action::Notice;
use crate::service::ConditionStatus::True;
use crate::service::{ObservedCondition, ServiceView};

/// How often a lasting warning is repeated. The API server deletes an Event after an hour.
pub(super) const REMINDER: Duration = Duration::from_secs(1800);

/// The Events for conditions that have changed. Refusals, conflicts, new addresses and the speakers'
/// announcements have Events of their own.
pub(super) fn changed(before: &ServiceView, now: &ServiceView) -> Vec<Notice> {
    let allocated = now
        .allocated
        .as_ref()
        .filter(|it| it.status == True && now.allocated != before.allocated);
    let allocated = allocated.and_then(|it| {
        let is_corrected = before.allocated.is_some() && before.status == now.status;
        allocation_warning(it)
            .or_else(|| is_corrected.then(|| Notice::Assigned(it.message.clone())))
    });
    let announced = now
        .announced
        .as_ref()
        .filter(|_| now.announced != before.announced);
    let announced = announced.filter(|it| {
        !["Announced", "AddressConflict"].contains(&&*it.reason) || it.message.contains(" by BGP")
    });
    let announced = announced.map(|it| {
        announcement_warning(it).unwrap_or_else(|| Notice::Announced(it.message.clone()))
    });
    allocated.into_iter().chain(announced).collect()
}

/// The Events for all conditions that report a problem.
pub(super) fn warnings(view: &ServiceView) -> impl Iterator<Item = Notice> {
    let allocated = view.allocated.iter().filter_map(allocation_warning);
    allocated.chain(view.announced.iter().filter_map(announcement_warning))
}

/// Each caveat of an assignment follows a semicolon.
fn allocation_warning(condition: &ObservedCondition) -> Option<Notice> {
    let text = || condition.message.clone();
    match condition.status {
        True => condition
            .message
            .contains("; ")
            .then(|| Notice::Caveat(text())),
        _ => Some(Notice::StillRefused(text())),
    }
}

fn announcement_warning(condition: &ObservedCondition) -> Option<Notice> {
    let ObservedCondition {
        status,
        reason,
        message,
        ..
    } = condition;
    (*status != True).then(|| Notice::NotAnnounced(format!("{reason}: {message}")))
}
