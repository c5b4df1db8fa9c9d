//! The netlink messages of one nftables transaction. Pure.

use std::collections::BTreeSet;

use ferrolb_core::range::Family;
use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage};
use netlink_packet_netfilter::nftables::{
    ChainAttribute, ChainMessage, ListAttribute, NfTablesMessage, RuleAttribute, RuleMessage,
    SetAttribute, SetElementAttribute, SetElementList, SetElementMessage, SetMessage,
    TableAttribute, TableMessage,
};
use netlink_packet_netfilter::none::ControlMessage;
use netlink_packet_netfilter::{
    NetfilterHeader, NetfilterMessage, NetfilterMessageInner, NetfilterProtoFamily,
    NetfilterSubsystem,
};

use super::chain::Chain;
use super::counters;
use super::elements::Entry;
use super::sets::Declaration;
use super::table::Table;

/// A netlink attribute takes up to 64 kB.
const ELEMENTS_PER_MESSAGE: usize = 512;

impl Table {
    fn message(self) -> TableMessage {
        TableMessage {
            attributes: vec![TableAttribute::Name(self.name())],
        }
    }

    fn chain(self, name: String) -> ChainMessage {
        ChainMessage {
            attributes: vec![
                ChainAttribute::Table(self.name()),
                ChainAttribute::Name(name),
            ],
        }
    }

    fn rules_of(self, chain: &str) -> RuleMessage {
        RuleMessage {
            attributes: vec![
                RuleAttribute::Table(self.name()),
                RuleAttribute::Chain(chain.to_owned()),
            ],
        }
    }

    fn whole_set(self, set: &str) -> SetElementMessage {
        SetElementMessage {
            attributes: vec![
                SetElementList::Table(self.name()),
                SetElementList::Set(set.into()),
            ],
        }
    }

    /// The request for all elements of a set.
    pub(crate) fn dump_request(self, family: Family, set: &str) -> Vec<u8> {
        let message = NfTablesMessage::GetSetElement(self.whole_set(set));
        request(self.family(family), message, NLM_F_DUMP)
    }
}

/// Changes of one table that the kernel applies all at once, or not at all.
pub(crate) struct Batch {
    table: Table,
    families: BTreeSet<Family>,
    messages: Vec<u8>,
}

impl Batch {
    /// An empty transaction on the tables of these families.
    pub(crate) const fn new(table: Table, families: BTreeSet<Family>) -> Self {
        Self {
            table,
            families,
            messages: Vec::new(),
        }
    }

    /// Deletes the table in every family.
    pub(crate) fn delete_tables(&mut self) {
        for family in Family::ALL {
            // Deleting a missing table would fail the transaction.
            self.create(family, NfTablesMessage::NewTable(self.table.message()));
            self.delete(family, NfTablesMessage::DeleteTable(self.table.message()));
        }
    }

    pub(crate) fn families(&self) -> BTreeSet<Family> {
        self.families.clone()
    }

    pub(crate) fn create_table(
        &mut self,
        family: Family,
        sets: Vec<Declaration>,
        chains: Vec<Chain>,
    ) {
        self.create(family, NfTablesMessage::NewTable(self.table.message()));
        for action in self.table.actions() {
            let counter = counters::declaration(self.table, *action);
            self.create(family, NfTablesMessage::NewObject(counter));
        }
        for set in sets {
            self.create_set(family, set);
        }
        for chain in chains {
            self.create_chain(family, chain);
        }
    }

