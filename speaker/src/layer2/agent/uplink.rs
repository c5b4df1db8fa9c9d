//! Asks other stations whether our own switch port forwards, while no peer can tell. Pure.
//!
//! A link whose carrier has returned is unused until a frame arrives on it, and a quiet LAN sends none. And the last
//! node of two cannot tell its peer's death from its own isolation, so the default router has the second vote.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::output::{Output, Outputs};
use crate::layer2::links::LanLink;
use crate::layer2::liveness::targets::adjacencies;
use crate::layer2::peers::Peers;
use crate::layer2::wire::frame::Frame;
use crate::layer2::wire::sightings::Sighting;

/// The interval between requests.
const INTERVAL: Duration = Duration::from_millis(500);
/// After an outage of our own port, the peer's replies can come this much later than the router's.
const REJOIN: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Uplink {
    /// The default routers, by the kernel index of their links.
    pub(super) routers: BTreeMap<u32, IpAddr>,
    vote: Vote,
    next_request: Option<Instant>,
    /// The rounds of requests so far. The stations of a link take turns.
    rounds: usize,
}

/// The router's part in a verdict about the last peer.
#[derive(Debug, Default, Clone, Copy)]
enum Vote {
    #[default]
    Unneeded,
    Awaited {
        requests: u32,
    },
    /// Our port on this link works, and any peer has had time to reply by then.
    Given(u32, Instant),
}

impl Uplink {
    /// Whether our own isolation may explain the silence of all peers. `is_alone` says that no peer is left, and that
    /// some peer's kernel is silent.
    pub(super) fn is_in_doubt(&mut self, is_alone: bool, now: Instant) -> bool {
        self.vote = match self.vote {
            _ if !is_alone || self.routers.is_empty() => Vote::Unneeded,
            Vote::Unneeded => Vote::Awaited { requests: 0 },
            vote => vote,
        };
        match self.vote {
            Vote::Unneeded => false,
            Vote::Awaited { .. } => true,
            Vote::Given(_, from) => now < from,
        }
    }

    /// The link whose router has voted for us.
    pub(super) fn proven_link(&self, now: Instant) -> Option<u32> {
        match self.vote {
            Vote::Given(link, from) if now >= from => Some(link),
            _ => None,
        }
    }

    pub(super) fn observe(&mut self, seen: &Sighting) {
        if let Vote::Awaited { requests } = self.vote
            && self.routers.get(&seen.link) == Some(&seen.ip)
        {
            self.vote = Vote::Given(seen.link, seen.at + REJOIN * u32::from(requests > 1));
        }
    }

    /// Asks the routers of the links `in_use` for their vote, and a router or peer on each `quiet` link for any frame.
    pub(super) fn send_due<'a>(
        &mut self,
        in_use: &[LanLink],
        quiet: impl Iterator<Item = &'a LanLink>,
        peers: &Peers,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        if self.next_request > Some(now) {
            return;
        }
        let router = |link: &LanLink| self.routers.get(&link.index).copied();
        let mut requests = Vec::from_iter(quiet.filter_map(|link| {
            let own = std::slice::from_ref(link);
            let near = peers
                .iter()
                .flat_map(|(_, peer)| adjacencies(own, &peer.links));
            let near = near.filter_map(|adjacency| adjacency.address);
            let stations = Vec::from_iter(router(link).into_iter().chain(near));
            Some((link, stations[self.rounds.checked_rem(stations.len())?]))
        }));
        if let Vote::Awaited { requests: count } = &mut self.vote {
            *count = count.saturating_add(1);
            requests.extend(in_use.iter().filter_map(|link| Some((link, router(link)?))));
            outputs.watch(self.routers.values().map(|ip| (*ip, true)).collect());
        }
        self.rounds = if requests.is_empty() {
            0
        } else {
            self.rounds + 1
        };
        self.next_request = (!requests.is_empty()).then(|| now + INTERVAL);
        outputs.extend(requests.into_iter().map(|(link, ip)| {
            let request = Frame::probe(ip, link.sender()).sent_from(link.address_near(ip));
            Output::Send(link.index, request)
        }));
    }
}
