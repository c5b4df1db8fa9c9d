//! Reads the tables of detours from the kernel.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use ferrolb_core::forwarding::ServicePort;

use crate::nft::elements::port_of_key;
use crate::nft::family::from_octets;
use crate::nft::sets::{PROXIES, STRANDED, SUBSTITUTES};
use crate::nft::{Nft, Table};

impl Nft {
    /// The lost endpoints that have substitutes in the kernel.
    pub(crate) fn substituted(&mut self) -> io::Result<BTreeSet<ServicePort>> {
        self.keys(Table::PodDetour, SUBSTITUTES, port_of_key)
    }

    /// The pods that take those substitutes.
    pub(crate) fn proxies(&mut self) -> io::Result<BTreeSet<IpAddr>> {
        self.keys(Table::PodDetour, PROXIES, from_octets)
    }

    /// The clients with session affinity that take a detour, each with the address of its Service.
    pub(crate) fn stranded(&mut self, table: Table) -> io::Result<BTreeSet<[IpAddr; 2]>> {
        self.keys(table, STRANDED, |key| {
            let (client, service) = key.split_at(key.len() / 2);
            Some([from_octets(client)?, from_octets(service)?])
        })
    }
}
