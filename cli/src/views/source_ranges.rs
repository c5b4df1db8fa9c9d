//! The finding of `status` and `explain` about source ranges that protect nothing.

use ferrolb_api::source_ranges::{BYPASS, CURE, restricted_families};
use ferrolb_core::names::ALLOCATED;
use ferrolb_core::range::{Family, address};

use crate::book;
use crate::model::service::Service;
use crate::report::finding::Finding;
use crate::report::finding::Level::Warning;

/// A Service without FerroLB's condition belongs to another load balancer.
pub(super) fn bypassed(service: &Service) -> Option<Finding> {
    service.condition(ALLOCATED)?;
    let restricted = restricted_families(&service.spec.load_balancer_source_ranges);
    let external = service.spec.external_ips.iter();
    let ip = external
        .filter_map(|text| address(text).ok())
        .find(|ip| restricted.contains(&Family::of(*ip)) && service.ips().any(|own| own == *ip))?;
    let message = format!("Address {ip} {BYPASS}.");
    let finding = Warning.finding("SourceRangesBypassed", &service.key(), message);
    Some(finding.next(format!("{CURE}.")).see(book::GATEWAYS))
}
