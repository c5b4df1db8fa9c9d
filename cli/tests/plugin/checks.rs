//! `check` on clusters that the lab does not offer, and on files.

use serde_json::json;

use crate::mock::{Mock, component, service};

#[test]
fn precheck_finds_each_obstacle() {
    let proxy = |strict| json!({"data": {"config.conf": format!("kind: KubeProxyConfiguration\nmode: ipvs\nipvs: {{strictARP: {strict}}}")}});
    let labelled = |key: &str, value| json!({"metadata": {"name": "a", "labels": {key: value}}});
    let excluded = labelled(
        "node.kubernetes.io/exclude-from-external-load-balancers",
        "",
    );
    for (key, object, exit, part) in [
        (
            "/version",
            json!({"gitVersion": "v1.30.2+k3s1"}),
            4,
            "KubernetesTooOld",
        ),
        ("kube-proxy", proxy(false), 4, "StrictARPDisabled"),
        ("kube-proxy", proxy(true), 0, "mode ipvs"),
        (
            "namespaces/lb",
            labelled("pod-security.kubernetes.io/enforce", "baseline"),
            4,
            "PodSecurity",
        ),
        ("nodes", json!({"items": [excluded]}), 4, "NoEligibleNode"),
        (
            "nodes",
            json!({"items": [{"spec": {"providerID": "aws:///i-1"}}]}),
            0,
            "CloudNetwork",
        ),
        (
            "daemonsets?k3s",
            json!({"items": [component("svclb")]}),
            4,
            "K3s ServiceLB",
        ),
    ] {
        let mock = Mock::start();
        mock.object(key, object);
        mock.expect("check --pre", exit, &[part]);
    }
}

#[test]
fn only_precheck_passes_without_an_installation() {
    let mock = Mock::start();
    mock.list("deployments?ferrolb", &[]);
    mock.expect("check --pre --strict", 0, &[]);
    mock.expect("status", 4, &["NotInstalled"]);
}

#[test]
fn precheck_lists_only_the_differences_that_apply() {
    let mock = Mock::start();
    let object = |spec| json!({"metadata": {"name": "x", "namespace": "old"}, "spec": spec});
    mock.list("deployments?metallb", &[object(json!({}))]);
    mock.list(
        "ipaddresspools",
        &[object(json!({"addresses": ["192.0.2.0/24"]}))],
    );
    let services = [
        ("a", "192.0.2.1"),
        ("b", "192.0.2.1"),
        ("c", "198.51.100.1"),
    ];
    mock.list(
        "services",
        &services.map(|(namespace, ip)| service(namespace, ip, "True", "")),
    );
    let special = [
        "ImpliedAdvertisement",
        "a/web, b/web: warning: Shared",
        "c/web: problem: OutsidePools",
    ];
    mock.expect("check --pre", 4, &special);
    mock.list("l2advertisements", &[object(json!({}))]);
    mock.announce("True", "");
    let text = mock.expect("check --pre", 4, &["--metallb-namespace=old"]);
    assert!(
        special.iter().all(|character| !text.contains(character)),
        "{text}"
    );
}

#[test]
fn precheck_warns_of_the_operator_and_of_other_users_of_frr_k8s() {
    let mock = Mock::start();
    let metadata =
        json!({"name": "controller", "namespace": "old", "ownerReferences": [{"kind": "MetalLB"}]});
    mock.list("deployments?metallb", &[json!({"metadata": metadata})]);
    let all = ["metallb-a", "pod-network"].map(|name| json!({"metadata": {"name": name}}));
    for (count, finding) in [
        (1, "frr-k8s: note: FRRInUse"),
        (2, "frr-k8s: warning: FRRInUse"),
    ] {
        mock.list("frrconfigurations", &all[..count]);
        mock.expect("check --pre", 4, &["MetalLB: warning: Operator", finding]);
    }
}

#[test]
fn rejected_configuration_is_a_problem() {
    let mock = Mock::start();
    mock.object(
        "lb/configmaps/ferrolb",
        json!({"data": {"config.yaml": "pools: 7"}}),
    );
    mock.expect("status", 4, &["stays in force", "ConfigInvalid"]);
}

#[test]
fn files_need_no_cluster() {
    let mock = Mock::start();
    let path = |name| mock.folder.path().join(name);
    let text = "\u{feff}pools:\r\n- {name: a, addresses: [192.0.2.0/24]}\r\n";
    std::fs::write(
        path("a.yaml"),
        text.encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<_>>(),
    )
    .unwrap();
    std::fs::write(path("large"), vec![b' '; (4 << 20) + 1]).unwrap();
    mock.expect("check --kubeconfig absent -f .", 0, &["1 file, 1 pool"]);
    mock.expect("check -f large", 1, &["larger than 4 MiB"]);
    mock.expect("check -f b.yaml", 1, &["cannot read b.yaml"]);
    mock.expect("check -f -", 4, &["found neither the ConfigMap"]);
    assert_eq!(mock.take_requests(), [""; 0]);
}

#[test]
fn a_node_without_a_speaker_may_not_announce() {
    let mock = Mock::start();
    mock.list("nodes", &["a", "b", "c"].map(crate::mock::component));
    mock.expect("status", 0, &["1 of 3 may announce; no running speaker on"]);
}
