# With scraping, alerts and a dashboard. Needs the Prometheus Operator; the label is the one that the
# Prometheus of kube-prometheus-stack selects, if its Helm release has that name.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - ../../monitoring
patches:
  - target: {group: monitoring.coreos.com}
    patch: |
      - op: add
        path: /metadata/labels/release
        value: kube-prometheus-stack
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
