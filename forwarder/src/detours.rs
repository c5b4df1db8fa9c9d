//! Keeps the tables `ferrolb-detour` equal to the speaker's detours, and frees the flows that are stuck on
//! a silent node. Without a detour, these tables do not exist.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::Detour;
use ferrolb_core::range::Family;

use crate::nft::{Batch, Nft, Table};
use crate::tables::RENEWALS;

/// How long a detour outlives the last update: long enough for a restart of the pod. A detour bypasses
/// kube-proxy, so a forgotten one would serve deleted Services and ignore new source ranges.
const LEASE: Duration = Duration::from_secs(20);

/// The detours of this node.
#[derive(Debug, Default)]
pub(crate) struct Detours {
    /// None until the speaker knows the endpoints. The tables of an earlier process stay until then.
    wanted: Option<Vec<Detour>>,
    written: Option<Written>,
    /// When the tables of an earlier process need their next renewal.
    inherited_due: Option<Instant>,
}

#[derive(Debug)]
struct Written {
    detours: Vec<Detour>,
    renewed: Instant,
    are_flows_freed: bool,
}

impl Detours {
    pub(crate) fn want(&mut self, changed: Option<Vec<Detour>>) {
        self.wanted = changed.or(self.wanted.take());
    }

    /// Writes the tables if the detours have changed or the tables are gone; otherwise renews their lease.
    pub(crate) fn write(&mut self, nft: &mut Nft, is_able: bool, now: Instant) -> io::Result<()> {
        let Some(wanted) = self.wanted.as_deref() else {
            return self.renew_inherited(nft, now);
        };
        let wanted = if is_able { wanted } else { &[] };
        let ips = wanted.iter().map(|detour| detour.port.address.ip());
        let families: BTreeSet<Family> = ips.map(Family::of).collect();
        let mut batch = Batch::new(Table::Detour, families.clone());
        let exists = |family: &Family| nft.expect_table(Table::Detour, *family).is_ok();
        let written = self.written.take();
        let written = match written.filter(|written| written.detours == wanted) {
            Some(mut written) if families.iter().all(exists) => {
                if now >= written.renewed + LEASE / RENEWALS {
                    batch.lease_detours(LEASE);
                    written.renewed = now;
                }
                written
            }
            _ => {
                tracing::info!(ports = wanted.len(), "writing the detours");
                batch.delete_tables();
                batch.create_detours(wanted);
                batch.lease_detours(LEASE);
                Written {
                    detours: wanted.to_vec(),
                    renewed: now,
                    are_flows_freed: wanted.is_empty(),
                }
            }
        };
        nft.commit(batch)?;
        self.written = Some(written);
        Ok(())
    }

    /// Keeps the active detours of an earlier process, since a speaker without the API server cannot plan any.
    fn renew_inherited(&mut self, nft: &mut Nft, now: Instant) -> io::Result<()> {
        if self.inherited_due.is_some_and(|due| now < due) {
            return Ok(());
        }
        self.inherited_due = Some(now + LEASE / RENEWALS);
        let mut batch = Batch::new(Table::Detour, nft.leased_families(Table::Detour)?);
        batch.lease_detours(LEASE);
        nft.commit(batch)
    }

    /// Deletes the conntrack entries that would keep a client on a lost endpoint, once after each change.
    pub(crate) fn free_flows(&mut self, nft: &mut Nft) {
        let Some(written) = &mut self.written else {
            return;
        };
        if !std::mem::replace(&mut written.are_flows_freed, true) {
            match nft.delete_stuck_flows(&written.detours) {
                Ok(flows) => {
                    tracing::info!(flows, "deleted conntrack entries of unreachable endpoints")
                }
                Err(error) => tracing::warn!(
                    %error,
                    "cannot delete conntrack entries of unreachable endpoints; the kernel needs the module nf_conntrack_netlink"
                ),
            }
        }
    }
}
