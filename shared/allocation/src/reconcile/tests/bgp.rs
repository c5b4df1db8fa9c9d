//! From the reports of `ferrolb-bgp` to the condition `Announced`.

use ferrolb_api::bgp_status::BgpWarning;
use ferrolb_core::bgp::{Export, Group, Obstacle, Outcome, Side};
use ferrolb_core::change::Change;
use ferrolb_core::ineligible::Ineligible;

use super::server::{World, report};
use crate::reconcile::{BgpReport, Notice};

fn world(more: &str) -> World {
    let mut world = World::new(&format!(
        "[{{name: a, addresses: [10.0.0.1/32]}}]\nbgpAdvertisements: [{{name: b}}]\n{more}"
    ));
    world.install_speakers();
    world.create("web");
    world.rest();
    world
}

fn reported(node: &str, outcome: Result<u8, Obstacle>) -> BgpReport {
    let exports = outcome
        .iter()
        .map(|&length| Export {
            peer: "tor".to_owned(),
            length,
        })
        .collect();
    let group = Group {
        outcome: Outcome {
            exports,
            obstacle: outcome.err(),
        },
        addresses: [[10, 0, 0, 1].into()].into(),
    };
    BgpReport {
        node: node.to_owned(),
        groups: vec![group],
        ..BgpReport::default()
    }
}

fn down(side: Side) -> Obstacle {
    Obstacle::SessionDown {
        peer: "tor".to_owned(),
        error: "Bad\npeer AS".to_owned(),
        side,
    }
}

/// The condition ten seconds after these reports.
fn condition(world: &mut World, reports: Vec<BgpReport>) -> String {
    world.controller.bgp_changed(Change::Reset(reports));
    world.pass(10);
    world.rest();
    let (status, reason, message) = world.announced("web").unwrap();
    format!("{status} {reason} {message}")
}

#[test]
fn condition_and_event_name_nodes_peers_and_obstacles() {
    let mut world = world("");
    let reports = vec![
        reported("n1", Ok(24)),
        reported("n2", Err(Ineligible::NoEndpoint.into())),
    ];
    let text = "10.0.0.1 by BGP from n1 to tor as 10.0.0.0/24; no endpoint on n2";
    assert_eq!(
        condition(&mut world, reports),
        format!("True Announced {text}")
    );
    assert!(
        world
            .notices()
            .contains(&Notice::Announced(text.to_owned()))
    );
}

#[test]
fn the_obstacle_closest_to_an_export_is_the_reason() {
    let text = condition(
        &mut world(""),
        vec![
            reported("n1", Err(Obstacle::NotSelected)),
            reported("n2", Err(down(Side::Router))),
        ],
    );
    assert!(
        text.starts_with("False BGPSessionDown") && text.contains("tor down (Bad peer AS) on n2"),
        "{text}"
    );
}

#[test]
fn a_deleted_report_counts_while_its_pod_is_replaced() {
    let mut world = world("");
    let before = condition(&mut world, vec![reported("n1", Ok(32))]);
    assert_eq!(condition(&mut world, Vec::new()), before);
    world.pass(20);
    assert!(condition(&mut world, Vec::new()).starts_with("False NoBGPSpeaker"));
}

#[test]
fn failed_and_unready_nodes_do_not_count() {
    let mut world = world("");
    let reports = vec![
        reported("n1", Ok(32)),
        BgpReport {
            is_failed: true,
            ..reported("n2", Ok(32))
        },
    ];
    assert!(condition(&mut world, reports.clone()).ends_with("from n1 to tor; no reply from n2"));
    world.set_ready("n1", false);
    assert!(condition(&mut world, reports).starts_with("False NoEligibleNode"));
}

#[test]
fn either_protocol_announces_an_address() {
    let mut world = world("l2Advertisements: [{name: l}]");
    world.announce(report("n1", "web", &[("10.0.0.1", 1)]));
    assert!(
        condition(&mut world, Vec::new())
            .starts_with("True Announced 10.0.0.1 by n1 (eth0); not by BGP")
    );
    let reports = vec![reported("n2", Ok(32))];
    assert!(
        condition(&mut world, reports.clone()).ends_with("by n1 (eth0) and by BGP from n2 to tor")
    );
    world.remove_report("n1-web");
    assert!(
        condition(&mut world, reports)
            .starts_with("True Announced 10.0.0.1 by BGP from n2 to tor; not on layer 2")
    );
}

#[test]
fn a_cause_on_the_node_is_not_blamed_on_the_router() {
    let text = condition(&mut world(""), vec![reported("n1", Err(down(Side::Node)))]);
    assert!(text.ends_with("Correct the BGPPeer"), "{text}");
}

#[test]
fn a_lost_route_shows_after_a_second() {
    let mut world = world("");
    condition(&mut world, vec![reported("n1", Ok(32))]);
    world
        .controller
        .bgp_changed(Change::Apply(reported("n1", Err(down(Side::Router)))));
    for reason in ["Announced", "BGPSessionDown"] {
        world.rest();
        assert_eq!(world.announced("web").unwrap().1, reason);
        world.pass(1);
    }
}

#[test]
fn a_routed_address_of_another_host_is_replaced() {
    let mac = "02:00:00:00:00:99".parse().unwrap();
    for (layer_2, expected) in [
        ("", "10.0.0.2"),
        ("l2Advertisements: [{name: l}]", "10.0.0.1"),
    ] {
        let mut world = world(layer_2);
        world.configure(&format!(
            "[{{name: a, addresses: [10.0.0.1-10.0.0.2]}}]\nbgpAdvertisements: [{{name: b}}]\n{layer_2}"
        ));
        condition(
            &mut world,
            vec![reported("n1", Err(Obstacle::Conflict { mac }))],
        );
        assert_eq!(
            world.status("web"),
            [expected],
            "with layer 2, the host may be a speaker"
        );
    }
}

#[test]
fn a_route_does_not_hide_a_conflict_on_layer_2() {
    let mut world = world("l2Advertisements: [{name: l}]");
    condition(&mut world, vec![reported("n2", Ok(32))]);
    let mut conflict = report("n1", "web", &[]);
    conflict.conflicts = [([10, 0, 0, 1].into(), "02:00:00:00:00:99".parse().unwrap())].into();
    world.announce(conflict);
    let text = condition(&mut world, vec![reported("n2", Ok(32))]);
    assert!(text.starts_with("False AddressConflict"), "{text}");
}

#[test]
fn all_nodes_cause_one_warning_about_a_pool() {
    let mut world = world("");
    let warning = BgpWarning::PoolInSubnet {
        pool: "a".to_owned(),
        subnet: "10.0.0.0/24".parse().unwrap(),
    };
    let reports = ["n1", "n2"].map(|node| BgpReport {
        warnings: [warning.clone()].into(),
        ..reported(node, Ok(32))
    });
    condition(&mut world, reports.to_vec());
    condition(&mut world, reports.to_vec());
    let notices = world.pool_notices.iter();
    assert_eq!(
        notices
            .filter(|notice| notice.reason == "RoutedPoolInSubnet")
            .count(),
        1
    );
}
