//! Tests of Services that get another IP, and about links without an address.

use super::*;
use crate::host::interfaces::Patterns;
use crate::layer2::policy::Interfaces;

/// The IPs that are announced, each with the link.
fn announced(outputs: &[Output]) -> BTreeSet<(u32, IpAddr)> {
    let frames = outputs.iter().filter_map(|output| match output {
        Output::Send(link, frame) if frame.purpose() == Purpose::Announcement => {
            Some((*link, frame.target()))
        }
        _ => None,
    });
    frames.collect()
}

#[test]
fn service_that_gets_another_ip_is_announced_under_it_at_once() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    let other: IpAddr = Ipv4Addr::new(192, 0, 2, 101).into();
    agent.desired_changed(vec![(IP, None), (other, Some(desired()))]);
    agent.poll(now + STALL_LIMIT / 2);
    assert_eq!(announced(&agent.take_outputs()), [(2, other)].into());
    let answering: Vec<_> = agent.state().answering.keys().copied().collect();
    assert_eq!(answering, [other]);
}

#[test]
fn vlan_without_an_address_carries_the_ips_that_it_is_selected_for() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    let vlan = LanLink {
        index: 5,
        name: "bond0.8".to_owned(),
        subnets: Vec::new(),
        ..link(1)
    };
    agent.links_changed(vec![link(1), vlan], now);
    let far: IpAddr = Ipv4Addr::new(203, 0, 113, 7).into();
    let on_vlan = NodeEligibility {
        interfaces: Interfaces::named(Patterns::new(["bond0.8".to_owned()])),
        ..NodeEligibility::default()
    };
    let selected = DesiredIp {
        nodes: [("a".to_owned(), on_vlan)].into(),
        no_common_node: false,
        without_endpoint: [].into(),
        spread: None,
    };
    agent.desired_changed(vec![(far, Some(Arc::new(selected)))]);
    agent.poll(now + STALL_LIMIT / 2);
    assert_eq!(announced(&agent.take_outputs()), [(5, far)].into());
    assert_eq!(*agent.state().answering[&IP], [2]);
}
