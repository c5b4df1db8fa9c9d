//! Tells a router that answers for every address from a host that has the address that we probe. Pure.
//!
//! When a foreign host answers a probe, we also ask for two distant addresses of that subnet. A host that answers
//! for both is a proxy, and its answers no longer keep us from an address.

use std::collections::{BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use ipnet::IpNet;

use super::output::{Output, Outputs};
use crate::layer2::links::LanLink;
use crate::layer2::wire::frame::{Frame, FrameKind};
use crate::layer2::wire::sightings::Sighting;

/// How long a test waits for its answers. Only one test runs at a time.
const TEST_TIME: Duration = Duration::from_secs(1);
/// We remember this many proxies.
const MOST: usize = 8;
/// A subnet with fewer host bits is so small that one host may really have most of it.
const LEAST_HOST_BITS: u8 = 4;

#[derive(Debug, Default)]
pub(super) struct Proxies {
    known: VecDeque<Mac>,
    test: Option<Test>,
}

#[derive(Debug)]
struct Test {
    host: Mac,
    addresses: [IpAddr; 2],
    unanswered: BTreeSet<IpAddr>,
    ends: Instant,
}

impl Proxies {
    pub(super) fn contains(&self, host: Mac) -> bool {
        self.known.contains(&host)
    }

    /// Tests the host whose answer to our probe we have `seen` on `link`.
    pub(super) fn test(&mut self, seen: &Sighting, link: &LanLink, outputs: &mut Outputs) {
        let Some(addresses) = distant(seen.ip, link).filter(|_| self.test.is_none()) else {
            return;
        };
        outputs.watch(addresses.map(|ip| (ip, true)).into());
        outputs
            .extend(addresses.map(|ip| Output::Send(link.index, Frame::probe(ip, link.sender()))));
        self.test = Some(Test {
            host: seen.mac,
            addresses,
            unanswered: addresses.into(),
            ends: seen.at + TEST_TIME,
        });
    }

    /// Returns true if the frame proves that its sender is a proxy.
    pub(super) fn observe(&mut self, seen: &Sighting) -> bool {
        let is_proof = self.test.as_mut().is_some_and(|test| {
            matches!(seen.kind, FrameKind::Reply | FrameKind::Gratuitous)
                && test.host == seen.mac
                && test.unanswered.remove(&seen.ip)
                && test.unanswered.is_empty()
        });
        if is_proof {
            self.known.push_front(seen.mac);
            self.known.truncate(MOST);
        }
        is_proof
    }

    /// The addresses of a test that has just ended.
    pub(super) fn end_test(&mut self, now: Instant) -> impl Iterator<Item = IpAddr> + use<> {
        let test = self.test.take_if(|test| test.ends <= now);
        test.into_iter().flat_map(|test| test.addresses)
    }
}

/// Two addresses in other quarters of the IP's subnet. Ordinary proxy ARP answers for all addresses outside the subnet,
/// also on a router that really has the IP.
fn distant(ip: IpAddr, link: &LanLink) -> Option<[IpAddr; 2]> {
    let subnet = link.networks().find(|network| network.contains(&ip));
    let host_bits = |network: IpNet| network.max_prefix_len() - network.prefix_len();
    let bits = subnet.map_or(u8::MAX, host_bits).min(8);
    let masks = (bits >= LEAST_HOST_BITS).then(|| [1_u8 << (bits - 1), 1 << (bits - 2)])?;
    Some(masks.map(|mask| match ip {
        IpAddr::V4(ip) => Ipv4Addr::from_bits(ip.to_bits() ^ u32::from(mask)).into(),
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() ^ u128::from(mask)).into(),
    }))
}
