//! The metrics of the gossip transport.

use ferrolb_runtime::metrics::{IntCounter, Metrics, MetricsError};

/// Why a datagram was dropped unread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DropReason {
    /// Shorter than an empty sealed message.
    TooShort,
    /// Sealed in an unknown layout.
    Version,
    /// Sealed with a key that is not on the ring.
    UnknownKey,
    /// Altered in transit, or made without the key.
    Forged,
    /// Sealed with our key, but not a gossip message, or beyond its limits.
    Malformed,
    /// A duplicate of an earlier datagram.
    Replayed,
    /// Addressed to an earlier or unknown session of this speaker.
    Stale,
    /// Keys of a speaker that publishes more than it may, this one included.
    Excessive,
}

/// The label of each [`DropReason`], in its order, and then those of the socket's errors.
const REASONS: [&str; 10] = [
    "too_short",
    "version",
    "unknown_key",
    "forged",
    "malformed",
    "replayed",
    "stale",
    "excessive",
    "send_error",
    "receive_error",
];

impl DropReason {
    pub(super) const fn label(self) -> &'static str {
        REASONS[self as usize]
    }
}

/// The traffic in one direction.
#[derive(Debug)]
pub(super) struct Traffic {
    pub(super) datagrams: IntCounter,
    pub(super) bytes: IntCounter,
    pub(super) errors: IntCounter,
}

impl Traffic {
    /// Counts a datagram with this many bytes of UDP payload.
    pub(super) fn count(&self, bytes: usize) {
        self.datagrams.inc();
        self.bytes.inc_by(bytes as u64);
    }
}

/// Counts since the speaker started.
#[derive(Debug)]
pub struct GossipCounters {
    pub(super) sent: Traffic,
    /// Includes the datagrams that were dropped.
    pub(super) received: Traffic,
    /// In the order of [`DropReason`].
    dropped: [IntCounter; 8],
}

impl GossipCounters {
    /// # Errors
    /// When a name is taken.
    pub fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        let by_direction =
            |name, help| metrics.series(name, help, "direction", ["sent", "received"]);
        let [datagrams_sent, datagrams_received] = by_direction(
            "ferrolb_speaker_gossip_datagrams_total",
            "Gossip datagrams, by direction; those received include dropped ones",
        )?;
        let [bytes_sent, bytes_received] = by_direction(
            "ferrolb_speaker_gossip_bytes_total",
            "UDP payload bytes of gossip, by direction",
        )?;
        let [dropped @ .., send_errors, receive_errors] = metrics.series(
            "ferrolb_speaker_gossip_datagrams_dropped_total",
            "Gossip datagrams that were not sent, not received or not accepted, by reason",
            "reason",
            REASONS,
        )?;
        Ok(Self {
            sent: Traffic {
                datagrams: datagrams_sent,
                bytes: bytes_sent,
                errors: send_errors,
            },
            received: Traffic {
                datagrams: datagrams_received,
                bytes: bytes_received,
                errors: receive_errors,
            },
            dropped,
        })
    }

    pub(super) const fn dropped(&self, reason: DropReason) -> &IntCounter {
        &self.dropped[reason as usize]
    }
}

#[cfg(test)]
impl Default for GossipCounters {
    fn default() -> Self {
        Self::register(&Metrics::default()).unwrap()
    }
}
