//! Reads what the rules have recorded of the probes.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use ferrolb_core::forwarding::ServicePort;

use super::proxy::ProbeTrace;
use super::rules::datagram_of_key;
use super::source_filter::Datagram;
use crate::nft::elements::port_of_key;
use crate::nft::family::from_octets;
use crate::nft::sets::{HEARD, PROBED, REACHED, SEEN, TRACKED, TRANSLATED, UNTRACKED};
use crate::nft::{Nft, Table};

impl Nft {
    /// What the rules have recorded of the last probes to Services.
    pub(crate) fn probe_trace(&mut self) -> io::Result<ProbeTrace> {
        // Records expire, so the later stages are read first: a stall must not look like lost rules.
        Ok(ProbeTrace {
            translated: self.keys(Table::Main, TRANSLATED, from_octets)?,
            tracked: self.keys(Table::Main, TRACKED, from_octets)?,
            untracked: self.keys(Table::Main, UNTRACKED, from_octets)?,
            seen: self.keys(Table::Main, SEEN, from_octets)?,
        })
    }

    /// Where the last probes to Services have ended.
    pub(crate) fn reached(&mut self) -> io::Result<BTreeSet<(IpAddr, IpAddr)>> {
        self.keys(Table::Main, REACHED, |key| {
            let (probed, end) = key.split_at(key.len() / 2);
            from_octets(probed).zip(from_octets(end))
        })
    }

    /// The datagrams that other forwarders have sent in the last seconds.
    pub(crate) fn heard(&mut self) -> io::Result<BTreeSet<Datagram>> {
        self.keys(Table::Main, HEARD, datagram_of_key)
    }

    pub(crate) fn has_probe_passed(&mut self, port: ServicePort) -> io::Result<bool> {
        let passed = self.keys(Table::Main, PROBED, port_of_key)?;
        Ok(passed.contains(&port))
    }
}
