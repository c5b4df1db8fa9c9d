//! The view of a speaker's pod. Pure.

use std::net::IpAddr;

use ferrolb_api::objects::Pod;
use ferrolb_core::key::NodeName;

const CONTAINER: &str = "speaker";

#[derive(Debug, Clone)]
pub struct SpeakerPod {
    /// The pod is on the host network, so this is the Node's address.
    pub ip: IpAddr,
    pub node: Option<NodeName>,
    /// The kubelet reports that the speaker's container does not run.
    pub has_ended: bool,
    pub is_deleted: bool,
}

/// A speaker's pod, once it has an address.
pub(super) fn speaker(pod: &Pod) -> Option<SpeakerPod> {
    let containers = pod.status.container_statuses.iter().flatten();
    let containers = containers.filter(|container| container.name == CONTAINER);
    let mut states = containers.filter_map(|container| container.state.as_ref());
    Some(SpeakerPod {
        ip: pod.status.pod_ip.as_ref()?.parse().ok()?,
        node: pod.spec.node_name.clone(),
        has_ended: states.any(|state| state.running.is_none()),
        is_deleted: pod.metadata.deletion_timestamp.is_some(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::speaker;

    #[test]
    fn a_speaker_has_ended_when_its_kubelet_says_so() {
        let waiting = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        let running = json!({"running": {"startedAt": "2026-01-02T03:04:05Z"}});
        for (state, has_ended) in [(waiting, true), (running, false), (json!(null), false)] {
            let containers = json!([
                {"name": "forwarder", "state": {"waiting": {}}},
                {"name": "speaker", "state": state},
            ]);
            let status = json!({"podIP": "192.0.2.1", "containerStatuses": containers});
            let pod = from_value(json!({"metadata": {"name": "a"}, "status": status})).unwrap();
            assert_eq!(speaker(&pod).unwrap().has_ended, has_ended);
        }
    }
}
