//! Fills a transaction with the sets, chains and elements of the tables `ferrolb` and of the trials. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use ferrolb_core::forwarding::{Detour, DetourRules, Feature, Protocol, ServicePort, SpreadBy};
use ferrolb_core::range::Family;

use crate::checks::rules as probes;
use crate::detours::rules::Clients;
use crate::nft::batch::Batch;
use crate::nft::chain::Chain;
use crate::nft::dup_method::{DupMethod, chain_of_node, tee};
use crate::nft::elements::Entry;
use crate::nft::family::{Layout, octets};
use crate::nft::sets::{self, HOLD, ICMP_LEASE, LEASE, ORPHANED, PING_LEASE, SAMPLES};
use crate::nft::table::Table;
use crate::passing::plan::{Changes, Element, Group};
use crate::passing::{elements, rules};
use crate::ping;
use crate::resets::rules::Ending;

impl Batch {
    /// Creates tables with every kind of rule that a feature needs, and deletes them again.
    pub(crate) fn trial(
        feature: Feature,
        dup_method: DupMethod,
        families: BTreeSet<Family>,
    ) -> Self {
        let mut batch = Self::new(Table::Trial(feature, dup_method), families);
        match feature {
            Feature::Detour => {
                let rules = DetourRules {
                    services: Family::ALL.map(example).into(),
                    ..DetourRules::default()
                };
                batch.create_detours(
                    &rules,
                    &Clients::Pods {
                        uplinks: BTreeSet::new(),
                    },
                );
            }
            Feature::Reset => batch.create_resets(Ending::Reject),
            Feature::Ping => {
                batch.create_tables(&[feature].into(), dup_method);
                let changes = Changes {
                    own_addresses: Some(Family::ALL.map(example_address).into()),
                    ..Changes::default()
                };
                batch.change(&changes, dup_method);
            }
            Feature::Forward => {
                batch.create_tables(&[feature].into(), dup_method);
                let number = 0;
                let by = SpreadBy::Flow;
                let changes = Changes {
                    created: Family::ALL
                        .map(|family| Group { number, family, by })
                        .into(),
                    joined: Family::ALL.map(example_address).into(),
                    ..Changes::default()
                };
                batch.change(&changes, dup_method);
            }
        }
        batch.delete_tables();
        batch
    }

    /// Creates the tables `ferrolb` with the rules of these features, and with empty sets.
    pub(crate) fn create_tables(&mut self, features: &BTreeSet<Feature>, dup_method: DupMethod) {
        for family in self.families() {
            let chains = fixed_chains(family, features, dup_method);
            self.create_table(family, sets::fixed(family, dup_method), chains);
        }
    }

    pub(crate) fn change(&mut self, changes: &Changes, dup_method: DupMethod) {
        let families = self.families();
        let has_table = |group: &&Group| families.contains(&group.family);
        for group in changes.created.iter().filter(has_table) {
            self.create_set(
                group.family,
                sets::buckets(group.family, group.number, dup_method),
            );
            self.create_chain(group.family, rules::spread(*group, dup_method));
        }
        let has_chain =
            |node: &&IpAddr| dup_method == DupMethod::Tee && families.contains(&Family::of(**node));
        for &node in changes.joined.iter().filter(has_chain) {
            let chain = Chain::regular(chain_of_node(node), vec![tee(node)]);
            self.create_chain(Family::of(node), chain);
        }
        for ((family, set), entries) in by_set(&changes.removed, &families, dup_method) {
            self.remove_entries(family, &set, &entries);
        }
        for ((family, set), entries) in by_set(&changes.added, &families, dup_method) {
            self.add_entries(family, &set, &entries);
        }
        for group in changes.deleted.iter().filter(has_table) {
            self.delete_chain(group.family, sets::chain_of(group.number));
            self.delete_set(group.family, sets::map_of(group.number));
        }
        for &node in changes.left.iter().filter(has_chain) {
            self.delete_chain(Family::of(node), chain_of_node(node));
        }
        for family in families {
            if let Some(sources) = &changes.ping_sources {
                self.replace_rules(family, ping::sources(family, sources));
            }
            if let Some(addresses) = &changes.own_addresses {
                self.replace_rules(family, ping::answer(family, addresses));
            }
        }
    }

