//! Whole outages of node `b`, and the connections that node `a` resets meanwhile.

use super::pods::*;
use super::*;
use crate::layer2::liveness::life::{MEMORY, POD_START};

const OF_SERVICE: &str = "10.96.0.9:80 at 10.0.2.1";
const OF_PROXY: &str = "10.0.2.1:8080 from 10.0.1.7";
const BOTH: [&str; 2] = [OF_SERVICE, OF_PROXY];
const HOUR: Duration = Duration::from_secs(3_600);

impl Node {
    fn resets(&mut self, time: Duration, silent: &str) -> Vec<String> {
        self.after(time, silent);
        let plan = self.detours.take(true).resets.unwrap();
        let sets = [(&plan.of_services, "at"), (&plan.of_proxies, "from")].into_iter();
        sets.flat_map(|(set, word)| {
            set.iter()
                .map(move |(port, ip)| format!("{} {word} {ip}", port.address))
        })
        .collect()
    }

    pub(super) fn with_dead_b(mut self) -> Self {
        self.after(REFRESH, "b");
        self.after(GRACE, "b");
        self
    }

    fn with_booting_b(mut self) -> Self {
        self.speaker_of_b = Some(Speaker::Down);
        self = self.with_dead_b();
        self.after(GRACE, "");
        self
    }

    fn start_speaker_of_b(&mut self) {
        self.speaker_of_b = None;
        self.generation += 1;
        self.after(REFRESH, "");
    }

    fn list_app(&mut self, pods: &str) {
        self.list(&slices(&[managed("app-1", pods)]));
    }
}

#[test]
fn resets_begin_after_the_grace_time_and_end_with_a_pause() {
    let mut node = site(app(), &[]);
    node.after(REFRESH, "b");
    assert_eq!(node.resets(GRACE - REFRESH, "b"), NONE);
    assert_eq!(node.resets(REFRESH, "b"), BOTH);
    assert_eq!(node.resets(Duration::ZERO, ""), NONE);
    assert_eq!(node.detours.resets, ResetPlan::default());
}

#[test]
fn a_pods_connection_to_a_cluster_ip_is_reset_only_on_proof_of_death() {
    let paused = |app| {
        let mut node = site(app, &[]);
        node.are_ready = true;
        node.with_dead_b()
    };
    let mut node = paused(app());
    assert_eq!(node.resets(HOUR, "b"), [OF_PROXY]);
    node.are_ready = false;
    assert_eq!(node.resets(REFRESH, "b"), BOTH);

    let mut node = paused(app());
    node.start_speaker_of_b();
    assert_eq!(node.resets(REFRESH, ""), BOTH);

    let mut quick = app();
    quick["metadata"]["annotations"] = json!({"ferrolb.io/mark-pods": "true"});
    assert_eq!(paused(quick).resets(REFRESH, "b"), BOTH);
}

#[test]
fn a_reset_names_only_the_tcp_port_and_the_family_that_led_to_the_dead_pod() {
    let mut web = service("web");
    web["status"]["loadBalancer"]["ingress"] = json!([{"ip": "192.0.2.1"}, {"ip": "2001:db8::1"}]);
    let dns = json!({"name": "dns", "port": 53, "protocol": "UDP"});
    web["spec"]["ports"] = json!([{"name": "http", "port": 80}, {"name": "tls", "port": 443}, dns]);
    let mut pods = slice("web-1", "ab");
    pods["ports"].as_array_mut().unwrap().push(dns);
    let mut node = Node::new(&[web], &[pods]).with_dead_b();
    assert_eq!(node.resets(REFRESH, "b"), ["192.0.2.1:80 at 10.0.2.1"]);
}

#[test]
fn resets_outlast_the_detour_the_pod_and_gossips_memory() {
    let mut node = site(app(), &[]).with_dead_b();
    node.list_app("ac");
    node.members.remove(0);
    assert_eq!(node.resets(HOUR, ""), BOTH);
    assert_eq!(node.for_pods(REFRESH, ""), NONE);
    assert!(node.keeps_substituted_connections());
    assert_eq!(node.resets(MEMORY, ""), NONE);
}

