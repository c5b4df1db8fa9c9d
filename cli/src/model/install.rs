//! FerroLB's workloads and pods, and the settings with which they run.

use std::collections::BTreeSet;

use ferrolb_api::settings::{SETTINGS, Settings};
use ferrolb_core::class::{Classes, Installation};
use ferrolb_core::ineligible::Ineligible;
use ferrolb_eligibility::{DRAIN_TAINTS, NodeFilter, NodeView};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::migration;
use super::objects::name;
use super::workload::Workload;

/// The seconds by which the clocks of the controller and the API server may differ.
const CLOCK_SKEW: i64 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Component {
    Controller,
    Speaker,
    Bgp,
}

impl Component {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Speaker => "speaker",
            Self::Bgp => "bgp",
        }
    }

    pub(crate) fn owns(self, object: &ObjectMeta) -> bool {
        object
            .labels
            .as_ref()
            .and_then(|labels| labels.get("app.kubernetes.io/component"))
            .is_some_and(|label| label == self.label())
    }
}

#[derive(Default)]
pub(crate) struct Install {
    pub(crate) namespace: String,
    /// The Deployment and the DaemonSets.
    pub(crate) workloads: Option<Vec<Workload>>,
    pub(crate) pods: Option<Vec<Pod>>,
    /// `Some(None)` if there is no Lease.
    pub(crate) lease: Option<Option<Lease>>,
    /// The API server's clock, because the clock of a workstation may be wrong.
    pub(crate) server_time: Timestamp,
    /// The settings in the reports, each with its node.
    pub(crate) reported: Vec<(Component, String, Settings)>,
}

impl Install {
    pub(crate) fn workload(&self, component: Component) -> Option<&Workload> {
        self.workloads
            .as_ref()?
            .iter()
            .find(|workload| component.owns(&workload.metadata))
    }

    /// The pods of a component that have neither ended nor been deleted.
    pub(crate) fn pods(&self, component: Component) -> impl Iterator<Item = &Pod> {
        self.pods.iter().flatten().filter(move |pod| {
            let has_ended = matches!(phase(pod), Some("Failed" | "Succeeded"));
            component.owns(&pod.metadata) && !has_ended && pod.metadata.deletion_timestamp.is_none()
        })
    }

    /// The user name of a component's service account.
    pub(crate) fn account(&self, component: Component) -> String {
        let named = self.workload(component).and_then(Workload::service_account);
        let account = named.map_or_else(|| format!("ferrolb-{}", component.label()), str::to_owned);
        format!("system:serviceaccount:{}:{account}", self.namespace)
    }

    pub(crate) fn speaker_nodes(&self) -> impl Iterator<Item = &str> {
        self.pods(Component::Speaker)
            .map(node_of)
            .filter(|node| !node.is_empty())
    }

    pub(crate) fn speaker_on(&self, node: &str) -> Option<&Pod> {
        self.pods(Component::Speaker)
            .find(|pod| node_of(pod) == node)
    }

    /// Whether FerroLB is installed, and neither a speaker nor `ferrolb-bgp` is ready on a node.
    pub(crate) fn lacks_announcer(&self, node: &str) -> bool {
        let both = [Component::Speaker, Component::Bgp];
        let mut pods = both.iter().flat_map(|component| self.pods(*component));
        both.iter()
            .any(|component| self.readiness(*component).is_some())
            && !pods.any(|pod| node_of(pod) == node && is_ready(pod))
    }

    /// Whether a node has a speaker pod in any phase, or the DaemonSet has yet to create some pod.
    pub(crate) fn may_get_speaker(&self, node: &str) -> bool {
        let Some(pods) = self.workloads.as_ref().and(self.pods.as_ref()) else {
            return true;
        };
        let speakers = pods
            .iter()
            .filter(|pod| Component::Speaker.owns(&pod.metadata));
        let hosts: BTreeSet<_> = speakers
            .map(node_of)
            .filter(|host| !host.is_empty())
            .collect();
        let (_, desired) = self.readiness(Component::Speaker).unwrap_or_default();
        hosts.contains(node) || (hosts.len() as u64) < desired
    }

    /// The numbers of ready and of desired pods.
    pub(crate) fn readiness(&self, component: Component) -> Option<(u64, u64)> {
        self.pods.as_ref()?;
        let desired = self.workload(component)?.desired_pods();
        let ready = self
            .pods(component)
            .map(|pod| u64::from(is_ready(pod)))
            .sum();
        Some((ready, desired))
    }

