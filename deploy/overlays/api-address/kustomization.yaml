# FerroLB with an address for the API server. Name the address in service.yaml; see docs/api-address.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../config/api-address
  - ../../base
  - service.yaml
labels:
  - pairs:
      app.kubernetes.io/name: ferrolb
      app.kubernetes.io/part-of: ferrolb
      app.kubernetes.io/version: 0.9.0
patches:
  - target: {kind: Deployment, name: ferrolb-controller}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: FERROLB_API_ADDRESS, value: ""}
replacements:
  - source: {kind: Service, name: ferrolb-api, fieldPath: "metadata.annotations.[ferrolb.io/loadBalancerIPs]"}
    targets:
      - select: {kind: Deployment, name: ferrolb-controller}
        fieldPaths: ["spec.template.spec.containers.0.env.[name=FERROLB_API_ADDRESS].value"]
# Admission policies must be applied before the rights that they limit.
sortOptions:
  order: legacy
  legacySortOptions:
    orderFirst: [ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, Namespace, CustomResourceDefinition,
      ServiceAccount, Role, ClusterRole, RoleBinding, ClusterRoleBinding]
