//! Tests of speakers whose views of the API server differ.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrolb_eligibility::ServiceView;
use ferrolb_speaker::layer2::policy::Policy;

use crate::harness::fault::Fault;
use crate::harness::member::node_name;
use crate::harness::replay::{ensure, on_seeds, within};
use crate::harness::scene::set_ineligible;
use crate::harness::world::World;
use crate::scenarios::endpoints::{place, service, sharing, show, show_to};
use crate::scenarios::one_owner::GOSSIP;

const SECOND: Duration = Duration::from_secs(1);

/// Three nodes, and a Service with policy `Local` whose only pod is on the owner. Returns the owner first.
fn with_one_pod(seed: u64) -> (World, Policy, IpAddr, [usize; 3]) {
    let mut world = World::settled(3, 1, seed);
    let ip = world.ips[0];
    let owner = world.owners(ip)[0];
    let mut policy = sharing(ip, ["web"]);
    policy.eligibility.apply_service(ServiceView {
        local: true,
        ..service("web", ip)
    });
    place(&mut policy, "web", Some(owner));
    show(&mut world, &mut policy);
    world.run(SECOND);
    (world, policy, ip, [0, 1, 2].map(|step| (owner + step) % 3))
}

/// The former node's watches hang. Its lists hang too, or they show the pod's new node.
#[test]
fn an_ip_follows_its_pod_once_although_the_former_owner_has_a_stale_view() {
    for (late, lists_hang) in [(SECOND * 20, true), (SECOND * 2, false), (SECOND / 5, true)] {
        on_seeds(2, |seed| {
            let (mut world, mut policy, ip, [former, next, third]) = with_one_pod(seed);
            let from = world.now;
            world.hosts[former].api_hangs = lists_hang;
            place(&mut policy, "web", Some(next));
            show_to(&mut world, &mut policy, [next, third]);
            world.run(late);
            world.hosts[former].api_hangs = false;
            show_to(&mut world, &mut policy, [former]);
            world.run(SECOND);
            ensure(&world, world.owners(ip) == [next], "wrong owner")?;
            let moves = world.taken_since(from).count();
            ensure(&world, moves == 1, &format!("{moves} moves"))?;
            within(&world, GOSSIP, Duration::ZERO)
        });
    }
}

/// The watch has brought the change, so the move must not wait for a list, which needs etcd's leader.
#[test]
fn an_ip_follows_its_pod_at_once_and_fails_over_while_all_lists_hang() {
    on_seeds(2, |seed| {
        let (mut world, mut policy, ip, [former, next, _]) = with_one_pod(seed);
        for host in &mut world.hosts {
            host.api_hangs = true;
        }
        place(&mut policy, "web", Some(next));
        show_to(&mut world, &mut policy, [next]);
        world.run(SECOND / 10);
        ensure(&world, world.owners(ip) == [next], "the move waited")?;
        world.apply(Fault::Off(next));
        world.run(SECOND * 2);
        ensure(&world, world.owners(ip) == [former], "no failover")
    });
}

/// One member claims the IP against what the API server shows, as an invented member would.
#[test]
fn an_ineligible_member_loses_the_ip_as_soon_as_a_list_confirms_that() {
    on_seeds(2, |seed| {
        let (mut world, mut policy, ip, [owner, wrong, third]) = with_one_pod(seed);
        let from = world.now;
        world.hosts[wrong].api_hangs = true;
        place(&mut policy, "web", Some(wrong));
        show_to(&mut world, &mut policy, [wrong]);
        place(&mut policy, "web", Some(owner));
        show_to(&mut world, &mut policy, [owner, third]);
        world.run(SECOND / 2);
        ensure(&world, world.owners(ip) == [owner], "wrong owner")?;
        world.run(SECOND * 3);
        let moves = world.taken_since(from).count();
        ensure(&world, moves == 2, &format!("{moves} moves"))
    });
}

#[test]
fn a_preferred_node_with_a_stale_view_preempts_no_owner() {
    on_seeds(1, |seed| {
        let mut world = World::settled(3, 1, seed);
        let ip = world.ips[0];
        let stale = world.owners(ip)[0];
        let publish = |world: &mut World, stations: &[usize]| {
            for &station in stations {
                let desired = world.shared_desired();
                let process = world.hosts[station].awake().expect("a speaker");
                process.speaker.set_desired(desired);
            }
        };
        let desired = Arc::make_mut(world.desired.get_mut(&ip).expect("a desired IP"));
        let node = desired.nodes.get_mut(&node_name(stale));
        node.expect("a selected node").score = 10;
        publish(&mut world, &[0, 1, 2]);
        world.run(SECOND);

        let from = world.now;
        world.hosts[stale].api_hangs = true;
        set_ineligible(
            world.desired.get_mut(&ip).expect("a desired IP"),
            stale,
            true,
        );
        publish(&mut world, &[(stale + 1) % 3, (stale + 2) % 3]);
        world.run(SECOND * 35);
        let moves = world.taken_since(from).count();
        ensure(&world, moves == 1, &format!("{moves} moves"))
    });
}
