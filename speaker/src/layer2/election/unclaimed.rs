//! Detects IPs that are claimed on the LAN with a live peer's MAC address, but not in that peer's
//! gossip. Gossip may lag briefly. After that, either a host forges the address or the peer's
//! kernel answers for the IP, and we treat both as a foreign host. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The longest lag of gossip. A longer pause between frames starts a new episode.
const GOSSIP_LAG: Duration = Duration::from_secs(2);
/// The pause that ends an episode once we know of a foreign host. We probe a new IP more often than
/// that.
const FOREIGN_PAUSE: Duration = Duration::from_secs(15);
/// This many episodes prove a foreign host too. Otherwise we would never defend an IP against a
/// host that forges frames only occasionally.
const MAX_EPISODES: u32 = 4;
/// Earlier episodes are forgotten after this time without a frame.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// The sightings of each such IP.
#[derive(Debug, Default)]
pub(super) struct Unclaimed(BTreeMap<IpAddr, Episodes>);

#[derive(Debug)]
struct Episodes {
    /// The first and the latest frame of the current episode.
    since: Instant,
    last: Instant,
    /// The number of episodes so far.
    count: u32,
}

impl Unclaimed {
    /// A frame claims an IP with a live peer's MAC address; `is_claimed` says whether the peer claims
    /// the IP in gossip too. Returns whether the frame counts as foreign.
    pub(super) fn record_frame(&mut self, ip: IpAddr, is_claimed: bool, now: Instant) -> bool {
        let last = self.0.get(&ip).map(|seen| seen.last);
        if is_claimed || last.is_some_and(|last| now > last + FORGET_AFTER) {
            self.forget(ip);
        }
        if is_claimed {
            return false;
        }
        let pause = if self.is_foreign(ip) {
            FOREIGN_PAUSE
        } else {
            GOSSIP_LAG
        };
        let seen = self.0.entry(ip).or_insert(Episodes {
            since: now,
            last: now,
            count: 1,
        });
        if now > seen.last + pause {
            seen.since = now;
            seen.count = seen.count.saturating_add(1);
        }
        seen.last = now;
        self.is_foreign(ip)
    }

    /// Whether the latest frame for the IP counted as foreign.
    pub(super) fn is_foreign(&self, ip: IpAddr) -> bool {
        let seen = self.0.get(&ip);
        seen.is_some_and(|seen| seen.last >= seen.since + GOSSIP_LAG || seen.count >= MAX_EPISODES)
    }

    /// The IP is no longer of interest.
    pub(super) fn forget(&mut self, ip: IpAddr) {
        self.0.remove(&ip);
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::time::{Duration, Instant};

    use super::{FOREIGN_PAUSE, FORGET_AFTER, GOSSIP_LAG, MAX_EPISODES, Unclaimed};

    #[test]
    fn only_persistent_frames_without_claim_are_foreign() {
        let (ip, start) = (IpAddr::V4(Ipv4Addr::LOCALHOST), Instant::now());
        let mut unclaimed = Unclaimed::default();
        let mut seen =
            |is_claimed, after: Duration| unclaimed.record_frame(ip, is_claimed, start + after);
        assert!(!seen(false, Duration::ZERO));
        assert!(seen(false, GOSSIP_LAG));
        assert!(!seen(true, GOSSIP_LAG));
        assert!(!seen(false, GOSSIP_LAG));
        assert!(
            !seen(false, GOSSIP_LAG * 2 + FOREIGN_PAUSE),
            "long after the last one"
        );
        assert!(seen(false, GOSSIP_LAG * 3 + FOREIGN_PAUSE));
        assert!(
            seen(false, GOSSIP_LAG * 3 + FOREIGN_PAUSE * 2),
            "it was tested again"
        );
    }

    #[test]
    fn gossip_that_is_late_twice_shows_no_foreign_host() {
        let (ip, start) = (IpAddr::V4(Ipv4Addr::LOCALHOST), Instant::now());
        let mut unclaimed = Unclaimed::default();
        for after in [Duration::ZERO, FOREIGN_PAUSE / 2, FOREIGN_PAUSE] {
            assert!(!unclaimed.record_frame(ip, false, start + after));
        }
    }

    #[test]
    fn occasional_forged_frames_are_foreign() {
        let (ip, start) = (IpAddr::V4(Ipv4Addr::LOCALHOST), Instant::now());
        for (gap, is_found) in [
            (GOSSIP_LAG + Duration::from_millis(100), true),
            (FORGET_AFTER, true),
            (FORGET_AFTER + GOSSIP_LAG, false),
        ] {
            let mut unclaimed = Unclaimed::default();
            let seen = (0..MAX_EPISODES * 2)
                .map(|time| unclaimed.record_frame(ip, false, start + gap * time));
            let first = seen.collect::<Vec<_>>().iter().position(|seen| *seen);
            assert_eq!(
                first,
                is_found.then_some(MAX_EPISODES as usize - 1),
                "{gap:?}"
            );
        }
    }
}