#[test]
fn the_clients_of_a_single_database_wait_until_a_replica_is_promoted() {
    let mut node = site(app(), &[managed("app-1", "b")]).with_dead_b();
    assert_eq!(node.resets(Duration::from_secs(30), "b"), NONE);
    node.list_app("C");
    assert_eq!(node.resets(HOUR, "b"), NONE);
    node.list_app("c");
    assert_eq!(node.resets(REFRESH, "b"), BOTH);
}

#[test]
fn of_two_services_of_a_pod_only_the_one_with_a_live_endpoint_and_no_opt_out_gets_resets() {
    for (pods, mark_pods) in [("b", "true"), ("abc", "false")] {
        let mut other = headless("other");
        other["spec"]["clusterIPs"] = json!(["10.96.0.8"]);
        other["metadata"]["annotations"] = json!({"ferrolb.io/mark-pods": mark_pods});
        let node = Node::new(
            &[proxy(), app(), other],
            &slices(&[managed("other-1", pods)]),
        );
        assert_eq!(node.with_dead_b().resets(REFRESH, "b"), [OF_SERVICE]);
    }
}

#[test]
fn resets_end_when_a_pod_on_any_node_gets_the_address() {
    for heir in ["C", "c", "b"] {
        let mut node = site(app(), &[]).with_booting_b();
        assert_eq!(node.resets(REFRESH, ""), BOTH);
        node.list(&slices(&[with_first_address(
            managed("other-1", heir),
            "10.0.2.1",
        )]));
        node.after(REFRESH, "");
        assert_eq!(node.detours.resets, ResetPlan::default(), "{heir}");
        assert!(!node.keeps_substituted_connections(), "{heir}");
    }
}

#[test]
fn a_booting_node_gets_connections_only_for_a_pod_that_is_listed_anew() {
    let mut node = site(app(), &[]).with_booting_b();
    assert_eq!(node.for_pods(POD_START * 2, ""), [CLUSTER_IP, SUBSTITUTE]);
    node.start_speaker_of_b();
    node.list_app("aBc");
    assert_eq!(node.for_pods(REFRESH, ""), [CLUSTER_IP]);
    node.list_app("abc");
    assert_eq!(
        node.for_pods(REFRESH, ""),
        ["10.96.0.9:80 to [10.0.1.1:8080, 10.0.2.1:8080, 10.0.3.1:8080]"]
    );
    assert_eq!(node.resets(REFRESH, ""), NONE);
}

#[test]
fn the_wait_for_a_pod_that_never_looks_unready_ends_with_or_without_a_new_speaker() {
    let forget: fn(&mut Node) = |node| drop(node.members.remove(0));
    for event in [Node::start_speaker_of_b, forget] {
        let mut node = site(app(), &[]).with_booting_b();
        event(&mut node);
        assert_eq!(node.resets(REFRESH, ""), BOTH);
        assert_eq!(node.for_pods(POD_START, ""), NONE);
        assert_eq!(node.resets(Duration::ZERO, ""), NONE);
    }
}

#[test]
fn after_a_reboot_the_former_pods_stay_dead_and_the_new_pods_get_a_grace_time() {
    let mut node = site(app(), &[]).with_booting_b();
    node.start_speaker_of_b();
    node.list(&slices(&[with_first_address(
        managed("app-1", "bac"),
        "10.0.2.2",
    )]));
    assert_eq!(node.resets(REFRESH, "b"), BOTH);
    assert_eq!(node.resets(GRACE, "b").len(), 4);
    assert_eq!(node.resets(HOUR, ""), BOTH);
    assert_eq!(node.for_pods(REFRESH, ""), NONE);
    assert_eq!(node.resets(MEMORY, ""), NONE);
}

#[test]
fn a_node_that_was_cut_off_resets_nothing_even_without_a_grace_time() {
    for grace in [GRACE, Duration::ZERO] {
        let mut node = site(app(), &[]);
        node.lives = Lives::new(grace);
        for (time, silent) in [(REFRESH, "bc"), (HOUR, "bc"), (HOUR, "b"), (REFRESH, "b")] {
            assert_eq!(node.resets(time, silent), NONE, "{grace:?} {silent}");
        }
        assert_eq!(node.resets(GRACE, "b"), BOTH);
        assert_eq!(node.resets(REFRESH, "bc"), NONE);
    }
}

