# One image has controller, speaker and forwarder.
image:
  repository: ferrolb.local/ferrolb
  # The chart's appVersion by default.
  tag: ""
  # For example sha256:…; takes precedence over the tag. A published chart uses the digest of its
  # own image, unless you change the repository or the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Labels of all objects and pods.
commonLabels: {}
# More objects to install, each a mapping or a text. Helm expands templates in them.
extraObjects: []

# Serve only Services with this spec.loadBalancerClass. If empty, serve Services without a class.
loadBalancerClass: ""
# With a loadBalancerClass, also serve Services without a class.
defaultClass: false

# Which pods are marked not ready when their node fails: `served` (behind the Services that FerroLB
# serves, or behind any Service where pods get no detours; after the grace time), `all` (behind any
# Service, at once) or `none`. `none` drops the right to mark pods, and also turns
# off resets and all detours: around a node that fails or shuts down, and around a terminating pod.
markPods: served

# Contents of the ConfigMap `ferrolb`: pools and l2Advertisements. null creates no ConfigMap:
# write it yourself, or use MetalLB's resources.
config: null
#  pools:
#    - name: lan
#      addresses: [192.168.1.240-192.168.1.250]

controller:
  replicas: 2
  # Flags without the leading dashes, for example {lease-seconds: 10}.
  flags: {}
  # Additions to the chart's own tolerations.
  tolerations: []
  nodeSelector: {}
  affinity: {}
  podAnnotations: {}
  podLabels: {}
  runtimeClassName: ""
  serviceAccount: {annotations: {}}
  priorityClassName: system-cluster-critical
  # More variables, as in a container's `env`. Without kube-proxy, set KUBERNETES_SERVICE_HOST
  # and KUBERNETES_SERVICE_PORT here.
  extraEnv: []
  # A non-empty value replaces the chart's default. The controller runs as any user.
  podSecurityContext: {}
  securityContext: {}
  # Lets a drain evict one controller at a time. On a single node, the drain then never ends.
  podDisruptionBudget:
    enabled: false
  resources:
    requests:
      cpu: 20m
      memory: 32Mi

speaker:
  # Flags without the leading dashes, for example {profile: fast, gossip-port: 9700}.
  flags: {}
  # By default on every node, whatever its taints.
  tolerations:
    - operator: Exists
  nodeSelector: {}
  affinity: {}
  podAnnotations: {}
  podLabels: {}
  runtimeClassName: ""
  serviceAccount: {annotations: {}}
  priorityClassName: system-node-critical
  # More variables, as in a container's `env`. Without kube-proxy, set KUBERNETES_SERVICE_HOST
  # and KUBERNETES_SERVICE_PORT here.
  extraEnv: []
  # A non-empty value replaces the chart's default. The speaker needs user 0 and NET_RAW.
  podSecurityContext: {}
  securityContext: {}
  # Speakers replaced at a time, as a share of the nodes that is rounded up. Nodes that are
  # down count too.
  maxUnavailable: 34%
  # No CPU limit: a throttled speaker stops answering. The schema refuses one.
  # With a memory limit, a speaker ignores the Services that do not fit: see docs/limits.md.
  resources:
    requests:
      cpu: 200m
      memory: 32Mi

# The DaemonSet ferrolb-bgp: see docs/bgp.md.
bgp:
  enabled: false
  # By default, image.repository with -bgp appended, and image.tag.
  image: {repository: "", tag: "", digest: ""}
  # Gives BIRD the capability NET_ADMIN, without which BFD stays down on Linux before 5.17.
  netAdmin: false
  # Flags without the leading dashes, for example {drain-seconds: 10}.
  flags: {}
  nodeSelector: {}
  podAnnotations: {}
  podLabels: {}
  extraEnv: []
  # A non-empty value replaces the chart's default. The resources are for each of the two containers.
  tolerations: []
  resources: {}

# The container `forwarder` in the speaker's pod, which has NET_ADMIN. It keeps connections through a node's
# pause and through planned moves, and sends new connections around a failed node. See docs/failover.md.
forwarding:
  enabled: true
  # The port on the node's loopback interface at which the kubelet probes that container.
  probePort: 9623
  # Replaces the chart's resources for that container, unless it is empty.
  resources: {}

# One address for all API servers: see docs/api-address.md.
apiServer:
  # A free address of your LAN, which needs no pool. If empty, the option is off.
  address: ""
  # TCP ports of the control-plane nodes besides 6443, for example [9345] for RKE2.
  extraPorts: []
  # Gives a new Service ferrolb-api a class, which keeps k3s's ServiceLB away. An existing Service keeps its
  # class, or lack of one. Argo CD cannot see the cluster: choose false there if the Service has no class.
  withClass: true

crds:
  # The chart leaves existing CRDs, such as MetalLB's, alone. `helm uninstall` keeps all CRDs.
  # Argo CD cannot leave a CRD alone, so beside MetalLB's CRDs it refuses a first installation
  # until this is false.
  install: true

networkPolicy:
  enabled: true

# podMonitor and rules need the Prometheus Operator. dashboard needs Grafana's dashboard sidecar.
monitoring:
  podMonitor: false
  rules: false
  dashboard: false
  # Labels that your Prometheus selects.
  labels: {}

# The chart also accepts these names from the charts of MetalLB and cert-manager, and from parent charts:
#
#   global.commonLabels, global.imagePullSecrets    added to commonLabels and imagePullSecrets
#   installCRDs, crds.enabled                       crds.install
#   replicaCount                                    controller.replicas
#   affinity, extraArgs, extraEnv, nodeSelector,    the same below controller
#   podAnnotations, podDisruptionBudget, podLabels,
#   resources, serviceAccount, tolerations
#   labels, logLevel, extraArgs                     below controller and speaker: podLabels, flags.log, more arguments
#   speaker.ignoreExcludeLB                         speaker.flags.ignore-exclude-label
#   prometheus.podMonitor, .serviceMonitor          with enabled and additionalLabels: monitoring.podMonitor and .labels
#   prometheus.prometheusRule                       likewise: monitoring.rules
#
# These have no effect: enabled, nameOverride, fullnameOverride, and the other values below prometheus.
# These must keep the value that is shown: rbac.create, serviceAccount.create, crds.keep, speaker.tolerateMaster,
# controller.enabled and speaker.enabled (all true); speaker.frr.enabled and frrk8s.enabled (false).
