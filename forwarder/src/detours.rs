//! Keeps the tables of detours and resets equal to the speaker's plans, and deletes the conntrack entries that
//! contradict those plans.

mod read;
pub(crate) mod rules;
mod stale_flows;
mod table;

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{DetourRules, ResetPlan, Scope, Update};
use ferrolb_core::range::Family;

use self::rules::Clients;
use self::stale_flows::StaleFlows;
use self::table::{DetourTable, families};
use crate::nft::{Batch, Nft, Table};
use crate::resets::rules::{Ending, Kind, Selector};
use crate::resets::selectors::{Resets, substitutions};
use crate::resets::table::ResetTable;
use crate::search::Searcher;

/// How often we look whether any connection still needs the table of resets.
const SEARCH_INTERVAL: Duration = Duration::from_secs(60);

/// Writes the detours and resets of this node.
#[derive(Debug, Default)]
pub(crate) struct DetourWriter {
    external: DetourTable,
    pods: DetourTable,
    reset_plan: ResetPlan,
    /// None before the kernel was asked for the substitutes of an earlier process.
    resets: Option<Resets>,
    reset_table: ResetTable,
    searcher: Searcher,
    /// None if a table has changed since the last search began.
    search: Option<Search>,
}

#[derive(Debug)]
struct Search {
    began: Instant,
    /// The selectors that still have connections.
    in_use: Receiver<BTreeSet<Selector>>,
}

impl DetourWriter {
    pub(crate) fn take_plans(&mut self, update: &mut Update) {
        // A new speaker without the API server would not notice that a lost address has changed hands.
        if let (Scope::All, Some(former)) = (update.scope, &mut self.pods.wanted) {
            former.rules.substitutes.clear();
            self.reset_plan = ResetPlan::default();
        }
        self.external.wanted = update.detours.take().or(self.external.wanted.take());
        self.pods.wanted = update.pod_detours.take().or(self.pods.wanted.take());
        if let Some(plan) = update.resets.take() {
            self.reset_plan = plan;
        }
    }

    pub(crate) fn has_resets(&self) -> bool {
        self.resets
            .as_ref()
            .is_some_and(|resets| !resets.selectors().is_empty())
    }

    pub(crate) fn write_external(
        &mut self,
        nft: &mut Nft,
        is_able: bool,
        now: Instant,
    ) -> io::Result<()> {
        if self.external.write(nft, Clients::External, is_able, now)? {
            self.search = None;
        }
        Ok(())
    }

    /// Must precede [`write_for_pods`](Self::write_for_pods), or the end of a former substitute would reset
    /// the first connections to the next one.
    pub(crate) fn write_resets(
        &mut self,
        nft: &mut Nft,
        families: BTreeSet<Family>,
        ending: Ending,
        is_able: bool,
        now: Instant,
    ) -> io::Result<()> {
        let resets = match &mut self.resets {
            Some(resets) => resets,
            None => self.resets.insert(inherit_substitutes(nft)?),
        };
        if let Some(in_use) = self
            .search
            .as_ref()
            .and_then(|search| search.in_use.try_recv().ok())
        {
            resets.searched(&in_use);
        }
        let former = resets.selectors().clone();
        match &self.pods.wanted {
            Some(plan) if is_able => resets.update(&self.reset_plan, &plan.rules),
            _ => resets.update(&ResetPlan::default(), &DetourRules::default()),
        }
        if *resets.selectors() != former {
            self.search = None;
        }
        self.reset_table
            .write(nft, resets.selectors(), families, ending, now)
    }

    pub(crate) fn write_for_pods(
        &mut self,
        nft: &mut Nft,
        clients: Clients,
        is_able: bool,
        now: Instant,
    ) -> io::Result<()> {
        if self.pods.write(nft, clients, is_able, now)? {
            self.search = None;
        }
        Ok(())
    }

    pub(crate) fn substituted(&self) -> Option<BTreeSet<IpAddr>> {
        let substitutions = self.resets.as_ref()?.substitutions();
        Some(substitutions.map(|(lost, _)| lost.address.ip()).collect())
    }

    /// Starts a search of conntrack after each change, and now and then while there are resets.
    pub(crate) fn free_flows(&mut self, ending: Ending, now: Instant) {
        let is_due = |last: &Search| self.has_resets() && now >= last.began + SEARCH_INTERVAL;
        if !self.search.as_ref().is_none_or(is_due) {
            return;
        }
        let (sender, in_use) = mpsc::channel();
        self.search = Some(Search { began: now, in_use });
        let plans = self
            .external
            .written()
            .into_iter()
            .chain(self.pods.written());
        let selectors = self.resets.iter().flat_map(Resets::selectors).copied();
        let stale = StaleFlows::new(plans, selectors.collect(), ending);
        self.searcher.start(move |nft| match delete(nft, &stale) {
            // The receiver is gone if the tables have changed again.
            Ok(in_use) => drop(sender.send(in_use)),
            Err(error) => tracing::warn!(
                %error,
                "cannot delete conntrack entries of unreachable endpoints; the kernel needs the module nf_conntrack_netlink"
            ),
        });
    }
}

/// Deletes the stale flows, and returns the selectors that match any other flow.
fn delete(nft: &mut Nft, stale: &StaleFlows) -> io::Result<BTreeSet<Selector>> {
    let mut in_use = BTreeSet::new();
    if stale.is_empty() {
        return Ok(in_use);
    }
    let flows = nft.delete_flows(|flow| {
        let is_stale = stale.contains(flow);
        if !is_stale {
            in_use.extend(stale.selectors_of(flow));
        }
        is_stale
    })?;
    if flows > 0 {
        tracing::info!(flows, "deleted conntrack entries of unreachable endpoints");
    }
    Ok(in_use)
}

/// Stops the substitutes of an earlier process, and takes over their connections. Format 5 names them only in
/// the pods' table.
fn inherit_substitutes(nft: &mut Nft) -> io::Result<Resets> {
    let lost = nft.substituted()?;
    let mut inherited = substitutions(lost.iter().copied(), &nft.proxies()?);
    inherited.extend(nft.selectors(Kind::Substituted)?);
    inherited.extend(nft.selectors(Kind::Ended)?);
    let mut batch = Batch::new(Table::PodDetour, families(lost.into_iter()));
    batch.end_substitutes();
    nft.commit(batch)?;
    Ok(Resets::inherit(inherited))
}
