# Lets the controller mark the pods of a failed node and their endpoints not ready, and keep its own
# replicas on different nodes. Admission policies limit each right to that change, and stand first so
# that they are applied first. With --mark-pods=none these objects can be deleted.
#
# A write to the status can also change a pod's labels and addresses, and so redirect traffic.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-failed-nodes
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods/status]
        operations: [UPDATE]
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-controller')
  variables:
    - name: before
      expression: "has(oldObject.status.conditions) ? oldObject.status.conditions : []"
    - name: after
      expression: "has(object.status.conditions) ? object.status.conditions : []"
  validations:
    - expression: >-
        variables.before.exists(it, it.type == 'Ready' && it.status == 'True') &&
        variables.after.exists(it, it.type == 'Ready') &&
        variables.after.all(it, it.type != 'Ready' ||
        it.status == 'False' && has(it.reason) && it.reason == 'FerroLBNodeSilent')
      message: FerroLB may only change Ready from True to False, with the reason FerroLBNodeSilent
    - expression: >-
        variables.after.size() == variables.before.size() &&
        variables.before.all(it, it.type == 'Ready' || it in variables.after)
      message: FerroLB may not change other conditions of a pod
    - expression: >-
        dyn(object.status).size() == dyn(oldObject.status).size() &&
        dyn(oldObject.status).all(key, key == 'conditions' ||
        key in dyn(object.status) && dyn(object.status)[key] == dyn(oldObject.status)[key])
      message: FerroLB may not change other fields of a pod's status
    - expression: >-
        [dyn(object.metadata), dyn(oldObject.metadata)].all(metadata, metadata.all(key,
        key == 'managedFields' || key in dyn(object.metadata) && key in dyn(oldObject.metadata) &&
        dyn(object.metadata)[key] == dyn(oldObject.metadata)[key]))
      message: FerroLB may not change the metadata of a pod
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-failed-nodes
spec:
  policyName: ferrolb-failed-nodes
  validationActions: [Deny]
---
# A write to an EndpointSlice could redirect any Service.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-failed-endpoints
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [discovery.k8s.io]
        apiVersions: [v1]
        resources: [endpointslices]
        operations: [UPDATE]
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-controller')
    # With --api-address, the controller keeps this slice itself.
    - name: not-its-own
      expression: >-
        !(request.userInfo.username.startsWith('system:serviceaccount:' + request.namespace + ':') &&
        request.name == 'ferrolb-api' &&
        object.metadata.?labels[?'kubernetes.io/service-name'].orValue('') == 'ferrolb-api')
  variables:
    # The endpoints after and before the write, without the conditions ready and serving.
    - name: rest
      expression: >-
        [dyn(object), dyn(oldObject)].map(slice, slice.endpoints.map(e, [
        dyn(e.size()), e.addresses, dyn(e.?hostname), dyn(e.?targetRef), dyn(e.?nodeName), dyn(e.?zone),
        dyn(e.?hints), dyn(e.?deprecatedTopology), dyn(e.?conditions.?terminating)]))
  validations:
    - expression: >-
        oldObject.metadata.?labels[?'endpointslice.kubernetes.io/managed-by'].orValue('') ==
        'endpointslice-controller.k8s.io'
      message: FerroLB may only change EndpointSlices that Kubernetes derives from pods
    - expression: variables.rest[0] == variables.rest[1]
      message: FerroLB may not add, remove or redirect endpoints
    - expression: >-
        object.endpoints.all(e,
        !e.?conditions.?ready.orValue(true) && !e.?conditions.?serving.orValue(true) || e in oldObject.endpoints)
      message: FerroLB may only set the conditions ready and serving of an endpoint to false
    - expression: >-
        [dyn(object), dyn(oldObject)].all(slice, slice.all(key, key in ['metadata', 'endpoints'] ||
        key in dyn(object) && key in dyn(oldObject) && dyn(object)[key] == dyn(oldObject)[key]))
      message: FerroLB may not change other fields of an EndpointSlice
    - expression: >-
        [dyn(object.metadata), dyn(oldObject.metadata)].all(metadata, metadata.all(key,
        key in ['managedFields', 'generation'] || key in dyn(object.metadata) && key in dyn(oldObject.metadata) &&
        dyn(object.metadata)[key] == dyn(oldObject.metadata)[key]))
      message: FerroLB may not change the metadata of an EndpointSlice
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-failed-endpoints
spec:
  policyName: ferrolb-failed-endpoints
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-spread-controllers
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods]
        operations: [DELETE]
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-controller')
  validations:
    - expression: request.userInfo.username.endsWith(':' + oldObject.spec.?serviceAccountName.orValue(''))
      message: FerroLB may only delete the pods of its controller
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-spread-controllers
spec:
  policyName: ferrolb-spread-controllers
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ferrolb-failed-nodes
rules:
  # Only the pods of a failed node, the pods of DaemonSets beside them, and the controller's own replicas.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  # The controller manager, which follows the marks, may have run on the failed node.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ferrolb-failed-nodes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ferrolb-failed-nodes
subjects:
  - kind: ServiceAccount
    name: ferrolb-controller
    namespace: ferrolb-system
---
# The active controller deletes a standby replica that shares its node.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-spread-controllers
  namespace: ferrolb-system
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-spread-controllers
  namespace: ferrolb-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ferrolb-spread-controllers
subjects:
  - kind: ServiceAccount
    name: ferrolb-controller
    namespace: ferrolb-system
---
# All operators react to a failed node at once. Reports and marks must not queue behind them in
# workload-low, the priority level of service accounts.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: ferrolb-failed-nodes
spec:
  priorityLevelConfiguration:
    name: workload-high
  matchingPrecedence: 1000
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: ferrolb-controller, namespace: ferrolb-system}
      resourceRules:
        - apiGroups: ["", discovery.k8s.io, coordination.k8s.io]
          resources: [pods, pods/status, services, endpointslices, leases]
          verbs: [get, list, patch]
          clusterScope: true
          namespaces: ["*"]
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: ferrolb-speaker, namespace: ferrolb-system}
      resourceRules:
        - apiGroups: [ferrolb.io]
          resources: [speakerreports]
          verbs: [patch]
          namespaces: ["*"]
