//! Keeps the tables `ferrolb` equal to the plan, and leases each feature while the node passes its checks.

mod contents;

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Feature, ProbePeers, Protocol, ProxyRules, ServicePort};
use ferrolb_core::range::Family;

use crate::checks;
use crate::checks::problem::Problem;
use crate::checks::proxy::KubeProxyCheck;
use crate::checks::source_filter::{Form, SourceFilter};
use crate::nft::lease::RENEWALS;
use crate::nft::{Batch, DupMethod, Nft, Table};
use crate::passing::plan::{Changes, Plan};

/// How soon we notice a changed firewall or proxy, or a `flush ruleset`.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How long a pod's socket, or a conntrack entry, can outlive its connection.
const TIME_WAIT: Duration = Duration::from_secs(120);
/// Longer than the kernel needs to replace the largest tables.
const REPLACEMENT: Duration = Duration::from_secs(10);
/// How often we try again what the kernel has refused.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) enum Tables {
    /// The tables of an earlier process, or none.
    #[default]
    Unknown,
    Applied(Applied),
    /// None, since a problem at that time.
    Removed(Problem, Instant),
}

#[derive(Debug)]
pub(crate) struct Applied {
    families: BTreeSet<Family>,
    /// The features whose rules are in the tables.
    supported: BTreeSet<Feature>,
    samples: Vec<ServicePort>,
    leased: Option<Leased>,
    next_check: Instant,
    /// Why the last check forbids passing packets on.
    problem: Option<Problem>,
}

/// The features that are active, and their links.
#[derive(Debug)]
struct Leased {
    features: BTreeSet<Feature>,
    links: BTreeSet<u32>,
    since: Instant,
}

impl Tables {
    /// Whether the tables record the datagrams of other forwarders.
    pub(crate) fn hears_peers(&self) -> bool {
        matches!(self, Self::Applied(applied) if applied.supported.contains(&Feature::Forward))
    }

    /// Why the rules for passing or for ping do not apply.
    pub(crate) fn problem(&self, feature: Feature) -> Option<Problem> {
        match self {
            Self::Removed(problem, _) => Some(problem.clone()),
            Self::Applied(applied) if feature == Feature::Forward => applied.problem.clone(),
            Self::Applied(_) | Self::Unknown => None,
        }
    }
}

/// The writes for one update.
pub(crate) struct Writer<'a> {
    pub(crate) nft: &'a mut Nft,
    pub(crate) plan: &'a Plan,
    pub(crate) proxy: &'a mut KubeProxyCheck,
    pub(crate) source_filter: &'a mut SourceFilter,
    pub(crate) families: BTreeSet<Family>,
    /// The features whose rules the kernel accepts.
    pub(crate) supported: BTreeSet<Feature>,
    pub(crate) dup_method: DupMethod,
    pub(crate) samples: Vec<ServicePort>,
    pub(crate) probe_peers: ProbePeers,
    pub(crate) lease: Duration,
    pub(crate) hold: Duration,
    pub(crate) now: Instant,
}

