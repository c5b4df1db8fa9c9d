//! What the forwarder finds out about its node and its network.

use ferrolb_core::forwarding::{Action, ProxyRules};

use super::*;
use crate::lan::ip as configure;

/// A forwarder that gets an update every two seconds of its own time.
pub(super) struct Node {
    pub(super) namespace: String,
    forwarder: Forwarder,
    pub(super) update: Update,
    now: Instant,
}

impl Node {
    pub(super) fn new(namespace: String) -> Self {
        Self {
            namespace,
            forwarder: Forwarder::default(),
            update: update(),
            now: Instant::now(),
        }
    }

    pub(super) fn round(&mut self) -> Reply {
        self.now += Duration::from_secs(2);
        let apply = || self.forwarder.apply(self.update.clone(), self.now);
        netns::enter(&self.namespace, apply).unwrap()
    }
}

/// A table with one rule for the node's own packets to a sample.
pub(super) fn output_rule(sample: ServicePort, kind: &str, priority: i32, action: &str) -> String {
    let family = if sample.address.is_ipv4() {
        "ip"
    } else {
        "ip6"
    };
    format!(
        "table {family} {kind} {{ chain out {{ type {kind} hook output priority {priority}
        {family} daddr {} {action}; }}; }}\n",
        sample.address.ip()
    )
}

/// An eBPF proxy changes the destination in the socket; a rule before ours has the same effect.
pub(crate) fn only_a_proxy_in_netfilter_lets_a_node_forward() {
    for (sample, family, pod) in [
        (port(SPREAD[0], Protocol::Tcp), "ip", "192.0.2.20"),
        (port(SPREAD[1], Protocol::Udp), "ip6", "2001:db8::20"),
    ] {
        let kube_proxy = output_rule(sample, "nat", -100, &format!("dnat to {pod}"));
        let ebpf = output_rule(sample, "filter", -400, &format!("{family} daddr set {pod}"));
        let antrea = output_rule(sample, "filter", -300, "notrack");
        for (rules, link, cause) in [
            (kube_proxy.clone(), "cni0", None),
            (kube_proxy.clone(), "ovn-k8s-mp0", Some("OVN-Kubernetes")),
            (kube_proxy.clone() + &ebpf, "cni0", Some("an eBPF proxy")),
            (
                kube_proxy + &antrea,
                "cni0",
                Some("the addresses of Services are exempt"),
            ),
            (String::new(), "cni0", Some("no netfilter rule")),
        ] {
            let lan = Lan::new();
            let mut update = update();
            update.probes.samples = vec![sample];
            update.detours = Some(detours());
            configure(&lan.speaker(), &format!("link add {link} type bridge"));
            nft(&lan, &rules);
            nft(
                &lan,
                &format!(
                    "table inet exit {{ chain last {{ type filter hook postrouting priority 2000
                    {family} daddr {} th dport 80 counter; }}; }}\n",
                    sample.address.ip()
                ),
            );
            let missing = apply(&lan, &update, 6);
            let is_named = |text: &&String| cause.is_some_and(|cause| text.starts_with(cause));
            let expected = cause.map_or(0, |_| Feature::ALL.len());
            let named = missing.values().filter(is_named).count();
            assert_eq!((named, missing.len()), (expected, expected), "{missing:?}");
            let is_active = nft(&lan, "list ruleset\n").contains("timeout 5m");
            assert_eq!(is_active, cause.is_none());
            let escaped = nft(&lan, "list table inet exit\n");
            assert!(escaped.contains("packets 0 "), "{cause:?}: {escaped}");
        }
    }
}

