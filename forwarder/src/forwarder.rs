//! Applies the speaker's updates. Each feature works even if the node lacks another.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use ferrolb_core::forwarding::{Feature, ProxyRules, Reply, Scope, Update};
use ferrolb_core::range::Family;

use crate::checks::problem::Problem;
use crate::checks::proxy::KubeProxyCheck;
use crate::checks::source_filter::SourceFilter;
use crate::detours::DetourWriter;
use crate::detours::rules::Clients;
use crate::nft::{Batch, DupMethod, Nft, Rewriting, Table};
use crate::packets::Packets;
use crate::passing::adopted_flows::AdoptedFlows;
use crate::passing::closed_flows::ClosedFlows;
use crate::passing::plan::Plan;
use crate::passing::untranslated_flows::UntranslatedFlows;
use crate::pools::{PoolTables, Wanted};
use crate::resets::rules::Ending;
use crate::tables::{RETRY_INTERVAL, Tables, Writer};

/// The forwarder of the calling thread's network namespace.
#[derive(Debug, Default)]
pub struct Forwarder {
    nft: Nft,
    /// None until the speaker has sent all addresses.
    plan: Option<Plan>,
    kernel: Kernel,
    proxy: KubeProxyCheck,
    source_filter: SourceFilter,
    tables: Tables,
    detours: DetourWriter,
    pools: PoolTables,
    flows: Flows,
    packets: Packets,
    /// The problems in the last reply.
    missing: BTreeMap<Feature, Problem>,
}

/// The searches for conntrack entries that must go.
#[derive(Debug, Default)]
struct Flows {
    untranslated: UntranslatedFlows,
    closed: ClosedFlows,
    adopted: Option<AdoptedFlows>,
}

/// The features whose rules the kernel refuses.
#[derive(Debug, Default)]
struct Kernel {
    refused: BTreeMap<Feature, Problem>,
    /// What passes packets on. It changes only together with the families or with `refused`, and both make us
    /// write new tables.
    dup_method: DupMethod,
    rewriting: Rewriting,
    /// For which families we last tried the rules, and when.
    tried: Option<(BTreeSet<Family>, Instant)>,
}

impl Forwarder {
    /// Applies an update. The changes of its routes reach the kernel in one transaction.
    pub fn apply(&mut self, mut update: Update, now: Instant) -> Reply {
        if self.plan.is_none() {
            if update.scope == Scope::Changes {
                return Reply::SendAll;
            }
            // If the kernel refuses the read, it refuses the write too, and we report that.
            let elements = self.nft.maps().unwrap_or_default();
            self.plan = Some(Plan::recover(&elements));
            self.flows.adopted = Some(AdoptedFlows::after_start(now));
        }
        // New detours replace their table, and with it their counter. The resets' table can go at any time.
        let has_detours =
            update.detours.is_some() || update.pod_detours.is_some() || self.detours.has_resets();
        if has_detours {
            self.count_packets(now);
        }
        let had_lost_rules = self.proxy.rules() == ProxyRules::Lost;
        let (pools, lease) = (update.pools.take(), update.lease);
        let links = update.lan.links.keys().copied().collect();
        let failed_writes = self.write(update, now);
        if let Some(rules) = pools {
            let wanted = Wanted {
                rules,
                rewriting: self.kernel.rewriting,
            };
            self.pools.write(&mut self.nft, &wanted, &links, lease, now);
        }
        if had_lost_rules
            && self.proxy.rules() == ProxyRules::Seen
            && let Some(plan) = &self.plan
        {
            self.flows.untranslated.free(plan);
        }
        if has_detours || self.packets.is_due(now) {
            self.count_packets(now);
        }
        self.reply(failed_writes)
    }

    /// Deletes the tables. The table of resets stays, because it ends the connections to substitutes.
    pub(crate) fn uninstall(mut self) {
        tracing::info!("the DaemonSet is deleted; removing the tables");
        for table in [
            Table::Main,
            Table::Detour,
            Table::PodDetour,
            Table::Replies,
            Table::Fragments,
            Table::Loops,
            Table::Ranges,
        ] {
            let mut batch = Batch::new(table, Family::ALL.into());
            batch.delete_tables();
            if let Err(error) = self.nft.commit(batch) {
                tracing::warn!(%error, table = table.name(), "cannot remove the table");
            }
        }
    }

