//! The netlink messages of one nftables transaction. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ferrolb_core::range::Family;
use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage};
use netlink_packet_netfilter::nftables::{
    ChainAttribute, ChainMessage, Hook, HookNumber, ListAttribute, NfTablesMessage, RuleAttribute,
    RuleMessage, SetAttribute, SetElementAttribute, SetElementList, SetElementMessage, SetMessage,
    TableAttribute, TableMessage,
};
use netlink_packet_netfilter::none::ControlMessage;
use netlink_packet_netfilter::{
    NetfilterHeader, NetfilterMessage, NetfilterProtoFamily, NetfilterSubsystem,
};

use super::expressions::value;
use super::family::Layout;
use super::rules::{self, Chain};
use super::sets::{self, Declaration, LEASE};
use crate::plan::{Changes, Element, Group};

const TABLE: &str = "ferrolb";
/// A netlink attribute holds 64 kB.
const ELEMENTS_PER_MESSAGE: usize = 512;

/// Changes that the kernel applies all at once, or not at all.
pub(crate) struct Batch {
    families: BTreeSet<Family>,
    messages: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verb {
    Add,
    Remove,
}

impl Batch {
    /// An empty transaction on the tables of these families. It ignores elements of other families.
    pub(crate) const fn new(families: BTreeSet<Family>) -> Self {
        Self {
            families,
            messages: Vec::new(),
        }
    }

    /// Deletes our tables, and creates the tables of this batch's families with empty sets.
    pub(crate) fn replace_tables(&mut self) {
        let table = || TableMessage {
            attributes: vec![TableAttribute::Name(TABLE.into())],
        };
        for family in Family::ALL {
            // Deleting a missing table would fail the transaction.
            self.create(family, NfTablesMessage::NewTable(table()));
            self.delete(family, NfTablesMessage::DeleteTable(table()));
        }
        for family in self.families.clone() {
            self.create(family, NfTablesMessage::NewTable(table()));
            for set in sets::fixed(family) {
                self.set(family, set);
            }
            for chain in rules::fixed(family) {
                self.chain(family, chain);
            }
        }
    }

    pub(crate) fn change(&mut self, changes: &Changes) {
        let families = self.families.clone();
        let has_table = |group: &&Group| families.contains(&group.family);
        for group in changes.created.iter().filter(has_table) {
            self.set(group.family, sets::buckets(group.family, group.number));
            self.chain(group.family, rules::spread(*group));
        }
        self.elements(Verb::Remove, &changes.removed);
        self.elements(Verb::Add, &changes.added);
        for group in changes.deleted.iter().filter(has_table) {
            let attributes = vec![
                ChainAttribute::Table(TABLE.into()),
                ChainAttribute::Name(sets::chain_of(group.number)),
            ];
            let chain = NfTablesMessage::DeleteChain(ChainMessage { attributes });
            self.delete(group.family, chain);
            let attributes = vec![
                SetAttribute::Table(TABLE.into()),
                SetAttribute::Name(sets::map_of(group.number)),
            ];
            let map = NfTablesMessage::DeleteSet(SetMessage { attributes });
            self.delete(group.family, map);
        }
    }

    /// Activates the rules on exactly these links, for this long.
    pub(crate) fn lease(&mut self, links: &BTreeSet<u32>, time: Duration) {
        let timeout = SetElementAttribute::Timeout(time.as_millis().try_into().unwrap_or(1).max(1));
        let element = |link: &u32| {
            vec![
                SetElementAttribute::Key(value(&link.to_ne_bytes())),
                timeout.clone(),
            ]
        };
        for family in self.families.clone() {
            self.delete(family, NfTablesMessage::DeleteSetElement(whole_set(LEASE)));
            self.create(
                family,
                NfTablesMessage::NewSetElement(part_of_set(LEASE, links.iter().map(element))),
            );
        }
    }

    /// The datagram for the kernel; none if nothing changes.
    pub(super) fn finish(self) -> Option<Vec<u8>> {
        let subsystem = u8::from(NetfilterSubsystem::NfTables).into();
        let control = |message| {
            serialize(
                NetfilterMessage::new(
                    NetfilterHeader::new(NetfilterProtoFamily::Unspec, 0, subsystem),
                    message,
                ),
                0,
            )
        };
        (!self.messages.is_empty()).then(|| {
            [
                control(ControlMessage::BatchBegin),
                self.messages,
                control(ControlMessage::BatchEnd),
            ]
            .concat()
        })
    }

