//! The places in the book to which findings refer. `make config` checks that each exists. Pure.

pub(crate) const PENDING: &str = "docs/troubleshoot.md#the-external-ip-stays-pending";
pub(crate) const UNANNOUNCED: &str =
    "docs/troubleshoot.md#it-has-an-address-but-no-node-announces-it";
pub(crate) const UNREACHABLE: &str = "docs/troubleshoot.md#clients-cannot-reach-the-address";
pub(crate) const CURL_FAILS: &str = "docs/troubleshoot.md#arp-works-but-curl-fails";
pub(crate) const CONFLICT: &str = "docs/troubleshoot.md#another-host-uses-the-address";
pub(crate) const PROVIDERS: &str = "docs/troubleshoot.md#the-address-changes-all-the-time";
pub(crate) const CONFIG: &str = "docs/troubleshoot.md#the-configuration-has-no-effect";
pub(crate) const PODS: &str = "docs/troubleshoot.md#a-pod-of-ferrolb-is-not-ready";
pub(crate) const GOSSIP: &str = "docs/troubleshoot.md#speakers-do-not-hear-each-other";
pub(crate) const BGP: &str = "docs/troubleshoot.md#a-bgp-route-is-missing";
pub(crate) const BGP_TIMERS: &str = "docs/bgp.md#when-a-node-dies";
pub(crate) const FAILOVER: &str = "docs/troubleshoot.md#failover-is-slow";
pub(crate) const CLIENTS: &str = "docs/networks.md#clients-that-do-not-follow";
pub(crate) const FORWARDING: &str = "docs/troubleshoot.md#when-a-node-cannot-forward";
pub(crate) const PLANNED_WORK: &str = "docs/operate.md#planned-work";
pub(crate) const DETOUR: &str = "docs/failover.md#the-detour";
pub(crate) const ONE_POD: &str = "docs/failover.md#services-with-one-pod";
pub(crate) const VLAN: &str = "docs/networks.md#a-pool-on-its-own-vlan";
pub(crate) const SHARING: &str = "docs/configure.md#a-shared-address";
pub(crate) const REPLICAS: &str = "docs/configure.md#run-two-replicas";
pub(crate) const GATEWAYS: &str = "docs/configure.md#gateway-api";
pub(crate) const API_ADDRESS: &str = "docs/api-address.md";
pub(crate) const PREPARE: &str = "docs/install.md#before-you-install";
pub(crate) const INSTALL: &str = "docs/install.md";
pub(crate) const K3S: &str = "docs/platforms.md#turn-off-servicelb";
pub(crate) const POLICIES: &str = "docs/security.md#rights-and-their-policies";
pub(crate) const PLATFORMS: &str = "docs/platforms.md#where-it-works";
pub(crate) const MIGRATE: &str = "docs/migrate.md";
pub(crate) const OPERATOR: &str = "docs/migrate.md#metallb-by-its-operator";
pub(crate) const FRR: &str = "docs/migrate.md#before-you-delete-frr-k8s";