pub(crate) fn lost_rules_are_reported_and_leave_no_flow_without_an_endpoint() {
    let lan = Lan::new();
    let mut node = Node::new(lan.speaker());
    let sample = port(KEPT, Protocol::Tcp);
    node.update.probes.samples = vec![sample];
    let kube_proxy = output_rule(sample, "nat", -100, "dnat to 192.0.2.20");
    let mut rules_after = |commands: &str| {
        nft(&lan, commands);
        node.round();
        let Reply::Applied {
            kube_proxy,
            missing,
            ..
        } = node.round()
        else {
            unreachable!("the update has all addresses");
        };
        (kube_proxy, Vec::from_iter(missing.into_keys()))
    };
    assert_eq!(rules_after(&kube_proxy), (ProxyRules::Seen, vec![]));
    let lost = (
        ProxyRules::Lost,
        vec![Feature::Reset, Feature::Ping, Feature::Detour],
    );
    assert_eq!(rules_after("flush ruleset\n"), lost);
    let flow = format!("-p tcp -s 192.0.2.20 -d {KEPT} --sport 700 --dport 80");
    flows::conntrack(&lan, &format!("-I {flow} --state SYN_SENT -t 99"));
    assert_eq!(rules_after(&kube_proxy), (ProxyRules::Seen, vec![]));
    until("the deletion", || {
        flows::conntrack(&lan, &format!("-L {flow}"))
            .is_empty()
            .then_some(())
    });
}

/// No kube-proxy acts on our mark here, as with another `masqueradeBit`.
pub(crate) fn a_detour_masquerades_without_kube_proxy() {
    let lan = Lan::new();
    let mut node = Node::new(lan.speaker());
    let mut plan = DetourPlan::default();
    plan.rules.services.push(Detour {
        port: port(KEPT, Protocol::Udp),
        by: SpreadBy::Flow,
        source_ranges: None,
        is_local: false,
        live: vec!["192.0.2.21:8080".parse().unwrap()],
        lost: Vec::new(),
    });
    node.update.detours = Some(plan);
    node.round();
    run::output(&mut netns::exec(
        &lan.speaker(),
        ["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"],
    ))
    .unwrap();
    configure(&lan.peer(), "address add 192.0.2.21/24 dev eth0");
    configure(&lan.peer(), &format!("route add {KEPT} via 192.0.2.10"));
    let source = netns::enter(&lan.peer(), || {
        let pod = std::net::UdpSocket::bind("192.0.2.21:8080")?;
        pod.set_read_timeout(Some(Duration::from_secs(5)))?;
        std::net::UdpSocket::bind("192.0.2.20:0")?.send_to(&[0], (KEPT, 80))?;
        pod.recv_from(&mut [0])
    });
    assert_eq!(source.unwrap().unwrap().1.ip(), ip("192.0.2.10"));
}

/// The second link has no address, like a VLAN for the clients of a routed pool.
fn with_routed_pool(lan: &Lan, address: &str) -> Node {
    lan.plug_in(&lan.speaker(), "eth1", "s1");
    let mut node = Node::new(lan.speaker());
    let index = |name| {
        netns::enter(&lan.speaker(), || {
            nix::net::if_::if_nametoindex(name).unwrap()
        })
        .unwrap()
    };
    let networks = node.update.lan.links[&1].clone();
    node.update.lan.links = [(index("eth0"), networks), (index("eth1"), Vec::new())].into();
    let route = Route {
        owner: Some("a".to_owned()),
        ..Route::default()
    };
    node.update.routes.insert(ip(address), Some(route));
    node
}

pub(crate) fn a_strict_reverse_path_filter_stops_passing_across_links() {
    for (address, mode, passes) in [
        ("198.51.100.1", 1, false),
        ("198.51.100.1", 2, true),
        (KEPT, 1, true),
    ] {
        let lan = Lan::new();
        let mut node = with_routed_pool(&lan, address);
        let setting = format!("net.ipv4.conf.eth0.rp_filter={mode}");
        run::output(&mut netns::exec(&lan.speaker(), ["sysctl", &setting])).unwrap();
        let missing = missing(node.round());
        assert_eq!(missing.is_empty(), passes, "{address} {mode}: {missing:?}");
        assert!(
            missing
                .values()
                .all(|cause| cause.contains("eth0.rp_filter to 2"))
        );
    }
}

