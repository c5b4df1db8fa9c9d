//! The metrics of `ferrolb-bgp`.

use ferrolb_api::bgp_status::{BfdState, BgpState};
use ferrolb_runtime::metrics::{IntGauge, IntGaugeVec, Metrics, MetricsError};

/// The gauges, which follow what BIRD shows.
pub struct BgpMetrics {
    session_up: IntGaugeVec,
    bfd_up: IntGaugeVec,
    prefixes: IntGaugeVec,
    applied: IntGauge,
    pub(crate) ignored: IntGaugeVec,
}

impl BgpMetrics {
    /// Registers the gauges.
    ///
    /// # Errors
    /// When a name is taken.
    pub fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        let by_peer = |name, help| metrics.gauges(name, help, &["peer"]);
        Ok(Self {
            session_up: by_peer(
                "ferrolb_bgp_session_up",
                "1 if the BGP session is established",
            )?,
            bfd_up: by_peer("ferrolb_bgp_bfd_up", "1 if the BFD session is up")?,
            prefixes: by_peer(
                "ferrolb_bgp_exported_prefixes",
                "Prefixes that BIRD exports to the peer",
            )?,
            applied: metrics.gauge(
                "ferrolb_bgp_config_applied",
                "1 if BIRD runs with the latest configuration",
            )?,
            ignored: metrics.gauges(
                "ferrolb_bgp_ignored_objects",
                "Objects that exceed the memory budget",
                &["watch"],
            )?,
        })
    }

    pub(crate) fn show(&self, state: &BgpState) {
        self.applied.set(state.error.is_none().into());
        for gauges in [&self.session_up, &self.bfd_up, &self.prefixes] {
            gauges.reset();
        }
        for session in &state.sessions {
            let set =
                |gauges: &IntGaugeVec, value| gauges.with_label_values(&[&session.peer]).set(value);
            set(&self.session_up, session.is_established().into());
            set(
                &self.prefixes,
                session.prefixes.try_into().unwrap_or(i64::MAX),
            );
            if let Some(bfd) = session.bfd {
                set(&self.bfd_up, (bfd == BfdState::Up).into());
            }
        }
    }
}
