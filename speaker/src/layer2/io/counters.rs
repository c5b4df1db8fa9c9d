//! The metrics of the responder's thread and of the senders of frames.

use ferrolb_core::range::Family;
use ferrolb_runtime::metrics::{IntCounter, Metrics, MetricsError};

/// Frames by protocol, and reports to the engine.
#[derive(Debug)]
pub struct WireCounters {
    pub arp: FrameCounters,
    /// Neighbour discovery, for IPv6.
    pub ndp: FrameCounters,
    pub hello: HelloCounters,
    /// Foreign hosts' claims that were dropped by the rate limit before they reached the engine.
    pub claims_thinned: IntCounter,
    /// Reports that the engine had no room for.
    pub reports_dropped: IntCounter,
}

impl WireCounters {
    /// # Errors
    /// When a name is taken.
    pub fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        let [claims_thinned, reports_dropped] = metrics.series(
            "ferrolb_speaker_wire_reports_dropped_total",
            "Claims, replies and requests from the LAN that the speaker discarded, by reason",
            "reason",
            ["limit", "queue_full"],
        )?;
        Ok(Self {
            arp: FrameCounters::register(
                metrics,
                "arp",
                "request",
                ["reply", "probe", "gratuitous"],
            )?,
            ndp: FrameCounters::register(
                metrics,
                "ndp",
                "solicitation",
                ["advertisement", "solicitation", "unsolicited_advertisement"],
            )?,
            hello: HelloCounters::register(metrics)?,
            claims_thinned,
            reports_dropped,
        })
    }

    #[must_use]
    pub const fn of(&self, family: Family) -> &FrameCounters {
        match family {
            Family::V4 => &self.arp,
            Family::V6 => &self.ndp,
        }
    }
}

/// Frames of one family, by result.
#[derive(Debug)]
pub struct FrameCounters {
    /// Requests or solicitations for an IP owned on the link they came in on.
    pub requests: IntCounter,
    pub answers: IntCounter,
    /// Probes sent, to all or to one host.
    pub probes_sent: IntCounter,
    /// Gratuitous ARP (requests and replies) or unsolicited advertisements sent.
    pub announcements_sent: IntCounter,
    /// Requests left unanswered because the watchdog had expired.
    pub dropped_mute: IntCounter,
    /// Frames that are malformed, or not for this family over Ethernet.
    pub malformed: IntCounter,
    /// Frames that could not be sent.
    pub send_errors: IntCounter,
    /// Frames that came faster than they were read.
    pub overflowed: IntCounter,
}

impl FrameCounters {
    /// `sent` has the protocol's words for an answer, a probe and an announcement.
    fn register(
        metrics: &Metrics,
        protocol: &str,
        request: &str,
        sent: [&str; 3],
    ) -> Result<Self, MetricsError> {
        let name = |what| format!("ferrolb_speaker_{protocol}_frames_{what}_total");
        let [requests] = metrics.series(
            &name("received"),
            "Requests received for owned IPs, by kind",
            "kind",
            [request],
        )?;
        let [answers, probes_sent, announcements_sent] =
            metrics.series(&name("sent"), "Frames sent, by kind", "kind", sent)?;
        let [dropped_mute, malformed, send_errors, overflowed] = metrics.series(
            &name("dropped"),
            "Frames dropped on receipt or on sending, by reason",
            "reason",
            ["mute", "malformed", "send_error", "overflow"],
        )?;
        Ok(Self {
            requests,
            answers,
            probes_sent,
            announcements_sent,
            dropped_mute,
            malformed,
            send_errors,
            overflowed,
        })
    }
}

#[derive(Debug)]
pub struct HelloCounters {
    pub requests_sent: IntCounter,
    /// Requests received that name this node.
    pub requests: IntCounter,
    pub answers_sent: IntCounter,
    /// Answers received, each counted once.
    pub answers: IntCounter,
    /// Requests left unanswered because the watchdog had expired.
    pub dropped_mute: IntCounter,
    /// Frames that are malformed, for another node, or not sealed with our key.
    pub refused: IntCounter,
    /// Answers received again, and requests beyond the limit for their sender.
    pub repeated: IntCounter,
    /// Frames that could not be sent.
    pub send_errors: IntCounter,
    /// Frames that came faster than they were read.
    pub overflowed: IntCounter,
}

impl HelloCounters {
    fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        let [requests_sent, requests, answers_sent, answers] = metrics.series(
            "ferrolb_speaker_hellos_total",
            "Hellos between speakers on the LAN, by kind",
            "kind",
            [
                "request_sent",
                "request_received",
                "answer_sent",
                "answer_received",
            ],
        )?;
        let [dropped_mute, refused, repeated, send_errors, overflowed] = metrics.series(
            "ferrolb_speaker_hellos_dropped_total",
            "Hellos dropped on receipt or on sending, by reason",
            "reason",
            ["mute", "refused", "repeated", "send_error", "overflow"],
        )?;
        Ok(Self {
            requests_sent,
            requests,
            answers_sent,
            answers,
            dropped_mute,
            refused,
            repeated,
            send_errors,
            overflowed,
        })
    }
}

#[cfg(test)]
impl Default for WireCounters {
    fn default() -> Self {
        Self::register(&Metrics::default()).unwrap()
    }
}
