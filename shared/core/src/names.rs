//! Names of objects, keys, annotations and conditions that FerroLB uses in a
//! cluster. Pure: constants only.

pub const NAMESPACE: &str = "ferrolb-system";

/// The kubelet's usual TCP port.
pub const KUBELET_PORT: u16 = 10250;

/// ConfigMap with the configuration.
pub const CONFIG_MAP: &str = "ferrolb";

/// Key of [`CONFIG_MAP`] whose value is the configuration as YAML text.
pub const CONFIG_KEY: &str = "config.yaml";

/// Key of [`CONFIG_MAP`] used by MetalLB's legacy ConfigMap; read if
/// [`CONFIG_KEY`] is absent.
pub const LEGACY_CONFIG_KEY: &str = "config";

/// ConfigMap in which the active controller stores the accepted configuration,
/// merged from all sources, under [`CONFIG_KEY`]. The speakers read only this
/// one; a restarted controller falls back to it while the sources are invalid.
pub const ACCEPTED_CONFIG_MAP: &str = "ferrolb-accepted";

/// Annotation of [`ACCEPTED_CONFIG_MAP`]: the objects it was made from, with
/// their versions.
pub const MADE_FROM: &str = "ferrolb.io/made-from";

/// ConfigMap in which the active controller keeps the history, under [`HISTORY_KEY`].
pub const HISTORY_CONFIG_MAP: &str = "ferrolb-history";

/// Key of [`HISTORY_CONFIG_MAP`] in `binaryData`.
pub const HISTORY_KEY: &str = "history.json.gz";

/// Lease held by the active controller.
pub const LEASE: &str = "ferrolb-controller";

/// The Service of the API server's address, and its EndpointSlice, pool and advertisement.
pub const API_SERVICE: &str = "ferrolb-api";

/// Annotation of the EndpointSlice [`API_SERVICE`]: the nodes whose API server has no certificate for
/// the address, separated by commas.
pub const UNCERTIFIED_NODES: &str = "ferrolb.io/uncertified-nodes";

/// Secret with the keys that encrypt the speakers' gossip.
pub const GOSSIP_SECRET: &str = "ferrolb-gossip";

/// Key of [`GOSSIP_SECRET`] whose value is the gossip key.
pub const GOSSIP_SECRET_KEY: &str = "key";

/// Key of [`GOSSIP_SECRET`] whose value is the gossip key before the present one.
pub const GOSSIP_SECRET_PREVIOUS: &str = "previous";

/// Annotation of [`GOSSIP_SECRET`]: since when the gossip key is in use.
pub const GOSSIP_KEY_SINCE: &str = "ferrolb.io/key-since";

/// Length of the gossip key in bytes.
pub const GOSSIP_KEY_LENGTH: usize = 32;

/// Field manager and Event reporter of the controller.
pub const CONTROLLER: &str = "ferrolb-controller";

/// Field manager and Event reporter of the speakers.
pub const SPEAKER: &str = "ferrolb-speaker";

/// The program that announces by BGP, and the Secret with its peers' passwords.
pub const BGP: &str = "ferrolb-bgp";

/// Key of the Secret [`BGP`] whose value is [`Passwords`](crate::bgp::Passwords) as JSON.
pub const PASSWORDS_KEY: &str = "passwords.json";

/// Prefixes of Service annotations: FerroLB's own, and MetalLB's current and
/// legacy ones, so that its users keep their manifests.
pub const ANNOTATION_PREFIXES: [&str; 3] = ["ferrolb.io/", "metallb.io/", "metallb.universe.tf/"];

/// Annotation (after a prefix) that requests addresses: one, or one per IP
/// family separated by a comma.
pub const LOAD_BALANCER_IPS: &str = "loadBalancerIPs";

/// Annotation (after a prefix) that requests a pool by name.
pub const ADDRESS_POOL: &str = "address-pool";

/// Annotation (after a prefix) with a sharing key: Services with the same key may
/// share an address if their ports differ.
pub const ALLOW_SHARED_IP: &str = "allow-shared-ip";

/// Annotation (after a prefix) with the pool of a Service's address. The controller writes it, as MetalLB
/// does; it is no request.
pub const IP_ALLOCATED_FROM_POOL: &str = "ip-allocated-from-pool";

/// Annotation with other namespaces, separated by commas, whose Services may
/// share an address with this one; they must name this namespace in turn.
pub const ALLOW_SHARED_IP_NAMESPACES: &str = "ferrolb.io/allow-shared-ip-namespaces";

/// Annotation of a `Local` Service, `true` or `false`: whether it may share an address with a Service of other pods.
pub const ALLOW_SHARED_IP_OTHER_PODS: &str = "ferrolb.io/allow-shared-ip-other-pods";

/// Annotation of a Service, `true` or `false`: whether its pods on a failed node are marked not ready.
pub const MARK_PODS: &str = "ferrolb.io/mark-pods";

/// Annotation of a Service, `true` or `false`: whether its pods are a proxy, such as an Ingress controller.
pub const PROXY: &str = "ferrolb.io/proxy";

/// Traefik's annotation of a Service whose clients a cookie keeps on one pod.
pub const STICKY_COOKIE: &str = "traefik.ingress.kubernetes.io/service.sticky.cookie";

/// Annotation of a Service, `true` or `false`: whether all eligible nodes serve its addresses.
pub const SPREAD: &str = "ferrolb.io/spread";

/// Annotation of a Service, `true` or `false`: whether its addresses follow its pods. By default they do, unless the
/// pods are on the host network.
pub const FOLLOW_PODS: &str = "ferrolb.io/follow-pods";

/// Annotation of an `IPAddressPool`: its gateways, separated by a comma. MetalLB's CRD would drop a field.
pub const GATEWAYS: &str = "ferrolb.io/gateways";

/// Label of a Service with the name of a node. That node announces the Service on layer 2 only if no
/// other node can. `kubectl ferrolb drill` sets the label for a few seconds.
pub const AVOID_NODE: &str = "ferrolb.io/avoid-node";

/// Replaces an object's labels or annotations that are too large to read.
pub const TOO_LARGE: &str = "ferrolb.io/too-large";

/// Service condition: whether the requested addresses are assigned.
pub const ALLOCATED: &str = "ferrolb.io/Allocated";

/// Service condition: whether the addresses are announced, and by which nodes.
pub const ANNOUNCED: &str = "ferrolb.io/Announced";

/// API group of MetalLB's resources, which are read and written as they are.
pub const METALLB_GROUP: &str = "metallb.io";
