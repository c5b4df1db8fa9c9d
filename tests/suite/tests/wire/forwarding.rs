//! The forwarder's tables in a real kernel. The namespace of the speaker is the node.

pub(crate) mod checks;
pub(crate) mod commits;
pub(crate) mod filters;
pub(crate) mod flows;
pub(crate) mod resets;
pub(crate) mod unprivileged;

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{
    self, Detour, DetourPlan, Feature, Protocol, Reply, Route, Scope, ServicePort, Spread,
    SpreadBy, Update,
};
use ferrolb_forwarder::Forwarder;
use ferrolb_lab::{netns, run};

use crate::lan::Lan;
use crate::wait::until;

const KEPT: &str = "192.0.2.240";
const SPREAD: [&str; 2] = ["192.0.2.241", "2001:db8::241"];

/// Node `b` owns all addresses, and serves the spread ones alone.
fn update() -> Update {
    let addresses = |host| [format!("192.0.2.{host}"), format!("2001:db8::{host}")];
    let peer = |name: &str, host| {
        (
            name.to_owned(),
            addresses(host).map(|text| ip(&text)).into(),
        )
    };
    let route = |spread: bool| Route {
        owner: Some("b".to_owned()),
        spread: spread.then(|| Spread {
            by: SpreadBy::Flow,
            nodes: vec!["b".to_owned()],
        }),
        ..Route::default()
    };
    let routes = [(KEPT, false), (SPREAD[0], true), (SPREAD[1], true)];
    let networks = ["192.0.2.0/24", "2001:db8::/64"].map(|net| net.parse().unwrap());
    Update {
        scope: Scope::All,
        lease: Duration::from_secs(300),
        hold: Duration::from_secs(5),
        lan: forwarding::Lan {
            me: "a".to_owned(),
            // The index of `eth0` depends on the kernel's tunnel devices.
            links: (1..9).map(|link| (link, networks.into())).collect(),
            addresses: addresses(10).map(|text| ip(&text)).into(),
            absent: [].into(),
            peers: [peer("b", 20), peer("c", 30)].into(),
        },
        routes: routes
            .map(|(address, spread)| (ip(address), Some(route(spread))))
            .into(),
        probes: ferrolb_core::forwarding::Probes::default(),
        is_uninstalled: false,
        detours: Some(DetourPlan::default()),
        pod_detours: Some(DetourPlan::default()),
        resets: None,
        ping_sources: Some([].into()),
        pools: None,
    }
}

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn port(address: &str, protocol: Protocol) -> ServicePort {
    let address = SocketAddr::new(ip(address), 80);
    ServicePort { address, protocol }
}

/// Has every kind of rule.
fn detours() -> DetourPlan {
    let both = [
        (SPREAD[0], ["10.0.1.1", "10.0.2.1"], "10.8.0.0/13"),
        (SPREAD[1], ["fd00::1", "fd00::2"], "2001:db8::/33"),
    ];
    let detours = both.into_iter().flat_map(|(address, pods, range)| {
        let pods = pods.map(|pod| SocketAddr::new(ip(pod), 8080));
        let kinds = [
            (Protocol::Tcp, SpreadBy::Client),
            (Protocol::Udp, SpreadBy::Flow),
        ];
        kinds.map(|(protocol, by)| Detour {
            port: port(address, protocol),
            by,
            source_ranges: Some(vec![range.parse().unwrap()]),
            is_local: false,
            live: pods.into(),
            lost: pods[..1].into(),
        })
    });
    let mut plan = DetourPlan::default();
    plan.rules.services.extend(detours);
    plan
}

/// Lets a new forwarder apply an update in several rounds of checks, and returns what it lacks in the end.
fn apply(lan: &Lan, update: &Update, rounds: u32) -> BTreeMap<Feature, String> {
    let (mut forwarder, start) = (Forwarder::default(), Instant::now());
    let round = |number| forwarder.apply(update.clone(), start + number * Duration::from_secs(2));
    let replies = netns::enter(&lan.speaker(), || Vec::from_iter((0..rounds).map(round)));
    missing(replies.unwrap().pop().unwrap())
}

fn missing(reply: Reply) -> BTreeMap<Feature, String> {
    match reply {
        Reply::Applied { missing, .. } => missing,
        Reply::SendAll => unreachable!("the update has all addresses"),
    }
}

fn nft(lan: &Lan, commands: &str) -> String {
    run::with_input(&mut netns::exec(&lan.speaker(), ["nft", "-f-"]), commands).unwrap()
}

