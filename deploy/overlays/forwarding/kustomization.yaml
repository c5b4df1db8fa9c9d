# The default installation with the CRDs, for scripts that turn forwarding on.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
