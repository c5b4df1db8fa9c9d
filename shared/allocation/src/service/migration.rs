//! Reads the status of formats 1 and 2, which have an address's tenure only in the words of their
//! messages. No other code reads a message. Pure.

use std::net::IpAddr;

use ferrolb_api::reason::Reason;
use ferrolb_api::tenure::Tenure;

use super::{ConditionStatus, ObservedCondition, ServiceView};

/// Whether a controller of format 1 or 2 wrote the status last. After a rollback, such a controller
/// changes addresses and conditions, but not the tenure's record.
pub(super) fn applies(view: &ServiceView) -> bool {
    let announced = view.announced.as_ref();
    let is_announced = announced.is_some_and(|shown| shown.status == ConditionStatus::True);
    let is_outdated = |ip: &IpAddr| match view.recorded(*ip) {
        Some(tenure) => is_announced && tenure == Tenure::Tentative,
        None => view.status_writer.is_none(),
    };
    view.tenures.is_empty() || view.status.iter().any(is_outdated)
}

pub(super) fn tenure(view: &ServiceView, ip: IpAddr) -> Tenure {
    let allocated = view.allocated.as_ref();
    let allocated = allocated.filter(|shown| shown.reason != Some(Reason::OtherProvider));
    let allocated = message(allocated);
    let announced = message(view.announced.as_ref());
    let mut words = allocated.split([' ', ',', ';']);
    let is_named = words.any(|word| word.trim_end_matches('.').parse() == Ok(ip));
    let is_kept = allocated.starts_with("Assigned ") || allocated.contains("; keeping ");
    let is_adopted = view.status_writer.is_some() && is_kept && is_named;
    let says = |verb| format!(" {announced}").contains(&format!(" {ip} {verb} "));
    if is_adopted || allocated.contains(&format!("; but {ip} is ")) {
        Tenure::Inherited
    } else if says("by") || says("is no longer") {
        Tenure::Established
    } else {
        Tenure::Tentative
    }
}

/// The addresses that the condition `Announced` is about. A node's name can look like an address,
/// but no verb follows the name.
pub(super) fn announced_addresses(view: &ServiceView) -> Vec<IpAddr> {
    let words = message(view.announced.as_ref()).split_whitespace();
    let pairs = words.clone().zip(words.skip(1));
    let subjects = pairs.filter(|(_, verb)| matches!(*verb, "by" | "is"));
    subjects.filter_map(|(word, _)| word.parse().ok()).collect()
}

fn message(condition: Option<&ObservedCondition>) -> &str {
    condition.map_or("", |condition| &condition.message)
}
