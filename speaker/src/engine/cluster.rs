//! What the API server shows, as far as the speaker needs it: who may announce
//! which IP, and where the other speakers are.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use ferrolb_core::change::Change;
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::names::ACCEPTED_CONFIG_MAP;

use crate::k8s::{Accepted, SpeakerPod, Update};
use crate::layer2::peers::ListedNodes;
use crate::layer2::policy::Policy;
use ferrolb_eligibility::{NodeFilter, ServiceView};

/// The state of the watches.
pub(super) struct ClusterState {
    pub(super) policy: Policy,
    gossip_address: SocketAddr,
    /// The pod that has had our gossip address. There is none if the user has chosen another address.
    own_pod: Option<ObjectKey>,
    pods: BTreeMap<ObjectKey, SpeakerPod>,
    synced: Synced,
}

/// Which first lists have arrived.
#[derive(Debug, Default)]
struct Synced {
    services: bool,
    slices: bool,
    nodes: bool,
    pods: bool,
    config: bool,
}

impl ClusterState {
    /// Nothing is known yet.
    pub(super) fn new(node_filter: NodeFilter, gossip_address: SocketAddr) -> Self {
        Self {
            policy: Policy::new(node_filter),
            gossip_address,
            own_pod: None,
            pods: BTreeMap::new(),
            synced: Synced::default(),
        }
    }

    /// Whether all first lists have arrived.
    pub(super) const fn is_synced(&self) -> bool {
        let Synced {
            services,
            slices,
            nodes,
            pods,
            config,
        } = self.synced;
        services && slices && nodes && pods && config
    }

    /// Whether a first list has arrived, so that the API server answers.
    pub(super) const fn has_a_list(&self) -> bool {
        let Synced {
            services,
            slices,
            nodes,
            pods,
            config,
        } = self.synced;
        services || slices || nodes || pods || config
    }

    /// Whether it is known which configuration there is, if any.
    pub(super) const fn knows_config(&self) -> bool {
        self.synced.config
    }

    /// The addresses of the speaker pods.
    pub(super) fn peers(&self) -> BTreeSet<SocketAddr> {
        let pods = self.pods.values();
        pods.map(|pod| SocketAddr::new(pod.ip, self.gossip_address.port()))
            .collect()
    }

    /// Finds the pod of this speaker, which runs on `node`.
    pub(super) fn find_own_pod(&mut self, node: &NodeName) {
        let is_own = |pod: &SpeakerPod| {
            !pod.is_deleted && pod.ip == self.gossip_address.ip() && pod.node.as_ref() == Some(node)
        };
        if let Some((key, _)) = self.pods.iter().find(|(_, pod)| is_own(pod)) {
            self.own_pod = Some(key.clone());
        }
    }

    /// The address of this speaker's pod, if the kubelet has changed it since the speaker started.
    pub(super) fn new_own_address(&self) -> Option<IpAddr> {
        let pod = self.pods.get(self.own_pod.as_ref()?)?;
        (pod.ip != self.gossip_address.ip()).then_some(pod.ip)
    }

    /// Whether this speaker's pod is being deleted, or is gone.
    pub(super) fn is_own_pod_deleted(&self) -> bool {
        let key = self.own_pod.as_ref();
        key.is_some_and(|key| self.pods.get(key).is_none_or(|pod| pod.is_deleted))
    }

    pub(super) fn listed_nodes(&self) -> ListedNodes {
        let nodes = self.policy.eligibility.nodes().values();
        nodes
            .map(|node| {
                (
                    node.name.clone(),
                    node.trouble.is_none().then_some(node.identity),
                )
            })
            .collect()
    }

    /// The Nodes that say that they shut down.
    pub(super) fn shutting_down(&self) -> BTreeSet<NodeName> {
        let nodes = self.policy.eligibility.nodes().values();
        nodes
            .filter(|node| node.shutting_down)
            .map(|node| node.name.clone())
            .collect()
    }

    /// The gossip addresses of the speakers that have ended, according to their kubelets.
    pub(super) fn ended_speakers(&self) -> BTreeSet<SocketAddr> {
        let running = self.pods.values().filter(|pod| !pod.has_ended);
        let running: BTreeSet<IpAddr> = running.map(|pod| pod.ip).collect();
        let mut ended = self.peers();
        ended.retain(|speaker| !running.contains(&speaker.ip()));
        ended
    }

    /// The gossip addresses of the speakers that run and should be audible. The kubelet of a dead node
    /// reports no end.
    pub(super) fn running_speakers(&self) -> BTreeSet<SocketAddr> {
        let is_up = |node: &NodeName| self.policy.eligibility.why_node_goes(node).is_none();
        let pods = self.pods.values().filter(|pod| !pod.has_ended);
        let pods = pods.filter(|pod| pod.node.as_ref().is_none_or(is_up));
        pods.map(|pod| SocketAddr::new(pod.ip, self.gossip_address.port()))
            .collect()
    }

    /// The addresses of all, each with its node.
    pub(super) fn speakers(&self) -> BTreeMap<SocketAddr, NodeName> {
        let pods = self.pods.values();
        let speaker = |pod: &SpeakerPod| {
            let address = SocketAddr::new(pod.ip, self.gossip_address.port());
            Some((address, pod.node.clone()?))
        };
        pods.filter_map(speaker).collect()
    }

