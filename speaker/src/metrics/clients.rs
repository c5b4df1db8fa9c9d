//! The metrics of the lists of recent clients. No label names a client.

use ferrolb_runtime::metrics::{Metrics, MetricsError};
use prometheus::{IntCounter, IntGauge};

use crate::layer2::clients::Counts;

#[derive(Debug, Clone)]
pub struct ClientMetrics {
    known: IntGauge,
    dropped: IntCounter,
    sent: IntCounter,
}

impl ClientMetrics {
    pub(super) fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        Ok(Self {
            known: metrics.gauge(
                "ferrolb_speaker_recent_clients",
                "Hosts that this speaker remembers as clients, counted once for each IP",
            )?,
            dropped: metrics.counter(
                "ferrolb_speaker_recent_clients_dropped_total",
                "Clients that this speaker did not remember because a list was full",
            )?,
            sent: metrics.counter(
                "ferrolb_speaker_unicast_announcements_total",
                "Announcements that this speaker sent to single clients",
            )?,
        })
    }

    pub fn record(&self, counts: Counts) {
        let Counts {
            known,
            dropped,
            sent,
        } = counts;
        self.known.set(known.try_into().unwrap_or(i64::MAX));
        self.dropped.inc_by(dropped.try_into().unwrap_or(u64::MAX));
        self.sent.inc_by(sent.try_into().unwrap_or(u64::MAX));
    }
}
