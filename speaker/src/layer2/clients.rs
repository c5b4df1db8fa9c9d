//! The recent clients of each IP. Android drops the broadcasts that announce a move, so a new owner also tells
//! these hosts by unicast. Only the owner hears every request, so each speaker shares its lists in gossip. Pure.
//!
//! Any host can invent requesters. A full list therefore keeps its older entries, and its newest entries take
//! turns in a few places until they ask again. Only the first turns of a burst cause gossip.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;

use crate::layer2::gossip_keys::{self, KeyChange};
use crate::layer2::wire::client::Client;

/// The most clients of one IP. The longest list then fits into one value of gossip.
pub const MOST_PER_IP: usize = 512;
/// The most IPs with a list on one node.
pub const MOST_IPS: usize = 1_024;
/// The most entries on one node, and on all nodes together: every speaker stores every list.
const MOST_PER_NODE: usize = 8_192;
const MOST_PER_CLUSTER: usize = 32_768;
/// How many of the newest entries take turns in a full list.
const NEWCOMERS: usize = 32;
/// A burst of newcomers ends with a pause of this length.
const BURST_GAP: Duration = Duration::from_secs(1);
/// A MAC address with more IPv6 addresses belongs to a repeater, and not to one host.
const MOST_ADDRESSES: usize = 8;
/// So many of the latest requesters are told first. They need not be steady, so invented ones delay the others little.
pub const LATEST: usize = 3;
/// A client is steady once it asks again after this time. Retransmissions come sooner.
const STEADY_AFTER: Duration = Duration::from_secs(5);
/// A client is forgotten after so many full hours without a request.
const REMEMBERED_HOURS: u8 = 24;
const HOUR: Duration = Duration::from_secs(3_600);
/// The pause after a list is published, and its increase with each byte, so that lists never delay claims.
const SHARE_GAP: Duration = Duration::from_millis(50);
const SHARE_GAP_PER_BYTE: Duration = Duration::from_micros(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Entry {
    /// The first request; none if another speaker received that request.
    first: Option<Instant>,
    is_steady: bool,
    /// How often the lists have aged since the last request.
    idle_hours: u8,
    /// The number of the last request. A successor goes on counting where the former owner stopped.
    request: u64,
}

/// The figures for the metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    /// The entries in all lists.
    pub known: usize,
    /// The entries that did not fit since the last count.
    pub dropped: usize,
    /// The unicast announcements since the last count.
    pub sent: usize,
}

type List = BTreeMap<Client, Entry>;

/// The lists of the IPs for which this node answers, or has answered.
#[derive(Debug)]
pub struct Clients {
    lists: BTreeMap<IpAddr, List>,
    len: usize,
    /// The limit for `len`, which depends on the size of the cluster.
    most: usize,
    /// The IPs whose lists are longer than allowed.
    overfull: BTreeSet<IpAddr>,
    /// The IPs whose lists gossip does not have yet, in the order of their changes.
    unshared: VecDeque<IpAddr>,
    share_at: Instant,
    age_at: Instant,
    /// The entries that did not fit, since the last [`trim`](Self::trim).
    dropped: usize,
    /// The highest number of a request.
    requests: u64,
    /// The newcomers to full lists in the current burst, and when the last one came.
    burst: (usize, Instant),
}

impl Clients {
    #[must_use]
    pub const fn new(now: Instant) -> Self {
        Self {
            lists: BTreeMap::new(),
            len: 0,
            most: MOST_PER_NODE,
            overfull: BTreeSet::new(),
            unshared: VecDeque::new(),
            share_at: now,
            age_at: now,
            dropped: 0,
            requests: 0,
            burst: (0, now),
        }
    }

    /// The number of entries in all lists.
    #[must_use]
    pub const fn count(&self) -> usize {
        self.len
    }

