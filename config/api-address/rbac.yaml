# Lets the controller keep the endpoints of the API server's address. A server-side apply creates the
# EndpointSlice under its name, so both verbs can be limited to that name.
#
# A label, not the name, decides which Service gets the slice's endpoints.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-api-address
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [discovery.k8s.io]
        apiVersions: [v1]
        resources: [endpointslices]
        resourceNames: [ferrolb-api]
        operations: [CREATE, UPDATE]
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-controller')
  validations:
    - expression: object.metadata.?labels[?'kubernetes.io/service-name'].orValue('') == 'ferrolb-api'
      message: the EndpointSlice ferrolb-api may only belong to the Service ferrolb-api
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-api-address
spec:
  policyName: ferrolb-api-address
  validationActions: [Deny]
---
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
