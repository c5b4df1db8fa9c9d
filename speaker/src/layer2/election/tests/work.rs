//! Tests how many IPs a change concerns.

use super::*;

/// How often an IP is looked at after `b` has failed, which owned eleven, while `c` owns so many.
fn looks(others: u32) -> u64 {
    let mut world = World::new();
    world.b_claims(Some(7));
    world.member("c", |c| c.alive = true);
    for number in 0..10 + others {
        let ip = Ipv4Addr::from_bits(0x0a00_0000 + number).into();
        world.desire(ip, nodes(["a", "b", "c"]));
        let owner = if number < 10 { "b" } else { "c" };
        world.members.claim(ip, &owner.to_owned(), Some(7));
    }
    world.step();
    let before = world.election.decisions();
    world.see_b(Reachability::Failed);
    let taken = world.step();
    assert_eq!(
        taken.iter().filter(|action| is_takeover(action)).count(),
        11
    );
    world.pass(Duration::ZERO);
    world.b(|b| b.alive = false);
    world.step();
    world.election.decisions() - before
}

#[test]
fn failure_of_an_owner_concerns_its_ips_and_no_others() {
    let looks = [10, 1_000].map(looks);
    assert!(looks[0] <= 11 * 4 && looks[0] == looks[1], "{looks:?}");
}
