//! From BIRD's replies to the report. The replies are those of BIRD 2.0.12, shortened.

use std::time::Duration;

use ferrolb_core::bgp::{Obstacle, Side};

use super::{SMALLEST, World};
use crate::errors::PeerError;
use crate::replies::BirdSession;
use crate::sessions::sessions;

const ESTABLISHED: &str = "  BGP state:          Established
    Neighbor address: 10.77.0.1
    Local capabilities
      Graceful restart
        Restart time: 20
    Neighbor capabilities
      Graceful restart
    Hold timer:       8.221/9
  Channel ipv4
    Routes:         0 imported, 1 exported, 0 preferred
    BGP Next hop:   10.77.0.11
";
const ROUTES: &str = "Table t:\n10.90.0.1/32  unreachable [s4 23:21:55.539] * (200)";

fn seen(protocol: &str, routes: &str) -> BirdSession {
    let mut seen = BirdSession::new("router", protocol);
    seen.read_routes(routes);
    seen
}

#[test]
fn the_report_follows_bird_and_not_the_plan() {
    let peer = || "router".to_owned();
    let down = Obstacle::SessionDown {
        peer: peer(),
        error: "Received: Bad peer AS".to_owned(),
        side: Side::Router,
    };
    let with_next_hop = |ip| ESTABLISHED.replace("10.77.0.11", ip);
    let dropped = || Some(Obstacle::NoNextHop { peer: peer() });
    for (protocol, routes, expected) in [
        (ESTABLISHED, ROUTES, None),
        (&with_next_hop(":: fe80::1"), ROUTES, None),
        (&with_next_hop("::"), ROUTES, dropped()),
        (&with_next_hop("10.77.0.1"), ROUTES, dropped()),
        (
            ESTABLISHED,
            "",
            Some(Obstacle::NotExported { peer: peer() }),
        ),
        (
            "  BGP state:  Idle\n  Last error:  Received: Bad peer AS",
            "",
            Some(down),
        ),
    ] {
        let seen = seen(protocol, routes);
        assert_eq!(seen.exported.is_empty(), expected.is_some());
        let obstacles = World::new(SMALLEST, None).obstacles(&[seen]);
        assert_eq!(
            obstacles,
            [Some(Obstacle::NoPeer), expected],
            "IPv6, then IPv4"
        );
    }
}

#[test]
fn a_second_peer_with_one_address_names_the_first() {
    let second = "10.77.0.1}, {name: again, myASN: 64512, peerASN: 64513, peerAddress: 10.77.0.1, holdTime: 30s}";
    let mut world = World::new(&SMALLEST.replace("10.77.0.1}", second), None);
    assert_eq!(world.file().matches("protocol bgp").count(), 1);
    let error = sessions(&world.plan.cluster, &world.paths)
        .remove(1)
        .transport
        .err();
    assert_eq!(
        error,
        Some(PeerError::Duplicate {
            of: "router".to_owned()
        })
    );
    let obstacles = world.obstacles(&[seen(ESTABLISHED, ROUTES), seen("", "")]);
    assert!(matches!(
        obstacles[1],
        Some(Obstacle::SessionDown {
            side: Side::Node,
            ..
        })
    ));
}

#[test]
fn the_timers_are_the_negotiated_ones() {
    let no_helper = ESTABLISHED.replace("      Graceful restart\n    Hold", "    Hold");
    let no_hold = ESTABLISHED.replace("8.221/9", "0.000/0");
    for (protocol, bfd, expected) in [
        (ESTABLISHED, "Down", Some(29_000)),
        (ESTABLISHED, "Up", Some(20_450)),
        (&no_helper, "Init", Some(9_000)),
        (&no_hold, "AdminDown", None),
    ] {
        let mut seen = seen(protocol, ROUTES);
        let row = format!("10.77.0.1  eth0  {bfd}  23:22:52.140  0.150  0.900");
        seen.read_bfd([10, 77, 0, 1].into(), 3, &row);
        assert_eq!(serde_json::json!(seen.session.bfd), bfd);
        assert_eq!(
            seen.session.timers.unwrap().worst_case(),
            expected.map(Duration::from_millis)
        );
    }
}
