//! The netlink socket: commits transactions, reads sets and deletes conntrack entries.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd};

use ferrolb_core::forwarding::ServicePort;
use ferrolb_core::range::Family;
use netlink_packet_core::{NLM_F_DUMP, NetlinkMessage, NetlinkPayload};
use netlink_packet_netfilter::conntrack::ConntrackMessage;
use netlink_packet_netfilter::nftables::{
    DataAttribute, ListAttribute, NfTablesMessage, SetElementAttribute, SetElementList,
};
use netlink_packet_netfilter::{NetfilterMessage, NetfilterMessageInner, NetfilterProtoFamily};
use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, setsockopt, socket,
    sockopt,
};

use super::batch::{Batch, request};
use super::conntrack::{Flow, identity};
use super::counters::{self, Counter};
use super::detour::port_of_key;
use super::elements;
use super::family::from_octets;
use super::probes::datagram_of_key;
use super::reset::{Kind, selector_of_key};
use super::sets::{
    self, BUCKETS_MAP, HEARD, LEASE, OWNERS, PROBED, PROXIES, SEEN, SPREAD, STRANDED, SUBSTITUTES,
    TRACKED, TRANSLATED, UNTRACKED,
};
use super::table::Table;
use crate::plan::Element;
use crate::proxy::ProbeTrace;
use crate::source_filter::Datagram;

/// A transaction is one datagram. This is a limit, and reserves no memory.
const SEND_BUFFER: usize = 64 << 20;
/// An error quotes the message that caused it.
const LONGEST_REPLY: usize = 64 << 10;

/// Access to nftables and conntrack. The socket is opened on first use, and again after an error, which can leave
/// replies unread.
#[derive(Debug, Default)]
pub(crate) struct Nft(Option<OwnedFd>);

impl Nft {
    pub(crate) fn commit(&mut self, batch: Batch) -> io::Result<()> {
        batch
            .finish()
            .map_or(Ok(()), |datagram| self.exchange(&datagram, |_| ()))
    }

    /// Fails if a table or its lease does not exist, as after a `flush ruleset`.
    pub(crate) fn expect_table(&mut self, table: Table, family: Family) -> io::Result<()> {
        self.exchange(&table.dump_request(family, LEASE), |_| ())
    }

    /// The families in which a table's rules are active.
    pub(crate) fn leased_families(&mut self, table: Table) -> io::Result<BTreeSet<Family>> {
        let mut leased = BTreeSet::new();
        for family in Family::ALL {
            leased.extend(self.read(table, family, LEASE, |_| Some(family))?);
        }
        Ok(leased)
    }

    /// What the rules have recorded of the last probes to Services.
    pub(crate) fn probe_trace(&mut self) -> io::Result<ProbeTrace> {
        // Records expire, so the later stages are read first: a stall must not look like lost rules.
        Ok(ProbeTrace {
            translated: self.keys(Table::Main, TRANSLATED, from_octets)?,
            tracked: self.keys(Table::Main, TRACKED, from_octets)?,
            untracked: self.keys(Table::Main, UNTRACKED, from_octets)?,
            seen: self.keys(Table::Main, SEEN, from_octets)?,
        })
    }

    /// The datagrams that other forwarders have sent in the last seconds.
    pub(crate) fn heard(&mut self) -> io::Result<BTreeSet<Datagram>> {
        self.keys(Table::Main, HEARD, datagram_of_key)
    }

    /// The packets that each counter has counted since its table was written.
    pub(crate) fn counters(&mut self) -> io::Result<BTreeMap<Counter, u64>> {
        let mut all = BTreeMap::new();
        let objects = NfTablesMessage::GetObject(counters::filter());
        let dump = request(NetfilterProtoFamily::Unspec, objects, NLM_F_DUMP);
        self.exchange(&dump, |message| {
            if let NetfilterMessageInner::NfTables(NfTablesMessage::NewObject(object)) =
                message.inner
            {
                all.extend(counters::read(message.header.family.into(), &object));
            }
        })?;
        Ok(all)
    }

    /// The lost endpoints that have substitutes in the kernel.
    pub(crate) fn substituted(&mut self) -> io::Result<BTreeSet<ServicePort>> {
        self.keys(Table::PodDetour, SUBSTITUTES, port_of_key)
    }

    /// The pods that take those substitutes.
    pub(crate) fn proxies(&mut self) -> io::Result<BTreeSet<IpAddr>> {
        self.keys(Table::PodDetour, PROXIES, from_octets)
    }

    pub(crate) fn selectors(&mut self, kind: Kind) -> io::Result<BTreeSet<(ServicePort, IpAddr)>> {
        self.keys(Table::Reset, kind.set(), selector_of_key)
    }

    /// The clients with session affinity that take a detour, each with the address of its Service.
    pub(crate) fn stranded(&mut self, table: Table) -> io::Result<BTreeSet<[IpAddr; 2]>> {
        self.keys(table, STRANDED, |key| {
            let (client, service) = key.split_at(key.len() / 2);
            Some([from_octets(client)?, from_octets(service)?])
        })
    }

