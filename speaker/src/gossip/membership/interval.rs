//! How often speakers gossip, and after which silence a member is dead. Pure.
//!
//! An exchange costs a digest of all members, so a large cluster exchanges less often. The interval
//! follows from the number of entries in the digest. All members have the same ones, so one interval
//! is in force in the whole cluster.

use std::time::Duration;

/// How many live members a speaker contacts in a round, unless the cluster is a full mesh.
pub(in crate::gossip) const FANOUT: usize = 3;
const SHORTEST: Duration = Duration::from_millis(50);
const LONGEST: Duration = Duration::from_secs(1);
/// What each member adds to the interval of a large cluster, so that a speaker's work stays the same.
const PER_MEMBER: Duration = Duration::from_millis(5);
/// The most members that gossip at the shortest interval.
const SMALL: usize = 5;
/// The most members of a full mesh.
pub(in crate::gossip) const MESH: usize = 10;
/// Beyond this many members, a heartbeat needs a round more to reach all.
const MEDIUM: usize = 50;
/// The time between two exchanges at rest. An echo is stale after twice this time.
pub(in crate::gossip) const AT_REST: Duration = Duration::from_millis(500);

/// The time between two rounds of gossip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interval {
    Fixed(Duration),
    /// 50 ms with up to 5 members, 100 ms with up to 20, then 5 ms for each member, up to 1 s.
    BySize,
}

impl Interval {
    /// The interval of a cluster with so many members.
    #[must_use]
    pub fn of(self, members: usize) -> Duration {
        let grown = PER_MEMBER * u32::try_from(members).unwrap_or(u32::MAX);
        match (self, members) {
            (Self::Fixed(interval), _) => interval,
            (_, 0..=SMALL) => SHORTEST,
            (Self::BySize, _) => grown.clamp(SHORTEST * 2, LONGEST),
        }
    }

    /// The silence after which a member is dead.
    #[must_use]
    pub fn longest_silence(self, members: usize) -> Duration {
        let rounds = 4 + u32::from(members > MESH) + u32::from(members > MEDIUM);
        // Allow a quarter of a round for jitter.
        let interval = self.of(members);
        interval * rounds + interval / 4
    }

    /// The extra delay between exchanges while at rest.
    pub(in crate::gossip) fn rest(self, members: usize) -> Duration {
        if self.is_full_mesh(members) {
            AT_REST - self.of(members)
        } else {
            Duration::ZERO
        }
    }

    /// Whether every member contacts every peer in each round, often enough to skip some exchanges.
    pub(in crate::gossip) fn is_full_mesh(self, members: usize) -> bool {
        match self {
            Self::BySize => members <= MESH,
            Self::Fixed(_) => members <= FANOUT + 1 && self.of(members) <= SHORTEST,
        }
    }
}