    /// Returns why the detours or the resets could not be written.
    fn write(&mut self, mut update: Update, now: Instant) -> BTreeMap<Feature, Problem> {
        let nft = &mut self.nft;
        let (lease, hold) = (update.lease, update.hold);
        let probe_peers = std::mem::take(&mut update.probes.peers);
        // A family gets a table only if the node has a network in that family.
        let networks = update.lan.networks();
        let families: BTreeSet<Family> = networks.map(|net| Family::of(net.addr())).collect();
        self.kernel.try_rules(nft, &families, now);
        let supported = self.kernel.supported();

        let may_detour =
            supported.contains(&Feature::Detour) && self.proxy.problem(Feature::Detour).is_none();
        let ending = self.kernel.ending();
        self.detours.take_plans(&mut update);
        let pods = Clients::Pods {
            uplinks: update.lan.links.keys().copied().collect(),
        };
        let detoured = self.detours.write_external(nft, may_detour, now);

        let mut samples = std::mem::take(&mut update.probes.samples);
        samples.retain(|sample| families.contains(&Family::of(sample.address.ip())));
        let plan = self.plan.get_or_insert_default();
        let mut changes = plan.apply(update);
        let rerouted = std::mem::take(&mut changes.rerouted);
        self.flows.untranslated.follow(&changes, now);
        let mut writer = Writer {
            nft,
            plan,
            proxy: &mut self.proxy,
            source_filter: &mut self.source_filter,
            families: families.clone(),
            supported,
            dup_method: self.kernel.dup_method,
            samples,
            probe_peers,
            lease,
            hold,
            now,
        };
        self.tables = writer.reconcile(std::mem::take(&mut self.tables), changes);
        // Last, because a cluster can have thousands of ClusterIPs.
        let reset = self
            .detours
            .write_resets(nft, families, ending, may_detour, now);
        let detoured = detoured.and(self.detours.write_for_pods(nft, pods, may_detour, now));
        self.detours.free_flows(ending, now);
        if !self.missing.contains_key(&Feature::Forward) {
            self.flows.closed.delete(rerouted);
        }
        if may_detour {
            self.flows.free_due(plan, now);
        }
        [(Feature::Detour, detoured), (Feature::Reset, reset)]
            .into_iter()
            .filter_map(|(feature, outcome)| {
                Some((feature, Problem::Rules(feature, outcome.err()?.to_string())))
            })
            .collect()
    }

    fn count_packets(&mut self, now: Instant) {
        match self.nft.counters() {
            Ok(reading) => self.packets.observe(reading, now),
            Err(error) => tracing::debug!(%error, "cannot read the counters"),
        }
    }

    fn reply(&mut self, mut failed_writes: BTreeMap<Feature, Problem>) -> Reply {
        let mut missing = BTreeMap::new();
        for feature in Feature::ALL {
            let own = match feature {
                Feature::Detour | Feature::Reset => failed_writes.remove(&feature),
                Feature::Forward | Feature::Ping => self.tables.problem(feature),
            };
            let refused = self.kernel.refused.get(&feature).cloned();
            let problem = self.proxy.problem(feature).or(refused).or(own);
            match &problem {
                _ if problem.as_ref() == self.missing.get(&feature) => {}
                Some(problem) => {
                    tracing::info!(?feature, %problem, "forwarding feature unavailable")
                }
                None => tracing::info!(?feature, "forwarding feature available again"),
            }
            missing.extend(problem.map(|problem| (feature, problem)));
        }
        self.missing = missing;
        let texts = self.missing.iter();
        let texts = texts.map(|(feature, problem)| (*feature, problem.to_string()));
        Reply::Applied {
            missing: texts.collect(),
            kube_proxy: self.proxy.rules(),
            answers_probes: self.tables.hears_peers() && self.proxy.needs_probes(false),
            packets: self.packets.take(),
            reached: std::mem::take(&mut self.proxy.reached),
            gateway_problem: self.gateway_problem().map(|problem| problem.to_string()),
            substituted: self.detours.substituted(),
        }
    }

    fn gateway_problem(&self) -> Option<Problem> {
        if self.missing.get(&Feature::Forward) == Some(&Problem::EbpfProxy) {
            return Some(Problem::GatewaysBesideEbpf);
        }
        Some(Problem::Gateways(self.pools.replies.error()?.to_owned()))
    }
}

impl Flows {
    fn free_due(&mut self, plan: &Plan, now: Instant) {
        self.adopted = (self.adopted.take()).and_then(|flows| flows.free(plan, now));
        self.untranslated.free_if_due(plan, now);
    }
}

impl Kernel {
    fn supported(&self) -> BTreeSet<Feature> {
        let all = Feature::ALL.into_iter();
        all.filter(|feature| !self.refused.contains_key(feature))
            .collect()
    }

    fn ending(&self) -> Ending {
        match self.refused.get(&Feature::Reset) {
            Some(_) => Ending::Forget,
            None => Ending::Reject,
        }
    }

    /// Tries the rules of each feature in a transaction that leaves nothing behind. That also loads their
    /// modules, long before a node fails.
    fn try_rules(&mut self, nft: &mut Nft, families: &BTreeSet<Family>, now: Instant) {
        let features = match &self.tried {
            Some((tried, at)) if tried == families && now < *at + RETRY_INTERVAL => return,
            Some((tried, _)) if tried == families => self.refused.keys().copied().collect(),
            _ => Vec::from(Feature::ALL),
        };
        for feature in features {
            if feature == Feature::Forward {
                self.rewriting = nft.rewriting();
                if self.rewriting == Rewriting::Forbidden {
                    self.refused.insert(feature, Problem::UserNamespace);
                    continue;
                }
            }
            let mut trial =
                |dup_method| nft.commit(Batch::trial(feature, dup_method, families.clone()));
            let mut outcome = trial(DupMethod::Dup);
            if feature == Feature::Forward {
                self.dup_method = DupMethod::Dup;
                if outcome.is_err() {
                    self.dup_method = DupMethod::Tee;
                    outcome = trial(DupMethod::Tee);
                }
            }
            match outcome {
                Ok(()) => self.refused.remove(&feature),
                Err(error) => {
                    (self.refused).insert(feature, Problem::Rules(feature, error.to_string()))
                }
            };
        }
        self.tried = Some((families.clone(), now));
    }
}
