# What speakers may write, beyond what roles can express: only about their own node. All speakers
# have one service account, but the token of each pod names its node (Kubernetes 1.30 and later).
# So who has stolen the token of one node cannot speak for the others.
#
# All policies of FerroLB match its accounts in any namespace, and with any prefix or suffix: kustomize
# renames an account in the role bindings, but not in an expression.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-speaker-statuses
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [metallb.io]
        apiVersions: ["*"]
        resources: [servicel2statuses, servicel2statuses/status]
        operations: [CREATE, UPDATE, DELETE]
      - apiGroups: [ferrolb.io]
        apiVersions: ["*"]
        resources: [speakerreports]
        operations: [CREATE, UPDATE, DELETE]
  matchConditions:
    - name: by-a-speaker
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-speaker')
  variables:
    - name: node
      expression: >-
        has(request.userInfo.extra) && 'authentication.kubernetes.io/node-name' in request.userInfo.extra ?
        request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : ''
    # A name that is too long for a label is replaced by a hash, which cannot be computed here.
    - name: labels
      expression: >-
        variables.node.size() <= 63 ? '^' + variables.node.replace('.', '[.]') + '$' : '^[0-9a-f]{32}$'
    - name: label
      expression: >-
        object != null && has(object.metadata.labels) && 'metallb.io/node' in object.metadata.labels ?
        object.metadata.labels['metallb.io/node'] : ''
    - name: oldLabel
      expression: >-
        oldObject != null && has(oldObject.metadata.labels) && 'metallb.io/node' in oldObject.metadata.labels ?
        oldObject.metadata.labels['metallb.io/node'] : ''
  validations:
    - expression: variables.node != ''
      message: the token of a speaker must be bound to its pod
    - expression: oldObject == null || variables.oldLabel.matches(variables.labels)
      message: this object is about another node
    - expression: object == null || variables.label.matches(variables.labels)
      message: the label metallb.io/node must be the speaker's own node
    - expression: >-
        object == null ||
        (object.metadata.name.startsWith(variables.label + '-') &&
        object.metadata.name.size() == variables.label.size() + 33)
      message: the name must be the label metallb.io/node and a hash
    - expression: >-
        object == null || !has(object.status) || !has(object.status.node) ||
        object.status.node == variables.node
      message: status.node must be the speaker's own node
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-speaker-statuses
spec:
  policyName: ferrolb-speaker-statuses
  validationActions: [Deny]
---
# Speakers write Events about Services of all namespaces. Each names the node that wrote it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-speaker-events
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [events.k8s.io]
        apiVersions: [v1]
        resources: [events]
        operations: [CREATE, UPDATE]
  matchConditions:
    - name: by-a-speaker
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-speaker')
  variables:
    - name: node
      expression: >-
        has(request.userInfo.extra) && 'authentication.kubernetes.io/node-name' in request.userInfo.extra ?
        request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : ''
  validations:
    - expression: >-
        object.reportingController == 'ferrolb-speaker' && object.reportingInstance == variables.node
      message: a speaker reports in its own name and its node's
    - expression: oldObject == null || oldObject.reportingInstance == variables.node
      message: this Event is of another node
    # What the note says cannot be checked.
    - expression: >-
        object.regarding.kind == 'Service' ?
        object.reason in ['Announced', 'HandedOver', 'AddressConflict', 'NoCommonNode', 'ReversePathFilter', 'InterfacesDiffer', 'NotSpread', 'NoDetour'] :
        object.regarding.kind == 'Node' &&
        object.reason in ['StrictARPDisabled', 'GossipBlocked', 'ARPAnsweredFromTables', 'OtherGossipKey', 'LinkUnusable', 'NotForwarding', 'NodeShuttingDown', 'NodeAddressChanged', 'GatewayUnusable']
      message: a speaker reports about Services and Nodes, with certain reasons only
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-speaker-events
spec:
  policyName: ferrolb-speaker-events
  validationActions: [Deny]
---
# Whoever may create Services can name the addresses of nodes as external IPs, and kube-proxy sends the
# traffic for the ports of such a Service to its endpoints. With this port that would be the gossip
# between speakers, and the connections which show that a node goes on without its speaker.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-gossip-port
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [services]
        operations: [CREATE, UPDATE]
  matchConditions:
    - name: with-external-ips
      expression: has(object.spec.externalIPs) && object.spec.externalIPs.size() > 0
    # An older one can still be labelled and deleted.
    - name: with-another-spec
      expression: oldObject == null || object.spec != oldObject.spec
  validations:
    # The number is that of --gossip-port. The Helm chart replaces it.
    - expression: "!has(object.spec.ports) || object.spec.ports.all(it, it.port != 9618)"
      message: port 9618 of external IPs is for the speakers of FerroLB
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-gossip-port
spec:
  policyName: ferrolb-gossip-port
  validationActions: [Deny]
---
# A role cannot limit the verb create to a name. In a namespace that FerroLB shares, such as kube-system,
# a new Secret could be a bootstrap token or the token of another service account.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ferrolb-controller-objects
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: ["", coordination.k8s.io]
        apiVersions: [v1]
        resources: [secrets, configmaps, leases]
        operations: [CREATE]
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:.*ferrolb-controller')
  validations:
    - expression: >-
        object.metadata.?name.orValue('') in {
        'secrets': ['ferrolb-gossip', 'ferrolb-bgp'], 'configmaps': ['ferrolb-accepted', 'ferrolb-history'],
        'leases': ['ferrolb-controller']
        }[request.resource.resource]
      message: the controller may only create its own Secrets, ConfigMaps and Lease
    - expression: request.resource.resource != 'secrets' || object.type == 'Opaque'
      message: the controller may only create Secrets of type Opaque
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ferrolb-controller-objects
spec:
  policyName: ferrolb-controller-objects
  validationActions: [Deny]
