//! Observes what FerroLB does about the pods of a failed node.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::error::LabError;
use crate::host::wait;
use crate::lab::Lab;
use crate::plan;

const SYSTEM: &str = "--namespace=ferrolb-system";
/// Kubernetes needs up to a minute to notice a failed node.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Each kubectl takes CPU time from the cluster that is being measured.
const POLL_PAUSE: Duration = Duration::from_millis(500);

/// The node of the controller that holds the Lease.
pub fn active_controller(lab: &Lab) -> Result<u8, LabError> {
    let get = |object: &str, path: &str| {
        let found = lab.kubectl([SYSTEM, "get", object, &format!("-ojsonpath={{{path}}}")]);
        found.map_err(|error| error.sentence())
    };
    wait::until("an active controller", TIMEOUT, || {
        let holder = get("lease/ferrolb-controller", ".spec.holderIdentity")?;
        let (pod, _) = holder.rsplit_once('_').ok_or("the Lease has no holder")?;
        let node = get(&format!("pod/{pod}"), ".spec.nodeName")?;
        lab.node_number(node.trim()).ok_or(node)
    })
}

/// The lines in which the controllers have logged that a node has failed. Needs no API server.
pub fn verdicts(lab: &Lab) -> Result<BTreeSet<String>, LabError> {
    let log = lab.logs("controller")?;
    let lines = log.lines().filter(|line| line.contains("node has failed"));
    Ok(lines.map(str::to_owned).collect())
}

/// The status of the condition Ready of each pod in `namespace` on `node`, with its reason.
pub fn readiness(lab: &Lab, namespace: &str, node: u8) -> Result<Vec<String>, LabError> {
    let on_node = format!("--field-selector=spec.nodeName={}", plan::node_name(node));
    let path = r#"-ojsonpath={range .items[*].status.conditions[?(@.type=="Ready")]}{.status} {.reason}{"\n"}{end}"#;
    let lines = lab.kubectl(["-n", namespace, "get", "pods", &on_node, path])?;
    Ok(lines.lines().map(|line| line.trim().to_owned()).collect())
}

/// The lines in which the controllers have logged marks. A pod shows no trace of a mark that its kubelet has undone.
pub fn marks(lab: &Lab) -> Result<BTreeSet<String>, LabError> {
    let log = lab.logs("controller")?;
    let is_mark = |line: &&str| line.contains("marked pods of");
    Ok(log.lines().filter(is_mark).map(str::to_owned).collect())
}

/// Waits until every pod in `namespace` on `node` is ready, or until none is.
pub fn wait_for_pods(lab: &Lab, namespace: &str, node: u8, ready: bool) -> Result<(), LabError> {
    let state = if ready { "ready" } else { "not ready" };
    let what = format!("the pods on {} to be {state}", plan::node_name(node));
    wait::until(&what, TIMEOUT, || {
        let pods = readiness(lab, namespace, node).map_err(|error| error.sentence())?;
        if pods
            .iter()
            .all(|readiness| readiness.starts_with("True") == ready)
        {
            return Ok(());
        }
        std::thread::sleep(POLL_PAUSE);
        Err(pods.join(", "))
    })
}

/// Waits until every endpoint on `node` is ready, or until none is. `slices` has kubectl's arguments
/// that select the EndpointSlices.
pub fn wait_for_endpoints(lab: &Lab, slices: &str, node: u8, ready: bool) -> Result<(), LabError> {
    let node = plan::node_name(node);
    let path = format!(r#"{{.items[*].endpoints[?(@.nodeName=="{node}")].conditions.ready}}"#);
    let get = format!("get endpointslices {slices} --request-timeout=2s -ojsonpath={path}");
    wait::until(
        &format!("ready={ready} in the endpoints on {node}"),
        TIMEOUT,
        || {
            let found = lab
                .kubectl(get.split(' '))
                .map_err(|error| error.sentence())?;
            if found
                .trim()
                .split(' ')
                .all(|value| value.parse() == Ok(ready))
            {
                return Ok(());
            }
            std::thread::sleep(POLL_PAUSE);
            Err(found)
        },
    )
}
