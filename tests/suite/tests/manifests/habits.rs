//! Values that people know from the charts of MetalLB and cert-manager, and from parent charts.

use std::fs;

use serde_json::{Value, json};

use crate::chart::{CHART, refusal, rendered};
use crate::objects::Objects;
use crate::tools::{checkout, output, tool};

const SPEAKER: &str = "DaemonSet ferrolb-system/ferrolb-speaker";
const CONTROLLER: &str = "Deployment ferrolb-system/ferrolb-controller";

fn yaml(text: &str) -> Value {
    serde_saphyr::from_str(text).expect("YAML")
}

#[test]
fn a_familiar_name_has_the_effect_of_ours() {
    for (familiar, ours) in [
        (
            "{enabled: true, nameOverride: lb, fullnameOverride: lb, rbac: {create: true}}",
            "{}",
        ),
        (
            "{speaker: {enabled: true, tolerateMaster: true, frr: {enabled: false}}, frrk8s: {enabled: false}}",
            "{}",
        ),
        (
            "{controller: {nodeSelector: {kubernetes.io/os: linux}, serviceAccount: {create: true}}}",
            "{}",
        ),
        ("{installCRDs: true, crds: {keep: true}}", "{}"),
        ("installCRDs: false", "crds: {install: false}"),
        ("crds: {enabled: false}", "crds: {install: false}"),
        ("replicaCount: 1", "controller: {replicas: 1}"),
        (
            "{nodeSelector: {a: b}, resources: {limits: {memory: 1Gi}}}",
            "controller: {nodeSelector: {a: b}, resources: {limits: {memory: 1Gi}}}",
        ),
        ("image: {tag: 7}", "image: {tag: '7'}"),
        (
            "controller: {logLevel: debug}",
            "controller: {flags: {log: debug}}",
        ),
        (
            "speaker: {logLevel: all, ignoreExcludeLB: true}",
            "speaker: {flags: {log: trace, ignore-exclude-label: true}}",
        ),
        (
            "speaker: {extraArgs: [--profile=fast]}",
            "speaker: {flags: {profile: fast}}",
        ),
        (
            "controller: {labels: {a: b}}",
            "controller: {podLabels: {a: b}}",
        ),
        (
            "global: {imagePullSecrets: [registry]}",
            "imagePullSecrets: [{name: registry}]",
        ),
        ("global: {commonLabels: {a: b}}", "commonLabels: {a: b}"),
        (
            "prometheus: {servicemonitor: {enabled: true}}",
            "monitoring: {podMonitor: true}",
        ),
        (
            "prometheus: {namespace: m, serviceAccount: p, serviceMonitor: {enabled: true}, prometheusRule: {enabled: true, additionalLabels: {a: b}}}",
            "monitoring: {podMonitor: true, rules: true, labels: {a: b}}",
        ),
    ] {
        let difference = rendered(&yaml(familiar)).difference(&rendered(&yaml(ours)));
        assert_eq!(difference, [""; 0], "{familiar}");
    }
}

#[test]
fn labels_scheduling_and_extra_objects_reach_their_places() {
    let rack = json!({"key": "rack", "operator": "Exists"});
    let terms = |expressions| json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{"matchExpressions": expressions}]}}});
    let mut values = yaml(
        "
        commonLabels: {team: net, app.kubernetes.io/name: other}
        bgp: {enabled: true, podLabels: {tier: edge}}
        extraObjects: [{apiVersion: v1, kind: Secret, metadata: {name: '{{ .Release.Name }}'}}]",
    );
    for program in ["controller", "speaker"] {
        values[program] = yaml(
            "{podLabels: {tier: edge, app.kubernetes.io/component: x}, runtimeClassName: crun, serviceAccount: {annotations: {a: b}}}",
        );
    }
    values["speaker"]["affinity"] = terms(json!([rack]));
    let objects = rendered(&values);
    for name in objects.names().filter(|name| *name != "Secret any") {
        let labels = &objects.get(name)["metadata"]["labels"];
        assert_eq!(
            [&labels["team"], &labels["app.kubernetes.io/name"]],
            ["net", "ferrolb"],
            "{name}"
        );
    }
    objects.get("Secret any");
    for (workload, program) in [
        (CONTROLLER, "controller"),
        (SPEAKER, "speaker"),
        ("DaemonSet ferrolb-system/ferrolb-bgp", "bgp"),
    ] {
        let labels = &objects.get(workload)["spec"]["template"]["metadata"]["labels"];
        assert_eq!(
            [&labels["tier"], &labels["app.kubernetes.io/component"]],
            ["edge", program]
        );
    }
    let pod = &objects.get(SPEAKER)["spec"]["template"]["spec"];
    let real = json!({"key": "type", "operator": "NotIn", "values": ["virtual-kubelet"]});
    assert_eq!(pod["affinity"], terms(json!([rack, real])));
    assert_eq!(pod["runtimeClassName"], "crun");
    let account = objects.get("ServiceAccount ferrolb-system/ferrolb-speaker");
    assert_eq!(account["metadata"]["annotations"], json!({"a": "b"}));
}

#[test]
fn a_familiar_value_that_cannot_be_honoured_is_refused_with_the_alternative() {
    for (value, alternative) in [
        ("speaker.frr.enabled=true", "bgp.enabled"),
        ("frrk8s.enabled=true", "bgp.enabled"),
        ("rbac.create=false", "admission policies"),
        ("speaker.serviceAccount.create=false", "admission policies"),
        ("speaker.tolerateMaster=false", "speaker.tolerations"),
        ("crds.keep=false", "pools"),
    ] {
        let reason = refusal(value);
        assert!(reason.contains(alternative), "{value}: {reason}");
    }
}

#[test]
fn a_parent_chart_can_turn_the_chart_on_and_off() {
    let parent = tempfile::tempdir().expect("a folder");
    let dependency = json!({"name": "ferrolb", "version": env!("CARGO_PKG_VERSION"), "condition": "ferrolb.enabled"});
    let chart = json!({"apiVersion": "v2", "name": "site", "version": "1.0.0", "dependencies": [dependency]});
    fs::write(parent.path().join("Chart.yaml"), chart.to_string()).expect("a chart");
    let package = [
        "package",
        &checkout().join(CHART).display().to_string(),
        "--destination",
    ]
    .map(str::to_owned);
    output(tool("helm", package).arg(parent.path().join("charts")));
    let render = |enabled: bool| {
        let mut helm = tool(
            "helm",
            [
                "template",
                "any",
                "--namespace=ferrolb-system",
                "--no-hooks",
                "--kube-version=1.36",
            ],
        );
        Objects::of(&output(
            helm.arg(parent.path())
                .arg(format!("--set=ferrolb.enabled={enabled}")),
        ))
    };
    assert_eq!(render(true).difference(&rendered(&json!({}))), [""; 0]);
    assert_eq!(render(false).names().count(), 0);
}
