//! What each event does to the cluster.

use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};
use ferrolb_lab::lab::{ControlPlane, FailureMode, Lab};
use ferrolb_lab::pauses::{Pause, SPEAKERS};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{files, firewall, plan, servers, tools, wait};
use nix::sys::signal::Signal;
use serde_json::json;

use super::balancers::{USUAL_RANGE, configure};
use super::events::{
    EDIT_TIME, Event, OnCluster, OnNode, STAGGER, Step, WATCH_LAG, Workload, name,
};
use super::evidence::Setup;
use super::scene::NAMESPACE;
use crate::busy::starving::busy_pod;
use crate::ingress::site::BOOT_TIMEOUT;
use crate::pause::pause;
use crate::planned::pods;

/// The speakers of both load balancers are on the host network, and only they use the API server's ClusterIP from there.
const LAGGING: &str = "add table ip lag; add chain ip lag output { type filter hook output priority raw; }; \
    add rule ip lag output ip daddr 10.96.0.1 drop";

/// Starts the events two seconds apart, and returns when all pods are back.
pub(super) fn run(lab: &Lab, setup: Setup, step: &Step) -> Result<()> {
    let before = pods::list(lab)?;
    thread::scope(|scope| {
        let start = |(&event, index)| {
            scope.spawn(move || {
                rest(u64::from(STAGGER) * index).and_then(|()| happen(lab, setup, event))
            })
        };
        let threads = Vec::from_iter(step.0.iter().zip(0_u64..).map(start));
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().map_err(|_| anyhow!("{step} panicked"))?)
    })?;
    let is_affected = |pod: &pods::Pod| {
        step.0.iter().any(|event| match *event {
            Event::Rollout(workload) => pod.workload == name(workload),
            Event::Node(kind, node) => kind.boots() && pod.node == plan::node_name(node),
            Event::Scale(_) | Event::Cluster(_) => false,
        })
    };
    pods::expect(lab, "the pods to be back", |pods| {
        if pods.len() < before.len() {
            delete_ended_pods(lab)?;
        }
        pods::ensure_back(pods, &before, is_affected)
    })?;
    delete_ended_pods(lab)?;
    Ok(servers::wait_for_api_servers(lab)?)
}

/// Kubernetes stalls a Recreate update for minutes while the Deployment has a pod that a shutdown has ended. That
/// can be an update of this step, or of a later step.
fn delete_ended_pods(lab: &Lab) -> Result<()> {
    kubectl(
        lab,
        "delete pods --field-selector=status.phase!=Running,status.phase!=Pending --wait=false",
    )
}

/// Makes the plugin host-local start over at a node's lowest free pod address.
pub(super) fn reuse_addresses(lab: &Lab) -> Result<()> {
    let forget = ["rm", "-f", "/var/lib/cni/networks/lab/last_reserved_ip.0"];
    Ok((1..=lab.nodes()).try_for_each(|node| lab.node(node).exec(forget).map(drop))?)
}

pub(super) fn rest(seconds: u64) -> Result<()> {
    pause(Duration::from_secs(seconds))
}

/// Repeats a command while another event keeps the API server away.
pub(super) fn kubectl(lab: &Lab, words: &str) -> Result<()> {
    Ok(wait::until(words, BOOT_TIMEOUT, || {
        let all = format!("-n {NAMESPACE} --request-timeout=20s {words}");
        lab.kubectl(all.split(' ')).map(drop).map_err(|error| {
            thread::sleep(Duration::from_secs(1));
            error.sentence()
        })
    })?)
}

fn happen(lab: &Lab, setup: Setup, event: Event) -> Result<()> {
    match event {
        Event::Node(OnNode::Hang, _) if setup != Setup::Forwarding => Ok(()),
        Event::Cluster(OnCluster::Renumber) if setup == Setup::MetalLB => Ok(()),
        Event::Rollout(Workload::Db) => kubectl(lab, "rollout restart statefulset/db"),
        Event::Rollout(workload) => kubectl(
            lab,
            &format!("rollout restart deployment/{}", name(workload)),
        ),
        Event::Scale(workload) => [1, 0].into_iter().try_for_each(|more| {
            let (name, replicas) = (name(workload), workload.replicas() + more);
            kubectl(
                lab,
                &format!("scale deployment/{name} --replicas={replicas}"),
            )?;
            kubectl(
                lab,
                &format!("rollout status deployment/{name} --timeout=15s"),
            )?;
            rest(2)
        }),
        Event::Node(kind, node) => on_node(lab, kind, node),
        Event::Cluster(kind) => on_cluster(lab, setup, kind),
    }
}

