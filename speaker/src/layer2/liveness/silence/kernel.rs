//! The probes of one node's kernel, and what their misses show. Pure.

use std::time::{Duration, Instant};

use super::Silence;
use super::paths::Paths;
use crate::layer2::liveness::method::{ArpPace, ArpProbes};
use crate::layer2::liveness::state::State;
use crate::layer2::liveness::targets::Adjacency;
use crate::layer2::liveness::timers::{
    GONE_REQUEST_INTERVAL, Misses, RETRY_INTERVAL, SILENCE_DETECT_MULT, SLOW_INTERVAL,
};

#[derive(Debug, Default)]
pub(super) struct Kernel {
    /// None means at once.
    pub(super) next_probe: Option<Instant>,
    pub(super) misses: Misses,
    /// The missed requests. They take turns on the links that we share with the kernel.
    pub(super) arp: ArpProbes,
    pub(super) paths: Paths,
    /// The requests to which we expect replies.
    pub(super) requested: Vec<Adjacency>,
    /// The kernel has outlived its speaker, so a few lost probes prove nothing.
    pub(super) has_replied: bool,
    /// The verdict; only a reply weakens it.
    pub(super) silence: Option<Silence>,
    /// Since when the peer has been dead in gossip.
    pub(super) dead_since: Option<Instant>,
    /// The witness of `paths` has replied since then.
    pub(super) is_witnessed: bool,
}

impl Kernel {
    /// What the misses show now. `lan` is the peer's state in the neighbour table.
    pub(super) fn judge(
        &self,
        lan: State,
        silence_time: Duration,
        now: Instant,
    ) -> Option<Silence> {
        let is_down = lan == State::Down;
        if !self.misses.reached(SILENCE_DETECT_MULT, silence_time, now) {
            let has_missed = self.misses.count >= SILENCE_DETECT_MULT && !self.has_replied;
            return (is_down && has_missed).then_some(Silence::Brief);
        }
        match self.dead_since {
            // A firewall may drop TCP, and the budget has delayed the requests.
            _ if !is_down && !self.arp.is_burst_missed(self.arp_pace(silence_time), now) => None,
            Some(since) if now >= since + silence_time => Some(Silence::Confirmed),
            // Our own port may be dead.
            None if !is_down => None,
            _ => Some(Silence::Long),
        }
    }

    /// Counts a round of probes that is sent now. Returns whether the round needs a request. The
    /// first round does not, so a kernel that replies to TCP causes no ARP traffic.
    pub(super) fn probe(&mut self, silence_time: Duration, now: Instant) -> bool {
        let is_timed = self.misses.reached(SILENCE_DETECT_MULT, silence_time, now);
        let interval = if is_timed {
            SLOW_INTERVAL
        } else {
            RETRY_INTERVAL
        };
        self.next_probe = Some(now + interval);
        self.misses.probe_sent(now);
        self.misses.count > 1 && self.arp.next(self.arp_pace(silence_time)) <= Some(now)
    }

    /// Spreads the requests over the silence time, with at least one on each link.
    fn arp_pace(&self, silence_time: Duration) -> ArpPace {
        let links = u32::try_from(self.paths.adjacencies.len()).unwrap_or(u32::MAX);
        let burst = links.max(SILENCE_DETECT_MULT);
        ArpPace {
            burst,
            gap: silence_time / (burst + 2),
            slow_gap: GONE_REQUEST_INTERVAL,
        }
    }

    /// Counts a request that is sent now, and returns the adjacency whose turn it is.
    pub(super) fn request(&mut self, now: Instant) -> Option<Adjacency> {
        let adjacencies = &self.paths.adjacencies;
        let turn = usize::try_from(self.arp.count).ok()?;
        let adjacency = *adjacencies.get(turn.checked_rem(adjacencies.len())?)?;
        self.arp.sent(now);
        if !self.requested.contains(&adjacency) {
            self.requested.push(adjacency);
        }
        Some(adjacency)
    }
}
