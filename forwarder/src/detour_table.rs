//! Writes one table of detours in each family. Without a detour, these tables do not exist.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{DetourPlan, ServicePort};
use ferrolb_core::range::Family;

use crate::nft::{Batch, Clients, Nft, Table};
use crate::tables::RENEWALS;

/// How long a detour outlives the last update: long enough for a restart of the pod. A detour bypasses
/// kube-proxy, so a forgotten one would serve deleted Services and ignore new source ranges.
const LEASE: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(crate) struct DetourTable {
    /// None until the speaker knows the endpoints. The tables of an earlier process stay until then.
    pub(crate) wanted: Option<DetourPlan>,
    written: Option<(DetourPlan, Clients)>,
    next_renewal: Option<Instant>,
}

impl DetourTable {
    /// The plan in the kernel.
    pub(crate) fn written(&self) -> Option<&DetourPlan> {
        self.written.as_ref().map(|(plan, _)| plan)
    }

    /// Writes the tables if their rules have changed or the tables are gone; otherwise renews their lease.
    /// Returns whether the plan in the kernel has changed.
    pub(crate) fn write(
        &mut self,
        nft: &mut Nft,
        clients: Clients,
        is_able: bool,
        now: Instant,
    ) -> io::Result<bool> {
        let table = clients.table();
        let is_renewal_due = self.next_renewal.is_none_or(|due| now >= due);
        if is_renewal_due {
            self.next_renewal = Some(now + LEASE / RENEWALS);
        }
        let wanted = match &self.wanted {
            Some(wanted) if is_able => wanted,
            Some(_) => &DetourPlan::default(),
            None if is_renewal_due => return renew_inherited(nft, table).map(|()| false),
            None => return Ok(false),
        };
        let families = families(wanted.rules.all().map(|detour| detour.port));
        let intact = self.written.as_ref().filter(|(plan, former_clients)| {
            plan.rules == wanted.rules
                && *former_clients == clients
                && families
                    .iter()
                    .all(|family| nft.expect_table(table, *family).is_ok())
        });
        let has_changed = intact.is_none_or(|(plan, _)| plan.dead != wanted.dead);
        let mut batch = Batch::new(table, families);
        if intact.is_none() {
            tracing::info!(
                ?table,
                ports = wanted.rules.all().count(),
                "writing the detours"
            );
            batch.delete_tables();
            batch.create_detours(&wanted.rules, &clients);
            batch.keep_stranded(&nft.stranded(table)?, &wanted.rules);
        }
        if has_changed || is_renewal_due {
            batch.lease_protocols(LEASE);
        }
        nft.commit(batch)?;
        if has_changed {
            self.written = Some((wanted.clone(), clients));
        }
        Ok(has_changed)
    }
}

/// Keeps the active detours of an earlier process, since a speaker without the API server cannot plan any.
fn renew_inherited(nft: &mut Nft, table: Table) -> io::Result<()> {
    let mut batch = Batch::new(table, nft.leased_families(table)?);
    batch.lease_protocols(LEASE);
    nft.commit(batch)
}

pub(crate) fn families(ports: impl Iterator<Item = ServicePort>) -> BTreeSet<Family> {
    ports.map(|port| Family::of(port.address.ip())).collect()
}
