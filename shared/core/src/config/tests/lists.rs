//! Tests of several addresses that are written as one item.

use super::{Config, faults};

fn pool(addresses: &str) -> String {
    format!("pools: [{{name: a, addresses: {addresses}}}]")
}

#[test]
fn several_ranges_in_one_item_are_read_as_a_list() {
    let clean = Config::from_yaml(&pool("[10.0.0.1/32, 10.0.0.5-10.0.0.6]")).unwrap();
    for addresses in [
        "['10.0.0.1/32,10.0.0.5-10.0.0.6']",
        "['10.0.0.1/32; 10.0.0.5 - 10.0.0.6;']",
        "['10.0.0.1/32 10.0.0.5-6']",
        "\"10.0.0.1/32\\n10.0.0.5-10.0.0.6\\n\"",
    ] {
        assert_eq!(Config::from_yaml(&pool(addresses)).unwrap(), clean);
    }
}

#[test]
fn two_bare_addresses_in_one_item_are_not_taken_for_a_range() {
    let faults = faults(&pool("['10.0.0.29,10.0.0.34']"));
    assert!(faults[1].ends_with("write \"10.0.0.34/32\""), "{faults:?}");
}
