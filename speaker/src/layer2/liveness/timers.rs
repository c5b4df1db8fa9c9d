//! All intervals and thresholds of failure detection, and the counter of missed probes. Pure.

use std::time::{Duration, Instant};

use ferrolb_api::views::DetectReason;

use crate::layer2::wire::rate::Rate;

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

// The setting.

/// A stall of this length mutes a speaker by default.
pub const DEFAULT_MUTE_AFTER: Duration = ms(90);
/// The mute time of the profile `fast`.
pub const FAST_MUTE_AFTER: Duration = ms(40);
/// The default on a node with a bond. A bond polls its ports every 100 ms, and the switches then have
/// to learn the node's MAC address on the other port.
pub const BOND_DETECT_TIME: Duration = ms(1_000);

/// The most that `--detect-time-ms` accepts.
pub const MAX_DETECT_TIME_MS: u64 = 5_000;

/// The detect time for a speaker that mutes itself after a stall of `mute_after`. The margin
/// ensures that the speaker is mute before a peer takes its IPs.
#[must_use]
pub fn detect_time(mute_after: Duration) -> Duration {
    mute_after * 5 / 4
}

/// The inverse of [`detect_time`].
#[must_use]
pub fn mute_after(detect_time: Duration) -> Duration {
    detect_time * 4 / 5
}

/// The longest outage of a node's own port that must move no IP; zero unless its mute time is raised.
#[must_use]
pub fn tolerated_outage(mute_after: Duration) -> Duration {
    if mute_after > DEFAULT_MUTE_AFTER {
        detect_time(mute_after)
    } else {
        Duration::ZERO
    }
}

/// The length of a stall that mutes a speaker, and why it has that value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MuteTime {
    pub time: Duration,
    pub reason: DetectReason,
}

impl MuteTime {
    /// Where a move would break connections, the peers wait as long as MetalLB does. A time that the user has chosen stays.
    #[must_use]
    pub fn raised(self, reason: DetectReason) -> Self {
        let time = match reason {
            _ if self.reason == DetectReason::Configured => return self,
            DetectReason::NoForwarding => mute_after(LATE_LIMIT),
            _ => mute_after(BOND_DETECT_TIME),
        };
        Self { time, reason }
    }

    /// For how long a node keeps its IPs on its own link without carrier.
    #[must_use]
    pub fn carrier_wait(self) -> Duration {
        match self.reason {
            DetectReason::NoForwarding => detect_time(self.time),
            _ => Duration::ZERO,
        }
    }
}

// Probes to a peer that replies.

/// The longest interval between hellos to an owner.
pub const HELLO_INTERVAL: Duration = ms(45);
/// The interval between hellos to a witness, and to a peer that has long been down.
pub(super) const SLOW_INTERVAL: Duration = ms(1_000);
/// The interval between hellos to a spare witness.
pub(super) const SPARE_INTERVAL: Duration = ms(10_000);
/// Where hellos are dropped: the interval between requests to all owners together. With its other
/// traffic, a port then sends fewer than five ARP or NDP frames a second.
pub(super) const REQUEST_INTERVAL: Duration = ms(2_000);
/// Where hellos are dropped: the interval between requests to all witnesses together.
pub(super) const WITNESS_REQUEST_INTERVAL: Duration = ms(10_000);
/// The interval between requests to all peers that have just stopped replying to hellos. Such a peer may
/// be dead, with a switch replying from its ARP cache.
pub(super) const RECHECK_INTERVAL: Duration = ms(250);

// Probes to a peer that misses them.

/// The first `FAST_RETRIES` missed probes are repeated after this interval.
pub(super) const FAST_RETRY_INTERVAL: Duration = ms(8);
pub(super) const FAST_RETRIES: u32 = 16;
/// Further missed probes, up to `RETRIES` in all, are repeated after this interval. Path checks,
/// port checks, kernel probes and probes to witnesses during a suspected failure use it too.
pub(super) const RETRY_INTERVAL: Duration = ms(25);
pub(super) const RETRIES: u32 = 60;
/// Missed hellos after which we add a request, if the peer has replied to hellos.
pub(super) const REQUEST_AFTER: u32 = 2;
/// That request also waits for half of the detect time, and at most this long. Otherwise each small delay of a busy peer
/// would cost several ARP frames on both switch ports.
pub(super) const MAX_REQUEST_DELAY: Duration = ms(250);
/// On a crowded switch port, probes by ARP wait until this long after the peer's last reply to a plain hello. A new filter
/// for hellos must still show within `ISOLATION_TIME`.
pub(super) const ROOM_WAIT: Duration = ms(400);
/// Missed hellos after which we add a request, if the peer has never replied.
pub(super) const FIRST_REQUEST_AFTER: u32 = 6;
/// A silence includes this many probes by ARP or NDP, if the peer does not reply to hellos. They are
/// spread over the detect time. Other peers get fewer, at the same pace.
pub(super) const ARP_PROBES: u32 = 6;
/// After those, the interval between requests to a peer or kernel that is gone.
pub(super) const GONE_REQUEST_INTERVAL: Duration = ms(10_000);
/// Where hellos are dropped: after this long without a reply on a link, a witness gets a request.
pub(super) const URGENT_REQUEST_DELAY: Duration = ms(100);
/// The least interval between such requests. It is shorter than `LINK_OUTAGE`, or each reply would seem to
/// end an outage of our own link.
pub(super) const URGENT_REQUEST_INTERVAL: Duration = ms(170);
/// A path that is down gets a request in only one of this many rounds.
pub(super) const REQUEST_EVERY: u32 = 10;
/// We accept a reply to any of this many latest probes.
pub(super) const OPEN_PROBES: usize = 16;

