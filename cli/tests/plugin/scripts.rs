//! What scripts rely on: the exit codes of ordinary situations, and JSON for every outcome.

use serde_json::{Value, json};

use crate::mock::{Mock, Reply, component, service};

const FLUX_POOL: &str = "
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: 'lan-${SITE}', labels: {site: '${SITE}', zone: '${ZONE:=a}'}}
spec: {addresses: [192.0.2.0/28]}";

/// A cluster of two nodes whose pods all reply, changed as `released.txt` describes it.
fn situation(name: &str) -> Mock {
    let mock = Mock::start();
    let speaker = json!({"node": "a", "settled": true, "members": [], "links": [{"name": "eth0"}], "ips": [], "held": {"a": 0}});
    let controller = |is_active| {
        Reply::State(
            json!({"active": is_active, "pools": [], "addresses": [], "quarantined": [], "refused": []}),
        )
    };
    mock.set("portforward", Reply::State(speaker));
    mock.set("controller/portforward", controller(true));
    match name {
        "healthy" => {}
        "one-controller" => mock.list("nodes", &["a", "b"].map(component)),
        "starting-server" => mock.set_once("lb/pods", Reply::TooManyRequests),
        "flux-variables" => {
            std::fs::write(mock.folder.path().join("pool.yaml"), FLUX_POOL).unwrap()
        }
        "no-endpoint" => mock.announce("False", ""),
        "no-pool" => {
            mock.object("lb/configmaps/ferrolb", Value::Null);
            mock.object("lb/configmaps/ferrolb-accepted", Value::Null);
            mock.set("controller/portforward", controller(false));
        }
        "not-installed" => mock.list("deployments?ferrolb", &[]),
        "no-rights" => mock.set("services", Reply::Forbidden),
        _ => panic!("no situation {name}"),
    }
    mock
}

#[test]
fn released_situations_keep_their_exit_codes() {
    let lines = include_str!("../../../tests/suite/tests/config/released.txt").lines();
    let mut wrong = Vec::new();
    for line in lines.filter_map(|line| line.strip_prefix("situation ")) {
        let [name, exit, words] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        let output = situation(name).command(words).output().unwrap();
        if output.status.code() != exit.parse().ok() {
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            wrong.push(format!("{line}: {}\n{text}", output.status));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn before_the_first_pool_only_the_configuration_is_missing() {
    let output = situation("no-pool").command("check -o json").output();
    let report: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
    assert_eq!(report["findings"][0]["reason"], "NoConfiguration");
    assert_eq!(
        (&report["findings"][1], &report["gaps"]),
        (&Value::Null, &json!([]))
    );
}

#[test]
fn a_failed_command_prints_the_report_that_was_asked_for() {
    let mock = Mock::start();
    for (words, exit, kind, list, cause) in [
        (
            "services --node gone",
            1,
            "ServiceList",
            "services",
            "no node gone",
        ),
        (
            "explain gone",
            1,
            "Explanation",
            "addresses",
            "no Service gone",
        ),
        ("drill web --yes", 1, "Drill", "moves", "add --force"),
        ("drain gone --dry-run", 1, "Drain", "moves", "no node gone"),
        ("check -f gone.yaml", 1, "Check", "checks", "gone.yaml"),
        ("pools --context gone", 1, "PoolList", "pools", "no context"),
        (
            "nodes --watch -s http://127.0.0.1:1",
            1,
            "NodeList",
            "nodes",
            "cannot use",
        ),
        (
            "status --wait --timeout 1s -s http://127.0.0.1:1",
            124,
            "Status",
            "checks",
            "not healthy",
        ),
        ("drain a", 2, "Error", "gaps", "--dry-run"),
        ("services --colour", 2, "Error", "gaps", "--colour"),
    ] {
        for format in ["-o json", "-ojson", "--output=yaml"] {
            let output = mock.command(&format!("{words} {format}")).output().unwrap();
            let text = String::from_utf8(output.stdout).unwrap();
            let report: Value = serde_saphyr::from_str(&text).unwrap_or_default();
            assert_eq!(output.status.code(), Some(exit), "{words}");
            assert_eq!(
                text.starts_with('{'),
                format.ends_with("json"),
                "{words}: {text}"
            );
            assert_eq!(
                [&report["kind"], &report["result"]],
                [kind, "unknown"],
                "{words}"
            );
            assert_eq!(report[list], json!([]), "{words}");
            let message = report["findings"][0]["message"].as_str().unwrap();
            assert!(message.contains(cause), "{words}: {message}");
        }
    }
}

#[test]
fn check_names_a_finalizer_that_no_controller_will_remove() {
    let (mock, mut web) = (Mock::start(), service("default", "192.0.2.1", "True", ""));
    web["metadata"]["finalizers"] =
        json!(["a.example/b", "service.kubernetes.io/load-balancer-cleanup"]);
    mock.list("services", &[web.clone()]);
    let parts = [
        "default/web: warning: OrphanedFinalizer",
        "kubectl -n default patch service web",
    ];
    mock.expect("check", 0, &parts);

    let is_named = || {
        let output = mock.command("check").output().unwrap();
        String::from_utf8(output.stdout)
            .unwrap()
            .contains("OrphanedFinalizer")
    };
    mock.list("daemonsets?k3s", &[component("svclb")]);
    assert!(!is_named(), "ServiceLB still removes its finalizer");
    mock.list("daemonsets?k3s", &[]);
    web["spec"]["loadBalancerClass"] = json!("other.example/class");
    mock.list("services", &[web]);
    assert!(!is_named(), "another controller serves the Service");
}
