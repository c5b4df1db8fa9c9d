//! Finds the pods that a mark would delete. During a DaemonSet's rollout, Kubernetes replaces every old pod
//! that is not ready, whatever `maxUnavailable` says. The new revision may be broken.

use std::collections::BTreeMap;

/// A pod of a DaemonSet.
#[derive(Debug, Clone)]
pub struct DaemonPod {
    pub uid: String,
    /// What the names of the DaemonSet's pods begin with.
    pub daemon_set: String,
    /// The hash of its template.
    pub revision: String,
    /// How often the DaemonSet's template had changed when the pod was created.
    pub generation: u64,
}

/// The uids of the pods whose template differs from that of their DaemonSet's newest pod.
pub fn outdated(pods: &[DaemonPod]) -> impl Iterator<Item = &str> {
    let mut oldest_first = Vec::from_iter(pods);
    oldest_first.sort_by_key(|pod| pod.generation);
    let revisions = oldest_first
        .into_iter()
        .map(|pod| (&pod.daemon_set, &pod.revision));
    let newest = BTreeMap::from_iter(revisions);
    let is_outdated = move |pod: &&DaemonPod| newest.get(&pod.daemon_set) != Some(&&pod.revision);
    pods.iter().filter(is_outdated).map(|pod| &*pod.uid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pod_with_a_replaced_template_is_outdated() {
        let pods = [
            ("new", "proxy", "b", 2),
            ("old", "proxy", "a", 1),
            ("before-rollback", "logs", "a", 1),
            ("after-rollback", "logs", "a", 3),
        ];
        let pods = pods.map(|(uid, daemon_set, revision, generation)| DaemonPod {
            uid: uid.to_owned(),
            daemon_set: daemon_set.to_owned(),
            revision: revision.to_owned(),
            generation,
        });
        assert_eq!(Vec::from_iter(outdated(&pods)), ["old"]);
    }
}
