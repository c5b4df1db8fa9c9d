# `deploy/ferrolb.yaml` has the same objects in one file (`make render`). MetalLB's CRDs are not among them: the
# controller creates those that are missing.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - ../../config/rbac
  - ../../config/reports
  - controller.yaml
  - speaker.yaml
  - network-policy.yaml
# One image has the controller, the speaker and the forwarder.
images:
  - name: ferrolb
    newName: ferrolb.local/ferrolb
    newTag: 0.9.0
labels:
  - pairs:
      app.kubernetes.io/name: ferrolb
      app.kubernetes.io/part-of: ferrolb
      app.kubernetes.io/version: 0.9.0
    includeTemplates: true
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
