//! Writes one table of detours in each family. Without a detour, these tables do not exist.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{DetourPlan, ServicePort};
use ferrolb_core::range::Family;

use super::rules::Clients;
use crate::nft::{Batch, Nft, Table};

/// How long a detour outlives the last update: long enough for a restart of the pod. A detour bypasses
/// kube-proxy, so a forgotten one would serve deleted Services and ignore new source ranges.
const LEASE: Duration = Duration::from_secs(30);
/// Each renewal makes kube-proxy's `nft` start its listing again, which can take seconds on a slow node.
const RENEWAL: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct DetourTable {
    /// None until the speaker knows the endpoints. The tables of an earlier process stay until then.
    pub(crate) wanted: Option<DetourPlan>,
    written: Option<(DetourPlan, Clients)>,
    next_renewal: Option<Instant>,
}

/// How a plan differs from the plan in the kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Difference {
    None,
    /// The tables stay, but other conntrack entries are stale.
    DeadEndpoints,
    Rules,
}

impl Difference {
    fn between(
        written: Option<&(DetourPlan, Clients)>,
        wanted: &DetourPlan,
        clients: &Clients,
    ) -> Self {
        match written {
            None => Self::Rules,
            Some((plan, former_clients))
                if plan.rules != wanted.rules || former_clients != clients =>
            {
                Self::Rules
            }
            Some((plan, _)) if plan.dead != wanted.dead => Self::DeadEndpoints,
            Some(_) => Self::None,
        }
    }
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
            self.next_renewal = Some(now + RENEWAL);
        }
        let wanted = match &self.wanted {
            Some(wanted) if is_able => wanted,
            Some(_) => &DetourPlan::default(),
            None if is_renewal_due => return renew_inherited(nft, table).map(|()| false),
            None => return Ok(false),
        };

        // Compare the plan with the kernel. A firewall reload can delete the tables.
        let families = families(wanted.rules.all().map(|detour| detour.port));
        let mut difference = Difference::between(self.written.as_ref(), wanted, &clients);
        let is_missing = |family: &Family| nft.expect_table(table, *family).is_err();
        if difference != Difference::Rules && families.iter().any(is_missing) {
            difference = Difference::Rules;
        }

        // Write the difference in one transaction.
        let has_changed = difference != Difference::None;
        let mut batch = Batch::new(table, families);
        if difference == Difference::Rules {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_rules_or_uplinks_replace_a_table() {
        let pods = |uplink| Clients::Pods {
            uplinks: [uplink].into(),
        };
        let written = (DetourPlan::default(), pods(1));
        let difference =
            |plan: &DetourPlan, uplink| Difference::between(Some(&written), plan, &pods(uplink));
        let mut plan = DetourPlan::default();
        assert_eq!(
            Difference::between(None, &plan, &pods(1)),
            Difference::Rules
        );
        assert_eq!(difference(&plan, 1), Difference::None);
        assert_eq!(difference(&plan, 2), Difference::Rules);
        plan.dead.insert([10, 0, 0, 1].into());
        assert_eq!(difference(&plan, 1), Difference::DeadEndpoints);
        plan.rules.proxies.insert([10, 0, 0, 2].into());
        assert_eq!(difference(&plan, 1), Difference::Rules);
    }
}