/// Node `c` has drained, and only the kernel remembers that it may still have connections.
pub(crate) fn an_upgrade_and_a_restart_keep_the_former_nodes() {
    let lan = Lan::new();
    let buckets = (0..256).map(|bucket| {
        let hops = [(17, 20), (16, 20), (15, 30)];
        hops.map(|(ttl, host)| format!("{ttl} . 192.0.2.241 . {bucket} : 192.0.2.{host},"))
    });
    let buckets: String = buckets.flatten().collect();
    nft(
        &lan,
        &format!(
            "table ip ferrolb {{
            set lease {{ type iface_index; flags timeout; elements = {{ lo timeout 5m }}; }}
            map owners {{
                typeof ip ttl . ip daddr : ip daddr
                elements = {{ 16 . {KEPT} : 192.0.2.20, 15 . {KEPT} : 192.0.2.30 }}
            }}
            map buckets {{
                typeof ip ttl . ip daddr . numgen inc mod 256 : ip daddr
                elements = {{ {buckets} }}
            }}
            }}\n"
        ),
    );
    for _process in 0..2 {
        assert_eq!(apply(&lan, &update(), 1), [].into());
        let table = nft(&lan, "list table ip ferrolb\n");
        assert!(!table.contains("map buckets {"), "{table}");
        assert_eq!(table.matches(": 192.0.2.30").count(), 256 + 1, "{table}");
    }
}

pub(crate) fn nft_reads_what_it_prints_and_a_detour_leaves_no_table() {
    let (lan, mut detoured) = (Lan::new(), update());
    detoured.detours = Some(detours());
    detoured.pod_detours = Some(detours());
    assert_eq!(apply(&lan, &detoured, 1), [].into());
    let listed = nft(&lan, "list ruleset\n");
    assert_eq!(listed.matches(" dnat to ").count(), 16, "{listed}");
    nft(&lan, &format!("flush ruleset\n{listed}"));
    assert_eq!(apply(&lan, &update(), 1), [].into());
    assert_eq!(
        nft(&lan, "list tables\n"),
        "table ip ferrolb\ntable ip6 ferrolb\n"
    );
}

/// The seconds after which the detours become inert; none if they are inert.
fn detour_lease(lan: &Lan) -> Option<u64> {
    let list = ["nft", "--json", "list set ip ferrolb-detour lease"];
    let listed = run::output(&mut netns::exec(&lan.speaker(), list)).unwrap();
    let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
    listed["nftables"][1]["set"]["elem"][0]["elem"]["expires"].as_u64()
}

/// The second forwarder's speaker does not know the endpoints, as while the API server is down.
pub(crate) fn a_detour_has_a_short_lease_that_a_running_forwarder_renews() {
    let (lan, mut update) = (Lan::new(), update());
    let set_lease = |elements: &str| {
        let set = "ip ferrolb-detour lease";
        nft(
            &lan,
            &format!("flush set {set}\n{}\n", elements.replace("SET", set)),
        );
    };
    let start = Instant::now();
    let mut forwarder = Forwarder::default();
    for detours in [Some(detours()), None] {
        (update.detours, forwarder) = (detours, Forwarder::default());
        for round in 0..3 {
            let now = start + round * Duration::from_secs(11);
            netns::enter(&lan.speaker(), || forwarder.apply(update.clone(), now)).unwrap();
            let lease = detour_lease(&lan);
            assert!(matches!(lease, Some(20..=30)), "round {round}: {lease:?}");
            set_lease("add element SET { tcp timeout 5s }");
        }
    }
    set_lease("");
    let later = start + Duration::from_secs(60);
    netns::enter(&lan.speaker(), || forwarder.apply(update, later)).unwrap();
    assert_eq!(
        detour_lease(&lan),
        None,
        "an expired detour is active again"
    );
}

pub(crate) fn ping_is_answered_only_within_the_source_ranges() {
    let (lan, mut update) = (Lan::new(), update());
    let mut forwarder = Forwarder::default();
    let mut is_answered = |update: &Update, address: &str, node: &str| {
        netns::enter(&lan.speaker(), || {
            forwarder.apply(update.clone(), Instant::now())
        })
        .unwrap();
        crate::lan::ip(&lan.peer(), &format!("route replace {address} via {node}"));
        run::output(&mut netns::exec(
            &lan.peer(),
            ["ping", "-c1", "-W1.2", address],
        ))
        .is_ok()
    };
    let sources = |address, ranges: &[&str]| {
        let ranges = ranges.iter().map(|range| range.parse().unwrap());
        Some([(ip(address), ranges.collect())].into())
    };
    update.ping_sources = None;
    assert!(
        !is_answered(&update, KEPT, "192.0.2.10"),
        "the ranges are unknown"
    );
    for (address, node, inside, outside) in [
        (KEPT, "192.0.2.10", "192.0.2.16/28", "192.0.2.32/28"),
        (SPREAD[1], "2001:db8::10", "2001:db8::/64", "fd00::/8"),
    ] {
        update.ping_sources = sources(address, &[outside, inside]);
        assert!(is_answered(&update, address, node), "{inside}");
        update.ping_sources = sources(address, &[outside]);
        assert!(!is_answered(&update, address, node), "{outside}");
        assert!(is_answered(&update, SPREAD[0], "192.0.2.10"));
    }
}

