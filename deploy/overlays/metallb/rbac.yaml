# Lets the controller read the ConfigMap of MetalLB before 0.13, and no other ConfigMap in that namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-legacy-config
  namespace: metallb-system
  labels: {app.kubernetes.io/name: ferrolb}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [config]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-legacy-config
  namespace: metallb-system
  labels: {app.kubernetes.io/name: ferrolb}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ferrolb-legacy-config
subjects:
  - kind: ServiceAccount
    name: ferrolb-controller
    namespace: ferrolb-system