    /// The datagram for the kernel; none if nothing changes.
    pub(crate) fn finish(self) -> Option<Vec<u8>> {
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

    pub(crate) fn create_set(&mut self, family: Family, (name, mut attributes): Declaration) {
        // The kernel demands an id, but we refer to sets by name.
        attributes.extend([
            SetAttribute::Table(self.table.name()),
            SetAttribute::Name(name),
            SetAttribute::Id(1),
        ]);
        self.create(family, NfTablesMessage::NewSet(SetMessage { attributes }));
    }

    pub(crate) fn delete_set(&mut self, family: Family, name: String) {
        let attributes = vec![
            SetAttribute::Table(self.table.name()),
            SetAttribute::Name(name),
        ];
        self.delete(
            family,
            NfTablesMessage::DeleteSet(SetMessage { attributes }),
        );
    }

    pub(crate) fn create_chain(&mut self, family: Family, mut chain: Chain) {
        let mut message = self.table.chain(chain.name.clone());
        if let Some((kind, hook)) = chain.hook.take() {
            message.attributes.extend([
                ChainAttribute::Type(kind.into()),
                ChainAttribute::Hook(hook),
            ]);
        }
        self.create(family, NfTablesMessage::NewChain(message));
        self.append_rules(family, chain);
    }

    pub(crate) fn replace_rules(&mut self, family: Family, chain: Chain) {
        self.delete(
            family,
            NfTablesMessage::DeleteRule(self.table.rules_of(&chain.name)),
        );
        self.append_rules(family, chain);
    }

    pub(crate) fn delete_chain(&mut self, family: Family, name: String) {
        self.delete(family, NfTablesMessage::DeleteChain(self.table.chain(name)));
    }

    pub(crate) fn add_entries(&mut self, family: Family, set: &str, entries: &[Entry]) {
        for chunk in entries.chunks(ELEMENTS_PER_MESSAGE) {
            let message = self.part_of_set(set, chunk.iter().map(|entry| &entry.0[..]));
            self.create(family, NfTablesMessage::NewSetElement(message));
        }
    }

    pub(crate) fn remove_entries(&mut self, family: Family, set: &str, entries: &[Entry]) {
        for chunk in entries.chunks(ELEMENTS_PER_MESSAGE) {
            let message = self.part_of_set(set, chunk.iter().map(|entry| &entry.0[..1]));
            self.delete(family, NfTablesMessage::DeleteSetElement(message));
        }
    }

    pub(crate) fn replace_entries(
        &mut self,
        family: Family,
        set: &str,
        entries: impl Iterator<Item = Entry>,
    ) {
        let all = self.table.whole_set(set);
        self.delete(family, NfTablesMessage::DeleteSetElement(all));
        self.add_entries(family, set, &Vec::from_iter(entries));
    }

    fn append_rules(&mut self, family: Family, chain: Chain) {
        for rule in chain.rules {
            let mut message = self.table.rules_of(&chain.name);
            let expressions = rule.0.into_iter().map(Into::into).collect();
            (message.attributes).push(RuleAttribute::Expressions(expressions));
            self.create(family, NfTablesMessage::NewRule(message));
        }
    }

    fn part_of_set<'a>(
        &self,
        set: &str,
        elements: impl Iterator<Item = &'a [SetElementAttribute]>,
    ) -> SetElementMessage {
        let elements = elements.map(|element| ListAttribute::Element(element.to_vec()));
        let mut message = self.table.whole_set(set);
        (message.attributes).push(SetElementList::Elements(elements.collect()));
        message
    }

    fn create(&mut self, family: Family, message: NfTablesMessage) {
        self.messages.extend(request(
            self.table.family(family),
            message,
            NLM_F_CREATE | NLM_F_APPEND,
        ));
    }

    fn delete(&mut self, family: Family, message: NfTablesMessage) {
        self.messages
            .extend(request(self.table.family(family), message, 0));
    }
}

pub(crate) fn request(
    family: NetfilterProtoFamily,
    message: impl Into<NetfilterMessageInner>,
    flags: u16,
) -> Vec<u8> {
    let header = NetfilterHeader::new(family, 0, 0);
    serialize(NetfilterMessage::new(header, message), flags)
}

fn serialize(message: NetfilterMessage, flags: u16) -> Vec<u8> {
    let mut message = NetlinkMessage::from(message);
    message.header.flags = NLM_F_REQUEST | flags;
    message.finalize();
    let mut bytes = vec![0; message.buffer_len()];
    message.serialize(&mut bytes);
    bytes
}
