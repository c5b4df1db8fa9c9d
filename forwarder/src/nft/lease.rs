//! The lease that makes an abandoned table inert. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrolb_core::forwarding::Protocol;

use super::batch::Batch;
use super::elements::Entry;
use super::expressions::Rule;
use super::field::PROTOCOL;
use super::sets::LEASE;

/// Renewals within one lease. Each transaction makes a concurrent `nft` or `iptables` start over.
pub(crate) const RENEWALS: u32 = 10;

impl Batch {
    /// Activates a table for pools on exactly these links, for this long.
    pub(crate) fn lease_interfaces(&mut self, links: &BTreeSet<u32>, time: Duration) {
        for family in self.families() {
            let entries = links
                .iter()
                .map(|link| Entry::expiring(link.to_ne_bytes().into(), time));
            self.replace_entries(family, LEASE, entries);
        }
    }

    /// Activates a table of detours or resets for this long.
    pub(crate) fn lease_protocols(&mut self, time: Duration) {
        for family in self.families() {
            let protocols = [Protocol::Tcp, Protocol::Udp].into_iter();
            let entries = protocols.map(|protocol| Entry::expiring(vec![protocol.number()], time));
            self.replace_entries(family, LEASE, entries);
        }
    }
}

pub(crate) fn leased() -> Rule {
    Rule::default().load(PROTOCOL).member_of(LEASE)
}
