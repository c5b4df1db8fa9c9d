# Lets the controller keep the endpoints of the API server's address. A server-side apply creates the
# EndpointSlice under its name, so both verbs can be limited to that name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-api-address
  namespace: ferrolb-system
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    resourceNames: [ferrolb-api]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-api-address
  namespace: ferrolb-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ferrolb-api-address
subjects:
  - kind: ServiceAccount
    name: ferrolb-controller
    namespace: ferrolb-system