impl Writer<'_> {
    pub(crate) fn reconcile(&mut self, tables: Tables, changes: Changes) -> Tables {
        let outcome = match tables {
            Tables::Removed(_, since) if self.now < since + RETRY_INTERVAL => return tables,
            Tables::Applied(applied)
                if applied.families == self.families && applied.supported == self.supported =>
            {
                self.change(applied, changes).or_else(|error| {
                    tracing::warn!(%error, "writing the tables again");
                    self.replace()
                })
            }
            _ => self.replace(),
        };
        outcome.map_or_else(|error| self.remove(&error), Tables::Applied)
    }

    fn change(&mut self, mut applied: Applied, changes: Changes) -> io::Result<Applied> {
        let mut batch = self.batch();
        self.add_changes(&mut batch, changes);
        if applied.samples != self.samples {
            batch.set_samples(&self.samples);
            applied.samples.clone_from(&self.samples);
        }
        self.nft.commit(batch)?;
        let applied = self.check_and_lease(applied)?;
        if self.proxy.is_suspect() {
            Err(io::Error::other("the rules did not see a probe"))
        } else {
            Ok(applied)
        }
    }

    /// Active tables are replaced without a gap. Other tables get their lease after the checks.
    fn replace(&mut self) -> io::Result<Applied> {
        let mut batch = self.batch();
        batch.delete_tables();
        batch.create_tables(&self.supported, self.dup_method);
        self.add_changes(&mut batch, self.plan.everything());
        batch.set_samples(&self.samples);
        let active = self.nft.leased_families(Table::Main)?;
        if !active.is_empty() {
            batch.lease_links(&self.supported, &self.links(), self.lease);
            self.hold_in_old_tables(active);
        }
        self.nft.commit(batch)?;
        tracing::info!(families = ?self.families, "wrote the tables");
        self.check_and_lease(Applied {
            families: self.families.clone(),
            supported: self.supported.clone(),
            samples: self.samples.clone(),
            leased: None,
            next_check: self.now,
            problem: None,
        })
    }

    /// The commit that deletes a table empties its maps, even for a segment that is already in its chains. The old
    /// table must drop that segment, because a pod would answer it with a reset.
    fn hold_in_old_tables(&mut self, families: BTreeSet<Family>) {
        let mut batch = Batch::new(Table::Main, families);
        batch.hold_connections(REPLACEMENT);
        // The tables of formats 2 and 3 have no set for this.
        if let Err(error) = self.nft.commit(batch) {
            tracing::debug!(%error, "cannot hold connections in the old tables");
        }
    }

    fn add_changes(&self, batch: &mut Batch, mut changes: Changes) {
        if !self.supported.contains(&Feature::Forward) {
            changes.keep_only_addresses();
        }
        if !self.supported.contains(&Feature::Ping) {
            changes.ping_sources = None;
            changes.own_addresses = None;
        }
        batch.change(&changes, self.dup_method);
        // In the same transaction as the loss of a next hop, since one segment is enough for a reset.
        batch.reset_orphans(&changes.orphaned, self.hold + TIME_WAIT);
        if !self.hold.is_zero() {
            batch.hold_connections(self.hold);
        }
    }

    fn check_and_lease(&mut self, mut applied: Applied) -> io::Result<Applied> {
        if self.now >= applied.next_check && self.proxy.needs_probes(self.plan.has_spread()) {
            for family in &self.families {
                self.nft.expect_table(Table::Main, *family)?;
            }
            self.proxy.observe(checks::proxy(self.nft, &self.samples)?);
            if self.proxy.rules() == ProxyRules::Seen {
                self.proxy.reached = self.nft.reached()?;
            }
            applied.problem = self.check_passing()?;
            applied.next_check = self.now + CHECK_INTERVAL;
        }
        let mut features = self.supported.clone();
        features.retain(|feature| self.proxy.problem(*feature).is_none());
        if applied.problem.is_some() {
            features.remove(&Feature::Forward);
        }
        let links = &self.links();
        let is_current = applied.leased.as_ref().is_some_and(|leased| {
            (&leased.features, &leased.links) == (&features, links)
                && self.now < leased.since + self.lease / RENEWALS
        });
        if !is_current {
            let mut batch = self.batch();
            batch.lease_links(&features, links, self.lease);
            self.nft.commit(batch)?;
            applied.leased = Some(Leased {
                features,
                links: links.clone(),
                since: self.now,
            });
        }
        Ok(applied)
    }

    /// Why the packets that this node passes, or that its peers pass to it, would not arrive.
    fn check_passing(&mut self) -> io::Result<Option<Problem>> {
        let lan = self.plan.lan();
        if self.supported.contains(&Feature::Forward) {
            self.probe_network()?;
        }
        let ips = self.plan.first_and_last();
        let ips = ips.filter(|ip| self.families.contains(&Family::of(*ip)));
        let tcp_ports = self.samples.iter().copied().filter(|sample| {
            let ip = sample.address.ip();
            sample.protocol == Protocol::Tcp
                && self.plan.has_address(ip)
                && self.proxy.reaches_netfilter(ip)
        });
        let reverse_path = || {
            self.plan
                .passes_across_links()
                .then(|| checks::reverse_path(lan))?
        };
        Ok(checks::passing(self.nft, ips, tcp_ports)?
            .or_else(reverse_path)
            .or_else(|| self.source_filter.filtered().map(Problem::SourceFilter)))
    }

    fn probe_network(&mut self) -> io::Result<()> {
        let lan = self.plan.lan();
        let filter = &mut *self.source_filter;
        let mut datagrams = filter.receive(&self.nft.heard()?, lan, &self.probe_peers);
        if filter.is_due(self.now) {
            let form = if self.plan.has_spread() {
                Form::Spread
            } else {
                Form::Kept
            };
            let ports = self.samples.iter().filter(|sample| {
                sample.protocol == Protocol::Tcp && self.plan.has_address(sample.address.ip())
            });
            let segments = Vec::from_iter(ports.map(|sample| form(sample.address.port())));
            let networks = self.plan.networks_in_use();
            datagrams.extend(filter.ask(networks, &segments, lan, &self.probe_peers, self.now));
        }
        for datagram in datagrams {
            if let Err(error) = checks::peers::send(datagram) {
                tracing::debug!(%error, peer = %datagram.to, "cannot probe for a source filter");
            }
        }
        Ok(())
    }

    fn remove(&mut self, error: &io::Error) -> Tables {
        // Without the tables there is no evidence against the proxy, and the detour may still work.
        self.proxy.observe(None);
        let mut batch = self.batch();
        batch.delete_tables();
        // Tables that stay lose their lease.
        if let Err(error) = self.nft.commit(batch) {
            tracing::debug!(%error, "cannot remove the tables");
        }
        Tables::Removed(Problem::Tables(error.to_string()), self.now)
    }

    fn links(&self) -> BTreeSet<u32> {
        self.plan.lan().links.keys().copied().collect()
    }

    fn batch(&self) -> Batch {
        Batch::new(Table::Main, self.families.clone())
    }
}
