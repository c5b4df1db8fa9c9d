//! The warning that an external IP bypasses `loadBalancerSourceRanges`, which the controller and the
//! plugin share. Pure.

use ferrolb_core::range::Family;
use ipnet::IpNet;

/// What is wrong with an address of a restricted family that is also an external IP.
pub const BYPASS: &str = "is also in spec.externalIPs, so kube-proxy in iptables mode admits clients outside loadBalancerSourceRanges, and only FerroLB's forwarder stops them";

/// The user's next step.
pub const CURE: &str = "Request the address with the annotation ferrolb.io/loadBalancerIPs, and remove it from spec.externalIPs or the Gateway's spec.addresses";

/// The families in which these source ranges exclude clients. kube-proxy applies a range only to its
/// own family.
#[must_use]
pub fn restricted_families(ranges: &[String]) -> Vec<Family> {
    let networks = ranges.iter().filter_map(|range| range.trim().parse().ok());
    let networks: Vec<IpNet> = networks.collect();
    let is_restricted = |family: &Family| {
        let own = networks
            .iter()
            .filter(|network| Family::of(network.addr()) == *family);
        let shortest = own.map(IpNet::prefix_len).min();
        shortest.is_some_and(|length| length > 0)
    };
    Family::ALL.into_iter().filter(is_restricted).collect()
}
