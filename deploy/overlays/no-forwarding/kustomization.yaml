# FerroLB without forwarding between nodes, and so without NET_ADMIN: see docs/failover.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../no-forwarding
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
