//! The bounds on the records of pod addresses, on their rules, and on the work for both.

use super::pods::*;
use super::terminating::{AT_ONCE, exposed, terminating};
use super::*;
use crate::forwarding::detours::addresses::Addresses;
use crate::forwarding::detours::record::CATCH_UP_TIME;
use crate::layer2::liveness::life::MEMORY;

const POD: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 2, 1));

fn with_ports(mut slice: Value, count: u16) -> Value {
    slice["ports"] = ports(count);
    slice
}

fn ports(count: u16) -> Value {
    let port = |port| json!({"name": format!("p{port}"), "port": port});
    (1..=count).map(port).collect()
}

#[test]
fn empty_records_are_dropped_once_a_second() {
    let (mut addresses, start) = (Addresses::default(), Instant::now());
    addresses.expire(start);
    addresses.on_node(POD, NodeId::new(Some("b")), start);
    for (milliseconds, count) in [(999, 1), (1_000, 0)] {
        addresses.expire(start + Duration::from_millis(milliseconds));
        assert_eq!(addresses.iter().count(), count);
    }
}

#[test]
fn the_forwarder_learns_when_a_substituted_address_is_forgotten() {
    let mut node = site(app(), &[]).with_dead_b();
    assert!(node.keeps_substituted_connections());
    node.members.remove(0);
    node.list(&slices(&[managed("app-1", "ac")]));
    node.after(REFRESH, "");
    node.after(MEMORY, "");
    assert_eq!(node.detours.take(false).resets, Some(ResetPlan::default()));
}

#[test]
fn a_departed_pod_is_remembered_with_up_to_32_ports() {
    for (count, remembered) in [(32, 32), (33, 0)] {
        let mut node = site(app(), &[with_ports(managed("app-1", "bc"), count)]);
        node.list(&slices(&[with_ports(managed("app-1", "c"), count)]));
        let record = node.detours.outage.addresses.get(POD).unwrap();
        assert_eq!(record.former.count(), remembered);
    }
}

#[test]
fn terminating_pods_get_2000_rules() {
    let slice = |terminating: u8| {
        let pod = |host: u8| {
            let conditions =
                json!({"ready": host >= terminating, "terminating": host < terminating});
            json!({"addresses": [format!("10.0.2.{host}")], "nodeName": "b", "conditions": conditions})
        };
        let mut slice = with_ports(managed("app-1", ""), 21);
        slice["endpoints"] = (0..90).map(pod).collect();
        slice
    };
    let mut app = exposed();
    app["spec"]["ports"] = ports(21);
    app["spec"]["loadBalancerSourceRanges"] =
        (0..10).map(|net| format!("10.{net}.0.0/24")).collect();
    let mut node = site(app, &[slice(0)]);
    node.rules(&[slice(7)], AT_ONCE);
    let plans = node.detours.take(true);
    let external = plans.external.unwrap().rules.services;
    assert_eq!(external.len(), 2_000 / (90 + 10));
    assert_eq!(external[0].source_ranges.as_ref().unwrap().len(), 10);
}

#[test]
fn a_plan_is_due_only_for_a_terminating_pod_and_when_its_time_is_up() {
    let is_due = |node: &mut Node, time| {
        let (index, detours) = (&node.endpoint_index, &mut node.detours);
        (detours.terminating).begin_plan(index, &detours.outage.addresses, node.now + time)
    };
    let mut node = site(app(), &[]);
    assert!(!is_due(&mut node, AT_ONCE));
    node.rules(&[terminating("app-1", "aBc")], AT_ONCE);
    assert!(!is_due(&mut node, CATCH_UP_TIME - REFRESH));
    assert!(is_due(&mut node, CATCH_UP_TIME));
}
