//! Packets that arrive while the kernel commits a transaction.

use std::net::{TcpListener, TcpStream};

use super::*;

const COMMITS: usize = 200;
const RESTARTS: usize = 8;

pub(crate) fn no_segment_stays_on_the_owner_while_the_spread_map_changes() {
    let (lan, mut update) = (Lan::new(), update());
    update.hold = Duration::ZERO;
    let mut forwarder = Forwarder::default();
    let now = Instant::now();
    let mut spread_over = |node: &str| {
        let route = update.routes.get_mut(&ip(SPREAD[0])).unwrap();
        route.as_mut().unwrap().spread.as_mut().unwrap().nodes = vec![node.to_owned()];
        let reply = netns::enter(&lan.speaker(), || forwarder.apply(update.clone(), now));
        assert_eq!(missing(reply.unwrap()), [].into());
    };
    spread_over("b");
    delay_lookups(&lan, 2_000);
    no_segment_stays(&lan, || {
        let nodes = ["c", "b"].into_iter().cycle();
        nodes.take(COMMITS).for_each(spread_over);
    });
}

pub(crate) fn no_segment_stays_on_the_owner_while_a_new_forwarder_replaces_the_tables() {
    let (lan, mut update) = (Lan::new(), update());
    update.hold = Duration::ZERO;
    assert_eq!(apply(&lan, &update, 1), [].into());
    no_segment_stays(&lan, || {
        for _restart in 0..RESTARTS {
            delay_lookups(&lan, 50_000);
            assert_eq!(apply(&lan, &update, 1), [].into());
        }
    });
}

/// A race lasts for less than a microsecond, so this many rules in front of the lookups widen it.
fn delay_lookups(lan: &Lan, rules: usize) {
    const CHAIN: usize = 200;
    let commands = [
        "add chain ip ferrolb delay\n".to_owned(),
        "add rule ip ferrolb delay tcp dport 1 drop\n".repeat(CHAIN),
        "insert rule ip ferrolb entry jump delay\n".repeat(rules / CHAIN),
    ];
    nft(lan, &commands.concat());
}

/// The peer is the client. Its connection ends in the bridge's namespace, and the node gets a copy of each segment.
fn no_segment_stays(lan: &Lan, commit: impl FnOnce() + Send) {
    let address = port(SPREAD[0], Protocol::Tcp).address;
    crate::lan::ip(&lan.bridge(), &format!("addr add {}/24 dev br0", SPREAD[0]));
    let server = netns::enter(&lan.bridge(), || TcpListener::bind(address).unwrap()).unwrap();
    let mut client = netns::enter(&lan.peer(), || TcpStream::connect(address).unwrap()).unwrap();
    client.set_nodelay(true).unwrap();
    let count = "type filter hook prerouting priority 0; tcp dport 80 counter drop;";
    nft(
        lan,
        &format!("table ip stayed {{ chain in {{ {count} }}; }}\n"),
    );
    let copy = "type filter hook output priority 0; tcp dport 80 dup to 192.0.2.10;";
    let table = format!("table ip copies {{ chain out {{ {copy} }}; }}");
    run::output(&mut netns::exec(&lan.peer(), ["nft", &table])).unwrap();

    std::thread::scope(|scope| {
        scope.spawn(|| std::io::copy(&mut server.accept().unwrap().0, &mut std::io::sink()));
        let commits = scope.spawn(commit);
        while !commits.is_finished() {
            client.write_all(b"?").unwrap();
        }
        // A new table has a new counter.
        client.write_all(b"?").unwrap();
        drop(client);
    });
    let [passed, stayed] = ["counter ip ferrolb passed", "table ip stayed"]
        .map(|object| nft(lan, &format!("list {object}\n")));
    assert!(
        !passed.contains("packets 0 ") && stayed.contains("packets 0 "),
        "{passed}{stayed}"
    );
}
