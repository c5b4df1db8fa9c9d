# The rights of ferrolb-bgp, and those that the controller needs only for BGP.
#
# A pod of ferrolb-bgp reports only about its own node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-bgp
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [ferrolb.io, metallb.io]
        apiVersions: ["*"]
        resources: [bgpreports, servicebgpstatuses, servicebgpstatuses/status]
        operations: [CREATE, UPDATE, DELETE]
  matchConditions:
    - name: by-ferrolb-bgp
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-bgp')
  variables:
    - name: node
      expression: request.userInfo.extra['authentication.kubernetes.io/node-name'][0]
    - name: pod
      expression: request.userInfo.extra['authentication.kubernetes.io/pod-name'][0]
  validations:
    - expression: >-
        request.resource.resource == 'bgpreports' ?
        request.name == variables.node : request.name.startsWith(variables.pod + '-')
      message: this object belongs to another node
    - expression: object == null || !has(object.status) || object.status.node == variables.node
      message: status.node must be the pod's own node
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-bgp
spec:
  policyName: ferrolb-bgp
  validationActions: [Deny]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ferrolb-bgp
  namespace: ferrolb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ferrolb-bgp
rules:
  - apiGroups: [""]
    resources: [services, nodes]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # To check the readers of /state.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ferrolb-bgp
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: ferrolb-bgp}
subjects:
  - {kind: ServiceAccount, name: ferrolb-bgp, namespace: ferrolb-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-bgp
  namespace: ferrolb-system
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [ferrolb-accepted]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [ferrolb-bgp]
    verbs: [list, watch]
  # To tell a rollout from a shutdown of the node.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [ferrolb.io]
    resources: [bgpreports]
    verbs: [list, watch, create, patch]
  - apiGroups: [metallb.io]
    resources: [servicebgpstatuses]
    verbs: [list, create, patch, delete]
  - apiGroups: [metallb.io]
    resources: [servicebgpstatuses/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-bgp
  namespace: ferrolb-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ferrolb-bgp}
subjects:
  - {kind: ServiceAccount, name: ferrolb-bgp, namespace: ferrolb-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-controller-bgp
  namespace: ferrolb-system
rules:
  - apiGroups: [ferrolb.io]
    resources: [bgpreports]
    verbs: [list, watch, patch]
  # The Secrets that peers name in passwordSecret.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [ferrolb-bgp]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-controller-bgp
  namespace: ferrolb-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ferrolb-controller-bgp}
subjects:
  - {kind: ServiceAccount, name: ferrolb-controller, namespace: ferrolb-system}
