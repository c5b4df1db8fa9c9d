//! Reads the replies on BIRD's control socket. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_api::bgp_status::{BfdState, Connection, SessionState, Timers};
use ferrolb_core::range::Family;
use ipnet::IpNet;

use crate::render::RESTART_SECONDS;

/// What BIRD shows of one session.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct BirdSession {
    pub(crate) session: SessionState,
    /// The IP families without a valid next hop. BIRD lists their routes as exported, but sends none.
    pub(crate) dropped: BTreeSet<Family>,
    pub(crate) exported: BTreeSet<IpNet>,
}

impl BirdSession {
    /// Reads the reply to `show protocols all NAME`.
    pub(crate) fn new(peer: &str, reply: &str) -> Self {
        let state = match (value(reply, "BGP state:"), value(reply, "Last error:")) {
            (Some("Established"), _) => Connection::Established,
            // The state changes with each attempt, and every change would rewrite conditions.
            (_, Some(error)) => Connection::Down(error.to_owned()),
            (Some(_), None) => Connection::Down("no reply yet".to_owned()),
            (None, None) => Connection::Down("not configured in BIRD".to_owned()),
        };
        let mut seen = Self::default();
        for channel in reply.split("Channel ").skip(1) {
            let next_hop = address(channel, "BGP Next hop:");
            if next_hop.is_some_and(|hop| {
                hop.is_unspecified() || Some(hop) == address(reply, "Neighbor address:")
            }) {
                let is_ipv6 = channel.starts_with("ipv6");
                seen.dropped
                    .insert(if is_ipv6 { Family::V6 } else { Family::V4 });
                continue;
            }
            let mut counts = value(channel, "Routes:").unwrap_or_default().split(", ");
            let count = counts.find_map(|count| count.strip_suffix(" exported")?.parse().ok());
            seen.session.prefixes += count.unwrap_or(0);
        }
        seen.session.peer = peer.to_owned();
        seen.session.state = state;
        seen.session.timers = timers(reply);
        seen
    }

    /// Reads the reply to `show bfd sessions`. `multiplier` is the one that the node sends.
    pub(crate) fn read_bfd(&mut self, neighbour: IpAddr, multiplier: u16, reply: &str) {
        let mut rows = reply
            .lines()
            .map(|line| Vec::from_iter(line.split_whitespace()));
        let row = rows.find(|row| row.first().is_some_and(|ip| ip.parse() == Ok(neighbour)));
        let (state, interval) = match row.as_deref() {
            Some([_, _, "Up", .., interval, _]) => (BfdState::Up, Some(*interval)),
            Some([_, _, "Init", ..]) => (BfdState::Init, None),
            Some([_, _, "AdminDown", ..]) => (BfdState::AdminDown, None),
            _ => (BfdState::Down, None),
        };
        if let (Some(timers), Some(interval)) = (&mut self.session.timers, interval) {
            // BIRD prints seconds with three decimals.
            let interval = interval.replace('.', "").parse::<u32>().ok();
            timers.bfd_milliseconds = interval.map(|time| time.saturating_mul(multiplier.into()));
        }
        self.session.bfd = Some(state);
    }

    /// Reads the reply to `show route exported NAME`.
    pub(crate) fn read_routes(&mut self, reply: &str) {
        let prefixes = reply
            .lines()
            .filter_map(|line| line.split_whitespace().next()?.parse().ok());
        let is_sent = |prefix: &IpNet| !self.dropped.contains(&Family::of(prefix.addr()));
        self.exported = prefixes.filter(is_sent).collect();
    }
}

fn value<'a>(reply: &'a str, name: &str) -> Option<&'a str> {
    reply
        .lines()
        .find_map(|line| Some(line.trim().strip_prefix(name)?.trim()))
}

fn address(reply: &str, name: &str) -> Option<IpAddr> {
    // BIRD prints `::` before a next hop that is only link-local.
    let words = value(reply, name)?.split([' ', '%']);
    let addresses = words.filter_map(|word| word.parse::<IpAddr>().ok());
    addresses.min_by_key(IpAddr::is_unspecified)
}

fn timers(reply: &str) -> Option<Timers> {
    let (_, hold) = value(reply, "Hold timer:")?.split_once('/')?;
    let (ours, theirs) = reply.split_once("Neighbor capabilities")?;
    let restarts =
        value(ours, "Restart time:").is_some() && value(theirs, "Graceful restart").is_some();
    Some(Timers {
        hold_seconds: hold.parse().ok()?,
        bfd_milliseconds: None,
        restart_seconds: if restarts { RESTART_SECONDS } else { 0 },
    })
}
