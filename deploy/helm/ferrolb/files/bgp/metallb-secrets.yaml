# With --metallb-namespace: lets the controller read the Secrets that peers name in passwordSecret.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-bgp-passwords
  namespace: metallb-system
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-bgp-passwords
  namespace: metallb-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ferrolb-bgp-passwords}
subjects:
  - {kind: ServiceAccount, name: ferrolb-controller, namespace: ferrolb-system}
