//! What the pods of controller and speaker may do on their nodes, and where they run. The suite `wire`
//! tries the speaker's capabilities.

use serde_json::{Value, json};

use crate::{checkout, read};

/// The pods that a workload of the installation starts.
fn pod(workload: &str) -> Value {
    let text = read(&checkout().join("deploy/ferrolb.yaml"));
    let objects: Vec<Value> = serde_saphyr::from_multiple(&text).expect("YAML");
    let mut objects = objects.into_iter();
    let found = objects.find(|object| object["kind"] == workload);
    found.expect("a workload")["spec"]["template"]["spec"].take()
}

/// Everything in a pod that gives or takes away a privilege.
fn privileges(mut pod: Value) -> Value {
    let mut containers = pod["containers"].take();
    let containers = containers.as_array_mut().expect("containers");
    let containers = containers.iter_mut();
    let of_containers: Vec<Value> = containers
        .map(|container| container["securityContext"].take())
        .collect();
    let of_host = ["hostIPC", "hostNetwork", "hostPID"];
    let of_host = of_host
        .into_iter()
        .filter(|field| pod[*field].as_bool() == Some(true));
    let volumes = pod["volumes"].as_array().into_iter().flatten();
    let from_host = volumes.filter(|volume| volume.get("hostPath").is_some());
    json!({
        "host": of_host.collect::<Vec<_>>(),
        "volumes of the host": from_host.count(),
        "init": pod["initContainers"],
        "pod": pod["securityContext"],
        "containers": of_containers,
    })
}

#[test]
fn the_pods_have_the_privileges_that_they_need_and_no_others() {
    let limited = |mut pod: Value, capabilities: &[Value], host: &[&str]| {
        pod["seccompProfile"] = json!({"type": "RuntimeDefault"});
        let container = |capabilities: &Value| {
            json!({
                "allowPrivilegeEscalation": false,
                "readOnlyRootFilesystem": true,
                "capabilities": capabilities,
            })
        };
        json!({
            "host": host,
            "volumes of the host": 0,
            "init": null,
            "pod": pod,
            "containers": Vec::from_iter(capabilities.iter().map(container)),
        })
    };
    // OpenShift refuses a user outside of the namespace's range.
    let any_user = json!({"runAsNonRoot": true});
    let controller = limited(any_user, &[json!({"drop": ["ALL"]})], &[]);
    assert_eq!(privileges(pod("Deployment")), controller);
    // An added capability is effective for root alone.
    let added = ["NET_RAW", "NET_ADMIN"].map(|name| json!({"drop": ["ALL"], "add": [name]}));
    let root = json!({"runAsUser": 0, "runAsGroup": 0});
    let speaker = limited(root, &added, &["hostNetwork"]);
    assert_eq!(privileges(pod("DaemonSet")), speaker);
}

#[test]
fn no_node_runs_both_controllers_while_there_is_another() {
    let pod = pod("Deployment");
    let spread = &pod["topologySpreadConstraints"][0];
    assert_eq!(spread["topologyKey"], "kubernetes.io/hostname");
    assert_eq!(spread["whenUnsatisfiable"], "DoNotSchedule");
    // Otherwise the former pods count in a rollout, and the second one waits for a dead node.
    assert_eq!(spread["matchLabelKeys"], json!(["pod-template-hash"]));
    assert_eq!(spread["nodeTaintsPolicy"], "Honor");
}
