//! Installations as users make them, on an API server of their own. No pod runs there.

use std::time::Duration;

use ferrolb_lab::wait;
use serde_json::{Value, json};

use crate::site::{CHECKOUT, Site};

/// An API server reloads its admission policies once a second.
const SOON: Duration = Duration::from_secs(30);

const KUSTOMIZATION: &str = "
resources: [ferrolb.yaml, ferrolb-bgp.yaml, rbac.yaml]
namespace: elsewhere";

/// What the forbidden writes aim at, and a user with the viewer's roles.
const TARGETS: &str = r#"
    kubectl -n elsewhere run speaker --image=x -l app.kubernetes.io/name=ferrolb,app.kubernetes.io/component=speaker
    slice='{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4", "endpoints": [], "metadata": '
    echo "$slice"'{"name": "ferrolb-api", "labels": {"kubernetes.io/service-name": "ferrolb-api"}}}' | kubectl -n elsewhere create -f -
    echo "$slice"'{"name": "kubernetes"}}' | kubectl -n default apply -f -
    kubectl create clusterrolebinding viewer --clusterrole=ferrolb-viewer --user=viewer
    kubectl -n elsewhere create rolebinding viewer --role=ferrolb-viewer --user=viewer"#;

const EVENT: &str = r#"{"apiVersion": "events.k8s.io/v1", "kind": "Event", "metadata": {"name": "x"}, "eventTime": "2026-01-01T00:00:00.000000Z", "reportingController": "a.example/b", "reportingInstance": "b", "action": "X", "reason": "X", "type": "Normal", "regarding": {"namespace": "elsewhere"}}"#;

const CRD: &str = r#"{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "xs.a.example"}, "spec": {"group": "a.example", "scope": "Cluster", "names": {"kind": "X", "plural": "xs"}, "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}]}}"#;

/// Each policy, the account that it limits, and a write that only this policy refuses.
fn forbidden_writes() -> [(&'static str, &'static str, String); 9] {
    let create = |object: &str| format!("create -f - <<'JSON'\n{object}\nJSON");
    let report = |kind| {
        json!({"apiVersion": "ferrolb.io/v1", "kind": kind, "metadata": {"name": "x"}}).to_string()
    };
    // Unlike `kubectl patch`, this needs no right to get the object.
    let label = |flag, version, kind, name| {
        let metadata = json!({"name": name, "labels": {"kubernetes.io/service-name": "neighbour"}});
        let object = json!({"apiVersion": version, "kind": kind, "metadata": metadata});
        format!("apply --server-side --force-conflicts {flag} -f - <<'JSON'\n{object}\nJSON")
    };
    let slice = |flag, name| label(flag, "discovery.k8s.io/v1", "EndpointSlice", name);
    [
        ("api-address", "controller", slice("", "ferrolb-api")),
        ("bgp", "bgp", create(&report("BGPReport"))),
        (
            "controller-objects",
            "controller",
            "create secret generic x".to_owned(),
        ),
        ("crds", "controller", create(CRD)),
        (
            "failed-endpoints",
            "controller",
            slice("-n default", "kubernetes"),
        ),
        (
            "failed-nodes",
            "controller",
            label("--subresource=status", "v1", "Pod", "speaker"),
        ),
        ("speaker-events", "speaker", create(EVENT)),
        (
            "speaker-statuses",
            "speaker",
            create(&report("SpeakerReport")),
        ),
        (
            "spread-controllers",
            "controller",
            "delete pod speaker".to_owned(),
        ),
    ]
}

/// Waits until exactly the writes of these policies pass.
fn wait_until_unguarded(site: &Site, expected: &[&str]) {
    wait::until("the policies to take effect", SOON, || {
        let passing = forbidden_writes()
            .into_iter()
            .filter(|(_, account, write)| {
                let user = format!("--as system:serviceaccount:elsewhere:ferrolb-{account}");
                let (code, text) = site.outcome(&format!(
                    "kubectl -n elsewhere {user} --dry-run=server {write}"
                ));
                assert!(
                    code == 0 || text.contains("ValidatingAdmissionPolicy"),
                    "{write}: {text}"
                );
                code == 0
            });
        let passing = Vec::from_iter(passing.map(|(policy, ..)| policy));
        (passing == expected)
            .then_some(())
            .ok_or(format!("{passing:?} pass"))
    })
    .unwrap();
}