pub(crate) fn ping_is_answered_on_a_link_without_an_address_and_on_the_node() {
    let lan = Lan::new();
    let address = "198.51.100.1";
    let mut node = with_routed_pool(&lan, address);
    node.round();
    configure(&lan.speaker(), "link set lo up");
    configure(&lan.speaker(), "link set eth1 address 02:00:00:00:00:01");
    configure(&lan.speaker(), "route add default via 192.0.2.99");
    configure(&lan.peer(), &format!("route add {address} dev eth0"));
    configure(
        &lan.peer(),
        &format!("neighbour add {address} lladdr 02:00:00:00:00:01 dev eth0"),
    );
    let is_answered = |namespace: &str| {
        run::output(&mut netns::exec(namespace, ["ping", "-c1", "-W1", address])).is_ok()
    };
    assert!(is_answered(&lan.peer()));
    assert!(is_answered(&lan.speaker()));
    node.update
        .routes
        .insert(ip(address), Some(Route::default()));
    node.round();
    assert!(
        !is_answered(&lan.speaker()),
        "no node announces the address"
    );
}

/// While a firewall reload had removed our tables, conntrack has picked up the flow without an endpoint.
pub(crate) fn a_flow_without_an_endpoint_is_passed_and_counted() {
    let lan = Lan::new();
    let mut node = Node::new(lan.speaker());
    node.round();
    let flow = format!(
        "-p udp -s 192.0.2.20 -d {} --sport 700 --dport 80",
        SPREAD[0]
    );
    flows::conntrack(&lan, &format!("-I {flow} -t 99"));
    configure(
        &lan.peer(),
        &format!("route add {} via 192.0.2.10", SPREAD[0]),
    );
    let send = || std::net::UdpSocket::bind("192.0.2.20:700")?.send_to(&[], (SPREAD[0], 80));
    netns::enter(&lan.peer(), send).unwrap().unwrap();
    let passed = until("a counted packet", || match node.round() {
        Reply::Applied { packets, .. } => packets
            .get(&Action::Passed)
            .copied()
            .filter(|count| *count > 0),
        Reply::SendAll => None,
    });
    assert_eq!(passed.0, 1);
}

/// The limit of conntrack is the whole machine's, so a rule drops new flows in its place.
pub(crate) fn a_full_conntrack_table_is_no_loss_of_rules() {
    for sample in [port(KEPT, Protocol::Tcp), port(KEPT, Protocol::Udp)] {
        let lan = Lan::new();
        let mut node = Node::new(lan.speaker());
        node.update.probes.samples = vec![sample];
        nft(
            &lan,
            &output_rule(sample, "nat", -100, "dnat to 192.0.2.20"),
        );
        node.round();
        nft(
            &lan,
            &output_rule(sample, "filter", -199, "ct state new counter drop"),
        );
        // The records of the first round expire in real time.
        until("the records to expire", || {
            (!nft(&lan, "list table ip ferrolb\n").contains(&format!("{KEPT} expires")))
                .then_some(())
        });
        for _ in 0..6 {
            assert_eq!(missing(node.round()), BTreeMap::new());
        }
        assert!(nft(&lan, "list table ip filter\n").contains("packets 6 "));
    }
}

pub(crate) fn a_firewall_that_stops_only_one_protocol_is_found() {
    for (address, pod) in [(KEPT, "192.0.2.20"), (SPREAD[1], "2001:db8::20")] {
        for (rule, is_found) in [
            ("meta l4proto tcp drop", true),
            ("reject with tcp reset", true),
            ("meta l4proto udp drop", true),
            ("tcp dport != 80 drop", false),
        ] {
            let lan = Lan::new();
            configure(&lan.speaker(), "link set lo up");
            let mut node = Node::new(lan.speaker());
            let sample = port(address, Protocol::Tcp);
            node.update.probes.samples = vec![sample];
            nft(
                &lan,
                &output_rule(sample, "nat", -100, &format!("dnat to {pod}")),
            );
            nft(&lan, &output_rule(sample, "filter", 0, rule));
            let cause = missing(node.round()).remove(&Feature::Forward);
            assert_eq!(cause.is_some(), is_found, "{address}, {rule}: {cause:?}");
            assert!(
                cause.is_none_or(|cause| cause.contains("allow egress to the ranges of the pools"))
            );
        }
    }
}
