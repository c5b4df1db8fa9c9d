//! Keeps the tables of detours equal to the speaker's plans, and deletes the conntrack entries that contradict
//! those plans. Without a detour, these tables do not exist.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{DetourPlan, Scope, ServicePort, Update};
use ferrolb_core::range::Family;

use crate::nft::{Batch, Clients, Nft, Table, block_substitutes};
use crate::stale_flows::StaleFlows;
use crate::tables::RENEWALS;

/// How long a detour outlives the last update: long enough for a restart of the pod. A detour bypasses
/// kube-proxy, so a forgotten one would serve deleted Services and ignore new source ranges.
const LEASE: Duration = Duration::from_secs(20);

/// The detours of this node.
#[derive(Debug, Default)]
pub(crate) struct Detours {
    external: DetourTable,
    pods: DetourTable,
    /// The endpoints whose connections may lead to a substitute; none before the kernel was asked.
    substituted: Option<BTreeSet<ServicePort>>,
    /// Whether a plan has changed since conntrack was last searched.
    has_changed: bool,
    /// Whether the tables `ferrolb-ending` exist.
    is_blocking: bool,
}

#[derive(Debug, Default)]
struct DetourTable {
    /// None until the speaker knows the endpoints. The tables of an earlier process stay until then.
    wanted: Option<DetourPlan>,
    written: Option<(DetourPlan, Clients)>,
    next_renewal: Option<Instant>,
}

impl Detours {
    /// Takes the plans out of an update.
    pub(crate) fn want(&mut self, update: &mut Update) {
        // A new speaker without the API server would not notice that a lost address has changed hands.
        if let (Scope::All, Some(former)) = (update.scope, &mut self.pods.wanted) {
            former.rules.substitutes.clear();
        }
        self.external.wanted = update.detours.take().or(self.external.wanted.take());
        self.pods.wanted = update.pod_detours.take().or(self.pods.wanted.take());
    }

    /// A search of conntrack takes half a second on a busy node. Until it is done, the proxy must not reach
    /// the substitutes that have ended.
    pub(crate) fn block_ended_substitutes(&mut self, nft: &mut Nft) -> io::Result<()> {
        let written = substituted_in(self.pods.written.iter().map(|(plan, _)| plan));
        let ended = &written - &substituted_in(self.pods.wanted.iter());
        if ended.is_empty() {
            return Ok(());
        }
        self.is_blocking = true;
        nft.commit(block_substitutes(&ended, LEASE))
    }

    pub(crate) fn unblock(&mut self, nft: &mut Nft) -> io::Result<()> {
        let mut batch = Batch::new(Table::Ending, BTreeSet::new());
        if std::mem::take(&mut self.is_blocking) {
            batch.delete_tables();
        }
        nft.commit(batch)
    }

    pub(crate) fn write_external(
        &mut self,
        nft: &mut Nft,
        is_able: bool,
        now: Instant,
    ) -> io::Result<()> {
        self.has_changed |= self.external.write(nft, Clients::External, is_able, now)?;
        Ok(())
    }

    pub(crate) fn write_for_pods(
        &mut self,
        nft: &mut Nft,
        uplinks: BTreeSet<u32>,
        is_able: bool,
        now: Instant,
    ) -> io::Result<()> {
        if self.substituted.is_none() {
            let inherited = nft.substituted()?;
            let mut batch = Batch::new(Table::PodDetour, families(inherited.iter().copied()));
            batch.end_substitutes();
            nft.commit(batch)?;
            self.substituted = Some(inherited);
            self.has_changed = true;
        }
        self.has_changed |= self
            .pods
            .write(nft, Clients::Pods { uplinks }, is_able, now)?;
        Ok(())
    }

    /// Deletes stale conntrack entries, once after each change.
    pub(crate) fn free_flows(&mut self, nft: &mut Nft) {
        if !std::mem::take(&mut self.has_changed) {
            return;
        }
        let tables = self.external.written.iter().chain(&self.pods.written);
        let plans = tables.map(|(plan, _)| plan);
        let current = substituted_in(plans.clone());
        let substituted = self.substituted.get_or_insert_default();
        substituted.extend(&current);
        let stale = StaleFlows::new(plans, substituted);
        if stale.is_empty() {
            return;
        }
        match nft.delete_flows(|flow| stale.contains(flow)) {
            Ok(flows) => {
                tracing::info!(flows, "deleted conntrack entries of unreachable endpoints");
                *substituted = current;
            }
            Err(error) => tracing::warn!(
                %error,
                "cannot delete conntrack entries of unreachable endpoints; the kernel needs the module nf_conntrack_netlink"
            ),
        }
    }
}

impl DetourTable {
    /// Writes the tables if their rules have changed or the tables are gone; otherwise renews their lease.
    /// Returns whether the plan in the kernel has changed.
    fn write(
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
        }
        if has_changed || is_renewal_due {
            batch.lease_detours(LEASE);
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
    batch.lease_detours(LEASE);
    nft.commit(batch)
}

fn substituted_in<'a>(plans: impl Iterator<Item = &'a DetourPlan>) -> BTreeSet<ServicePort> {
    let substitutes = plans.flat_map(|plan| &plan.rules.substitutes);
    substitutes.map(|detour| detour.port).collect()
}

fn families(ports: impl Iterator<Item = ServicePort>) -> BTreeSet<Family> {
    ports.map(|port| Family::of(port.address.ip())).collect()
}
