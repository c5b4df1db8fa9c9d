//! Thins out other hosts' claims on IPs, so that a flood on the LAN cannot overload the engine. Pure:
//! each sighting carries its time.
//!
//! Within a short window, the first sighting of each (link, IP, MAC) passes at once. The last of the
//! later sightings passes when the window ends. So an answer to a probe is delayed by one window at
//! most, and never hidden by an older sighting.
//!
//! Claims on IPs that this node has just probed always pass, because the node would otherwise take an IP
//! that is in use. All other claims report conflicts. They have a limit for each source, and a total
//! limit against spoofed sources.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::frame::FrameKind;
use super::rate::{Rate, Used};
use ferrolb_core::mac::Mac;

/// The window in which equal sightings are merged.
const WINDOW: Duration = Duration::from_millis(10);
/// More claimants than this for one IP within one window add no information, and no more hosts that
/// only test it.
const CLAIMANTS: usize = 4;
/// The limit for one hardware address's claims on IPs that we have not probed.
const PER_SOURCE: Rate = Rate {
    gap: Duration::from_millis(5),
    burst: 64,
};
/// The limit for all hardware addresses together.
const ALL: Rate = Rate {
    gap: Duration::from_millis(1),
    burst: 256,
};

/// Another host claimed an IP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sighting {
    /// Kernel index of the link on which the frame was received.
    pub link: u32,
    pub ip: IpAddr,
    /// The hardware address that the host gave.
    pub mac: Mac,
    /// What the frame is to the IP.
    pub kind: FrameKind,
    /// When it was read from the socket.
    pub at: Instant,
}

/// Whether a frame of this kind, which claims an IP, is reported: a test of an IP that
/// is owned on the link it came in on, or that this node asked for a moment ago, since it
/// may test it too; or any other claim on a watched IP.
#[must_use]
pub const fn is_of_interest(
    kind: FrameKind,
    is_owned: bool,
    is_watched: bool,
    is_asked: bool,
) -> bool {
    match kind {
        FrameKind::DadProbe => is_owned || is_asked,
        FrameKind::ArpProbe => is_asked && !is_owned,
        FrameKind::Request | FrameKind::Reply | FrameKind::Gratuitous => is_watched,
    }
}

/// What becomes of a sighting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Observed {
    Passes,
    /// The sighting waits until the window ends, and replaces an older sighting.
    Kept,
    /// The sighting exceeds the limits.
    Dropped,
}

/// A link, an IP, and whether it is only tested there: hosts that do so must not hide its owner.
type Place = (u32, IpAddr, bool);

/// The sightings of the current window, and what the sources have used up.
#[derive(Debug, Default)]
pub struct Sightings {
    opened: Option<Instant>,
    claimants: HashMap<Place, Vec<Claimant>>,
    sources: HashMap<Mac, Used>,
    all: Used,
}

#[derive(Debug)]
struct Claimant {
    mac: Mac,
    asked: bool,
    kept: Option<Sighting>,
}

impl Sightings {
    /// Adds a sighting of an IP that this node asked for a moment ago, or did not.
    pub fn observe(&mut self, sighting: Sighting, asked: bool) -> Observed {
        let tests = matches!(sighting.kind, FrameKind::ArpProbe | FrameKind::DadProbe);
        let key = (sighting.link, sighting.ip, tests);
        let known = self.claimants.get_mut(&key);
        let count = known.as_ref().map_or(0, |claimants| claimants.len());
        let mut same = known.into_iter().flatten();
        if let Some(claimant) = same.find(|claimant| claimant.mac == sighting.mac) {
            claimant.kept = Some(sighting);
            claimant.asked |= asked;
            return Observed::Kept;
        }
        if count >= CLAIMANTS || !(asked || self.allows(sighting.mac, sighting.at)) {
            return Observed::Dropped;
        }
        self.opened.get_or_insert(sighting.at);
        self.claimants.entry(key).or_default().push(Claimant {
            mac: sighting.mac,
            asked,
            kept: None,
        });
        Observed::Passes
    }

    /// When the window ends and `flush` is due.
    #[must_use]
    pub fn ends(&self) -> Option<Instant> {
        self.opened.map(|opened| opened + WINDOW)
    }

    /// At the end of the window, the kept sightings pass and open a new one.
    pub fn flush(&mut self, now: Instant) -> Vec<Sighting> {
        if self.ends().is_none_or(|end| now < end) {
            return Vec::new();
        }
        let mut passed = Vec::new();
        for (key, claimants) in std::mem::take(&mut self.claimants) {
            let repeated = claimants
                .into_iter()
                .filter_map(|claimant| Some((claimant.kept?, claimant.asked)));
            for (kept, asked) in repeated {
                if asked || self.allows(kept.mac, now) {
                    passed.push(kept);
                    self.claimants.entry(key).or_default().push(Claimant {
                        mac: kept.mac,
                        asked,
                        kept: None,
                    });
                }
            }
        }
        // The order of the map is random, and the simulation has to be repeatable.
        passed.sort_by_key(|sighting| (sighting.at, sighting.link, sighting.ip, sighting.mac));
        self.sources.retain(|_, used| !used.is_unused(now));
        self.opened = (!passed.is_empty()).then_some(now);
        passed
    }

    /// Takes one from the allowances of a source and of all. Only who gets one is
    /// remembered, so that made-up addresses do not fill the memory.
    fn allows(&mut self, source: Mac, now: Instant) -> bool {
        let mut used = self.sources.get(&source).copied().unwrap_or_default();
        let allowed = used.take(PER_SOURCE, now) && self.all.take(ALL, now);
        if allowed {
            self.sources.insert(source, used);
        }
        allowed
    }
}

#[cfg(test)]
mod tests;
