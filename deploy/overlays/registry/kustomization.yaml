# The image from your registry: put its name here.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
images:
  - name: ferrolb.local/ferrolb
    newName: registry.example/ferrolb
    # To allow this one image only: digest: sha256:…
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