// The verdict about a peer.

/// For how long after its last reply a speaker can be late. MetalLB waits as long for any node.
pub(super) const LATE_LIMIT: Duration = ms(5_000);
/// Missed probes that make a peer suspect, if it replies to hellos.
pub(super) const DETECT_MULT: u32 = 3;
/// Missed probes that make a peer suspect, if it does not reply to hellos.
pub(super) const FALLBACK_DETECT_MULT: u32 = 9;
/// The detect time for a peer that gossip or another peer has already found silent.
pub(super) const CONFIRM_TIME: Duration = ms(30);
/// A late reply raises the peer's detect time to twice the delay, and at most to this.
pub(super) const MAX_ADAPTED_DETECT_TIME: Duration = ms(1_000);
/// For how long a late reply raises the detect time.
pub(super) const DELAY_MEMORY: Duration = ms(5_000);
/// How long frames that we drop can postpone the verdict about a peer that is dead in gossip.
/// Without a limit, any host could prevent a failover by flooding our sockets.
pub(super) const MAX_POSTPONEMENT: Duration = ms(1_000);
/// An interruption of our probes discards a shorter silence. After a longer one, the peer has at least this long to reply.
pub(super) const FRESH_SILENCE: Duration = ms(500);
/// How long we remember a peer that is dead in gossip after its last frame on the LAN. Gossip
/// remembers a dead peer equally long.
pub(super) const PEER_MEMORY: Duration = ms(600_000);

// The fallback from hellos.

/// A peer that replies only to requests for this long is behind a filter for hellos. Gossip detects
/// a death sooner, and until then a switch may reply for a dead peer.
pub(super) const FILTER_DETECT_TIME: Duration = ms(5_000);
/// How often we try a hello in ARP with a peer that replies to none. Any host can trigger a try.
pub(super) const ARP_HELLO_TRIES: Rate = Rate {
    gap: ms(10_000),
    burst: 3,
};
/// We give up hellos in ARP after this many replies to requests instead. A single reply may come
/// from a switch's cache.
pub(super) const ARP_HELLO_CREDIT: u8 = 2;

// Our own links.

/// A link on which no peer replied for longer than this had an outage.
pub(super) const LINK_OUTAGE: Duration = ms(200);
/// After an outage, a link must work for this long before silence on it counts against a peer.
pub(super) const LINK_SETTLE_TIME: Duration = ms(100);
/// A witness proves a link only with a probe sent this long after the suspect's first miss. The
/// link may have failed between two probes that are closer together.
pub(super) const WITNESS_MARGIN: Duration = ms(10);
/// A link is isolated after this time and this many probes without a reply from any live peer.
pub(super) const ISOLATION_TIME: Duration = ms(500);
pub(super) const ISOLATION_MULT: u32 = 4;

// Paths, where we probe on several links.

/// Conclusive rounds after which a path is down; more if the detect time is longer.
pub(super) const PATH_DETECT_MULT: u32 = 6;
/// This many last rounds before the verdict include a request.
pub(super) const PATH_REQUEST_ROUNDS: u32 = 3;
/// This many rounds use `RETRY_INTERVAL` even if none is conclusive.
pub(super) const PATH_FAST_ROUNDS: u32 = 40;

// The TCP port of a peer's speaker.

/// Until the port accepts a connection, the interval between checks doubles from this time.
pub(super) const FIRST_PORT_BACKOFF: Duration = ms(250);
pub(super) const MAX_PORT_BACKOFF: Duration = ms(16_000);
/// A kernel that ignores `DETECT_MULT` checks for this long is down.
pub(super) const KERNEL_DETECT_TIME: Duration = ms(100);
/// How long refused connections alone prove a restart. A kubelet notices an exited container within
/// a second, and restarts it at once the first time.
pub(super) const UNCONFIRMED_RESTART: Duration = ms(5_000);

// The TCP port of a kubelet.

/// For this long after a speaker's end, we check its kubelet at `RETRY_INTERVAL`.
pub(super) const KUBELET_HASTE: Duration = ms(15_000);
/// The longest interval between checks of a port that has never accepted a connection.
pub(super) const MAX_KUBELET_BACKOFF: Duration = ms(64_000);

// The kernel of a node that may have failed.

/// A silent kernel has missed at least this many probes, so our own stall proves nothing.
pub(super) const SILENCE_DETECT_MULT: u32 = 3;

/// The probes sent since the last reply.
#[derive(Debug, Default, Clone, Copy)]
pub struct Misses {
    /// When the first of these probes was sent.
    pub since: Option<Instant>,
    pub(super) count: u32,
}

impl Misses {
    /// Counts a probe that is sent now, and returns when the silence began.
    pub(super) fn probe_sent(&mut self, now: Instant) -> Instant {
        self.count = self.count.saturating_add(1);
        *self.since.get_or_insert(now)
    }

    pub(super) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Whether at least `count` probes were missed, over at least `time`.
    pub(super) fn reached(&self, count: u32, time: Duration, now: Instant) -> bool {
        self.count >= count && self.since.is_some_and(|since| now >= since + time)
    }
}
