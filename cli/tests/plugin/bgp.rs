//! The timers and the warnings in the reports of `ferrolb-bgp`.

use serde_json::json;

use crate::evidence::{bgp_only, bgp_report};
use crate::mock::Mock;

#[test]
fn peers_and_check_state_how_long_a_dead_node_attracts_traffic() {
    let (mock, mut report) = (bgp_only(), bgp_report("a"));
    for (timers, exit, parts) in [
        (
            json!({"holdSeconds": 90}),
            0,
            ["up to 90s.", "set holdTime: 9s"],
        ),
        (
            json!({"holdSeconds": 9, "restartSeconds": 20}),
            0,
            ["9s-29s", "use BFD"],
        ),
        (
            json!({"holdSeconds": 9, "bfdMilliseconds": 300}),
            0,
            ["up to 0.3s", "DeadNodeTraffic"],
        ),
        (json!({"holdSeconds": 0}), 3, ["never", "NoHoldTimer"]),
    ] {
        report["status"]["sessions"][0]["timers"] = timers;
        mock.list("bgpreports", std::slice::from_ref(&report));
        mock.expect("peers --strict", exit, &parts);
        mock.expect("check", 0, &parts);
    }
}

#[test]
fn the_warnings_of_nodes_come_with_their_cures() {
    let (mock, mut report) = (bgp_only(), bgp_report("a"));
    report["status"]["warnings"] = json!([
        {"kind": "PoolInSubnet", "pool": "lan", "subnet": "192.0.2.0/24"},
        {"kind": "BfdDown", "peer": "router"},
        {"kind": "OfALaterRelease", "detail": 1},
    ]);
    mock.list("bgpreports", &[report]);
    mock.expect(
        "peers --strict",
        3,
        &["RoutedPoolInSubnet", "BFDDown", "bgp.netAdmin"],
    );
    let text = mock.expect(
        "explain web --strict",
        3,
        &["192.0.2.0/24", "L2Advertisement"],
    );
    assert!(!text.contains("BFDDown"), "{text}");
}

#[test]
fn peers_in_force_without_a_source_are_a_warning() {
    let mock = bgp_only();
    mock.list("bgpreports", &[bgp_report("a")]);
    let pools = "pools: [{name: lan, addresses: [192.0.2.0/28]}]";
    mock.object(
        "lb/configmaps/ferrolb",
        json!({"data": {"config.yaml": pools}}),
    );
    mock.expect("status --strict", 3, &["ConfigMissing"]);
}

#[test]
fn precheck_names_an_ip_family_that_no_session_would_carry() {
    let mock = Mock::start();
    let object = |spec| [json!({"metadata": {"name": "x", "namespace": "old"}, "spec": spec})];
    mock.list("deployments?metallb", &object(json!({})));
    mock.list(
        "ipaddresspools",
        &object(json!({"addresses": ["192.0.2.0/24", "2001:db8::/120"]})),
    );
    mock.list("bgpadvertisements", &object(json!({})));
    for is_dual_stack in [false, true] {
        let peer = json!({"myASN": 1, "peerASN": 2, "peerAddress": "10.0.0.1", "dualStackAddressFamily": is_dual_stack});
        mock.list("bgppeers", &object(peer));
        let text = mock.expect("check --pre", 4, &["NeedsBGP"]);
        assert_eq!(text.contains("FamilyNotCarried"), !is_dual_stack, "{text}");
    }
}

#[test]
fn a_file_with_a_mistyped_password_is_refused_without_quoting_it() {
    let mock = Mock::start();
    let path = mock.folder.path().join("peer.yaml");
    let peer = "apiVersion: metallb.io/v1beta1\nkind: BGPPeer\nmetadata: {name: a}\n\
        spec: {myASN: 1, peerASN: 2, peerAddress: 10.0.0.1, password=sesame: x}";
    std::fs::write(&path, peer).unwrap();
    let text = mock.expect(
        &format!("check -f {}", path.display()),
        4,
        &["unknown field"],
    );
    assert!(
        !text.contains("sesame") && !text.contains("not served"),
        "{text}"
    );
}