    /// The pod that holds the Lease, unless the Lease has expired.
    pub(crate) fn leader(&self) -> Option<&Pod> {
        let spec = self.lease.as_ref()?.as_ref()?.spec.as_ref()?;
        let (holder, _) = spec.holder_identity.as_ref()?.rsplit_once('_')?;
        let renewed = spec.renew_time.as_ref()?.0;
        let age = self.server_time.duration_since(renewed).as_secs();
        let is_valid = age - CLOCK_SKEW <= i64::from(spec.lease_duration_seconds?);
        self.pods(Component::Controller)
            .find(|pod| is_valid && name(*pod) == holder)
    }

    /// The settings that the last leader has published.
    pub(crate) fn leader_settings(&self) -> Option<Settings> {
        let lease = self.lease.as_ref()?.as_ref()?;
        serde_json::from_str(lease.annotations().get(SETTINGS)?).ok()
    }

    fn template_settings(&self, component: Component) -> Settings {
        self.workload(component)
            .map(migration::settings)
            .unwrap_or_default()
    }

    pub(crate) fn controller_settings(&self) -> Settings {
        self.leader_settings()
            .unwrap_or_else(|| self.template_settings(Component::Controller))
    }

    /// The settings of a node's pod, or else those of another pod of the component.
    pub(crate) fn settings_on(&self, component: Component, node: &str) -> Settings {
        let reported = self.reported.iter().filter(|(of, ..)| *of == component);
        match reported.max_by_key(|(_, on, _)| on == node) {
            Some((.., settings)) => settings.clone(),
            None => self.template_settings(component),
        }
    }

    /// Which Services the controller serves, if its classes are known.
    pub(crate) fn served(&self) -> Option<Installation> {
        Some(Installation::new(&self.namespace, self.classes()?))
    }

    /// The classes that the controller serves, if they are known.
    pub(crate) fn classes(&self) -> Option<Classes> {
        let published = self.leader_settings().map(|settings| settings.classes());
        published.or_else(|| migration::classes(self.workload(Component::Controller)?))
    }

    /// Where the controller reads MetalLB's resources.
    pub(crate) fn config_namespace(&self) -> String {
        let chosen = self.controller_settings().metallb_namespace;
        chosen.unwrap_or_else(|| self.namespace.clone())
    }

    /// Why neither the speaker nor `ferrolb-bgp` may announce from a node.
    pub(crate) fn exclusion(&self, node: &NodeView) -> Option<Ineligible> {
        let by = |component| {
            let settings = self.settings_on(component, &node.name);
            let defaults = || DRAIN_TAINTS.map(str::to_owned).into();
            let filter = NodeFilter {
                drain_taints: settings.drain_taints.unwrap_or_else(defaults),
                ignore_exclude_label: settings.ignore_exclude_label == Some(true),
                ..NodeFilter::default()
            };
            filter.check(node)
        };
        match [Component::Speaker, Component::Bgp].map(|component| self.workload(component)) {
            [_, None] => by(Component::Speaker),
            [None, _] => by(Component::Bgp),
            _ => by(Component::Bgp).and(by(Component::Speaker)),
        }
    }
}

pub(crate) fn phase(pod: &Pod) -> Option<&str> {
    pod.status.as_ref()?.phase.as_deref()
}

pub(crate) fn is_ready(pod: &Pod) -> bool {
    pod.status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten())
        .any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

pub(crate) fn node_of(pod: &Pod) -> &str {
    pod.spec
        .as_ref()
        .and_then(|spec| spec.node_name.as_deref())
        .unwrap_or_default()
}

/// The tag of a pod's image, or else the start of the image's digest.
pub(crate) fn version_of(pod: &Pod) -> &str {
    let image = pod
        .spec
        .as_ref()
        .and_then(|spec| spec.containers.first()?.image.as_deref())
        .unwrap_or_default()
        .rsplit('/')
        .next()
        .unwrap_or_default();
    let (named, digest) = image.split_once('@').unwrap_or((image, ""));
    named
        .split_once(':')
        .map(|(_, tag)| tag)
        .or(digest.get(..19))
        .unwrap_or("latest")
}

/// The port of `/state` and `/metrics`.
pub(crate) fn http_port(pod: &Pod) -> Option<u16> {
    let containers = &pod.spec.as_ref()?.containers;
    let port = containers
        .iter()
        .flat_map(|container| container.ports.iter().flatten())
        .find(|port| port.name.as_deref() == Some("http"))?;
    port.container_port.try_into().ok()
}
