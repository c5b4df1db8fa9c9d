//! What a new table of detours, or a new process, keeps of the former one.

use super::*;

pub(super) fn conntrack(lan: &Lan, words: &str) -> String {
    let mut command = netns::exec(&lan.speaker(), ["conntrack"]);
    run::output(command.args(words.split_whitespace())).unwrap()
}

/// After each restart, the speaker does not know the endpoints, as while the API server is down.
pub(crate) fn a_restart_ends_substitutes_and_keeps_the_detours_of_cluster_ips() {
    let mut plan = detours();
    plan.rules.proxies.insert(ip("10.0.1.7"));
    plan.rules.substitutes.push(Detour {
        port: port("10.0.3.1", Protocol::Tcp),
        by: SpreadBy::Flow,
        source_ranges: None,
        is_local: false,
        live: vec![SocketAddr::new(ip("10.0.2.1"), 80)],
        lost: vec![SocketAddr::new(ip("10.0.3.1"), 80)],
    });
    for restarted in ["speaker", "forwarder", "format 5"] {
        let lan = Lan::new();
        let apply = |forwarder: &mut Forwarder, pod_detours| {
            let update = Update {
                pod_detours,
                ..update()
            };
            netns::enter(&lan.speaker(), || forwarder.apply(update, Instant::now())).unwrap();
            let rules = nft(&lan, "list table ip ferrolb-detour-pods\n");
            assert!(rules.contains("192.0.2.241 . tcp . 80"), "{rules}");
            [rules, nft(&lan, "list set ip ferrolb-reset ended\n")]
                .map(|text| text.contains("10.0.3.1"))
        };
        conntrack(
            &lan,
            "-I -p tcp -s 10.0.1.7 -d 10.0.3.1 --sport 999 --dport 80 -r 10.0.2.1 -q 10.0.1.7
            --reply-port-src 80 --reply-port-dst 999 --state ESTABLISHED -u SEEN_REPLY -t 99",
        );
        let mut forwarder = Forwarder::default();
        assert_eq!(apply(&mut forwarder, Some(plan.clone())), [true, false]);
        if restarted == "format 5" {
            nft(&lan, "delete table ip ferrolb-reset\n");
        }
        if restarted != "speaker" {
            forwarder = Forwarder::default();
        }
        assert_eq!(apply(&mut forwarder, None), [false, true], "{restarted}");
    }
}

pub(crate) fn a_client_with_affinity_keeps_its_detour_when_another_detour_changes() {
    let lan = Lan::new();
    let mut update = Update {
        detours: Some(detours()),
        ..update()
    };
    apply(&lan, &update, 1);
    let clients = [
        ("ip", "10.8.0.1 . 192.0.2.241"),
        ("ip6", "2001:db8::1 . 2001:db8::241"),
    ];
    for (family, client) in clients {
        nft(
            &lan,
            &format!("add element {family} ferrolb-detour stranded {{ {client} }}\n"),
        );
    }
    update.detours.as_mut().unwrap().rules.services.pop();
    apply(&lan, &update, 1);
    let rules = nft(&lan, "list ruleset\n");
    assert!(
        clients.iter().all(|(_, client)| rules.contains(client)),
        "{rules}"
    );
}

/// A client that retries from one port keeps the entry of its first SYN, and with it a pod of the former boot.
pub(crate) fn an_unanswered_syn_is_forgotten_after_a_boot_and_a_restart() {
    let lan = Lan::new();
    apply(&lan, &update(), 1);
    for (client, status) in [("10.8.0.1", ""), ("10.8.0.2", "-u SEEN_REPLY")] {
        conntrack(
            &lan,
            &format!(
                "-I -p tcp -s {client} -d {KEPT} --sport 900 --dport 80 -r 10.0.2.1 -q {client}
                --reply-port-src 80 --reply-port-dst 900 --state SYN_SENT {status} -t 120"
            ),
        );
    }
    let (mut restarted, mut now) = (Forwarder::default(), Instant::now());
    until("the entry to go", || {
        now += Duration::from_secs(1);
        netns::enter(&lan.speaker(), || restarted.apply(update(), now)).unwrap();
        (!conntrack(&lan, "-L").contains("10.8.0.1")).then_some(())
    });
    assert!(conntrack(&lan, "-L").contains("10.8.0.2"));
}

/// A flow that only sends has no reply either, and an address outside the plan is not ours.
pub(crate) fn a_flow_that_precedes_the_rules_for_a_new_address_is_forgotten() {
    let lan = Lan::new();
    let (mut forwarder, mut now) = (Forwarder::default(), Instant::now());
    let mut apply = |update: Update, seconds| {
        now += Duration::from_secs(seconds);
        netns::enter(&lan.speaker(), || forwarder.apply(update, now)).unwrap();
    };
    let mut without = update();
    without.routes.remove(&ip(KEPT));
    (0..20).for_each(|_| apply(without.clone(), 60));
    (0..10).for_each(|_| apply(update(), 1));
    for (client, address, endpoint) in [
        ("10.8.0.1", KEPT, "10.0.2.1"),
        ("10.8.0.2", "192.0.2.99", "192.0.2.99"),
        ("10.8.0.3", KEPT, KEPT),
    ] {
        conntrack(
            &lan,
            &format!(
                "-I -p udp -s {client} -d {address} --sport 900 --dport 80 -r {endpoint} -q {client}
                --reply-port-src 80 --reply-port-dst 900 -t 120"
            ),
        );
    }
    until("the entry to go", || {
        apply(update(), 1);
        (!conntrack(&lan, "-L").contains("10.8.0.3")).then_some(())
    });
    let entries = conntrack(&lan, "-L");
    assert!(
        entries.contains("10.8.0.1") && entries.contains("10.8.0.2"),
        "{entries}"
    );
}