#[test]
fn a_node_that_was_shut_down_does_not_count_towards_a_silent_majority() {
    let mut node = Node::with_pods("ac");
    node.speaker_of_b = Some(Speaker::Stopped);
    assert_eq!(
        node.with_dead_b().after(REFRESH, "bc"),
        ["192.0.2.1:80 to [10.0.1.1:8080] not [10.0.3.1:8080]"]
    );
}

#[test]
fn a_failure_soon_after_a_reboot_gets_a_detour_of_the_full_length() {
    let mut node = site(app(), &[]).with_booting_b();
    node.start_speaker_of_b();
    node.list_app("aBc");
    node.after(POD_START / 2, "b");
    assert_eq!(node.for_pods(PROXY_SYNC_TIME - REFRESH, "b"), [CLUSTER_IP]);
}

#[test]
fn an_endpoint_with_too_many_listings_is_left_out_and_leaves_the_room_to_others() {
    let slices = [(1, 5_000), (2, 5_001), (3, 5_001), (4, 2)].map(|(host, ports)| {
        let mut pod = slice(&format!("web-{host}"), "b");
        pod["ports"] = (1..=ports).map(|port| json!({"port": port})).collect();
        with_first_address(pod, &format!("10.0.2.{host}"))
    });
    let mut node = Node::new(&[service("web")], &slices);
    node.after(REFRESH, "b");
    let lost = node
        .detours
        .outage
        .addresses
        .lost()
        .map(|(ip, _)| ip.to_string());
    assert_eq!(Vec::from_iter(lost), ["10.0.2.1", "10.0.2.4"]);
}

#[test]
fn a_pod_that_has_left_its_service_gets_resets_when_its_node_dies() {
    let elsewhere = with_first_address(managed("other-1", "c"), "10.0.2.1");
    for (other, expected) in [
        (managed("other-1", ""), &BOTH[..]),
        (managed("other-1", "b"), &[OF_SERVICE]),
        (elsewhere, &NONE),
    ] {
        for time in [Duration::from_secs(3), HOUR] {
            let mut node = site(app(), &[managed("app-1", "b")]);
            node.list(&slices(&[managed("app-1", "c"), other.clone()]));
            assert_eq!(node.resets(time, ""), NONE);
            assert_eq!(node.resets(REFRESH, "b"), NONE);
            assert_eq!(node.resets(GRACE, "b"), expected, "{other}");
        }
    }
}

#[test]
fn only_a_recent_departure_gets_a_detour_that_frees_its_unanswered_flows() {
    for (time, expected) in [(GRACE, &[CLUSTER_IP][..]), (HOUR, &NONE)] {
        let mut node = site(app(), &[]);
        node.list_app("ac");
        assert_eq!(node.for_pods(time, "b"), expected);
    }
}

#[test]
fn the_oldest_departures_make_room() {
    let mut node = site(app(), &[]);
    for number in 0..addresses::MAX_RECORDS + 2 {
        let address = format!("10.9.{}.{}", number / 256, number % 256);
        node.list(&slices(&[with_first_address(
            managed("app-1", "c"),
            &address,
        )]));
        node.now += REFRESH;
    }
    node.after(REFRESH, "");
    assert_eq!(
        node.detours.outage.addresses.iter().count(),
        addresses::MAX_RECORDS
    );
    assert_eq!(node.with_dead_b().resets(REFRESH, "b"), NONE);
}

#[test]
fn udp_sessions_leave_a_node_that_shuts_down_after_the_grace_time_and_tcp_goes_on() {
    let mut node = Node::with_pods("abc");
    node.shutting_down = "b";
    for (time, dead) in [(REFRESH, 0), (GRACE - REFRESH, 0), (REFRESH, 1)] {
        assert_eq!(node.resets(time, ""), NONE);
        assert_eq!(node.detours.take(true).external.unwrap().dead.len(), dead);
    }
}
