//! Which advertisements apply to an address of a Service. Pure.

use std::net::IpAddr;

use super::{BgpAdvertisement, Config, Pool};
use crate::selector::{Labels, admits};

/// The programs that are responsible for an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocols {
    /// Only the speakers, which also report an address without any advertisement.
    Layer2,
    /// Only `ferrolb-bgp`.
    Bgp,
    /// The speakers and `ferrolb-bgp`.
    Both,
}

impl Config {
    /// The protocols for an address of a Service with these labels.
    #[must_use]
    pub fn protocols(&self, ip: IpAddr, labels: &Labels) -> Protocols {
        if self.bgp_advertisements(ip, labels).next().is_none() {
            return Protocols::Layer2;
        }
        if self.is_on_lan(ip, labels) {
            Protocols::Both
        } else {
            Protocols::Bgp
        }
    }

    /// Whether an L2 advertisement selects an address of a Service with these labels.
    #[must_use]
    pub fn is_on_lan(&self, ip: IpAddr, labels: &Labels) -> bool {
        let pool = self.pool_of(ip);
        self.l2_advertisements.iter().any(|advertisement| {
            pool.is_some_and(|pool| advertisement.pools.selects(pool))
                && admits(&advertisement.service_selectors, labels)
        })
    }

    /// The BGP advertisements for an address of a Service with these labels, each with its index.
    pub fn bgp_advertisements(
        &self,
        ip: IpAddr,
        labels: &Labels,
    ) -> impl Iterator<Item = (usize, &BgpAdvertisement)> {
        let pool = self.pool_of(ip);
        self.bgp
            .advertisements
            .iter()
            .enumerate()
            .filter(move |(_, advertisement)| {
                pool.is_some_and(|pool| advertisement.pools.selects(pool))
                    && admits(&advertisement.service_selectors, labels)
            })
    }

    /// The pool that contains an address.
    #[must_use]
    pub fn pool_of(&self, ip: IpAddr) -> Option<&Pool> {
        self.pools
            .iter()
            .find(|pool| pool.ranges.iter().any(|range| range.contains(ip)))
    }
}
