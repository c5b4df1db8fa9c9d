//! Each right of FerroLB that an admission policy must limit, and whether the policy does.

use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use k8s_openapi::api::rbac::v1::{ClusterRole, Role};
use kube::Resource;

use super::install::Component;
use super::objects::name;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guard {
    PodStatus,
    Endpoints,
    ApiSlice,
    PodDeletion,
    OwnObjects,
    Crds,
    SpeakerReports,
    SpeakerEvents,
    BgpReports,
}

/// How the plugin has found out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    DryRun,
    Read,
}

/// A guard whose right is granted.
pub(crate) struct Tested {
    pub(crate) guard: Guard,
    pub(crate) is_enforced: bool,
    pub(crate) method: Method,
}

/// The roles of the cluster and of FerroLB's namespace, and all admission policies with their bindings.
pub(crate) struct Rules {
    pub(crate) cluster_roles: Vec<ClusterRole>,
    pub(crate) roles: Vec<Role>,
    pub(crate) policies: Vec<ValidatingAdmissionPolicy>,
    pub(crate) bindings: Vec<ValidatingAdmissionPolicyBinding>,
}

impl Guard {
    pub(crate) const ALL: [Self; 9] = [
        Self::PodStatus,
        Self::Endpoints,
        Self::ApiSlice,
        Self::PodDeletion,
        Self::OwnObjects,
        Self::Crds,
        Self::SpeakerReports,
        Self::SpeakerEvents,
        Self::BgpReports,
    ];

    pub(crate) const fn policy(self) -> &'static str {
        self.parts().0
    }

    /// The program whose service account has the right.
    pub(crate) const fn account(self) -> Component {
        self.parts().1
    }

    /// The policy, the account, the role that grants the right, and the resource in that role.
    const fn parts(self) -> (&'static str, Component, &'static str, &'static str) {
        use Component::{Bgp, Controller, Speaker};
        match self {
            Self::PodStatus => (
                "ferrolb-failed-nodes",
                Controller,
                "ferrolb-failed-nodes",
                "pods/status",
            ),
            Self::Endpoints => (
                "ferrolb-failed-endpoints",
                Controller,
                "ferrolb-failed-nodes",
                "endpointslices",
            ),
            Self::ApiSlice => (
                "ferrolb-api-address",
                Controller,
                "ferrolb-api-address",
                "endpointslices",
            ),
            Self::PodDeletion => (
                "ferrolb-spread-controllers",
                Controller,
                "ferrolb-spread-controllers",
                "pods",
            ),
            Self::OwnObjects => (
                "ferrolb-controller-objects",
                Controller,
                "ferrolb-controller",
                "secrets",
            ),
            Self::Crds => (
                "ferrolb-crds",
                Controller,
                "ferrolb-crds",
                "customresourcedefinitions",
            ),
            Self::SpeakerReports => (
                "ferrolb-speaker-statuses",
                Speaker,
                "ferrolb-speaker",
                "servicel2statuses",
            ),
            Self::SpeakerEvents => (
                "ferrolb-speaker-events",
                Speaker,
                "ferrolb-speaker",
                "events",
            ),
            Self::BgpReports => ("ferrolb-bgp", Bgp, "ferrolb-bgp", "bgpreports"),
        }
    }
}

/// kustomize may have added a prefix or a suffix to each name.
fn named<'a, K: Resource>(objects: &'a [K], part: &'a str) -> impl Iterator<Item = &'a K> {
    objects
        .iter()
        .filter(move |object| name(*object).contains(part))
}

impl Rules {
    pub(crate) fn grant(&self, guard: Guard) -> bool {
        let (.., role, resource) = guard.parts();
        named(&self.cluster_roles, role)
            .flat_map(|role| &role.rules)
            .chain(named(&self.roles, role).flat_map(|role| &role.rules))
            .flatten()
            .flat_map(|rule| rule.resources.iter().flatten())
            .any(|granted| granted == resource)
    }

    /// Whether the policy is bound, denies, and matches the accounts of `namespace`. Only a dry run shows
    /// whether its expressions are the shipped ones.
    pub(crate) fn enforce(&self, guard: Guard, namespace: &str) -> bool {
        let accounts =
            ["[^:]+", namespace].map(|namespace| format!("system:serviceaccount:{namespace}:"));
        named(&self.policies, guard.policy()).any(|policy| {
            let condition = first_condition(policy).unwrap_or_default();
            self.is_bound_to_deny(name(policy))
                && accounts.iter().any(|accounts| condition.contains(accounts))
        })
    }

    fn is_bound_to_deny(&self, policy: &str) -> bool {
        self.bindings
            .iter()
            .flat_map(|binding| &binding.spec)
            .filter(|spec| spec.policy_name.as_deref() == Some(policy))
            .flat_map(|spec| spec.validation_actions.iter().flatten())
            .any(|action| action == "Deny")
    }
}

fn first_condition(policy: &ValidatingAdmissionPolicy) -> Option<&str> {
    let conditions = policy.spec.as_ref()?.match_conditions.as_ref()?;
    Some(&conditions.first()?.expression)
}
