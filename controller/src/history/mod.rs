//! What the active controller has learnt since it last updated the history's record. Pure.

mod config;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_allocation::reconcile::NodeView;
use ferrolb_api::history::{AddressChange, End, Fact, Gap, MAX_NAMED, Millis, Record, What};
use ferrolb_core::change::Change;
use ferrolb_core::key::{NodeName, ObjectKey};

pub use self::config::Edit;
use self::config::Editions;

/// Address changes with shorter pauses between them are one fact.
const BURST: Millis = 5_000;
/// An ordinary change of the leader takes less time.
const LONG_VACANCY: Millis = 30_000;

/// One speaker's report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Testimony {
    /// The name of the object.
    pub name: String,
    pub witness: NodeName,
    pub facts: Box<[Fact]>,
}

#[derive(Debug, Default)]
pub struct Inbox {
    /// The latest report of each witness that has changed.
    unread: BTreeMap<String, Box<[Fact]>>,
    /// Each report with only its open facts; none before the first list.
    open: Option<BTreeMap<String, Testimony>>,
    /// The Services whose condition `Announced` is false; none before the first list.
    unannounced: Option<BTreeSet<String>>,
    own: Vec<Fact>,
    addresses: Option<Fact>,
    editions: Editions,
}

impl Inbox {
    /// The previous leader last renewed the Lease at `since`.
    #[must_use]
    pub fn after_vacancy(since: Option<Millis>, now: Millis) -> Self {
        let since = since.filter(|since| now - since >= LONG_VACANCY);
        let gap = since.map(|since| Fact::new(since, End::At(now), What::Gap(Gap::NoController)));
        Self {
            own: Vec::from_iter(gap),
            ..Self::default()
        }
    }

    /// Returns whether the record may have to change, as the next three methods do.
    pub fn reports_changed(&mut self, change: Change<Testimony, String>) -> bool {
        let open = self.open.get_or_insert_default();
        let reports = match change {
            Change::Delete(name) => return open.remove(&name).is_some(),
            Change::Apply(report) => vec![report],
            Change::Reset(all) => {
                open.clear();
                all
            }
        };
        for report in reports {
            let facts = report
                .facts
                .iter()
                .filter(|fact| fact.end == End::Open)
                .cloned()
                .collect();
            self.unread.insert(report.name.clone(), report.facts);
            open.insert(report.name.clone(), Testimony { facts, ..report });
        }
        true
    }

    /// Each Service comes with whether its condition `Announced` is false.
    pub fn services_changed(&mut self, change: Change<(&ObjectKey, bool), &ObjectKey>) -> bool {
        let unannounced = self.unannounced.get_or_insert_default();
        match change {
            Change::Apply((key, true)) => unannounced.insert(key.to_string()),
            Change::Apply((key, false)) | Change::Delete(key) => {
                unannounced.remove(&key.to_string())
            }
            Change::Reset(all) => {
                let all = all
                    .into_iter()
                    .filter(|(_, is_unannounced)| *is_unannounced);
                *unannounced = all.map(|(key, _)| key.to_string()).collect();
                true
            }
        }
    }

    pub fn addresses_changed(&mut self, changes: Vec<AddressChange>, now: Millis) -> bool {
        if changes.is_empty() {
            return false;
        }
        self.own.extend(
            self.addresses
                .take_if(|burst| burst.end < End::At(now - BURST)),
        );
        let burst = self.addresses.get_or_insert(Fact::at(
            now,
            What::Addresses {
                count: 0,
                first: Vec::new(),
            },
        ));
        burst.end = End::At(now);
        if let What::Addresses { count, first } = &mut burst.what {
            *count = count.saturating_add(changes.len().try_into().unwrap_or(u32::MAX));
            first.extend(changes.into_iter().take(MAX_NAMED - first.len()));
        }
        true
    }

    /// The ConfigMap with the accepted configuration has this text, or does not exist.
    pub fn accepted(&mut self, text: Option<&str>, now: Millis) -> bool {
        let change = self.editions.accepted(text);
        self.own.extend(change.map(|what| Fact::at(now, what)));
        !self.own.is_empty()
    }

    /// A source of the configuration has been edited, or with none deleted.
    pub fn edited(&mut self, edit: Option<Edit>) {
        self.editions.edited(edit);
    }

    /// Brings the record up to date.
    pub fn enter(
        &mut self,
        record: &mut Record,
        nodes: &BTreeMap<NodeName, NodeView>,
        now: Millis,
    ) {
        let reported = std::mem::take(&mut self.unread).into_values().flatten();
        for fact in reported
            .chain(self.own.drain(..))
            .chain(self.addresses.clone())
        {
            record.merge(&fact, now);
        }
        if nodes.is_empty() {
            return;
        }
        record.boots.retain(|node, _| nodes.contains_key(node));
        for node in nodes.values().filter(|node| !node.boot.is_empty()) {
            let before = record.boots.insert(node.name.clone(), node.boot.clone());
            if before.is_some_and(|before| before != node.boot) {
                record.merge(
                    &Fact::at(
                        now,
                        What::Boot {
                            node: node.name.clone(),
                        },
                    ),
                    now,
                );
            }
        }
        self.close_orphans(record, nodes, now);
    }

    /// The witnesses of an outage can be gone before it ends. Kubernetes then shows when it is over.
    fn close_orphans(
        &self,
        record: &mut Record,
        nodes: &BTreeMap<NodeName, NodeView>,
        now: Millis,
    ) {
        let (Some(reports), Some(unannounced)) = (&self.open, &self.unannounced) else {
            return;
        };
        let is_ready = |node: &str| nodes.get(node).map(|node| node.ready);
        let live = reports
            .values()
            .filter(|report| is_ready(&report.witness) == Some(true));
        let witnessed = Vec::from_iter(live.flat_map(|report| &report.facts));
        for fact in record.open() {
            let goes_on = match &fact.what {
                What::Node { node, .. } => is_ready(node) == Some(false),
                What::Down { service, .. } => unannounced.contains(service),
                _ => false,
            };
            if !goes_on && !witnessed.iter().any(|report| fact.is_told_by(report)) {
                fact.end = End::By(now.max(fact.began));
            }
        }
    }
}