/// Without its rules the forwarder sees no probe, just as beside an eBPF proxy.
pub(crate) fn flushed_rules_are_written_again() {
    let (lan, mut update) = (Lan::new(), update());
    update.probes.samples = vec![port(KEPT, Protocol::Tcp)];
    let (mut forwarder, start) = (Forwarder::default(), Instant::now());
    for round in 0..3 {
        let now = start + round * Duration::from_secs(2);
        let reply = netns::enter(&lan.speaker(), || forwarder.apply(update.clone(), now));
        assert_eq!(missing(reply.unwrap()), [].into());
        assert!(nft(&lan, "list table ip ferrolb\n").contains(" dup to "));
        nft(&lan, "flush table ip ferrolb; flush set ip ferrolb seen\n");
    }
}

/// A test cannot unload a module. The kernel also refuses a trial while another process owns its table.
fn refuse_trials(lan: &Lan, trials: &[&str]) -> Child {
    let mut owner = netns::exec(&lan.speaker(), ["nft", "-i"]);
    let owner = owner.stdin(Stdio::piped()).stdout(Stdio::null());
    let mut owner = owner.spawn().unwrap();
    for trial in trials {
        let table = format!("table ip ferrolb-trial-{trial}");
        writeln!(
            owner.stdin.as_mut().unwrap(),
            "add {table} {{ flags owner; }}"
        )
        .unwrap();
        until("the table", || nft(lan, "list tables\n").find(&table));
    }
    owner
}

pub(crate) fn each_feature_works_without_the_others() {
    for (feature, trials, statement) in [
        (Feature::Forward, &["passing", "tee"][..], " dup to "),
        (Feature::Ping, &["ping"], "echo-request"),
        (Feature::Detour, &["detour"], "\"detoured\" meta mark"),
    ] {
        let (lan, mut update) = (Lan::new(), update());
        update.detours = Some(detours());
        let mut owner = refuse_trials(&lan, trials);
        assert!(apply(&lan, &update, 1).keys().eq([&feature]));
        let rules = nft(&lan, "list ruleset\n");
        for other in [" dup to ", "echo-request", "\"detoured\" meta mark"] {
            assert_eq!(rules.contains(other), other != statement, "{rules}");
        }
        owner.wait().unwrap();
    }
}

/// The peer is client and node `b` at once, so its packets to a spread address come back.
pub(crate) fn tee_passes_packets_where_the_kernel_refuses_dup() {
    let (lan, mut update) = (Lan::new(), update());
    let mut owner = refuse_trials(&lan, &["passing"]);
    let mut forwarder = Forwarder::default();
    let mut rules_after = |forwarder: &mut Forwarder, owner: &str, gone: &str| {
        update.lan.peers.remove(gone);
        update.routes.insert(
            ip(KEPT),
            Some(Route {
                owner: Some(owner.to_owned()),
                ..Route::default()
            }),
        );
        let reply = netns::enter(&lan.speaker(), || {
            forwarder.apply(update.clone(), Instant::now())
        });
        assert_eq!(missing(reply.unwrap()), [].into());
        nft(&lan, "list ruleset\n")
    };
    assert!(!rules_after(&mut forwarder, "c", "").contains(" dup to "));
    forwarder = Forwarder::default();
    let former_owner = format!("15 . {KEPT} : goto via_192.0.2.30");
    let rules = rules_after(&mut forwarder, "b", "");
    assert!(rules.contains(&former_owner), "{rules}");
    assert!(!rules_after(&mut forwarder, "b", "c").contains("192.0.2.30"));
    let on_peer = |command: &[&str]| run::output(&mut netns::exec(&lan.peer(), command)).unwrap();
    for (address, node, family, ttl) in [
        (SPREAD[0], "192.0.2.10", "ip", "ttl"),
        (SPREAD[1], "2001:db8::10", "ip6", "hoplimit"),
    ] {
        on_peer(&["ip", "route", "add", address, "via", node]);
        let hook = "type filter hook prerouting priority 0";
        let rule = format!("{family} daddr {address} {family} {ttl} 16 counter drop");
        on_peer(&[
            "nft",
            &format!("table {family} seen {{ chain in {{ {hook}; {rule}; }}; }}"),
        ]);
        on_peer(&["bash", "-c", &format!("echo >/dev/udp/{address}/80")]);
        until("the passed datagram", || {
            on_peer(&["nft", "list", "table", family, "seen"]).find("packets 1 ")
        });
    }
    owner.wait().unwrap();
}
