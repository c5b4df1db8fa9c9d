//! From the reports of `ferrolb-bgp` to the condition `Announced`.

use ferrolb_core::bgp::{Export, Group, Obstacle, Outcome};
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
        is_failed: false,
        groups: vec![group],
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
    let down = Obstacle::SessionDown {
        peer: "tor".to_owned(),
        error: "Bad\npeer AS".to_owned(),
    };
    let text = condition(
        &mut world(""),
        vec![
            reported("n1", Err(Obstacle::NotSelected)),
            reported("n2", Err(down)),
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
