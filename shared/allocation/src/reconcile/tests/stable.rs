//! A Service's address stays when the Service is replaced, or when a tool copies the address to a node.

use super::server::World;
use crate::reconcile::ClusterChange;
use crate::service::Request;
use crate::tests::ips;

const LAN: &str = "[{name: lan, addresses: [10.0.0.1-10.0.0.9]}]";

#[test]
fn a_tool_that_copies_each_address_to_a_node_causes_no_loop() {
    for (request, expected) in [(Request::Any, 2), (Request::These(ips(&["10.0.0.5"])), 0)] {
        let mut world = World::new(LAN);
        world.install_speakers();
        world.create_as("web", |view| view.request = request);
        world.rest();
        let mut moves = 0;
        for round in 0..20 {
            let before = world.status("web");
            let copies = before.iter().map(|ip| format!("{ip}/32").parse().unwrap());
            if round == 10 {
                world.restart();
            }
            world
                .controller
                .cluster_changed(ClusterChange::Networks(vec![(
                    "n1".to_owned(),
                    copies.collect(),
                )]));
            world.pass(2);
            world.rest();
            moves += usize::from(world.status("web") != before);
        }
        assert_eq!(moves, expected);
        assert!(
            world
                .notices()
                .iter()
                .any(|notice| notice.to_string().contains("kube-vip"))
        );
    }
}

#[test]
fn a_released_address_is_assigned_last_for_ten_minutes() {
    for (seconds, expected) in [(599, "10.0.0.2"), (600, "10.0.0.1")] {
        let mut world = World::new(LAN);
        world.create("old");
        world.rest();
        world.delete("old");
        world.rest();
        world.pass(seconds);
        world.create("new");
        world.rest();
        assert_eq!(world.status("new"), [expected]);
    }
}
