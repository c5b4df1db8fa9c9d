//! The sockets of the links to listen on: opened, closed, reopened after a
//! failure. Owned by the set-up thread; others read the published table.

use std::collections::{BTreeMap, BTreeSet};

use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::text::Chain;

use super::events::WireEvent;
use crate::host::interfaces::Link;
use crate::layer2::io::protocol::Protocol;
use crate::layer2::io::socket::{LinkSocket, Relevant, SocketError};
use ferrolb_core::mac::Mac;

/// Gap between attempts to open sockets after a failure.
const RETRY: Duration = Duration::from_millis(250);

/// A link's sockets, one for each protocol.
#[derive(Debug)]
struct LinkSockets([LinkSocket; 4]);

impl LinkSockets {
    fn open(link: &Link, relevant: &Relevant) -> Result<Self, SocketError> {
        let [v4, v6, plain, arp] =
            Protocol::ALL.map(|protocol| LinkSocket::open(link, protocol, relevant));
        Ok(Self([v4?, v6?, plain?, arp?]))
    }

    const fn mac(&self) -> Mac {
        self.0[0].mac()
    }
}

#[derive(Debug, Default, Clone)]
pub(super) struct SocketTable(BTreeMap<u32, Arc<LinkSockets>>);

impl SocketTable {
    pub(super) fn get(&self, link: u32, protocol: Protocol) -> Option<&LinkSocket> {
        let mut sockets = self.0.get(&link)?.0.iter();
        sockets.find(|socket| socket.protocol() == protocol)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &LinkSocket> {
        self.0.values().flat_map(|sockets| &sockets.0)
    }

    /// Whether `mac` is the address of one of our own links.
    pub(super) fn is_own_mac(&self, mac: Mac) -> bool {
        self.0.values().any(|sockets| sockets.mac() == mac)
    }
}

/// The links to listen on and their state.
#[derive(Debug, Default)]
pub(super) struct Sockets {
    wanted: BTreeMap<u32, Link>,
    open: Arc<SocketTable>,
    relevant: Relevant,
    /// The links on which the last attempt to open sockets failed.
    failed: BTreeSet<u32>,
    retry_at: Option<Instant>,
}

impl Sockets {
    /// The open sockets, to publish.
    pub(super) fn table(&self) -> Arc<SocketTable> {
        Arc::clone(&self.open)
    }

    /// Sets the links, and opens the sockets of new links.
    pub(super) fn want(&mut self, links: Vec<Link>, now: Instant) -> Vec<WireEvent> {
        self.wanted = links.into_iter().map(|link| (link.index, link)).collect();
        let wanted = &self.wanted;
        self.failed.retain(|index| wanted.contains_key(index));
        Arc::make_mut(&mut self.open).0.retain(|index, sockets| {
            let link = wanted.get(index);
            link.is_some_and(|link| link.mac == sockets.mac())
        });
        self.open_missing(now)
    }

    /// Changes what the kernel lets through. A socket that keeps an old filter might miss
    /// what matters now, so it is reopened.
    pub(super) fn filter(&mut self, change: impl FnOnce(&mut Relevant), now: Instant) {
        change(&mut self.relevant);
        for socket in self.table().iter() {
            if socket.filter(&self.relevant).is_err() {
                self.close(socket.link(), now);
            }
        }
    }

    /// Closes the sockets of a link after an error; the next retry opens them again.
    pub(super) fn close(&mut self, link: u32, now: Instant) {
        Arc::make_mut(&mut self.open).0.remove(&link);
        self.retry_at = Some(now);
    }

    pub(super) const fn retry_at(&self) -> Option<Instant> {
        self.retry_at
    }

    /// Retries failed links, if it is time.
    pub(super) fn retry(&mut self, now: Instant) -> Vec<WireEvent> {
        if self.retry_at.is_none_or(|at| now < at) {
            return Vec::new();
        }
        self.open_missing(now)
    }

    fn open_missing(&mut self, now: Instant) -> Vec<WireEvent> {
        self.retry_at = None;
        let missing: Vec<Link> = self
            .wanted
            .values()
            .filter(|link| !self.open.0.contains_key(&link.index))
            .cloned()
            .collect();
        missing
            .iter()
            .filter_map(|link| self.open_one(link, now))
            .collect()
    }

    fn open_one(&mut self, link: &Link, now: Instant) -> Option<WireEvent> {
        match LinkSockets::open(link, &self.relevant) {
            Ok(sockets) => {
                let open = Arc::make_mut(&mut self.open);
                open.0.insert(link.index, Arc::new(sockets));
                self.failed.remove(&link.index);
                Some(WireEvent::LinkOpened { link: link.index })
            }
            Err(error) => {
                self.retry_at = Some(now + RETRY);
                // The first failure usually means that the link has just gone down.
                let is_repeated = !self.failed.insert(link.index);
                is_repeated.then(|| WireEvent::LinkFailed {
                    link: link.index,
                    error: Chain(&error).to_string(),
                })
            }
        }
    }
}
