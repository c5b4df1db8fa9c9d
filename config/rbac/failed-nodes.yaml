# Lets the controller mark the pods of a failed node not ready, and nothing else about pods.
# With --mark-pods=none these objects can be deleted.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ferrolb-failed-nodes
rules:
  # Only after a failure, and only the pods of the failed node.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods/status]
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
      expression: request.userInfo.username == 'system:serviceaccount:ferrolb-system:ferrolb-controller'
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
