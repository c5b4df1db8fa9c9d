# Roles for users of `kubectl ferrolb`. Nothing is bound to them; docs/security.md has the commands.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ferrolb-viewer
rules:
  - apiGroups: [""]
    resources: [events, namespaces, nodes, services]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [cluster-info, kube-proxy]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list]
  - apiGroups: [metallb.io]
    resources: [bfdprofiles, bgpadvertisements, bgppeers, communities, ipaddresspools, l2advertisements, servicel2statuses]
    verbs: [list]
  - apiGroups: [ferrolb.io]
    resources: [bgpreports, speakerreports]
    verbs: [list]
  # To find FerroLB and other load balancers.
  - apiGroups: [apps]
    resources: [daemonsets, deployments]
    verbs: [list]
  - apiGroups: [cilium.io]
    resources: [ciliumloadbalancerippools]
    verbs: [list]
  # To see whether each of FerroLB's rights has its admission policy.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    verbs: [list]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-viewer
  namespace: ferrolb-system
rules:
  - apiGroups: [""]
    resources: [pods, pods/log]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [ferrolb, ferrolb-accepted, ferrolb-history]
    verbs: [get]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [ferrolb-controller]
    verbs: [get]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles]
    verbs: [list]
---
# Reads /state of the pods. This is a separate role, because speakers use the host network:
# a port-forward to a speaker reaches every port on its node's loopback interface.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-inspector
  namespace: ferrolb-system
rules:
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
