//! Which addresses the cluster uses itself: Nodes, Services, endpoints that are no pods,
//! ServiceCIDRs, BGP peers and the networks that speakers report, as reservations for the
//! allocator. Pure.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use ferrolb_core::config::{Bgp, Config, Neighbour, Pool};
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::range::IpRange;
use ferrolb_core::special_use::{SpecialUse, broadcasts};
use ipnet::IpNet;

use crate::allocator::{Allocator, Reservation, Role, Source};
use crate::decide::is_ours;
use crate::service::{Request, ServiceView};

/// Namespace and name of the EndpointSlice that the API servers keep of themselves.
const API_SERVERS: (&str, &str) = ("default", "kubernetes");

type Reserved = (Source, Vec<Reservation>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeView {
    pub name: NodeName,
    /// Whether its condition `Ready` is true.
    pub ready: bool,
    /// `status.addresses` that are IP addresses.
    pub addresses: Vec<IpAddr>,
    /// `spec.podCIDRs`
    pub pod_ranges: Vec<IpRange>,
    /// The InternalIPs. An ExternalIP may belong to a NAT router, which replies for a dead node too.
    pub internal_ips: Vec<IpAddr>,
    /// The keys of the taints that keep pods away.
    pub taints: BTreeSet<String>,
    /// `status.nodeInfo.bootID`
    pub boot: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceCidrView {
    pub name: String,
    pub ranges: Vec<IpRange>,
}

/// The endpoints in an EndpointSlice that are neither pods nor nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointsView {
    pub key: ObjectKey,
    pub addresses: Vec<IpAddr>,
}

/// A change of objects that use addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterChange {
    Nodes(Change<NodeView, String>),
    ServiceCidrs(Change<ServiceCidrView, String>),
    Endpoints(Change<EndpointsView>),
    /// The addresses of the API server according to an object with this name.
    ApiServer(&'static str, Vec<IpAddr>),
    /// Speakers report the addresses of their nodes' interfaces, with their networks.
    Networks(Vec<(NodeName, Vec<IpNet>)>),
}

/// The new reservations of each source that a change affects.
pub(in crate::reconcile) fn reserved(
    change: ClusterChange,
    allocator: &Allocator,
) -> Vec<Reserved> {
    match change {
        ClusterChange::Nodes(Change::Apply(node)) => vec![of_node(&node)],
        ClusterChange::Nodes(Change::Delete(name)) => {
            let sources = [Source::Node(name.clone()), Source::Networks(name)];
            sources.map(no_reservation).into()
        }
        ClusterChange::Nodes(Change::Reset(all)) => {
            let names: BTreeSet<&str> = all.iter().map(|node| &*node.name).collect();
            let gone = allocator.reserved.sources_where(|source| match source {
                Source::Node(name) | Source::Networks(name) => !names.contains(&**name),
                _ => false,
            });
            let gone = gone.into_iter().map(no_reservation);
            gone.chain(all.iter().map(of_node)).collect()
        }
        ClusterChange::ServiceCidrs(Change::Apply(cidr)) => vec![of_service_cidr(cidr)],
        ClusterChange::ServiceCidrs(Change::Delete(name)) => {
            vec![no_reservation(Source::ServiceCidr(name))]
        }
        ClusterChange::ServiceCidrs(Change::Reset(all)) => {
            let gone = allocator.reserved.sources_where(|source| match source {
                Source::ServiceCidr(name) => all.iter().all(|cidr| cidr.name != *name),
                _ => false,
            });
            let gone = gone.into_iter().map(no_reservation);
            gone.chain(all.into_iter().map(of_service_cidr)).collect()
        }
        ClusterChange::Endpoints(Change::Apply(slice)) => vec![of_endpoints(slice)],
        ClusterChange::Endpoints(Change::Delete(key)) => {
            vec![no_reservation(Source::EndpointSlice(key))]
        }
        ClusterChange::Endpoints(Change::Reset(all)) => {
            let keys: BTreeSet<&ObjectKey> = all.iter().map(|slice| &slice.key).collect();
            let gone = allocator.reserved.sources_where(
                |source| matches!(source, Source::EndpointSlice(key) if !keys.contains(key)),
            );
            let gone = gone.into_iter().map(no_reservation);
            gone.chain(all.into_iter().map(of_endpoints)).collect()
        }
        ClusterChange::ApiServer(object, ips) => {
            let all = ips.into_iter().map(|ip| (ip, Role::ApiServer));
            vec![(Source::ApiServer(object), single_addresses(all))]
        }
        ClusterChange::Networks(nodes) => {
            let nodes = nodes.iter();
            nodes
                .map(|(node, networks)| of_networks(node, networks))
                .collect()
        }
    }
}

/// Puts a configuration into force: its pools, without the addresses of its BGP peers and of the API server.
pub(in crate::reconcile) fn configure(
    allocator: &mut Allocator,
    config: &Config,
    api_address: Option<IpAddr>,
) {
    let in_users_pool =
        api_address.filter(|ip| !config.pool_of(*ip).is_some_and(Pool::is_for_api_address));
    let api = single_addresses(in_users_pool.into_iter().map(|ip| (ip, Role::ApiAddress)));
    allocator.reserve([
        of_peers(&config.bgp),
        (Source::ApiServer("--api-address"), api),
    ]);
    allocator.reconfigure(config);
}

fn of_peers(bgp: &Bgp) -> Reserved {
    let peers = bgp.peers.iter().filter_map(|peer| match peer.neighbour {
        Neighbour::Address(ip) => Some((ip, Role::BgpPeer(peer.name.clone()))),
        Neighbour::Interface(_) => None,
    });
    (Source::BgpPeers, single_addresses(peers))
}

/// Ends all reservations of a source.
pub(in crate::reconcile) fn no_reservation(source: Source) -> Reserved {
    (source, Vec::new())
}

fn single_addresses(all: impl Iterator<Item = (IpAddr, Role)>) -> Vec<Reservation> {
    all.map(|(ip, role)| (IpRange::single(ip), role)).collect()
}

/// A Node's addresses. Until a speaker reports the node's networks, also the broadcast addresses of a
/// /24, the most common size.
fn of_node(node: &NodeView) -> Reserved {
    let own = node.addresses.iter();
    let own = own.map(|ip| (*ip, Role::Node(node.name.clone())));
    let broadcast_addresses = node.addresses.iter().flat_map(|ip| match ip {
        IpAddr::V4(v4) => {
            let [a, b, c, _] = v4.octets();
            let in_subnet = |last| Ipv4Addr::new(a, b, c, last).into();
            vec![0, 255]
                .into_iter()
                .map(in_subnet)
                .map(|broadcast| (broadcast, Role::AssumedBroadcast(*ip)))
                .collect()
        }
        IpAddr::V6(_) => Vec::new(),
    });
    let pods = node.pod_ranges.iter();
    let pods = pods.map(|range| (*range, Role::PodRange(node.name.clone())));
    let reserved = single_addresses(own.chain(broadcast_addresses))
        .into_iter()
        .chain(pods);
    (Source::Node(node.name.clone()), reserved.collect())
}

fn of_service_cidr(cidr: ServiceCidrView) -> Reserved {
    let ranges = cidr.ranges.iter();
    let ranges = ranges.map(|range| (*range, Role::ServiceRange(cidr.name.clone())));
    let ranges = ranges.collect();
    (Source::ServiceCidr(cidr.name), ranges)
}

fn of_endpoints(slice: EndpointsView) -> Reserved {
    let EndpointsView { key, addresses } = slice;
    let role = if (&*key.namespace, &*key.name) == API_SERVERS {
        Role::ApiServer
    } else {
        Role::Endpoint(key.clone())
    };
    let all = addresses.into_iter().map(|ip| (ip, role.clone()));
    (Source::EndpointSlice(key), single_addresses(all))
}

/// The addresses to which a Service's fields give a role, and the addresses that the Service requests
/// from another load balancer.
pub(in crate::reconcile) fn of_service(
    view: &ServiceView,
    installation: &Installation,
) -> Reserved {
    let key = || view.key.clone();
    let cluster = view
        .cluster_ips
        .iter()
        .map(|ip| (*ip, Role::ClusterIp(key())));
    let external = view.external_ips.iter();
    let external = external.map(|ip| (*ip, Role::ExternalIp(key())));
    let requested = match &view.request {
        Request::These(ips) if view.load_balancer && !is_ours(view, installation) => &ips[..],
        _ => &[],
    };
    let requested = requested.iter().map(|ip| (*ip, Role::OtherClass(key())));
    let all = cluster.chain(external).chain(requested);
    (Source::Service(key()), single_addresses(all))
}

/// The addresses and networks of a node's interfaces, as its speaker reports them.
fn of_networks(node: &str, interfaces: &[IpNet]) -> Reserved {
    let own = interfaces.iter();
    let own = own.map(|net| (net.addr(), Role::Node(node.to_owned())));
    let broadcast_addresses = interfaces.iter().flat_map(|net| match net {
        IpNet::V4(_) => {
            let ends = broadcasts(*net).into_iter().flatten();
            let ends = ends.map(|end| (end, Role::Broadcast(net.trunc())));
            ends.collect::<Vec<_>>()
        }
        IpNet::V6(_) => vec![(net.network(), Role::Special(SpecialUse::SubnetRouter))],
    });
    (
        Source::Networks(node.to_owned()),
        single_addresses(own.chain(broadcast_addresses)),
    )
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use ferrolb_core::change::Change;
    use ferrolb_core::range::Family::V4;

    use super::{
        ClusterChange, Installation, NodeView, of_networks, of_node, of_service, reserved,
    };
    use crate::service::{Claimant, Request, ServiceView};
    use crate::tests::{allocator, ip, ips, key, service};

    fn texts(reserved: &super::Reserved) -> Vec<String> {
        let texts = reserved.1.iter();
        texts
            .map(|(range, role)| format!("{range} is {role}"))
            .collect()
    }

    #[test]
    fn a_node_reserves_its_addresses_its_pods_and_likely_broadcasts() {
        let node = NodeView {
            boot: String::new(),
            name: "n".to_owned(),
            addresses: ips(&["10.0.7.5", "fd77::5"]),
            pod_ranges: vec!["10.244.0.0/24".parse().unwrap()],
            ..NodeView::default()
        };
        let expected = [
            "10.0.7.5/32 is an address of node n",
            "fd77::5/128 is an address of node n",
            "10.0.7.0/32 is probably a broadcast address",
            "10.0.7.255/32 is probably a broadcast address",
            "10.244.0.0/24 is in the pod range of node n",
        ];
        assert_eq!(texts(&of_node(&node)), expected);
    }

    #[test]
    fn an_interface_reserves_the_ends_of_its_network() {
        let interfaces = ["10.0.7.5/26", "192.0.2.1/31", "fd77::5/120"];
        let interfaces = interfaces.map(|net| net.parse().unwrap());
        let expected = [
            "10.0.7.5/32 is an address of node n",
            "192.0.2.1/32 is an address of node n",
            "fd77::5/128 is an address of node n",
            "10.0.7.0/32 is a broadcast address of 10.0.7.0/26",
            "10.0.7.63/32 is a broadcast address of 10.0.7.0/26",
            "fd77::/128 is the subnet-router anycast address",
        ];
        assert_eq!(texts(&of_networks("n", &interfaces)), expected);
    }

    /// The addresses of a pool that no Service gets beside a node with the address 10.0.7.5
    /// whose speaker reports these networks.
    fn withheld(pool: &str, networks: &[&str]) -> Vec<IpAddr> {
        let mut pools = allocator(&format!("[{{name: lan, addresses: [{pool}]}}]"));
        let node = NodeView {
            boot: String::new(),
            name: "n".to_owned(),
            ready: true,
            addresses: ips(&["10.0.7.5"]),
            ..NodeView::default()
        };
        let networks = networks.iter().map(|net| net.parse().unwrap()).collect();
        for change in [
            ClusterChange::Nodes(Change::Apply(node)),
            ClusterChange::Networks(vec![("n".to_owned(), networks)]),
        ] {
            let changes = reserved(change, &pools);
            pools.reserve(changes);
        }
        let web = key("web");
        let claimant = Claimant {
            key: &web,
            terms: None,
        };
        while pools.allocate(claimant, 0, &[V4]).is_ok() {}
        let assigned = pools.addresses_of(&web);
        let all = (0..=u8::MAX).map(|last| IpAddr::from([10, 0, 7, last]));
        all.filter(|ip| pools.pool_of(*ip).is_some() && !assigned.contains(ip))
            .collect()
    }

    #[test]
    fn only_the_ends_of_the_nodes_network_are_withheld_and_not_those_of_the_pool() {
        for (pool, networks, expected) in [
            ("10.0.7.192/26", &["10.0.7.5/24"][..], &["10.0.7.255"][..]),
            ("10.0.7.192/26", &[], &["10.0.7.255"]),
            ("10.0.7.64/26", &["10.0.7.5/24"], &[]),
            ("10.0.7.192/26", &["10.0.7.5/26"], &[]),
            (
                "10.0.7.0/24",
                &["10.0.7.5/26"],
                &["10.0.7.0", "10.0.7.5", "10.0.7.63"],
            ),
        ] {
            assert_eq!(withheld(pool, networks), ips(expected), "{pool}");
        }
    }

    #[test]
    fn a_service_reserves_what_it_requests_only_from_others() {
        let mut view = ServiceView {
            cluster_ips: vec![ip("10.96.0.1")],
            external_ips: vec![ip("10.0.0.1")],
            request: Request::These(vec![ip("10.0.0.2")]),
            ..service("web")
        };
        assert_eq!(of_service(&view, &Installation::default()).1.len(), 2);
        view.class = Some("other".to_owned());
        assert_eq!(
            texts(&of_service(&view, &Installation::default())),
            [
                "10.96.0.1/32 is the cluster IP of Service default/web",
                "10.0.0.1/32 is an external IP of Service default/web",
                "10.0.0.2/32 is requested from another load balancer by Service default/web",
            ]
        );
    }
}
