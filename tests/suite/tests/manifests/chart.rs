//! The Helm chart: the same objects as `kubectl apply -k deploy`, values that reach the
//! programs, mistakes that the schema refuses.

use std::process::Command;

use serde_json::{Value, json};

use crate::objects::{Objects, read};
use crate::tools::{checkout, kustomize, output, tool};

pub(crate) const CHART: &str = "deploy/helm/ferrolb";

/// The command that renders the chart, tests of the chart left out.
fn template() -> Command {
    template_by("helm")
}

fn template_by(program: &str) -> Command {
    let mut helm = tool(program, ["template", "any", CHART]);
    helm.args([
        "--namespace=ferrolb-system",
        "--no-hooks",
        "--kube-version=1.36",
    ]);
    helm
}

/// What the chart renders with these values.
pub(crate) fn rendered(values: &Value) -> Objects {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), values.to_string()).expect("values");
    Objects::of(&output(template().arg("--values").arg(file.path())))
}

/// What a command in `docs/migrate.md` installs, by its `--set` flags.
fn documented(command: &str) -> Objects {
    let text = read(&checkout().join("docs/migrate.md"));
    let (_, after) = text.split_once(command).expect("the command");
    let (flags, _) = after.split_once("\nkubectl").expect("the next command");
    let flags = flags.split_whitespace().filter(|word| *word != "\\");
    let flags = flags.skip_while(|word| *word != "--set");
    Objects::of(&output(template().args(flags)))
}

/// Why helm refuses these values.
pub(crate) fn refusal(value: &str) -> String {
    let mut helm = tool(
        "helm",
        ["template", "any", CHART, "--kube-version=1.36", "--set"],
    );
    let output = helm.arg(value).current_dir(checkout()).output();
    let output = output.expect("helm");
    assert!(!output.status.success(), "{value} is accepted");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn container<'a>(objects: &'a Objects, workload: &str) -> &'a Value {
    &objects.get(workload)["spec"]["template"]["spec"]["containers"][0]
}

/// The nodes that a workload runs on.
fn nodes<'a>(objects: &'a Objects, workload: &str) -> &'a Value {
    &objects.get(workload)["spec"]["template"]["spec"]["nodeSelector"]
}

const SPEAKER: &str = "DaemonSet ferrolb-system/ferrolb-speaker";
const CONTROLLER: &str = "Deployment ferrolb-system/ferrolb-controller";

#[test]
fn the_chart_is_without_faults() {
    for helm in ["helm", "helm3"] {
        output(&mut tool(
            helm,
            ["lint", "--strict", "--kube-version=1.36", CHART],
        ));
    }
}

#[test]
fn helm_3_and_helm_4_render_the_same_objects() {
    let everything = "bgp.enabled=true,apiServer.address=192.0.2.9,config.pools[0].name=lan,config.pools[0].addresses={192.0.2.8/29}";
    for values in ["bgp.enabled=false", everything] {
        let [new, old] = ["helm", "helm3"]
            .map(|helm| Objects::of(&output(template_by(helm).args(["--set", values]))));
        assert_eq!(new.difference(&old), Vec::<String>::new(), "{values}");
    }
}

#[test]
fn the_chart_and_kustomize_render_the_same_objects() {
    let ours = Objects::of(&kustomize("deploy")).like_the_chart();
    assert_eq!(rendered(&json!({})).difference(&ours), [""; 0]);
}

#[test]
fn both_programs_run_on_linux_nodes_only() {
    for objects in [Objects::of(&kustomize("deploy")), rendered(&json!({}))] {
        for workload in [SPEAKER, CONTROLLER] {
            let linux = json!({ "kubernetes.io/os": "linux" });
            assert_eq!(*nodes(&objects, workload), linux, "{workload}");
        }
    }
}

/// There they would never be ready, and count as unavailable in every rollout.
#[test]
fn speakers_run_on_no_virtual_node() {
    let terms = "/spec/template/spec/affinity/nodeAffinity/\
                 requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
    let real = json!({ "key": "type", "operator": "NotIn", "values": ["virtual-kubelet"] });
    let expected = json!([{ "matchExpressions": [real] }]);
    for objects in [Objects::of(&kustomize("deploy")), rendered(&json!({}))] {
        assert_eq!(objects.get(SPEAKER).pointer(terms), Some(&expected));
    }
}

