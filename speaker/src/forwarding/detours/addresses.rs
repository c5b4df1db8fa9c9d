//! One record for each pod address that terminates, has left a Service, is lost, or has had substitutes. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_cluster::backends::NodeId;
use ferrolb_core::forwarding::Detour;

use super::record::Record;
use crate::forwarding::endpoint_index::EndpointIndex;
use crate::layer2::liveness::life::MEMORY;

/// The most records, apart from those of lost pods.
pub(super) const MAX_RECORDS: usize = 1_000;
const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Addresses {
    records: BTreeMap<IpAddr, Record>,
    next_expiry: Option<Instant>,
    /// The forwarder does not have the current [`unused`](Self::unused) addresses.
    pub(super) is_unsent: bool,
}

impl Addresses {
    pub(super) fn get(&self, ip: IpAddr) -> Option<&Record> {
        self.records.get(&ip)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (IpAddr, &Record)> {
        self.records.iter().map(|(ip, record)| (*ip, record))
    }

    pub(super) fn lost(&self) -> impl Iterator<Item = (IpAddr, &Record)> {
        self.iter().filter(|(_, record)| record.is_lost())
    }

    pub(super) fn is_lost(&self, ip: IpAddr) -> bool {
        self.get(ip).is_some_and(Record::is_lost)
    }

    /// The addresses whose connections to substitutes go on.
    pub(super) fn unused(&self) -> impl Iterator<Item = IpAddr> {
        let kept = self.iter().filter(|(_, record)| record.keeps_connections());
        kept.map(|(ip, _)| ip)
    }

    pub(super) fn only_substituted(&mut self, addresses: &BTreeSet<IpAddr>) {
        let others = self
            .records
            .iter_mut()
            .filter(|(ip, _)| !addresses.contains(ip));
        others.for_each(|(_, record)| record.connections_ended());
    }

    /// Keeps only the safe substitutes, and records them. Every substitute passes here.
    pub(super) fn admit(
        &mut self,
        substitutes: &mut Vec<Detour>,
        index: &EndpointIndex,
        now: Instant,
    ) {
        substitutes.retain(|detour| {
            let ip = detour.port.address.ip();
            // A proxy that has resolved a pod's own name means exactly that pod.
            !index.endpoints_at(ip).any(|pod| pod.is_named)
                && self.edit(ip, |record| record.admit(now)) == Some(true)
        });
    }

    /// The record of a pod, which may be new.
    pub(super) fn on_node(&mut self, ip: IpAddr, node: NodeId, now: Instant) -> &mut Record {
        let record = self
            .records
            .entry(ip)
            .or_insert_with(|| Record::new(node, now));
        record.move_to(node, now);
        record
    }

    /// For a change that can begin or end the connections to substitutes.
    pub(super) fn edit<T>(
        &mut self,
        ip: IpAddr,
        change: impl FnOnce(&mut Record) -> T,
    ) -> Option<T> {
        let record = self.records.get_mut(&ip)?;
        let kept_connections = record.keeps_connections();
        let result = change(record);
        self.is_unsent |= kept_connections != record.keeps_connections();
        Some(result)
    }

    /// Drops the records that are empty or a day old, and the oldest records beyond the limit.
    pub(super) fn expire(&mut self, now: Instant) {
        if Some(now) < self.next_expiry {
            return;
        }
        self.next_expiry = Some(now + EXPIRY_INTERVAL);
        self.records.retain(|_, record| {
            record.move_to(record.node, now);
            !record.is_empty()
        });
        let reported = self.iter().filter(|(_, record)| !record.is_lost());
        let mut by_age = Vec::from_iter(reported.map(|(ip, record)| (record.changed, ip)));
        by_age.sort_unstable();
        let old = by_age.partition_point(|(changed, _)| now >= *changed + MEMORY);
        let excess = by_age.len().saturating_sub(MAX_RECORDS);
        for (_, ip) in by_age.into_iter().take(old.max(excess)) {
            let record = self.records.remove(&ip);
            self.is_unsent |= record.is_some_and(|record| record.keeps_connections());
        }
    }
}