    /// This node has answered a client's request.
    pub fn asked(&mut self, ip: IpAddr, client: Client, now: Instant) {
        self.requests = self.requests.saturating_add(1);
        if let Some(list) = self.lists.get_mut(&ip)
            && let Some(&former) = list.get(&client)
        {
            let mut later = list.values().filter(|other| other.request > former.request);
            let was_overtaken = later.nth(LATEST - 1).is_some();
            let entry = Entry {
                is_steady: former.is_steady
                    || former.first.is_none_or(|first| now >= first + STEADY_AFTER),
                idle_hours: 0,
                request: self.requests,
                ..former
            };
            list.insert(client, entry);
            if entry.is_steady && (was_overtaken || !former.is_steady) {
                self.changed(ip);
            }
            return;
        }
        let entry = Entry {
            first: Some(now),
            is_steady: false,
            idle_hours: 0,
            request: self.requests,
        };
        if !self.insert(ip, client, entry) {
            return;
        }
        if self.len > self.most || self.overfull.contains(&ip) {
            let (count, last) = self.burst;
            self.burst = (if now < last + BURST_GAP { count + 1 } else { 1 }, now);
            if self.burst.0 > NEWCOMERS {
                return;
            }
        }
        self.changed(ip);
    }

    /// Whether any IPv6 address has clients.
    #[must_use]
    pub fn has_ipv6(&self) -> bool {
        self.lists
            .last_key_value()
            .is_some_and(|(ip, _)| ip.is_ipv6())
    }

    /// Adds the other IPv6 addresses at which the kernel knows our clients. A phone changes its temporary address without
    /// asking again, and ignores an advertisement to the former address.
    pub fn add_addresses(&mut self, neighbours: &[(IpAddr, Mac)]) {
        let mut by_mac = BTreeMap::<Mac, Vec<Client>>::new();
        for &(address, mac) in neighbours.iter().filter(|(address, _)| address.is_ipv6()) {
            by_mac
                .entry(mac)
                .or_default()
                .extend(Client::new(mac, address));
        }
        for (ip, client, entry) in self.entries(self.lists.keys().filter(|ip| ip.is_ipv6())) {
            let others = by_mac
                .get(&client.mac())
                .filter(|others| others.len() <= MOST_ADDRESSES);
            for &other in others.into_iter().flatten() {
                let has_room = self.len < self.most
                    && self
                        .lists
                        .get(&ip)
                        .is_some_and(|list| list.len() < MOST_PER_IP);
                if has_room && self.insert(ip, other, entry) {
                    self.changed(ip);
                }
            }
        }
    }

    /// Adds the clients from a list that another speaker has published.
    pub fn adopt(&mut self, ip: IpAddr, list: &str) {
        for (client, entry) in read_list(list) {
            self.requests = self.requests.max(entry.request);
            if self.insert(ip, client, entry) {
                self.changed(ip);
            }
        }
    }

    /// The clients of these IPs, in the reverse of the order in which they are told: the latest requesters, then the
    /// steady clients, and then the others. Within each group, the more recent client comes first.
    #[must_use]
    pub fn of(&self, ips: &BTreeSet<IpAddr>) -> Vec<(IpAddr, Client)> {
        let mut entries = self.entries(ips.iter());
        entries.sort_by_key(|(_, _, entry)| (Reverse(entry.idle_hours), entry.request));
        let earlier = entries.len().saturating_sub(LATEST);
        entries[..earlier].sort_by_key(|(_, _, entry)| entry.is_steady);
        let pairs = entries.into_iter().map(|(ip, client, _)| (ip, client));
        pairs.collect()
    }

    /// Enforces the limits in a cluster of so many nodes, and returns how many entries did not fit.
    pub fn trim(&mut self, nodes: usize) -> usize {
        self.most = MOST_PER_NODE.min(MOST_PER_CLUSTER / nodes.max(1));
        for ip in std::mem::take(&mut self.overfull) {
            self.drop_excess(self.entries([&ip].into_iter()), MOST_PER_IP);
        }
        if self.len > self.most {
            self.drop_excess(self.entries(self.lists.keys()), self.most);
        }
        std::mem::take(&mut self.dropped)
    }

    /// Once an hour, forgets the idle clients, and the lists of the IPs that `have_moved` to a live node.
    pub fn age(&mut self, have_moved: impl Fn(IpAddr) -> bool, now: Instant) {
        if now < self.age_at + HOUR {
            return;
        }
        self.age_at = now;
        for ip in Vec::from_iter(self.lists.keys().copied()) {
            self.changed(ip);
        }
        self.lists.retain(|ip, list| {
            list.retain(|_, entry| {
                entry.idle_hours = entry.idle_hours.saturating_add(1);
                entry.idle_hours <= REMEMBERED_HOURS
            });
            !list.is_empty() && !have_moved(*ip)
        });
        self.len = self.lists.values().map(List::len).sum();
    }

