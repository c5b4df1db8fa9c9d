//! Which requests count, and when a request moves a Service to another pool.

use super::*;
use crate::decide::{grantable, unmet_request};
use crate::service::{Hint, HintValue, hash};

const TWO_POOLS: &str = "[{name: four, addresses: [10.0.0.1/32]}, {name: both, addresses: [10.0.1.1/32, 'fd77::1/128']}]";

#[test]
fn only_a_served_service_with_a_fitting_request_takes_part_in_a_swap() {
    let installation = Installation::default();
    let namespaces = Namespaces::new();
    let leaving = Leaving::new();
    let context = Context::new(&installation, &namespaces, &leaving);
    let usual = asking("a", &["10.0.0.1"]);
    let mut deleted = usual.clone();
    deleted.deleting = true;
    let mut foreign = usual.clone();
    foreign.class = Some("example.com/other".into());
    for (case, view, is_unmet, is_grantable) in [
        ("usual", usual, true, true),
        ("deleted", deleted, false, false),
        ("another class", foreign, false, false),
        ("another family", asking("a", &["fd77::1"]), true, false),
    ] {
        let unmet = unmet_request(&view, &installation);
        assert_eq!(!unmet.is_empty(), is_unmet, "{case}");
        let granted = grantable(&view, &allocator(LAN), &context);
        assert_eq!(granted.is_some(), is_grantable, "{case}");
    }
}

#[test]
fn a_service_that_now_requires_two_families_moves_to_a_pool_with_both() {
    let view = having(dual("a", FamilyPolicy::RequireDual), &["10.0.0.1"]);
    let decision = decided(&view, &mut allocator(TWO_POOLS));
    assert_eq!(decision.write, Some(ips(&["fd77::1", "10.0.1.1"])));
}

#[test]
fn a_service_that_prefers_two_families_moves_to_a_requested_pool_with_one() {
    let mut view = having(
        dual("a", FamilyPolicy::PreferDual),
        &["fd77::1", "10.0.1.1"],
    );
    view.pool = Some("four".into());
    let decision = decided(&view, &mut allocator(TWO_POOLS));
    assert_eq!(decision.write, Some(ips(&["10.0.0.1"])));
}

#[test]
fn a_requested_pool_comes_before_the_pool_of_a_hint() {
    let mut view = service("a");
    view.pool = Some("both".into());
    view.hint = Some(Box::new(Hint {
        source: "purelb.io/service-group",
        value: HintValue::Pool(hash("four")),
    }));
    let decision = decided(&view, &mut allocator(TWO_POOLS));
    assert_eq!(decision.write, Some(ips(&["10.0.1.1"])));
}