    /// Returns the number of deleted conntrack entries. A second socket deletes each entry at once, because an
    /// unanswered flow may get its answer during the search.
    pub(crate) fn delete_flows(
        &mut self,
        mut is_stale: impl FnMut(Flow) -> bool,
    ) -> io::Result<usize> {
        let mut deleter = Self::default();
        let mut deleted = Ok(0);
        // Each dump walks the whole hash table, so one dump covers both families.
        let all = ConntrackMessage::Get(Vec::new());
        let dump = request(NetfilterProtoFamily::Unspec, all, NLM_F_DUMP);
        self.exchange(&dump, |message| {
            if let NetfilterMessageInner::Conntrack(ConntrackMessage::New(entry)) = message.inner
                && let Ok(count) = deleted
                && Flow::read(&entry).is_some_and(&mut is_stale)
            {
                let deletion = ConntrackMessage::Delete(identity(entry));
                let deletion = request(message.header.family, deletion, 0);
                deleted = unless_missing(deleter.exchange(&deletion, |_| ())).map(|()| count + 1);
            }
        })?;
        deleted
    }

    pub(crate) fn has_probe_passed(&mut self, port: ServicePort) -> io::Result<bool> {
        let passed = self.keys(Table::Main, PROBED, port_of_key)?;
        Ok(passed.contains(&port))
    }

    pub(crate) fn maps(&mut self) -> io::Result<Vec<Element>> {
        let mut all = Vec::new();
        for family in Family::ALL {
            let mut groups = BTreeSet::new();
            for map in [OWNERS, SPREAD, BUCKETS_MAP] {
                for element in self.map(family, map, None)? {
                    if let Element::Spread(_, group) = element {
                        groups.insert(group);
                    }
                    all.push(element);
                }
            }
            for group in groups {
                all.extend(self.map(family, &sets::map_of(group), Some(group))?);
            }
        }
        Ok(all)
    }

    fn keys<T: Ord>(
        &mut self,
        table: Table,
        set: &str,
        decode: fn(&[u8]) -> Option<T>,
    ) -> io::Result<BTreeSet<T>> {
        let mut all = BTreeSet::new();
        for family in Family::ALL {
            all.extend(self.read(table, family, set, |element| match element {
                [SetElementAttribute::Key(DataAttribute::Value(key)), ..] => decode(key),
                _ => None,
            })?);
        }
        Ok(all)
    }

    fn map(&mut self, family: Family, map: &str, group: Option<u32>) -> io::Result<Vec<Element>> {
        use SetElementAttribute::{Data, Key};
        self.read(Table::Main, family, map, |element| match element {
            [Key(DataAttribute::Value(key)), Data(data), ..] => elements::decode(group, key, data),
            _ => None,
        })
    }

    /// A missing set counts as empty.
    fn read<T>(
        &mut self,
        table: Table,
        family: Family,
        set: &str,
        decode: impl Fn(&[SetElementAttribute]) -> Option<T>,
    ) -> io::Result<Vec<T>> {
        let mut elements = Vec::new();
        let outcome = self.exchange(&table.dump_request(family, set), |message| {
            elements.extend(elements_of(message).filter_map(|element| decode(&element)));
        });
        unless_missing(outcome).map(|()| elements)
    }

    /// The kernel handles a request inside `send` and continues a dump inside `recv`. So an empty queue
    /// ends the replies, and a transaction without a reply has succeeded.
    fn exchange(
        &mut self,
        request: &[u8],
        mut on_message: impl FnMut(NetfilterMessage),
    ) -> io::Result<()> {
        let socket = self.0.take().map_or_else(open, Ok)?;
        send(socket.as_raw_fd(), request, MsgFlags::empty())?;
        let mut buffer = vec![0; LONGEST_REPLY];
        loop {
            match recv(socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Err(Errno::EAGAIN) => break,
                length => parse(&buffer[..length?], &mut on_message)?,
            }
        }
        self.0 = Some(socket);
        Ok(())
    }
}

fn unless_missing(outcome: io::Result<()>) -> io::Result<()> {
    match outcome {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        outcome => outcome,
    }
}

fn open() -> io::Result<OwnedFd> {
    let socket = socket(
        AddressFamily::Netlink,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::NetlinkNetFilter,
    )?;
    // In a user namespace, `net.core.wmem_max` is the limit.
    setsockopt(&socket, sockopt::SndBufForce, &SEND_BUFFER)
        .or_else(|_| setsockopt(&socket, sockopt::SndBuf, &SEND_BUFFER))?;
    Ok(socket)
}

fn parse(mut datagram: &[u8], on_message: &mut impl FnMut(NetfilterMessage)) -> io::Result<()> {
    while !datagram.is_empty() {
        let message =
            NetlinkMessage::<NetfilterMessage>::deserialize(datagram).map_err(io::Error::other)?;
        datagram = datagram
            .get(message.header.length.next_multiple_of(4) as usize..)
            .unwrap_or_default();
        match message.payload {
            NetlinkPayload::Error(error) => return Err(error.into()),
            NetlinkPayload::InnerMessage(message) => on_message(message),
            _ => {}
        }
    }
    Ok(())
}

fn elements_of(message: NetfilterMessage) -> impl Iterator<Item = Vec<SetElementAttribute>> {
    let attributes = match message.inner {
        NetfilterMessageInner::NfTables(NfTablesMessage::NewSetElement(set)) => set.attributes,
        _ => Vec::new(),
    };
    let items = attributes
        .into_iter()
        .flat_map(|attribute| match attribute {
            SetElementList::Elements(items) => items,
            _ => Vec::new(),
        });
    items.filter_map(|item| match item {
        ListAttribute::Element(element) => Some(element),
        _ => None,
    })
}
