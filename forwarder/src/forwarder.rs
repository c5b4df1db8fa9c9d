//! Keeps the kernel's tables equal to the plan, and renews their lease while the node passes its checks.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Reply, Scope, Update};
use ferrolb_core::range::Family;

use crate::checks::{self, Problem};
use crate::nft::{Batch, Nft};
use crate::plan::{Changes, Plan};

/// How soon we notice a changed firewall, or a `flush ruleset`.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// Renewals within one lease. Each transaction makes a concurrent `nft` or `iptables` start over.
const RENEWALS: u32 = 10;

/// The forwarder of the calling thread's network namespace.
#[derive(Debug, Default)]
pub struct Forwarder {
    nft: Nft,
    /// None until the speaker has sent all addresses.
    plan: Option<Plan>,
    tables: Tables,
}

/// What the kernel has.
#[derive(Debug, Default)]
enum Tables {
    /// The tables of an earlier process, or none.
    #[default]
    Unknown,
    /// The plan.
    Written(Written),
    /// None, since a problem at that time.
    Removed(Problem, Instant),
}

#[derive(Debug)]
struct Written {
    families: BTreeSet<Family>,
    links: BTreeSet<u32>,
    renewed: Instant,
    checked: Instant,
}

impl Forwarder {
    /// Applies an update. Its changes reach the kernel in one transaction.
    pub fn apply(&mut self, update: Update, now: Instant) -> Reply {
        if self.plan.is_none() && update.scope == Scope::Changes {
            return Reply::SendAll;
        }
        let (nft, lease) = (&mut self.nft, update.lease);
        // If the kernel refuses the read, it refuses the write too, and we report that.
        let plan = self
            .plan
            .get_or_insert_with(|| Plan::recover(&nft.maps().unwrap_or_default()));
        let changes = plan.apply(update);
        let mut writer = Writer {
            nft,
            plan,
            lease,
            now,
        };
        self.tables = writer.follow(std::mem::take(&mut self.tables), &changes);
        match &self.tables {
            Tables::Removed(problem, _) => Reply::Failed(problem.to_string()),
            Tables::Unknown | Tables::Written(_) => Reply::Active,
        }
    }
}

/// The writes for one update.
struct Writer<'a> {
    nft: &'a mut Nft,
    plan: &'a Plan,
    lease: Duration,
    now: Instant,
}

impl Writer<'_> {
    fn follow(&mut self, tables: Tables, changes: &Changes) -> Tables {
        let outcome = match tables {
            Tables::Removed(_, since) if self.now < since + RETRY_INTERVAL => return tables,
            Tables::Written(written) if written.families == self.families() => {
                self.change(written, changes).or_else(|problem| {
                    tracing::warn!(%problem, "writing the tables again");
                    self.replace()
                })
            }
            _ => self.replace(),
        };
        outcome.map_or_else(|problem| self.remove(problem), Tables::Written)
    }

    /// A family gets a table only if the node has a network in that family.
    fn families(&self) -> BTreeSet<Family> {
        self.plan
            .lan()
            .networks
            .iter()
            .map(|net| Family::of(net.addr()))
            .collect()
    }

    fn change(&mut self, mut written: Written, changes: &Changes) -> Result<Written, Problem> {
        let links = &self.plan.lan().links;
        let mut batch = Batch::new(written.families.clone());
        batch.change(changes);
        if written.links != *links || self.now >= written.renewed + self.lease / RENEWALS {
            batch.lease(links, self.lease);
            (written.links, written.renewed) = (links.clone(), self.now);
        }
        self.nft.commit(batch)?;
        if self.now >= written.checked + CHECK_INTERVAL {
            if !self.is_leased()? {
                tracing::warn!("another program removed the tables; writing them again");
                return self.replace();
            }
            self.check()?;
            written.checked = self.now;
        }
        Ok(written)
    }

    /// Active tables are replaced without a gap. Other tables get their lease after the checks.
    fn replace(&mut self) -> Result<Written, Problem> {
        let (families, links) = (self.families(), self.plan.lan().links.clone());
        let mut batch = Batch::new(families.clone());
        batch.replace_tables();
        batch.change(&self.plan.everything());
        for family in Family::ALL {
            if self.nft.is_leased(family)? {
                batch.lease(&links, self.lease);
                break;
            }
        }
        self.nft.commit(batch)?;
        self.check()?;
        let mut batch = Batch::new(families.clone());
        batch.lease(&links, self.lease);
        self.nft.commit(batch)?;
        tracing::info!(?families, "wrote the tables");
        Ok(Written {
            families,
            links,
            renewed: self.now,
            checked: self.now,
        })
    }

    fn is_leased(&mut self) -> Result<bool, Problem> {
        self.families()
            .into_iter()
            .try_fold(true, |all, family| Ok(all && self.nft.is_leased(family)?))
    }

    fn check(&mut self) -> Result<(), Problem> {
        let families = self.families();
        checks::run(
            self.nft,
            self.plan
                .first_and_last()
                .filter(|ip| families.contains(&Family::of(*ip))),
        )
    }

    fn remove(&mut self, problem: Problem) -> Tables {
        let mut batch = Batch::new(BTreeSet::new());
        batch.replace_tables();
        // Tables that stay lose their lease.
        let removed = self.nft.commit(batch).is_ok();
        tracing::warn!(%problem, removed, "this node does not forward");
        Tables::Removed(problem, self.now)
    }
}
