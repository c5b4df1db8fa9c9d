# Permissions of a speaker: read, write Events, and report its announcements in objects of
# its own namespace. admission.yaml limits what it writes to its own node.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ferrolb-speaker
  namespace: ferrolb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ferrolb-speaker
rules:
  - apiGroups: [""]
    resources: [services, nodes]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # Which Services are sticky behind a proxy. A kind that the cluster lacks is no error.
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list, watch]
  - apiGroups: [traefik.io]
    resources: [ingressroutes, traefikservices]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [httproutes, grpcroutes]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.x-k8s.io]
    resources: [xbackendtrafficpolicies]
    verbs: [list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Who may read /state over the network.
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
  name: ferrolb-speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ferrolb-speaker
subjects:
  - kind: ServiceAccount
    name: ferrolb-speaker
    namespace: ferrolb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-speaker
  namespace: ferrolb-system
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # Its own DaemonSet, whose deletion makes the forwarder remove its rules.
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [ferrolb-accepted]
    verbs: [list, watch]
  # Its status objects; watched, so that one that somebody deletes is written again.
  - apiGroups: [metallb.io]
    resources: [servicel2statuses]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [metallb.io]
    resources: [servicel2statuses/status]
    verbs: [patch]
  - apiGroups: [ferrolb.io]
    resources: [speakerreports]
    verbs: [list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [ferrolb-gossip]
    verbs: [list, watch]
  # Its uid, without which a copy of the gossip keys opens nothing. In a Role, this one alone.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-speaker
  namespace: ferrolb-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ferrolb-speaker
subjects:
  - kind: ServiceAccount
    name: ferrolb-speaker
    namespace: ferrolb-system
