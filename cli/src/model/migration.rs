//! Programs before format 3 publish no settings, so their pod templates are the only evidence.

use ferrolb_api::settings::Settings;
use ferrolb_core::class::Classes;

use super::workload::Workload;

pub(super) fn settings(workload: &Workload) -> Settings {
    let flag = |name| workload.flag(name);
    let taints = flag("drain-taints").map(|list| list.split(',').map(str::to_owned));
    Settings {
        load_balancer_class: flag("load-balancer-class").unwrap_or_default().to_owned(),
        default_class: flag("default-class") == Some("true"),
        metallb_namespace: flag("metallb-namespace").map(str::to_owned),
        marks_pods: flag("mark-pods").map(|scope| scope != "none"),
        drain_taints: taints.map(Iterator::collect),
        ignore_exclude_label: flag("ignore-exclude-label").map(|value| value == "true"),
        gossip_port: flag("gossip-port").and_then(|port| port.parse().ok()),
    }
}

/// Returns `None` if `envFrom` may set the class.
pub(super) fn classes(workload: &Workload) -> Option<Classes> {
    let is_complete = workload
        .containers()
        .all(|container| container.env_from.is_none());
    is_complete.then(|| settings(workload).classes())
}