/// Checks which policies `check` misses: for an administrator by dry runs, for a viewer by reading.
fn check_misses(site: &Site, expected: &[&str]) {
    for (user, method) in [("", "dry run"), ("--as viewer", "read")] {
        let (_, text) = site.outcome(&format!("kubectl ferrolb check -o json {user}"));
        let report: Value = serde_json::from_str(&text).expect(&text);
        let findings = report["findings"].as_array().unwrap().iter();
        let findings = findings.filter(|finding| finding["reason"] == "UnguardedRight");
        let mut missed = Vec::from_iter(
            findings.filter_map(|finding| finding["subject"].as_str()?.strip_prefix("ferrolb-")),
        );
        missed.sort_unstable();
        assert_eq!(missed, expected, "{user}: {text}");
        let mut checks = report["checks"].as_array().unwrap().iter();
        let row = checks.find(|row| row["check"] == "policies").expect(&text);
        assert!(
            row["summary"]
                .as_str()
                .unwrap()
                .ends_with(&format!("({method})")),
            "{row}"
        );
    }
}

fn administered() -> Site {
    let site = Site::empty();
    site.run("mkdir tmp; cp kubeconfig config");
    site
}

pub(crate) fn rights_are_guarded_in_any_namespace_and_check_knows(_: &Site) {
    let site = administered();
    site.write("kustomization.yaml", KUSTOMIZATION);
    site.run(&format!(
        "cp '{CHECKOUT}'/deploy/ferrolb*.yaml '{CHECKOUT}'/config/api-address/rbac.yaml .
        kubectl apply -k .; kubectl wait --for=condition=Established crd --all; {TARGETS}"
    ));
    wait_until_unguarded(&site, &[]);
    check_misses(&site, &[]);

    site.run(r#"kubectl patch validatingadmissionpolicybinding ferrolb-failed-nodes --type=merge -p '{"spec": {"validationActions": ["Audit"]}}'
        kubectl get validatingadmissionpolicy ferrolb-speaker-events -o json | sed 's/\[^:\]+/ferrolb-system/' | kubectl replace -f -"#);
    wait_until_unguarded(&site, &["failed-nodes", "speaker-events"]);
    check_misses(&site, &["failed-nodes", "speaker-events"]);

    site.run("kubectl delete validatingadmissionpolicies --all");
    let all = forbidden_writes().map(|(policy, ..)| policy);
    wait_until_unguarded(&site, &all);
    check_misses(&site, &all);
    let (code, text) = site.outcome("kubectl ferrolb check -o wide");
    assert_eq!(code, 4, "{text}");
    assert_eq!(
        site.run("kubectl -n elsewhere get pods,secrets,speakerreports -o name"),
        "pod/speaker\n"
    );

    site.run("kubectl delete clusterrole ferrolb-failed-nodes; kubectl -n elsewhere delete role ferrolb-api-address");
    check_misses(
        &site,
        &[
            "bgp",
            "controller-objects",
            "crds",
            "speaker-events",
            "speaker-statuses",
            "spread-controllers",
        ],
    );
}

/// The kinds of FerroLB's policies and roles, in the order of their last change.
fn order_of_changes(site: &Site) -> Vec<String> {
    let kinds = "validatingadmissionpolicies,validatingadmissionpolicybindings,clusterroles,roles,clusterrolebindings,rolebindings";
    let columns = "custom-columns=:.metadata.resourceVersion,:.kind";
    let list = format!(
        "kubectl get {kinds} -A -l app.kubernetes.io/name=ferrolb --no-headers -o {columns}"
    );
    let kinds = site.run(&format!("{list} | sort -n | awk '{{print $2}}'"));
    kinds.lines().map(str::to_owned).collect()
}

pub(crate) fn helm_installs_after_a_try_and_creates_policies_before_rights(_: &Site) {
    let site = administered();
    let chart = format!(
        "ferrolb '{CHECKOUT}/deploy/helm/ferrolb' --set bgp.enabled=true,apiServer.address=192.0.2.9"
    );
    site.run(&format!("helm install {chart}; helm uninstall ferrolb --wait; helm install {chart} -n lb --create-namespace"));
    let order = order_of_changes(&site);
    let is_right = |kind: &String| kind.contains("Role");
    assert!(
        order.len() > 20 && order.iter().is_sorted_by_key(is_right),
        "{order:?}"
    );

    // Kubernetes refuses to add a class to a Service, and the Service of format 3 has none.
    let class = "kubectl -n lb get service ferrolb-api -o jsonpath={.spec.loadBalancerClass}";
    assert_eq!(site.run(class), "ferrolb.io/api-server");
    site.run(&format!(
        "kubectl -n lb delete service ferrolb-api
        helm upgrade {chart} -n lb --set apiServer.withClass=false; helm upgrade {chart} -n lb"
    ));
    assert_eq!(site.run(class), "");
}
