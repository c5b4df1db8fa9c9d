# Permissions of the controller. Only the controller writes to Services, and only to their status.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ferrolb-controller
  namespace: ferrolb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ferrolb-controller
rules:
  - apiGroups: [""]
    resources: [services, namespaces]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  # In all namespaces, to warn about resources in a namespace that is not read.
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
    verbs: [list, watch]
  # Pools and BGP resources that vanish together with their CRD stay in force.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [ipaddresspools.metallb.io, bgppeers.metallb.io, bgpadvertisements.metallb.io]
    verbs: [list, watch]
  # Counts of free addresses. Pools are where --metallb-namespace says.
  - apiGroups: [metallb.io]
    resources: [ipaddresspools/status]
    verbs: [patch]
  # Their addresses, and those of their pods, are not assigned; announcements by a node that is not Ready are reported.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list, watch]
  # Where the API server is, and hosts outside of the cluster to which Services lead: no Service may
  # get their addresses. Endpoints that are pods are not read.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [cluster-info]
    verbs: [list, watch]
  # Listed once when it becomes active, to warn about other load balancers.
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [controller, metallb-controller, kube-vip-cloud-provider]
    verbs: [list]
  - apiGroups: [cilium.io]
    resources: [ciliumloadbalancerippools]
    verbs: [list]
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
  name: ferrolb-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ferrolb-controller
subjects:
  - kind: ServiceAccount
    name: ferrolb-controller
    namespace: ferrolb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-controller
  namespace: ferrolb-system
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [list, watch]
  # The accepted configuration and the history. Permission to create cannot be limited to a name.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [ferrolb-accepted, ferrolb-history]
    verbs: [update]
  # Read the announcements that speakers report, and delete those left by speakers that are gone.
  - apiGroups: [metallb.io]
    resources: [servicel2statuses]
    verbs: [list, watch, delete]
  - apiGroups: [ferrolb.io]
    resources: [speakerreports]
    verbs: [list, watch, delete]
  # The gossip keys. Permission to create cannot be limited to a name.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [ferrolb-gossip]
    verbs: [get, update]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [ferrolb-controller]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-controller
  namespace: ferrolb-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ferrolb-controller
subjects:
  - kind: ServiceAccount
    name: ferrolb-controller
    namespace: ferrolb-system