/// Nodes that are down count as unavailable: a number would stop every rollout once so many are.
/// Kubernetes rounds the share up.
#[test]
fn the_speakers_replaced_at_a_time_are_a_share_of_the_nodes() {
    for objects in [Objects::of(&kustomize("deploy")), rendered(&json!({}))] {
        let strategy = &objects.get(SPEAKER)["spec"]["updateStrategy"]["rollingUpdate"];
        let share = strategy["maxUnavailable"].as_str();
        let share = share.and_then(|share| share.strip_suffix('%'));
        let share: usize = share.expect("a share").parse().expect("a number");
        let at_a_time = |nodes: usize| (nodes * share).div_ceil(100);
        assert_eq!(at_a_time(2), 1, "one has to answer for the other");
        for nodes in 3..=100 {
            let beside_a_dead_one = at_a_time(nodes) - 1;
            assert!(beside_a_dead_one > 0, "it stops the rollout on {nodes}");
            assert!(at_a_time(nodes) < nodes, "no speaker is left on {nodes}");
        }
    }
}

#[test]
fn the_documented_migration_by_helm_starts_speakers_in_its_last_step_only() {
    let [before, after] = ["helm install", "helm upgrade"].map(documented);
    let expected = json!({ "kubernetes.io/os": "linux", "ferrolb-speaker": "later" });
    assert_eq!(*nodes(&before, SPEAKER), expected);
    assert_eq!(
        *nodes(&after, SPEAKER),
        json!({ "kubernetes.io/os": "linux" })
    );
    for objects in [before, after] {
        let expected = json!(["--metallb-namespace=metallb-system"]);
        let role = objects.get("Role metallb-system/ferrolb-legacy-config");
        assert_eq!(role["rules"][0]["resourceNames"], json!(["config"]));
        assert_eq!(container(&objects, CONTROLLER)["args"], expected);
    }
}

#[test]
fn monitoring_is_the_same_by_chart_and_kustomize() {
    let on = json!({ "crds": { "install": false }, "monitoring": {
        "podMonitor": true, "rules": true, "dashboard": true,
    } });
    let (with, ours) = (rendered(&on), Objects::of(&kustomize("deploy/monitoring")));
    for name in ours.names() {
        let spec = |objects: &Objects| {
            let object = objects.get(name);
            (object["spec"].clone(), object["data"].clone())
        };
        assert_eq!(spec(&with), spec(&ours), "{name}");
    }
}

#[test]
fn marking_no_pods_drops_the_right_and_the_speakers_probes() {
    let wide = rendered(&json!({ "markPods": "all" }));
    let args = |objects, workload| container(objects, workload)["args"].clone();
    assert_eq!(args(&wide, CONTROLLER), json!(["--mark-pods=all"]));
    let none = rendered(&json!({ "markPods": "none" }));
    assert_eq!(args(&none, CONTROLLER), json!(["--mark-pods=none"]));
    assert_eq!(args(&none, SPEAKER), json!(["--node-silence-ms=0"]));
    let has_right = |value| output(template().args(["--set", value])).contains("pods/status");
    assert!(has_right("markPods=all") && !has_right("markPods=none"));
    assert!(refusal("markPods=off").contains("none"));
}

#[test]
fn values_reach_both_programs() {
    let objects = rendered(&json!({
        "loadBalancerClass": "example.com/lan",
        "image": { "repository": "registry.example/ferrolb", "digest": format!("sha256:{:064}", 7) },
        "config": { "pools": [{ "name": "lan", "addresses": ["192.0.2.0/28"] }] },
        "speaker": { "flags": {
            "profile": "fast", "gossip-port": 9700, "drain-taints": ["a", "b"], "ignore-exclude-label": true,
        } },
    }));
    let speaker = container(&objects, SPEAKER);
    let expected = json!([
        "--load-balancer-class=example.com/lan",
        "--drain-taints=a,b",
        "--gossip-port=9700",
        "--ignore-exclude-label",
        "--profile=fast",
    ]);
    assert_eq!(speaker["args"], expected);
    assert_eq!(speaker["ports"][1]["containerPort"], 9700);
    let policy = objects.get("ValidatingAdmissionPolicy ferrolb-gossip-port");
    let rule = &policy["spec"]["validations"][0]["expression"];
    assert!(rule.as_str().is_some_and(|rule| rule.contains("9700")));
    let controller = container(&objects, CONTROLLER);
    assert_eq!(
        controller["args"],
        json!(["--load-balancer-class=example.com/lan"])
    );
    let image = format!("registry.example/ferrolb@sha256:{:064}", 7);
    assert!(
        [speaker, controller]
            .iter()
            .all(|container| container["image"] == image)
    );
    let config = &objects.get("ConfigMap ferrolb-system/ferrolb")["data"]["config.yaml"];
    assert!(
        config
            .as_str()
            .is_some_and(|text| text.contains("192.0.2.0/28"))
    );
}

#[test]
fn default_class_reaches_both_programs() {
    let variable = json!({ "name": "FERROLB_DEFAULT_CLASS", "value": "true" });
    for value in [json!(true), json!(false), Value::Null] {
        let objects = rendered(&json!({ "defaultClass": value }));
        for workload in [SPEAKER, CONTROLLER] {
            let variables = container(&objects, workload)["env"].as_array();
            let is_set = variables.expect("variables").contains(&variable);
            assert_eq!(is_set, value == true, "{workload}: {value}");
        }
    }
}

