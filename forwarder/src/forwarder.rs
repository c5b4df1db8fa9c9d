//! Applies the speaker's updates. Each feature works even if the node lacks another.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use ferrolb_core::forwarding::{Feature, Reply, Scope, Update};
use ferrolb_core::range::Family;

use crate::detours::Detours;
use crate::nft::{Batch, Copier, Nft};
use crate::plan::Plan;
use crate::problem::Problem;
use crate::proxy::Proxy;
use crate::tables::{RETRY_INTERVAL, Tables, Writer};

/// The forwarder of the calling thread's network namespace.
#[derive(Debug, Default)]
pub struct Forwarder {
    nft: Nft,
    /// None until the speaker has sent all addresses.
    plan: Option<Plan>,
    kernel: Kernel,
    proxy: Proxy,
    tables: Tables,
    detours: Detours,
    /// The problems in the last reply.
    missing: BTreeMap<Feature, Problem>,
}

/// The features whose rules the kernel refuses.
#[derive(Debug, Default)]
struct Kernel {
    refused: BTreeMap<Feature, Problem>,
    /// What passes packets on. It changes only together with the families or with `refused`, and both make us
    /// write new tables.
    copier: Copier,
    /// For which families we last tried the rules, and when.
    tried: Option<(BTreeSet<Family>, Instant)>,
}

impl Forwarder {
    /// Applies an update. The changes of its routes reach the kernel in one transaction.
    pub fn apply(&mut self, mut update: Update, now: Instant) -> Reply {
        if self.plan.is_none() && update.scope == Scope::Changes {
            return Reply::SendAll;
        }
        let nft = &mut self.nft;
        let (lease, hold) = (update.lease, update.hold);
        // A family gets a table only if the node has a network in that family.
        let networks = update.lan.networks();
        let families: BTreeSet<Family> = networks.map(|net| Family::of(net.addr())).collect();
        self.kernel.try_rules(nft, &families, now);
        let mut supported = BTreeSet::from(Feature::ALL);
        supported.retain(|feature| !self.kernel.refused.contains_key(feature));

        let may_detour = supported.contains(&Feature::Detour) && self.proxy.problem().is_none();
        self.detours.want(&mut update);
        let uplinks = update.lan.links.keys().copied().collect();
        let blocked = self.detours.block_ended_substitutes(nft);
        let detoured = blocked.and(self.detours.write_external(nft, may_detour, now));

        let mut samples = std::mem::take(&mut update.samples);
        samples.retain(|sample| families.contains(&Family::of(sample.address.ip())));
        // If the kernel refuses the read, it refuses the write too, and we report that.
        let plan =
            (self.plan).get_or_insert_with(|| Plan::recover(&nft.maps().unwrap_or_default()));
        let changes = plan.apply(update);
        let mut writer = Writer {
            nft,
            plan,
            proxy: &mut self.proxy,
            families,
            supported,
            copier: self.kernel.copier,
            samples,
            lease,
            hold,
            now,
        };
        self.tables = writer.reconcile(std::mem::take(&mut self.tables), changes);
        // Last, because a cluster can have thousands of ClusterIPs, and a busy node many conntrack entries.
        let detoured = detoured.and(self.detours.write_for_pods(nft, uplinks, may_detour, now));
        self.detours.free_flows(nft);
        let detoured = detoured.and(self.detours.unblock(nft));
        let refusal = |error: std::io::Error| Problem::Rules(Feature::Detour, error.to_string());
        self.reply(detoured.err().map(refusal))
    }

    fn reply(&mut self, detour_problem: Option<Problem>) -> Reply {
        let mut missing = BTreeMap::new();
        for feature in Feature::ALL {
            let own = match feature {
                Feature::Detour => detour_problem.clone(),
                Feature::Forward | Feature::Ping => self.tables.problem(feature),
            };
            let refused = self.kernel.refused.get(&feature).cloned();
            let problem = self.proxy.problem().or(refused).or(own);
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
            has_seen_kube_proxy: self.proxy.has_translated(),
        }
    }
}

impl Kernel {
    /// Tries the rules of each feature in a transaction that leaves nothing behind. That also loads their
    /// modules, long before a node fails.
    fn try_rules(&mut self, nft: &mut Nft, families: &BTreeSet<Family>, now: Instant) {
        let features = match &self.tried {
            Some((tried, at)) if tried == families && now < *at + RETRY_INTERVAL => return,
            Some((tried, _)) if tried == families => self.refused.keys().copied().collect(),
            _ => Vec::from(Feature::ALL),
        };
        for feature in features {
            let mut trial = |copier| nft.commit(Batch::trial(feature, copier, families.clone()));
            let mut outcome = trial(Copier::Dup);
            if feature == Feature::Forward {
                self.copier = Copier::Dup;
                if outcome.is_err() {
                    (self.copier, outcome) = (Copier::Tee, trial(Copier::Tee));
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
