# No speakers on control-plane nodes, so that these never announce. The label that keeps load balancers
# away from them does the same, but not every distribution sets it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
patches:
  - target: {kind: DaemonSet, name: ferrolb-speaker}
    patch: |
      - op: add
        path: /spec/template/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms/0/matchExpressions/-
        value: {key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
