//! The rows of the table: which node fails, how, and what runs on it.

use clap::ValueEnum;
use ferrolb_lab::lab::{ControlPlane, FailureMode};

/// Each node has one pod unless the name says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Row {
    /// The owner runs the only control plane, and loses its link. The row also has UDP flows to its pod.
    LinkOnlyServer,
    /// The owner is one of three servers, leads nothing, and loses its link.
    LinkServer,
    /// That server runs the active controller manager.
    LinkManager,
    /// That server leads etcd too.
    LinkEtcd,
    LinkOwner,
    LinkOther,
    LinkController,
    PowerOwner,
    PowerOther,
    PowerController,
    /// The owner loses its link; its pod is behind two more Services.
    LinkThreeServices,
    /// The owner loses its link; each pod is also the only endpoint of a Service, so no pod is marked.
    LinkServicePerPod,
    /// Node 1 loses its link, and has 40 pods behind 20 Services in 20 namespaces.
    LinkNamespaces,
    /// Node 1 loses its link, and has 30 pods.
    #[value(name = "link-30-pods")]
    Link30Pods,
    /// Node 1 loses its link, and has 100 pods.
    #[value(name = "link-100-pods")]
    Link100Pods,
}

impl Row {
    pub(super) fn name(self) -> String {
        let value = self.to_possible_value();
        value
            .map(|value| value.get_name().to_owned())
            .unwrap_or_default()
    }

    pub(super) const fn how(self) -> FailureMode {
        match self {
            Self::PowerOwner | Self::PowerOther | Self::PowerController => FailureMode::Power,
            _ => FailureMode::Link,
        }
    }

    pub(super) const fn control_plane(self) -> ControlPlane {
        match self {
            Self::LinkServer | Self::LinkManager | Self::LinkEtcd => ControlPlane::ThreeNodes,
            Self::LinkOnlyServer => ControlPlane::OneNode,
            _ => ControlPlane::Apart,
        }
    }

    /// Whether the row's Service is like the baselines, which have one pod on each node.
    pub(super) const fn has_baselines(self) -> bool {
        !matches!(
            self,
            Self::LinkNamespaces | Self::Link30Pods | Self::Link100Pods
        )
    }
}
