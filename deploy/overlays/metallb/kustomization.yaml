# Pools and advertisements stay in MetalLB's namespace. If MetalLB still runs,
# docs/migrate.md says in which order to replace it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - rbac.yaml
patches:
  # Each flag has such a variable: see docs/flags.md.
  - target: {kind: Deployment, name: ferrolb-controller}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: FERROLB_METALLB_NAMESPACE, value: metallb-system}
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
