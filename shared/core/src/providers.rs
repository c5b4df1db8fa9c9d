//! Other load balancers: the signs that one is running, and the warning that the controller gives before
//! it assigns addresses. Pure.

use std::collections::BTreeMap;

use serde_json::Value;

/// Objects that exist while a provider assigns addresses. What only announces them is none: the
/// speakers of MetalLB go on for a while when one migrates. cloud-provider-kind runs outside of the
/// cluster, so it is known only by what it wrote, and so is kube-vip in static pods.
#[derive(Debug, Clone, Copy)]
pub struct Sign {
    /// The provider's name, as in `disputes`.
    pub provider: &'static str,
    /// Group, version, kind and plural of the objects.
    pub resource: [&'static str; 4],
    /// Selects them by their fields.
    pub fields: &'static str,
    /// Selects them by their labels.
    pub labels: &'static str,
}

impl Sign {
    /// Whether the controller looks for this sign too, and not only the plugin. The DaemonSets have no fixed names,
    /// so it would need the right to read all of them, with any secrets in their specs.
    #[must_use]
    pub fn is_for_controller(&self) -> bool {
        self.resource != DAEMON_SETS
    }
}

const DEPLOYMENTS: [&str; 4] = ["apps", "v1", "Deployment", "deployments"];
const DAEMON_SETS: [&str; 4] = ["apps", "v1", "DaemonSet", "daemonsets"];

/// Without this variable it serves nothing but the address of the API server. Not called kube-vip:
/// in static pods that writes addresses, too.
const KUBE_VIP: (&str, &str) = ("kube-vip (DaemonSet)", "svc_enable");

/// All known signs. `config/rbac` allows listing only the Deployments with these names.
pub const SIGNS: [Sign; 7] = [
    Sign {
        provider: "MetalLB",
        resource: DEPLOYMENTS,
        fields: "metadata.name=controller",
        labels: "app=metallb",
    },
    // Installed by Helm.
    Sign {
        provider: "MetalLB",
        resource: DEPLOYMENTS,
        fields: "metadata.name=metallb-controller",
        labels: "",
    },
    // Not called kube-vip: that writes addresses without this one, too.
    Sign {
        provider: "kube-vip-cloud-provider",
        resource: DEPLOYMENTS,
        fields: "metadata.name=kube-vip-cloud-provider",
        labels: "",
    },
    // By its own manifest, or by Helm.
    Sign {
        provider: KUBE_VIP.0,
        resource: DAEMON_SETS,
        fields: "",
        labels: "app.kubernetes.io/name in (kube-vip-ds, kube-vip)",
    },
    // One for each Service, with pods called `svclb-`.
    Sign {
        provider: "K3s ServiceLB",
        resource: DAEMON_SETS,
        fields: "",
        labels: "svccontroller.k3s.cattle.io/svcname",
    },
    cilium("v2"),
    // Before Cilium 1.18.
    cilium("v2alpha1"),
];

const fn cilium(version: &'static str) -> Sign {
    let kind = "CiliumLoadBalancerIPPool";
    Sign {
        provider: "Cilium LB IPAM",
        resource: ["cilium.io", version, kind, "ciliumloadbalancerippools"],
        fields: "",
        labels: "",
    }
}

/// Whether a provider assigns addresses to Services without a class: its workload is not scaled to zero,
/// and has no class of its own. `object` is the workload without metadata.
#[must_use]
pub fn assigns(provider: &str, object: &Value) -> bool {
    let spec = &object["spec"];
    let of_container = |field: &str| {
        let list = spec.pointer(&format!("/template/spec/containers/0/{field}"));
        list.and_then(Value::as_array).into_iter().flatten()
    };
    let is_on = |variable: &Value| variable["name"] == KUBE_VIP.1 && variable["value"] == "true";
    if provider == KUBE_VIP.0 && !of_container("env").any(is_on) {
        return false;
    }
    let mut arguments = of_container("args").filter_map(Value::as_str);
    let is_disabled = spec["disabled"].as_bool() == Some(true);
    let is_stopped = is_disabled || spec["replicas"].as_u64() == Some(0);
    !is_stopped && !arguments.any(|argument| argument.starts_with("--lb-class"))
}

/// Names the other providers, if there are any. `written` counts the Services whose addresses each
/// provider wrote. `running` says whether each provider that we looked for still assigns addresses. A
/// provider that has been removed causes no warning.
#[must_use]
pub fn other_providers(
    mut written: BTreeMap<&'static str, usize>,
    running: &BTreeMap<&'static str, bool>,
) -> Option<String> {
    written.retain(|provider, _| running.get(provider) != Some(&false));
    for (&provider, _) in running.iter().filter(|(_, runs)| **runs) {
        written.entry(provider).or_default();
    }
    let names = written.iter().map(|(provider, services)| match services {
        0 => (*provider).to_owned(),
        _ => format!("{provider} (Services served: {services})"),
    });
    let names = names.collect::<Vec<_>>().join(", ");
    (!names.is_empty()).then_some(names)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{KUBE_VIP, assigns, other_providers};

    fn with_argument(argument: &str) -> Value {
        let container = json!({"args": ["--port=7472", argument]});
        json!({"spec": {"replicas": 1, "template": {"spec": {"containers": [container]}}}})
    }

    #[test]
    fn a_provider_that_is_stopped_or_has_a_class_of_its_own_is_none() {
        for (object, expected) in [
            (with_argument("--log-level=info"), true),
            (with_argument("--lb-class=example.com/other"), false),
            (json!({"spec": {"replicas": 0}}), false),
            (json!({"spec": {"blocks": []}}), true),
            (json!({"spec": {"disabled": true}}), false),
        ] {
            assert_eq!(assigns("MetalLB", &object), expected, "{object}");
        }
        for (value, expected) in [("true", true), ("false", false)] {
            let mut object = with_argument("manager");
            let variable = json!([{"name": KUBE_VIP.1, "value": value}]);
            object["spec"]["template"]["spec"]["containers"][0]["env"] = variable;
            assert_eq!(assigns(KUBE_VIP.0, &object), expected);
        }
        assert!(!assigns(KUBE_VIP.0, &with_argument("manager")));
    }

    #[test]
    fn providers_that_run_are_named_and_what_others_wrote_unless_they_are_gone() {
        let written = [("K3s ServiceLB", 2), ("MetalLB", 5), ("OpenELB", 1)];
        let running = [
            ("Cilium LB IPAM", true),
            ("K3s ServiceLB", true),
            ("MetalLB", false),
        ];
        let named = other_providers(written.into(), &running.into());
        let expected =
            "Cilium LB IPAM, K3s ServiceLB (Services served: 2), OpenELB (Services served: 1)";
        assert_eq!(named.as_deref(), Some(expected));
        let gone = other_providers([("MetalLB", 5)].into(), &[("MetalLB", false)].into());
        assert_eq!(gone, None, "after a migration");
    }
}