fn on_node(lab: &Lab, kind: OnNode, node: u8) -> Result<()> {
    let off = |how, seconds| -> Result<()> {
        lab.fail(node, how)?;
        rest(seconds)?;
        lab.heal(node)?;
        Ok(firewall::route(lab, node)?)
    };
    let pause_time = Duration::from_secs(kind.pause().unwrap_or_default().into());
    match kind {
        OnNode::Drain => {
            let flags = "--ignore-daemonsets --delete-emptydir-data --timeout=90s";
            kubectl(lab, &format!("drain node-{node} {flags}"))?;
            kubectl(lab, &format!("uncordon node-{node}"))?;
        }
        OnNode::Reboot => {
            lab.fail(node, FailureMode::Halt)?;
            rest(6)?;
            off(FailureMode::Power, 5)?;
        }
        OnNode::Shutdown => off(FailureMode::Shutdown, 5)?,
        OnNode::PowerCut => off(FailureMode::Power, 15)?,
        OnNode::Outage => off(FailureMode::Power, 65)?,
        OnNode::Pause | OnNode::LongPause => Pause::Machine.of(lab, node, pause_time)?,
        OnNode::Unplug => Pause::Carrier.of(lab, node, pause_time)?,
        OnNode::Stall => Pause::Speaker.of(lab, node, Duration::from_secs(3))?,
        OnNode::Busy => busy_pod(lab, node, "coredns", Duration::from_secs(10))?,
        OnNode::Hang => {
            lab.node(node)
                .signal(&["ferrolb-forwarder"], Signal::SIGSTOP)?;
            rest(20)?;
        }
        OnNode::Lag => {
            lab.node(node).exec(["nft", LAGGING])?;
            rest(WATCH_LAG.into())?;
            lab.node(node).exec(["nft", "delete table ip lag"])?;
        }
        OnNode::Crash => {
            lab.node(node).signal(&SPEAKERS, Signal::SIGKILL)?;
            rest(2)?;
        }
        OnNode::Kubelet => {
            lab.stop_services(node)?;
            rest(5)?;
            lab.start_services(node)?;
        }
        OnNode::ApiServer => match lab.options()?.control_plane {
            ControlPlane::Apart => lab.restart("api")?,
            ControlPlane::OneNode => servers::while_stopped(lab, 1, || rest(5))??,
            ControlPlane::ThreeNodes => servers::while_stopped(lab, node, || rest(5))??,
        },
    }
    Ok(())
}

fn on_cluster(lab: &Lab, setup: Setup, kind: OnCluster) -> Result<()> {
    let edit = |name, range| {
        [(name, range), ("lan", USUAL_RANGE)]
            .into_iter()
            .try_for_each(|(name, range)| {
                configure(lab, setup, name, range)?;
                rest(EDIT_TIME.into())
            })
    };
    match kind {
        OnCluster::EditServices => {
            kubectl(
                lab,
                "expose deployment shop --name=extra --type=LoadBalancer --port=8080",
            )?;
            let (added, removed) = (
                json!({"port": 99, "name": "extra"}),
                json!({"port": 99, "$patch": "delete"}),
            );
            for (port, policy) in [(added, "Local"), (removed, "Cluster")] {
                let patch = json!({"spec": {"ports": [port], "externalTrafficPolicy": policy}});
                kubectl(
                    lab,
                    &format!("patch services traefik-cluster broker-cluster -p {patch}"),
                )?;
                rest(3)?;
            }
            kubectl(lab, "delete service extra")
        }
        OnCluster::EditPools => edit("home", "10.77.0.235-10.77.0.250"),
        OnCluster::Renumber => edit("lan", "10.77.0.220-10.77.0.230"),
        OnCluster::Rollback | OnCluster::Upgrade if setup == Setup::MetalLB => {
            let all = "deployment/controller daemonset/speaker -n metallb-system";
            kubectl(lab, &format!("rollout restart {all}"))?;
            kubectl(lab, &format!("rollout status {all} --timeout=15s"))
        }
        OnCluster::Rollback => {
            let manifests = tools::release(tools::PREVIOUS_RELEASE, &Stderr::new())?.manifests;
            let overlay = manifests.with_file_name("lab-no-forwarding");
            let parts =
                json!({"resources": ["../lab"], "components": ["../source/deploy/no-forwarding"]});
            files::write_json(&overlay.join("kustomization.yaml"), &parts)?;
            install(lab, setup, [manifests, overlay])
        }
        OnCluster::Upgrade => {
            let folders = ["deploy", "deploy/overlays/no-forwarding"];
            install(lab, setup, folders.map(|path| tools::checkout().join(path)))
        }
        OnCluster::Rest => rest(60),
    }
}

fn install(lab: &Lab, setup: Setup, [forwarding, no_forwarding]: [PathBuf; 2]) -> Result<()> {
    let folder = match setup {
        Setup::Forwarding => forwarding,
        Setup::NoForwarding | Setup::MetalLB => no_forwarding,
    };
    lab.kubectl(["apply", "-k", &folder.to_string_lossy()])?;
    Ok(lab.wait_for_ferrolb(BOOT_TIMEOUT)?)
}
