//! Writes the tables for whole pools: `ferrolb-replies`, `ferrolb-fragments` and `ferrolb-loops`, and `ferrolb-ranges`
//! for source ranges. None needs conntrack or kube-proxy, and each exists only while it has rules.

mod rules;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::pool_rules::PoolRules;

use crate::nft::lease::RENEWALS;
use crate::nft::{Batch, Nft, Rewriting, Table};
use crate::tables::RETRY_INTERVAL;

/// Everything that decides the tables' chains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) rules: PoolRules,
    pub(crate) rewriting: Rewriting,
}

#[derive(Debug)]
pub(crate) struct PoolTable {
    table: Table,
    /// None before the first write, which removes the table of an earlier process.
    written: Option<Written>,
}

#[derive(Debug)]
struct Written {
    wanted: Wanted,
    links: BTreeSet<u32>,
    at: Instant,
    error: Option<String>,
}

/// The tables, which the kernel accepts or refuses separately.
#[derive(Debug)]
pub(crate) struct PoolTables {
    pub(crate) replies: PoolTable,
    fragments: PoolTable,
    loops: PoolTable,
    ranges: PoolTable,
}

impl Default for PoolTables {
    fn default() -> Self {
        let [replies, fragments, loops, ranges] = [
            Table::Replies,
            Table::Fragments,
            Table::Loops,
            Table::Ranges,
        ]
        .map(|table| PoolTable {
            table,
            written: None,
        });
        Self {
            replies,
            fragments,
            loops,
            ranges,
        }
    }
}

impl PoolTables {
    pub(crate) fn write(
        &mut self,
        nft: &mut Nft,
        wanted: &Wanted,
        links: &BTreeSet<u32>,
        lease: Duration,
        now: Instant,
    ) {
        // The ranges of an earlier process stay until the speaker knows the Services.
        let ranges = wanted
            .rules
            .restricted
            .is_some()
            .then_some(&mut self.ranges);
        for table in [&mut self.replies, &mut self.fragments, &mut self.loops]
            .into_iter()
            .chain(ranges)
        {
            table.write(nft, wanted, links, lease, now);
        }
    }
}

impl PoolTable {
    /// Why the kernel has refused the table.
    pub(crate) fn error(&self) -> Option<&str> {
        self.written.as_ref()?.error.as_deref()
    }

    fn write(
        &mut self,
        nft: &mut Nft,
        wanted: &Wanted,
        links: &BTreeSet<u32>,
        lease: Duration,
        now: Instant,
    ) {
        let table = self.table;
        let families = rules::families(table, &wanted.rules);
        let mut batch = Batch::new(table, families.clone());
        let same = (self.written.as_ref()).filter(|written| written.wanted == *wanted);
        let mut exists =
            || (families.iter()).all(|family| nft.expect_table(table, *family).is_ok());
        match same {
            Some(written) if written.error.is_some() && now < written.at + RETRY_INTERVAL => return,
            Some(written) if written.error.is_none() && exists() => {
                if written.links == *links && now < written.at + lease / RENEWALS {
                    return;
                }
            }
            _ => {
                batch.delete_tables();
                batch.create_for_pools(table, &wanted.rules, wanted.rewriting);
            }
        }
        batch.lease_interfaces(links, lease);
        // A kernel that lacks the table's family cannot even delete it.
        let error = nft.commit(batch).err().filter(|_| !families.is_empty());
        let error = error.map(|error| error.to_string());
        if let Some(error) = error.as_deref().filter(|error| self.error() != Some(error)) {
            tracing::info!(table = table.name(), error, "the kernel refused a table");
        }
        self.written = Some(Written {
            wanted: wanted.clone(),
            links: links.clone(),
            at: now,
            error,
        });
    }
}