    /// The next list to publish, if one has changed and the pause has ended.
    pub fn share(&mut self, now: Instant) -> Option<KeyChange> {
        let ip = self.unshared.pop_front_if(|_| now >= self.share_at)?;
        let list = self.lists.get(&ip);
        let text = list.map(write_list);
        let bytes = text.as_ref().map_or(0, String::len);
        self.share_at = now + SHARE_GAP + SHARE_GAP_PER_BYTE * bytes.try_into().unwrap_or(u32::MAX);
        Some((gossip_keys::clients_of(ip), text))
    }

    /// Returns whether the entry is new, and has a list.
    fn insert(&mut self, ip: IpAddr, client: Client, entry: Entry) -> bool {
        if self.lists.len() >= MOST_IPS && !self.lists.contains_key(&ip) {
            self.dropped += 1;
            return false;
        }
        let list = self.lists.entry(ip).or_default();
        let is_new = !list.contains_key(&client);
        let known = list.entry(client).or_insert(entry);
        known.is_steady |= entry.is_steady;
        known.idle_hours = known.idle_hours.min(entry.idle_hours);
        known.request = known.request.max(entry.request);
        self.len += usize::from(is_new);
        if list.len() > MOST_PER_IP {
            self.overfull.insert(ip);
        }
        is_new
    }

    fn changed(&mut self, ip: IpAddr) {
        if !self.unshared.contains(&ip) {
            self.unshared.push_back(ip);
        }
    }

    fn entries<'a>(&self, ips: impl Iterator<Item = &'a IpAddr>) -> Vec<(IpAddr, Client, Entry)> {
        let lists = ips.filter_map(|ip| self.lists.get_key_value(ip));
        lists
            .flat_map(|(ip, list)| list.iter().map(|(client, entry)| (*ip, *client, *entry)))
            .collect()
    }

    /// Drops the youngest entries that are not steady, and then the steady entries that have been idle for longest. The very
    /// newest entries stay, because they may still ask again.
    fn drop_excess(&mut self, mut entries: Vec<(IpAddr, Client, Entry)>, most: usize) {
        entries.sort_by_key(|(_, _, entry)| {
            let first = entry.first.filter(|_| !entry.is_steady);
            (
                entry.is_steady,
                Reverse(first),
                Reverse(entry.idle_hours),
                entry.request,
            )
        });
        let unsteady = entries.partition_point(|(_, _, entry)| !entry.is_steady);
        entries.rotate_left(NEWCOMERS.min(unsteady));
        entries.truncate(entries.len().saturating_sub(most));
        self.len -= entries.len();
        self.dropped += entries.len();
        for (ip, client, _) in entries {
            let list = self.lists.entry(ip).or_default();
            list.remove(&client);
            if list.is_empty() {
                self.lists.remove(&ip);
                self.changed(ip);
            }
        }
    }
}

/// The latest requester comes first. Only its entry has the number of its request, for lack of room.
fn write_list(list: &List) -> String {
    let mut entries = Vec::from_iter(list);
    entries.sort_by_key(|(_, entry)| Reverse(entry.request));
    let texts = entries
        .into_iter()
        .enumerate()
        .map(|(place, (client, entry))| {
            let (mac, address) = (client.mac(), client.address());
            let steady = u8::from(entry.is_steady);
            let text = format!("{mac} {address} {} {steady}", entry.idle_hours);
            match place {
                0 => format!("{text} {}", entry.request),
                _ => text,
            }
        });
    Vec::from_iter(texts).join(",")
}

fn read_list(list: &str) -> impl Iterator<Item = (Client, Entry)> {
    let mut next = 0;
    list.split(',').take(MOST_PER_IP).filter_map(move |text| {
        let (client, entry) = read(text, next)?;
        next = entry.request.saturating_sub(1);
        Some((client, entry))
    })
}

/// `request` applies if the entry has no number. Ignores further fields, which a newer version may add.
fn read(text: &str, request: u64) -> Option<(Client, Entry)> {
    let mut fields = text.split(' ');
    let client = Client::new(fields.next()?.parse().ok()?, fields.next()?.parse().ok()?)?;
    let entry = Entry {
        first: None,
        idle_hours: fields.next()?.parse().ok()?,
        is_steady: fields.next()? == "1",
        request: (fields.next().and_then(|number| number.parse().ok())).unwrap_or(request),
    };
    Some((client, entry))
}

#[cfg(test)]
mod tests;