    /// Sets the addresses to which we send probes for the Service proxy.
    pub(crate) fn set_samples(&mut self, samples: &[ServicePort]) {
        for family in self.families() {
            let ips = samples.iter().map(|sample| sample.address.ip());
            let ips = ips.filter(|ip| Family::of(*ip) == family);
            self.replace_entries(family, SAMPLES, ips.map(|ip| Entry::key(octets(ip))));
        }
    }

    /// Activates the rules of exactly these features on exactly these links, for this long.
    pub(crate) fn lease_links(
        &mut self,
        features: &BTreeSet<Feature>,
        links: &BTreeSet<u32>,
        time: Duration,
    ) {
        for family in self.families() {
            for (feature, set) in [(Feature::Forward, LEASE), (Feature::Ping, PING_LEASE)] {
                let links = links.iter().filter(|_| features.contains(&feature));
                let entries = links.map(|link| Entry::expiring(link.to_ne_bytes().into(), time));
                self.replace_entries(family, set, entries);
            }
            let icmp = Entry::expiring(vec![Layout::of(family).icmp], time);
            let icmp = features.contains(&Feature::Ping).then_some(icmp);
            self.replace_entries(family, ICMP_LEASE, icmp.into_iter());
        }
    }

    /// Makes the owners of these addresses reset unknown connections for this long. Older kernels renew no timeout,
    /// and none deletes a missing element.
    pub(crate) fn reset_orphans(&mut self, addresses: &[IpAddr], time: Duration) {
        for family in self.families() {
            let ips = addresses.iter().filter(|ip| Family::of(**ip) == family);
            let entries = Vec::from_iter(ips.map(|ip| Entry::expiring(octets(*ip), time)));
            self.add_entries(family, ORPHANED, &entries);
            self.remove_entries(family, ORPHANED, &entries);
            self.add_entries(family, ORPHANED, &entries);
        }
    }

    /// Drops the segments of unknown connections for this long, so that their senders repeat them.
    pub(crate) fn hold_connections(&mut self, time: Duration) {
        for family in self.families() {
            let tcp = Entry::expiring(vec![Protocol::Tcp.number()], time);
            self.replace_entries(family, HOLD, [tcp].into_iter());
        }
    }
}

/// The chains of a table with these features; each comes before the chains that refer to it.
fn fixed_chains(family: Family, features: &BTreeSet<Feature>, dup_method: DupMethod) -> Vec<Chain> {
    let mut chains = Vec::new();
    if features.contains(&Feature::Forward) {
        chains.push(probes::of_peers(family));
        chains.push(rules::unknown(family, features.contains(&Feature::Reset)));
        chains.extend(rules::chains(family, dup_method, probes::from_peer(family)));
    }
    if features.contains(&Feature::Ping) {
        chains.extend(ping::chains(family));
    }
    chains.extend(probes::of_this_node(family));
    chains
}

fn by_set(
    elements: &[Element],
    families: &BTreeSet<Family>,
    dup_method: DupMethod,
) -> BTreeMap<(Family, String), Vec<Entry>> {
    let mut by_set = BTreeMap::<_, Vec<Entry>>::new();
    for element in elements {
        let entries = by_set.entry(elements::place(element)).or_default();
        entries.push(elements::encode(element, dup_method));
    }
    by_set.retain(|(family, _), _| families.contains(family));
    by_set
}

/// A detour for a trial, which no packet ever takes.
fn example(family: Family) -> Detour {
    let ip = example_address(family);
    let address = SocketAddr::new(ip, 1);
    let protocol = Protocol::Tcp;
    Detour {
        port: ServicePort { address, protocol },
        by: SpreadBy::Client,
        source_ranges: None,
        is_local: false,
        live: vec![address],
        lost: vec![address],
    }
}

/// `TEE` refuses the unspecified address.
fn example_address(family: Family) -> IpAddr {
    match family {
        Family::V4 => Ipv4Addr::LOCALHOST.into(),
        Family::V6 => Ipv6Addr::LOCALHOST.into(),
    }
}