    fn set(&mut self, family: Family, (name, mut attributes): Declaration) {
        // The kernel demands an id, but we refer to sets by name.
        attributes.extend([
            SetAttribute::Table(TABLE.into()),
            SetAttribute::Name(name),
            SetAttribute::Id(1),
        ]);
        self.create(family, NfTablesMessage::NewSet(SetMessage { attributes }));
    }

    fn chain(&mut self, family: Family, chain: Chain) {
        let mut attributes = vec![
            ChainAttribute::Table(TABLE.into()),
            ChainAttribute::Name(chain.name.clone()),
        ];
        if let Some((kind, hook, priority)) = chain.hook {
            let hook = vec![
                Hook::Number(HookNumber::Inet(hook)),
                Hook::Priority(priority.cast_unsigned()),
            ];
            attributes.extend([
                ChainAttribute::Type(kind.into()),
                ChainAttribute::Hook(hook),
            ]);
        }
        self.create(
            family,
            NfTablesMessage::NewChain(ChainMessage { attributes }),
        );
        for rule in chain.rules {
            let attributes = vec![
                RuleAttribute::Table(TABLE.into()),
                RuleAttribute::Chain(chain.name.clone()),
                RuleAttribute::Expressions(rule.0.into_iter().map(Into::into).collect()),
            ];
            self.create(family, NfTablesMessage::NewRule(RuleMessage { attributes }));
        }
    }

    fn elements(&mut self, verb: Verb, elements: &[Element]) {
        let mut by_set: BTreeMap<_, Vec<&Element>> = BTreeMap::new();
        for element in elements {
            by_set
                .entry(sets::place(element))
                .or_default()
                .push(element);
        }
        by_set.retain(|(family, _), _| self.families.contains(family));
        let attributes = |element: &&Element| {
            let (key, data) = sets::encode(element);
            let data = data
                .filter(|_| verb == Verb::Add)
                .map(SetElementAttribute::Data);
            [SetElementAttribute::Key(value(&key))]
                .into_iter()
                .chain(data)
                .collect()
        };
        for ((family, set), elements) in by_set {
            for chunk in elements.chunks(ELEMENTS_PER_MESSAGE) {
                let message = part_of_set(&set, chunk.iter().map(attributes));
                match verb {
                    Verb::Add => self.create(family, NfTablesMessage::NewSetElement(message)),
                    Verb::Remove => self.delete(family, NfTablesMessage::DeleteSetElement(message)),
                }
            }
        }
    }

    fn create(&mut self, family: Family, message: NfTablesMessage) {
        self.messages
            .extend(request(family, message, NLM_F_CREATE | NLM_F_APPEND));
    }

    fn delete(&mut self, family: Family, message: NfTablesMessage) {
        self.messages.extend(request(family, message, 0));
    }
}

/// The request for all elements of a set.
pub(super) fn dump_request(family: Family, set: &str) -> Vec<u8> {
    request(
        family,
        NfTablesMessage::GetSetElement(whole_set(set)),
        NLM_F_DUMP,
    )
}

fn whole_set(set: &str) -> SetElementMessage {
    SetElementMessage {
        attributes: vec![
            SetElementList::Table(TABLE.into()),
            SetElementList::Set(set.into()),
        ],
    }
}

fn part_of_set(
    set: &str,
    elements: impl Iterator<Item = Vec<SetElementAttribute>>,
) -> SetElementMessage {
    let mut message = whole_set(set);
    message.attributes.push(SetElementList::Elements(
        elements.map(ListAttribute::Element).collect(),
    ));
    message
}

fn request(family: Family, message: NfTablesMessage, flags: u16) -> Vec<u8> {
    serialize(
        NetfilterMessage::new(
            NetfilterHeader::new(Layout::of(family).table, 0, 0),
            message,
        ),
        flags,
    )
}

fn serialize(message: NetfilterMessage, flags: u16) -> Vec<u8> {
    let mut message = NetlinkMessage::from(message);
    message.header.flags = NLM_F_REQUEST | flags;
    message.finalize();
    let mut bytes = vec![0; message.buffer_len()];
    message.serialize(&mut bytes);
    bytes
}
