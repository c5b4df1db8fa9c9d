//! Delays the use of a link whose carrier returns, like a bond's `updelay`, until we hear our earlier
//! peers again.
//!
//! Carrier returns before the switch or the kernel forwards frames: spanning tree blocks a port for
//! half a minute. A node that hears no peer during that time would take every IP. If an earlier
//! peer is gone for good, a frame from any other station shows that the port forwards, and
//! `uplink` asks for one.
//!
//! We remember a link without carrier, because it shows that its network exists. Otherwise we would
//! announce that network's IPs on any link, as we do for routed pools. All nodes may lose the same
//! network, so we forget it only when we have no peers.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ferrolb_core::special_use::special_use;

use crate::layer2::links::LanLink;
use crate::layer2::peers::Peers;

/// Linux reports a carrier change up to a second late, and a lost address counts only after two seconds. By
/// then gossip has lost the peers on that link. So peers that we heard within this time count as earlier peers,
/// plus the time for which the speaker ignores a lost carrier.
pub(super) const REPORTED_WITHIN: Duration = Duration::from_secs(3);
/// How long we wait for earlier peers after carrier returns, if the port forwards.
const UP_DELAY: Duration = Duration::from_secs(2);
/// How long the port must have forwarded by then, so that gossip has had time to arrive.
pub(super) const GOSSIP_TIME: Duration = Duration::from_millis(250);
/// By then every port forwards: listening and learning take 15 seconds each (IEEE 802.1D).
/// A link that has no carrier for longer may be gone for good.
pub(super) const MAX_UP_DELAY: Duration = Duration::from_secs(35);

/// The links that lost their carrier and are not used again yet.
#[derive(Debug, Default)]
pub struct DelayedLinks(Vec<DelayedLink>);

#[derive(Debug)]
struct DelayedLink {
    link: LanLink,
    /// The speakers, including us, that we heard until carrier was lost.
    heard: BTreeSet<SocketAddr>,
    has_carrier: bool,
    /// When the carrier last came or went.
    since: Instant,
    /// When the first frame from another station arrived after that.
    forwards_since: Option<Instant>,
}

impl DelayedLinks {
    /// The links with carrier have changed from `before` to `now`. `heard` has the speakers that
    /// were alive recently.
    pub(super) fn update(
        &mut self,
        before: &[LanLink],
        now: &[LanLink],
        heard: &BTreeSet<SocketAddr>,
        at: Instant,
    ) {
        for delayed in &mut self.0 {
            let link = now.iter().find(|link| is_same(link, &delayed.link));
            if let Some(link) = link {
                // A link that was deleted and created again has a new index.
                delayed.link.index = link.index;
            }
            if link.is_some() != delayed.has_carrier {
                delayed.has_carrier = link.is_some();
                delayed.since = at;
                delayed.forwards_since = None;
            }
        }
        for link in before.iter().filter(|link| !has(now, link)) {
            if !self.contains(link) {
                self.0.push(DelayedLink {
                    link: link.clone(),
                    heard: heard.clone(),
                    has_carrier: false,
                    since: at,
                    forwards_since: None,
                });
            }
        }
    }

    /// Whether node `me` has lost the link with its address for gossip, which is on the cluster's network.
    #[must_use]
    pub fn has_gossip_link(&self, me: &str, peers: &Peers) -> bool {
        let own = peers.view().members.get(me).map(|own| own.addr.ip());
        let mut subnets = self.iter().flat_map(|link| &link.subnets);
        subnets.any(|net| Some(net.addr()) == own)
    }

    /// A frame of another station was received on a link.
    pub(super) fn received(&mut self, link: u32, at: Instant) {
        for delayed in &mut self.0 {
            if delayed.has_carrier && delayed.link.index == link && at >= delayed.since {
                delayed.forwards_since.get_or_insert(at);
            }
        }
    }

    /// Releases the links that may be used again or are gone for good. Returns true if there were
    /// any.
    pub(super) fn release(&mut self, heard: &BTreeSet<SocketAddr>, now: Instant) -> bool {
        let before = self.0.len();
        self.0.retain(|delayed| !delayed.is_over(heard, now));
        self.0.len() < before
    }

    pub(super) fn contains(&self, link: &LanLink) -> bool {
        self.0.iter().any(|delayed| is_same(&delayed.link, link))
    }

    /// Whether [`release`](Self::release) may find a link.
    pub(super) fn any_is_due(&self, now: Instant) -> bool {
        let mut all = self.0.iter();
        all.any(|delayed| delayed.has_carrier || now - delayed.since > MAX_UP_DELAY)
    }

    /// The links that have their carrier again, but no sign that the switch forwards.
    pub(super) fn quiet(&self) -> impl Iterator<Item = &LanLink> {
        let quiet = self
            .0
            .iter()
            .filter(|delayed| delayed.has_carrier && delayed.forwards_since.is_none());
        quiet.map(|delayed| &delayed.link)
    }

    /// The delayed links, as they were when they lost carrier.
    pub fn iter(&self) -> impl Iterator<Item = &LanLink> {
        self.0.iter().map(|delayed| &delayed.link)
    }
}

impl DelayedLink {
    fn is_over(&self, heard: &BTreeSet<SocketAddr>, now: Instant) -> bool {
        let time = now - self.since;
        let hears_all = self.heard.is_subset(heard);
        if self.has_carrier {
            let forwards = self.forwards_since;
            let forwards = forwards.is_some_and(|since| now >= since + GOSSIP_TIME);
            return hears_all || (forwards && time > UP_DELAY) || time > MAX_UP_DELAY;
        }
        let is_alone = heard.len() <= 1;
        hears_all && time > MAX_UP_DELAY && (is_alone || !has_network(&self.link))
    }
}

/// Whether a link has an address in a subnet with several hosts. The links of pods have no such
/// address, and come and go.
fn has_network(link: &LanLink) -> bool {
    let mut shared = link.subnets.iter();
    shared.any(|net| net.prefix_len() < net.max_prefix_len() && special_use(net.addr()).is_none())
}

fn has(links: &[LanLink], link: &LanLink) -> bool {
    links.iter().any(|other| is_same(other, link))
}

/// A renamed link keeps its index, and a re-created link keeps its name.
fn is_same(one: &LanLink, other: &LanLink) -> bool {
    one.index == other.index || one.name == other.name
}