    pub(super) fn services_of(&self, ip: IpAddr) -> Vec<String> {
        let services = self.policy.eligibility.services_of(ip);
        services.map(|service| service.key.to_string()).collect()
    }

    /// The IPs that Services may gain or lose by a change that is not applied yet.
    pub(super) fn ips_in(&self, change: &Change<ServiceView>) -> Vec<IpAddr> {
        let known = &self.policy.eligibility;
        let (before, after) = match change {
            Change::Apply(service) => (known.service(&service.key), Some(service)),
            Change::Delete(key) => (known.service(key), None),
            Change::Reset(_) => return known.ips().collect(),
        };
        let both = before.into_iter().chain(after).filter(|_| before != after);
        both.flat_map(|service| &service.ips).copied().collect()
    }

    pub(super) fn apply(&mut self, update: Update) {
        match update {
            Update::Config(change) => self.apply_config(change),
            Update::Service(change) => {
                self.synced.services |= matches!(change, Change::Reset(_));
                self.policy.eligibility.services_changed(change);
            }
            Update::Slice(change) => {
                self.synced.slices |= matches!(change, Change::Reset(_));
                self.policy.eligibility.slices_changed(change);
            }
            Update::Node(change) => {
                self.synced.nodes |= matches!(change, Change::Reset(_));
                self.policy.eligibility.nodes_changed(change);
            }
            // These updates concern only the agent or forwarding.
            Update::Access(_)
            | Update::Failing(_)
            | Update::Listed(_)
            | Update::Resumed(_)
            | Update::Frontend(_)
            | Update::Route(..)
            | Update::Ignoring(_)
            | Update::Uninstalled(_)
            | Update::Backends(_) => {}
            Update::Pod(change) => match change {
                Change::Apply((key, pod)) => drop(self.pods.insert(key, pod)),
                Change::Delete(key) => drop(self.pods.remove(&key)),
                Change::Reset(all) => {
                    self.pods = all.into_iter().collect();
                    self.synced.pods = true;
                }
            },
        }
    }

    /// The last configuration that could be read stays active.
    fn apply_config(&mut self, change: Change<Accepted>) {
        let accepted = change.single();
        let consequence = if self.policy.is_configured() {
            "the previous configuration stays active"
        } else {
            "announcing nothing without a configuration"
        };
        let configmap = ACCEPTED_CONFIG_MAP;
        match accepted {
            Some(Ok(config)) => {
                self.synced.config = true;
                let pools = config.pools.len();
                let advertisements = config.l2_advertisements.len();
                if self.policy.configure(*config) {
                    tracing::info!(pools, advertisements, "configuration active");
                }
            }
            Some(Err(faults)) => {
                tracing::error!(configmap, consequence, %faults, "cannot read the accepted configuration");
            }
            None => {
                // To know that there is none is enough to be ready.
                self.synced.config = true;
                tracing::warn!(
                    configmap,
                    consequence,
                    "the controller has not accepted a configuration yet"
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ferrolb_eligibility::NodeView;

    #[test]
    fn only_a_pod_that_had_the_gossip_address_can_get_a_new_one() {
        let mut cluster = ClusterState::new(NodeFilter::default(), ([192, 0, 2, 1], 9618).into());
        let steps = [("a", 9), ("b", 1), ("b", 2), ("a", 1), ("a", 101)];
        let has_new = steps.map(|(node, host)| {
            let pod = SpeakerPod {
                ip: IpAddr::from([192, 0, 2, host]),
                node: Some(node.to_owned()),
                has_ended: false,
                is_deleted: false,
            };
            cluster.apply(Update::Pod(Change::Apply((
                ObjectKey::new("ferrolb-system", node),
                pod,
            ))));
            cluster.find_own_pod(&"a".to_owned());
            cluster.new_own_address().is_some()
        });
        assert_eq!(has_new, [false, false, false, false, true]);
    }

    #[test]
    fn a_speaker_on_a_node_that_is_down_is_not_expected_to_be_heard() {
        let mut cluster = ClusterState::new(NodeFilter::default(), ([192, 0, 2, 1], 9618).into());
        for (name, last, taint) in [("a", 1, None), ("b", 2, Some("unreachable"))] {
            let taint = taint.map(|taint| format!("node.kubernetes.io/{taint}"));
            let node = NodeView {
                name: name.to_owned(),
                labels: [].into(),
                taints: taint.into_iter().collect(),
                trouble: None,
                shutting_down: false,
                identity: 0,
                addresses: Vec::new(),
            };
            let key = ObjectKey::new("ferrolb-system", name);
            let pod = SpeakerPod {
                ip: IpAddr::from([192, 0, 2, last]),
                node: Some(name.to_owned()),
                has_ended: false,
                is_deleted: false,
            };
            cluster.apply(Update::Node(Change::Apply(node)));
            cluster.apply(Update::Pod(Change::Apply((key, pod))));
        }
        let a = SocketAddr::from(([192, 0, 2, 1], 9618));
        assert_eq!(cluster.running_speakers(), [a].into());
    }
}
