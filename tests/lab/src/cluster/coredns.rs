//! CoreDNS as the cluster's DNS server. It knows the cluster's names, and forwards no query.

use serde_json::{Value, json};

use crate::cluster::{control_plane, ferrolb};
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::{run, wait};
use crate::options::Options;
use crate::plan;
use crate::tools::Tools;

const IMAGE: &str = "ferrolb.local/coredns:1";
const NAMESPACE: &str = "kube-system";
const COREFILE: &str = ".:53 {\n  kubernetes cluster.local\n  ready\n}\n";

/// Starts a pod on each node, and waits until all are ready.
pub(crate) fn install(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    ferrolb::add_image(dirs, options, IMAGE, [Tools::standard().program("coredns")])?;
    run::with_input(
        control_plane::kubectl(dirs).args(["-n", NAMESPACE, "apply", "-f-"]),
        &objects().to_string(),
    )?;
    let mut status = control_plane::kubectl(dirs);
    status.args(["-n", NAMESPACE, "rollout", "status", "daemonset/coredns"]);
    run::output(status.arg(wait::timeout_flag(120)?)).map(drop)
}

fn objects() -> Value {
    let metadata = json!({"name": "coredns"});
    let labels = json!({"k8s-app": "kube-dns"});
    let pod = json!({
        "serviceAccountName": "coredns",
        "containers": [{
            "name": "coredns",
            "image": IMAGE,
            "args": ["-conf", "/config/Corefile"],
            "resources": {"requests": {"cpu": "100m"}},
            "readinessProbe": {"httpGet": {"path": "/ready", "port": 8181}, "periodSeconds": 2},
            "volumeMounts": [{"name": "config", "mountPath": "/config"}],
        }],
        "volumes": [{"name": "config", "configMap": {"name": "coredns"}}],
    });
    json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"Corefile": COREFILE}},
        {
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": metadata,
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"},
            "subjects": [{"kind": "ServiceAccount", "name": "coredns", "namespace": NAMESPACE}],
        },
        {
            "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata,
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
        },
        {
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": "kube-dns"},
            "spec": {
                "clusterIP": plan::DNS_SERVICE,
                "selector": labels,
                "ports": [{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "dns-tcp", "port": 53}],
            },
        },
    ]})
}
