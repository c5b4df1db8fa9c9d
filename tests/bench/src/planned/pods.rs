//! The pods of the cluster: where they run before a trial, and when they are back.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{plan, wait};
use serde_json::json;

use crate::ingress::site::{BOOT_TIMEOUT, kubectl};

/// The names of the Deployments, and of their containers.
pub(super) const PROXY: &str = "traefik";
pub(super) const SITE: &str = "chat";
/// Each kubectl takes CPU time from the cluster that is being measured.
const POLL_PAUSE: Duration = Duration::from_millis(1500);

/// A pod that has not ended.
#[derive(Debug)]
pub(crate) struct Pod {
    name: String,
    pub(crate) node: String,
    /// The name of its first container.
    pub(crate) workload: String,
    container: String,
    is_ready: bool,
    is_terminating: bool,
}

pub(crate) fn list(lab: &Lab) -> Result<Vec<Pod>> {
    let live = "--field-selector=status.phase!=Failed,status.phase!=Succeeded";
    let path = concat!(
        "-ojsonpath={range .items[*]}{.metadata.name},{.spec.nodeName},",
        "{.spec.containers[0].name},{.status.containerStatuses[*].containerID},",
        r#"{.status.conditions[?(@.type=="Ready")].status},{.metadata.deletionTimestamp}{"\n"}{end}"#
    );
    let text = lab.kubectl(["get", "pods", "-A", "--request-timeout=10s", live, path])?;
    let pod = |line: &str| {
        let mut fields = line.split(',').map(str::to_owned);
        Some(Pod {
            name: fields.next()?,
            node: fields.next()?,
            workload: fields.next()?,
            container: fields.next()?,
            is_ready: fields.next()? == "True",
            is_terminating: !fields.next()?.is_empty(),
        })
    };
    let pods = text.lines().map(pod).collect::<Option<_>>();
    pods.with_context(|| format!("cannot read the list of pods: {text}"))
}

/// Waits until as many pods as `before` are ready, with new containers in place of the `affected` ones. After
/// a short reboot, the old ones still look ready.
pub(crate) fn wait_until_back(
    lab: &Lab,
    before: &[Pod],
    affected: impl Fn(&Pod) -> bool,
) -> Result<()> {
    expect(lab, "the pods to be back", |pods| {
        ensure_back(pods, before, &affected)
    })
}

pub(crate) fn ensure_back(
    pods: &[Pod],
    before: &[Pod],
    affected: impl Fn(&Pod) -> bool,
) -> Result<()> {
    for pod in pods {
        let is_old = before
            .iter()
            .any(|old| affected(old) && old.container == pod.container);
        ensure!(pod.is_ready && !pod.is_terminating && !is_old, "{pod:?}");
    }
    ensure!(
        pods.len() >= before.len(),
        "{} of {} exist",
        pods.len(),
        before.len()
    );
    Ok(())
}

pub(super) fn wait_for_deployments(lab: &Lab) -> Result<()> {
    kubectl(lab, "rollout status deployments --timeout=180s").map(drop)
}

/// Adds the book's `preStop` hook to the site, or removes it.
pub(super) fn set_pre_stop(lab: &Lab, has_hook: bool) -> Result<()> {
    let lifecycle = has_hook.then(|| json!({"preStop": {"sleep": {"seconds": 5}}}));
    let containers = json!([{"name": SITE, "lifecycle": lifecycle}]);
    let patch = json!({"spec": {"template": {"spec": {"containers": containers}}}}).to_string();
    kubectl(lab, &format!("patch deployment {SITE} -p {patch}"))?;
    wait_for_deployments(lab)?;
    wait_until_back(lab, &[], |_| false)
}

/// Gives each node a pod of the site, and `owner` and the next node a pod of the proxy.
pub(super) fn place(lab: &Lab, owner: u8) -> Result<()> {
    let nodes = [0, 1, 2].map(|step| plan::node_name((owner - 1 + step) % lab.nodes() + 1));
    let before = list(lab)?;
    // The spread constraints choose among the nodes that are not cordoned.
    replace_misplaced(lab, &before, SITE, &nodes)?;
    if !misplaced(&before, PROXY, &nodes[..2]).is_empty() {
        lab.kubectl(["cordon", &nodes[2]])?;
        let taint = "--for=jsonpath={.spec.taints[0].key}=node.kubernetes.io/unschedulable";
        lab.kubectl(["wait", "node", &nodes[2], taint])?;
        replace_misplaced(lab, &before, PROXY, &nodes[..2])?;
        lab.kubectl(["uncordon", &nodes[2]])?;
    }
    wait_until_back(lab, &before, |_| false)
}

fn replace_misplaced(lab: &Lab, before: &[Pod], workload: &str, nodes: &[String]) -> Result<()> {
    for pod in misplaced(before, workload, nodes) {
        kubectl(lab, &format!("delete pod {} --wait=false", pod.name))?;
    }
    expect(lab, &format!("{workload} to run on {nodes:?}"), |pods| {
        let (count, wrong) = (of(pods, workload).count(), misplaced(pods, workload, nodes));
        let is_complete = count == nodes.len();
        ensure!(
            is_complete && wrong.is_empty(),
            "{count} exist, and these are misplaced: {wrong:?}"
        );
        Ok(())
    })
}

fn of<'a>(pods: &'a [Pod], workload: &str) -> impl Iterator<Item = &'a Pod> {
    pods.iter()
        .filter(move |pod| pod.workload == workload && !pod.is_terminating)
}

/// The pods on other nodes, and the pods that share a node with another pod.
fn misplaced<'a>(pods: &'a [Pod], workload: &str, nodes: &[String]) -> Vec<&'a Pod> {
    let mut taken = std::collections::BTreeSet::new();
    of(pods, workload)
        .filter(|pod| !nodes.contains(&pod.node) || !taken.insert(&pod.node))
        .collect()
}

pub(crate) fn expect(lab: &Lab, what: &str, check: impl Fn(&[Pod]) -> Result<()>) -> Result<()> {
    Ok(wait::until(what, BOOT_TIMEOUT, || {
        list(lab).and_then(|pods| check(&pods)).map_err(|error| {
            std::thread::sleep(POLL_PAUSE);
            format!("{error:#}")
        })
    })?)
}
