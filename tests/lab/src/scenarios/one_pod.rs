//! The usual workload: the Deployment `default/web` with one pod, no probe and no `preStop` hook.

use std::net::Ipv4Addr;
use std::time::{Duration, UNIX_EPOCH};

use ferrolb_image::product::Image;
use serde_json::json;

use crate::clients::{connections, observe};
use crate::error::LabError;
use crate::host::{netns, run, wait};
use crate::lab::Lab;
use crate::plan;
use crate::scenarios::bgp::kubectl;

const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy)]
pub enum Strategy {
    Recreate,
    RollingUpdate,
}

/// Starts a new pod on `node`, and waits until the former pod is gone. A drain can still move the pod.
pub fn roll_out(lab: &Lab, node: u8, strategy: Strategy) -> Result<(), LabError> {
    let name = plan::node_name(node);
    let field = |name, path| json!({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}});
    let on_node =
        json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]});
    let preferred = json!([{"weight": 100, "preference": on_node}]);
    let template = json!({
        "metadata": {"labels": {"app": "web"}, "annotations": {"rollout": format!("{:?}", UNIX_EPOCH.elapsed())}},
        "spec": {
            "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}},
            "containers": [{
                "name": "web", "image": Image::Echo.reference(),
                "env": [field("POD_NAME", "metadata.name"), field("NODE_NAME", "spec.nodeName")],
                "ports": [{"containerPort": 8080}, {"containerPort": 8082, "protocol": "UDP"}],
            }],
        },
    });
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "labels": {"app": "web"}},
        "spec": {"selector": {"matchLabels": {"app": "web"}}, "strategy": {"type": format!("{strategy:?}")}, "template": template},
    });
    run::with_input(
        lab.kubectl_command().args(["apply", "-f-"]),
        &deployment.to_string(),
    )?;
    kubectl(lab, "rollout status deployment/web --timeout=120s")?;
    wait::until(&format!("one pod, on {name}"), TIMEOUT, || {
        let nodes = kubectl(
            lab,
            "get pods -lapp=web -ojsonpath={.items[*].spec.nodeName}",
        );
        let nodes = nodes.map_err(|error| error.sentence())?;
        (nodes == name).then_some(()).ok_or(nodes)
    })
}

/// Runs `kubectl expose` with further `flags`, and returns the address once it answers.
pub fn expose(lab: &Lab, name: &str, flags: &[&str]) -> Result<Ipv4Addr, LabError> {
    let expose = [
        "expose",
        "deployment/web",
        "--type=LoadBalancer",
        "--name",
        name,
    ];
    lab.kubectl([&expose, flags].concat())?;
    let ip = observe::wait_for_ip(lab, "default", name)?;
    serving_node(lab, ip).map(|_| ip)
}

/// Waits for an answer at `ip`, and returns the name of the pod's node.
pub fn serving_node(lab: &Lab, ip: Ipv4Addr) -> Result<String, LabError> {
    netns::enter(&lab.client_namespace(), || {
        wait::until(&format!("an answer from {ip}"), TIMEOUT, || {
            let connection = connections::connect((ip, 8080).into());
            connection
                .map(|(node, _)| node)
                .map_err(|error| error.to_string())
        })
    })?
}

/// Deletes the Deployment and its Services.
pub fn delete(lab: &Lab) -> Result<(), LabError> {
    kubectl(lab, "delete services,deployments,pods -lapp=web").map(drop)
}
