# Adds BGP to an installation. `deploy/ferrolb-bgp.yaml` has the same objects in one file.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../config/bgp
  - daemonset.yaml
images:
  - name: ferrolb-bgp
    newName: ferrolb.local/ferrolb-bgp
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
