//! Why this node lacks a feature. Pure.

use ferrolb_core::forwarding::Feature;
use ferrolb_core::range::Family;
use ipnet::IpNet;
use thiserror::Error;

use super::source_filter::foreign_source;

const LOAD: &str =
    "Load missing modules on the node; SELinux can keep the forwarder from loading them";

/// Each text continues "Node X does not forward: ".
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum Problem {
    #[error(
        "the kernel refused the nftables tables: {0}. The forwarder needs NET_ADMIN and the module nft_ct. {LOAD}"
    )]
    Tables(String),
    #[error("the kernel refused the rules for {purpose}: {1}. They need NET_ADMIN and the modules {modules}. {LOAD}", purpose = purpose(*.0), modules = modules(*.0))]
    Rules(Feature, String),
    #[error(
        "the kernel refused the rules for gateways: {0}. They need NET_ADMIN, Linux 5.17 with the egress hook, and the module nft_fwd_netdev. {LOAD}"
    )]
    Gateways(String),
    #[error(
        "an eBPF proxy, such as Cilium's, gives a reply the Service's address only after netfilter has seen it. \
        Replace the pool's gateways by a routing rule on each node"
    )]
    GatewaysBesideEbpf,
    #[error(
        "the node runs in a user namespace, such as an unprivileged LXC container, where this kernel lets no rule \
        change a packet's TTL. To keep connections in a move or a pause, use a virtual machine or a privileged container"
    )]
    UserNamespace,
    #[error(
        "the node's firewall drops untracked packets. Accept `ct state untracked` in its output chain; in a \
        Calico host policy, allow egress to the ranges of the pools"
    )]
    Firewall,
    #[error(
        "net.netfilter.nf_conntrack_tcp_loose is 0, so conntrack takes other nodes' connections for \
        invalid. Set it to 1"
    )]
    StrictConntrack,
    #[error(
        "an eBPF proxy, such as Cilium's or Calico's, takes the packets before netfilter sees them. \
        Forwarding needs kube-proxy"
    )]
    EbpfProxy,
    #[error(
        "no netfilter rule sends the packets of a Service to its pods. Forwarding needs a working \
        kube-proxy on this node"
    )]
    NoProxy,
    #[error(
        "kube-proxy's rules are gone, as after a firewall reload, so new connections to Services fail. \
        Restart kube-proxy on this node"
    )]
    ProxyRulesLost,
    #[error(
        "OVN-Kubernetes takes the packets before netfilter sees them. Forwarding needs kube-proxy"
    )]
    OpenVSwitch,
    #[error(
        "the addresses of Services are exempt from conntrack, as with Antrea's proxyAll. Forwarding needs \
        kube-proxy alone"
    )]
    Untracked,
    #[error(
        "the network {0} drops packets with a foreign source address, as port security and IP source guard \
        do. To keep connections in a move or a pause, allow any source on the nodes' ports. A firewall \
        between the nodes must admit UDP from {source} to the gossip port, and TCP from {source} to the ports of \
        Services. Spread also needs that firewall to admit invalid packets",
        source = foreign_source(Family::of(.0.addr()))
    )]
    SourceFilter(IpNet),
    #[error(
        "the strict reverse path filter of {0} may drop passed packets, because a pool is on none of the \
        node's networks. Set net.ipv4.conf.{0}.rp_filter to 2"
    )]
    ReversePathFilter(String),
}

const fn purpose(feature: Feature) -> &'static str {
    match feature {
        Feature::Forward => "keep and spread",
        Feature::Reset => "the resets of connections to a dead node",
        Feature::Ping => "ping",
        Feature::Detour => "the detour",
    }
}

const fn modules(feature: Feature) -> &'static str {
    match feature {
        Feature::Forward => {
            "nft_hash, nft_objref, and either nft_dup_ipv4 and nft_dup_ipv6, or nft_compat and xt_TEE"
        }
        Feature::Reset => "nft_reject_ipv4, nft_reject_ipv6 and nft_objref, of Linux 5.9 or later",
        Feature::Ping => "nft_chain_nat and nft_nat",
        Feature::Detour => "nft_chain_nat, nft_nat, nft_masq, nft_hash and nft_objref",
    }
}
