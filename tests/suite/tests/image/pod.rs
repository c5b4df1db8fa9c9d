//! From the pod in a manifest to the flags with which a container engine runs its program the same
//! way.

use ferrolb_lab::tools::checkout;
use serde_json::Value;

/// The pod that a workload of the installation starts.
pub(crate) fn of(workload: &str) -> Value {
    let text = std::fs::read_to_string(checkout().join("deploy/ferrolb.yaml"));
    let objects: Vec<Value> =
        serde_saphyr::from_multiple(&text.expect("a manifest")).expect("YAML");
    let mut objects = objects.into_iter();
    let found = objects.find(|object| object["kind"] == workload);
    found.expect("a workload")["spec"]["template"]["spec"].take()
}

/// The program that it runs.
pub(crate) fn program(pod: &Value) -> &str {
    let command = &pod["containers"][0]["command"];
    command[0].as_str().expect("a program")
}

/// User, privileges, file systems and environment.
pub(crate) fn flags(pod: &Value) -> Vec<String> {
    let container = &pod["containers"][0];
    let (user, limits) = (&pod["securityContext"], &container["securityContext"]);
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut flags = Vec::new();
    if let Some(id) = user["runAsUser"].as_u64() {
        flags.push(format!("--user={id}:{}", user["runAsGroup"]));
    }
    for field in ["drop", "add"] {
        let capabilities = list(&limits["capabilities"][field]);
        let capabilities = capabilities.iter().map(text);
        flags.extend(capabilities.map(|capability| format!("--cap-{field}={capability}")));
    }
    if limits["readOnlyRootFilesystem"] == true {
        flags.push("--read-only".to_owned());
    }
    if limits["allowPrivilegeEscalation"] == false {
        flags.push("--security-opt=no-new-privileges".to_owned());
    }
    let mounts = list(&container["volumeMounts"]);
    let mounts = mounts.iter().map(|mount| text(&mount["mountPath"]));
    flags.extend(mounts.map(|path| format!("--tmpfs={path}")));
    for variable in list(&container["env"]) {
        let field = &variable["valueFrom"]["fieldRef"]["fieldPath"];
        let value = match field.as_str() {
            None => text(&variable["value"]),
            Some("metadata.namespace") => "ferrolb-system".to_owned(),
            // As in `tests/image/check.sh`.
            Some("status.hostIP") => "192.0.2.1".to_owned(),
            Some(_) => "test".to_owned(),
        };
        flags.push(format!("--env={}={value}", text(&variable["name"])));
    }
    flags
}
