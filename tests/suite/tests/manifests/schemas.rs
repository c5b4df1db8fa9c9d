//! Every manifest that users apply, on a real API server of the lab's Kubernetes version. It refuses
//! unknown fields and invalid values, and starts no pods.

use std::fs;
use std::time::Duration;

use ferrolb_core::config::Kind;
use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::{run, wait};
use serde_json::{Value, json};

use crate::chart::CHART;
use crate::tools::{output, tool};

/// How long the API server may take to serve new CRDs.
const SOON: Duration = Duration::from_secs(60);

/// Values that render each part of the chart, except for the objects of the Prometheus Operator.
fn all_values() -> Value {
    let term = json!({ "matchExpressions": [{ "key": "rack", "operator": "Exists" }] });
    let affinity = json!({ "nodeAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [term] },
    } });
    let pod = json!({
        "tolerations": [{ "key": "edge", "operator": "Exists" }],
        "nodeSelector": { "rack": "a" },
        "podAnnotations": { "example.com/team": "network" },
    });
    let (mut controller, mut speaker) = (pod.clone(), pod);
    controller["affinity"] = affinity;
    controller["podDisruptionBudget"] = json!({ "enabled": true });
    controller["flags"] = json!({ "lease-seconds": 10 });
    speaker["flags"] = json!({ "profile": "fast", "gossip-port": 9700 });
    json!({
        "imagePullSecrets": [{ "name": "registry" }],
        "loadBalancerClass": "example.com/lan",
        "config": { "pools": [{ "name": "lan", "addresses": ["192.0.2.0/28"] }] },
        "controller": controller,
        "speaker": speaker,
        "bgp": { "enabled": true, "flags": { "drain-seconds": 3 } },
        "monitoring": { "dashboard": true },
    })
}

#[test]
fn a_real_api_server_accepts_every_manifest() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = |name: &str| folder.path().join(name).display().to_string();
    let server = ApiServer::start(&folder.path().join("server")).expect("an API server");
    let apply_by = |option: &str, path: &str| {
        let mut kubectl = server.kubectl();
        output(kubectl.args(["apply", "--validate=strict", option, path]));
    };
    let apply = |path: &str| apply_by("-f", path);
    apply("deploy/ferrolb.yaml");
    apply_by("-k", "config/crd");
    let kinds = Kind::ALL.map(|kind| format!("{}.metallb.io", kind.plural()));
    wait::until("the CRDs to be served", SOON, || {
        let mut kubectl = server.kubectl();
        run::output(kubectl.args(["get", &kinds.join(",")])).map_err(|error| error.to_string())
    })
    .expect("CRDs");
    apply("config/samples");
    output(
        server
            .kubectl()
            .args(["create", "namespace", "metallb-system"]),
    );
    for overlay in [
        "api-address",
        "bgp",
        "forwarding",
        "metallb",
        "no-forwarding",
        "registry",
        "workers",
    ] {
        apply_by("-k", &format!("deploy/overlays/{overlay}"));
    }
    output(
        server
            .kubectl()
            .args(["create", "namespace", "external-dns"]),
    );
    for example in ["sites", "proxy", "external-dns"] {
        apply(&format!("deploy/examples/ingress/{example}.yaml"));
    }
    fs::write(file("values.json"), all_values().to_string()).expect("values");
    let mut helm = tool("helm", ["template", "any", CHART, "--kube-version=1.36"]);
    helm.args([
        "--namespace=ferrolb-system",
        "--values",
        &file("values.json"),
    ]);
    fs::write(file("chart.yaml"), output(&mut helm)).expect("a manifest");
    apply(&file("chart.yaml"));
}