#[test]
fn variables_and_security_contexts_reach_each_program() {
    let variable = json!({ "name": "KUBERNETES_SERVICE_HOST", "value": "192.0.2.1" });
    let (of_pod, own) = (
        json!({ "runAsNonRoot": true }),
        json!({ "privileged": false }),
    );
    let values =
        json!({ "extraEnv": [variable], "podSecurityContext": of_pod, "securityContext": own });
    let defaults = rendered(&json!({}));
    for (program, changed, other) in [
        ("controller", CONTROLLER, SPEAKER),
        ("speaker", SPEAKER, CONTROLLER),
    ] {
        let objects = rendered(&json!({ program: values }));
        let container = container(&objects, changed);
        let variables = container["env"].as_array().expect("variables");
        assert_eq!(variables.last(), Some(&variable));
        assert_eq!(container["securityContext"], own);
        let pod = &objects.get(changed)["spec"]["template"]["spec"];
        assert_eq!(pod["securityContext"], of_pod);
        assert_eq!(objects.get(other), defaults.get(other));
    }
}

/// A budget blocks the drain of a cluster's only node.
#[test]
fn a_disruption_budget_exists_only_on_request() {
    let on = rendered(&json!({ "controller": { "podDisruptionBudget": { "enabled": true } } }));
    let budget = &on.get("PodDisruptionBudget ferrolb-system/ferrolb-controller")["spec"];
    assert_eq!(budget["maxUnavailable"], 1);
    assert_eq!(budget["selector"], on.get(CONTROLLER)["spec"]["selector"]);
    let others = on.without("PodDisruptionBudget");
    assert_eq!(rendered(&json!({})).difference(&others), [""; 0]);
}

/// `helm upgrade --reuse-values` renders with the values of the older chart alone.
#[test]
fn values_that_an_older_chart_lacked_may_be_missing() {
    let mut missing =
        json!({ "extraEnv": null, "podSecurityContext": null, "securityContext": null });
    let speaker = missing.clone();
    missing["podDisruptionBudget"] = Value::Null;
    let objects = rendered(&json!({ "controller": missing, "speaker": speaker }));
    assert_eq!(objects.difference(&rendered(&json!({}))), [""; 0]);
}

#[test]
fn misspelt_values_and_a_cpu_limit_for_speakers_are_refused() {
    for (value, named) in [
        ("speakers.flags=x", "speakers"),
        ("speaker.flags.profil=fast", "profil"),
        ("speaker.flags.profile=faster", "profile"),
        ("speaker.resources.limits.cpu=1", "cpu"),
    ] {
        let reason = refusal(value);
        assert!(reason.contains(named), "{value}: {reason}");
    }
}

/// Flux appends the digest of an OCI chart to its version, and a label cannot contain a `+`.
#[test]
fn a_version_with_build_metadata_gives_a_valid_label() {
    let folder = tempfile::tempdir().unwrap();
    let package = ["package", CHART, "--version=1.2.3+abc", "--destination"];
    output(tool("helm", package).arg(folder.path()));
    let archive = folder.path().join("ferrolb-1.2.3+abc.tgz");
    let text = output(tool("helm", ["template", "--kube-version=1.36"]).arg(archive));
    assert!(text.contains("helm.sh/chart: ferrolb-1.2.3_abc"));
    assert!(!text.contains("+abc"));
}

#[test]
fn the_examples_for_flux_and_argo_cd_set_the_registry_and_a_pool() {
    let page = read(&checkout().join("docs/platforms.md"));
    let image = concat!("registry.example/ferrolb:", env!("CARGO_PKG_VERSION"));
    for (heading, path, values) in [
        ("## Flux", "/spec/chart/spec/chart", "/spec/values"),
        (
            "## Argo CD",
            "/spec/source/path",
            "/spec/source/helm/valuesObject",
        ),
    ] {
        let (_, section) = page.split_once(heading).unwrap();
        let block = section.split("```").nth(1).unwrap();
        let documents: Vec<Value> =
            serde_saphyr::from_multiple(block.trim_start_matches("yaml")).unwrap();
        let release = documents.last().unwrap();
        assert_eq!(release.pointer(path).unwrap(), CHART);
        let objects = rendered(release.pointer(values).unwrap());
        for (name, part) in [
            ("Deployment ferrolb-system/ferrolb-controller", image),
            ("DaemonSet ferrolb-system/ferrolb-speaker", image),
            ("ConfigMap ferrolb-system/ferrolb", "192.168.1.240-"),
        ] {
            let object = objects.get(name).to_string();
            assert!(object.contains(part), "{heading}: {object}");
        }
    }
}
