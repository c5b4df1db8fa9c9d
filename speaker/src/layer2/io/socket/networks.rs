//! The networks of the pools in a form that fits into a filter: few prefixes, which
//! may cover more than the pools do but never less. Pure.

use ferrolb_core::range::Family;
use ipnet::IpNet;

/// The most prefixes of one family. While a filter is replaced, the old and the new BPF program count
/// against `net.core.optmem_max`. Its default before Linux 6.8 has room for nine IPv6 prefixes in each.
const MOST: usize = 8;

/// The networks of all pools.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::layer2::io) struct Networks {
    v4: Vec<IpNet>,
    v6: Vec<IpNet>,
}

impl Networks {
    /// Joins networks as far as possible, and as far as necessary. `None` if there are
    /// none at all: nothing is known then.
    pub(in crate::layer2::io) fn new(networks: Vec<IpNet>) -> Option<Self> {
        let known = !networks.is_empty();
        let (v4, v6) = networks
            .into_iter()
            .partition(|network| matches!(network, IpNet::V4(_)));
        known.then(|| Self {
            v4: joined(v4),
            v6: joined(v6),
        })
    }

    pub(super) fn of(&self, family: Family) -> &[IpNet] {
        match family {
            Family::V4 => &self.v4,
            Family::V6 => &self.v6,
        }
    }
}

/// Widens the narrowest networks until there are few enough.
fn joined(networks: Vec<IpNet>) -> Vec<IpNet> {
    let mut networks = IpNet::aggregate(&networks);
    while networks.len() > MOST {
        let narrowest = networks.iter().map(IpNet::prefix_len).max();
        for network in &mut networks {
            if Some(network.prefix_len()) == narrowest {
                *network = network.supernet().unwrap_or(*network);
            }
        }
        networks = IpNet::aggregate(&networks);
    }
    networks
}

/// The 32-bit words of an address that a network determines, each with its index and
/// the mask of the bits that count.
pub(super) fn words(network: &IpNet) -> Vec<(u32, u32, u32)> {
    let bytes = match network.network() {
        std::net::IpAddr::V4(ip) => ip.octets().to_vec(),
        std::net::IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let prefix = u32::from(network.prefix_len());
    let (words, _) = bytes.as_chunks::<4>();
    let words = (0..).zip(words.iter().map(|word| u32::from_be_bytes(*word)));
    words
        .filter_map(|(index, word)| {
            let bits = prefix.saturating_sub(32 * index).min(32);
            let mask = u32::MAX.checked_shl(32 - bits)?;
            Some((index, word, mask))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use ferrolb_core::range::Family;
    use ipnet::{IpNet, Ipv4Net};

    use super::{MOST, Networks, words};

    fn networks(texts: &[&str]) -> Vec<IpNet> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[test]
    fn neighbours_are_joined_and_families_kept_apart() {
        let all = networks(&["10.0.0.0/25", "10.0.0.128/25", "2001:db8::/120"]);
        let joined = Networks::new(all).unwrap();
        assert_eq!(joined.of(Family::V4), networks(&["10.0.0.0/24"]));
        assert_eq!(joined.of(Family::V6), networks(&["2001:db8::/120"]));
        assert_eq!(Networks::new(Vec::new()), None);
    }

    #[test]
    fn many_networks_become_few_that_cover_them_all() {
        let scattered = |number: u32| {
            let address = Ipv4Addr::from_bits(number.wrapping_mul(0x9e37_79b9));
            IpNet::V4(Ipv4Net::new(address, 32).unwrap())
        };
        let all: Vec<IpNet> = (0..5000).map(scattered).collect();
        let joined = Networks::new(all.clone()).unwrap();
        let few = joined.of(Family::V4);
        assert!(few.len() <= MOST, "{}", few.len());
        for one in &all {
            assert!(few.iter().any(|network| network.contains(one)), "{one}");
        }
    }

    #[test]
    fn a_network_determines_the_words_up_to_its_prefix() {
        let of = |text: &str| words(&text.parse().unwrap());
        assert_eq!(of("10.1.0.0/16"), [(0, 0x0a01_0000, 0xffff_0000)]);
        assert_eq!(of("10.1.0.7/32"), [(0, 0x0a01_0007, u32::MAX)]);
        assert_eq!(of("0.0.0.0/0"), []);
        let v6 = of("2001:db8:0:1::/64");
        assert_eq!(v6, [(0, 0x2001_0db8, u32::MAX), (1, 1, u32::MAX)]);
        assert_eq!(of("2001:db8::80/121").last(), Some(&(3, 0x80, 0xffff_ff80)));
    }
}
