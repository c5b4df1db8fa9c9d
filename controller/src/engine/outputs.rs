//! Carries out the reconciler's actions, and shows its numbers.

use std::time::Duration;

use super::Running;
use crate::k8s::providers;
use crate::k8s::writers::history::time;
use ferrolb_allocation::reconcile::{Action, Notice, ServiceNotice};

/// The first pause after a failed write.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// The pause doubles up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

impl Running {
    /// Carries out all actions. Deferrable actions run only while the writer has capacity.
    pub(super) fn outputs(&mut self) {
        self.carry_out();
        while self.engine.writer.has_spare_capacity() && self.engine.reconciler.reconcile_deferred()
        {
            self.carry_out();
        }
        let changes = std::mem::take(&mut self.engine.reconciler.address_changes);
        self.watches
            .history
            .send_if_modified(|inbox| inbox.addresses_changed(changes, time()));
        self.update_idle_since();
        self.show_gauges();
    }

    fn carry_out(&mut self) {
        for action in self.engine.reconciler.take_actions() {
            match action {
                Action::Write(write) => self.engine.writer.push(write),
                Action::NotifyService(notice) => {
                    log(&notice);
                    self.engine.events.service(&notice);
                }
                Action::NotifyConfig(invalid) => {
                    let configured = self.engine.reconciler.is_configured();
                    self.engine.events.config(&invalid, configured);
                }
                Action::NotifyOtherProviders(written) => {
                    let client = &self.engine.sources.client;
                    let events = &self.engine.events;
                    let report = providers::report(client.clone(), events.clone(), written);
                    tokio::spawn(report);
                }
                Action::NotifyPool(notice) => {
                    let pool = &notice.pool;
                    let reason = notice.reason;
                    let note = &notice.note;
                    tracing::warn!(pool, reason, note, "pool needs attention");
                    self.engine.events.pool(notice);
                }
                Action::NotifyNode { node, reason, note } => {
                    tracing::warn!(node, reason, note, "node needs attention");
                    self.engine.events.node(&node, reason, note);
                }
                Action::Background(write) => self.engine.background.push(write),
                Action::Retry { key, failures } => {
                    let at = tokio::time::Instant::now() + retry_delay(failures);
                    self.retries.add(key, at);
                }
            }
        }
    }

    fn show_gauges(&mut self) {
        let metrics = &self.engine.metrics;
        let gauges = self.engine.reconciler.gauges(self.usage_shown);
        let waiting = i64::try_from(gauges.waiting).unwrap_or(i64::MAX);
        metrics.services_waiting.set(waiting);
        metrics.refused(gauges.refused);
        let decisions = gauges.decisions.saturating_sub(metrics.decisions.get());
        metrics.decisions.inc_by(decisions);
        if let Some(usage) = gauges.usage {
            metrics.pools(usage.into_iter());
        }
        self.usage_shown = Some(gauges.revision);
    }

    fn update_idle_since(&self) {
        let idle = self.engine.writer.is_idle();
        self.engine.idle_since.send_if_modified(|since| {
            let turned = since.is_some() != idle;
            if turned {
                *since = idle.then(tokio::time::Instant::now);
            }
            turned
        });
    }
}

fn log(notice: &ServiceNotice) {
    let service = &notice.key;
    let note = &notice.notice;
    match note {
        Notice::Assigned(_) => tracing::info!(%service, %note, "addresses assigned"),
        Notice::Refused(refusal) => {
            tracing::info!(%service, reason = refusal.reason().as_str(), %note, "address not assigned");
        }
        Notice::Released(_) => tracing::info!(%service, %note, "address released"),
        Notice::Conflict { .. } => tracing::warn!(%service, %note, "address conflict"),
        Notice::OtherProvider(_) => {
            tracing::warn!(%service, %note, "another controller writes the same status");
        }
        Notice::StillRefused(_)
        | Notice::Caveat(_)
        | Notice::Announced(_)
        | Notice::NotAnnounced(_) => tracing::debug!(%service, %note, "condition reported"),
        Notice::OtherClass { .. } | Notice::Abandoned => {
            tracing::info!(%service, %note, "service of another class")
        }
    }
}

/// Doubles with each failure.
fn retry_delay(failures: u32) -> Duration {
    let factor = 1_u32
        .checked_shl(failures.saturating_sub(1))
        .unwrap_or(u32::MAX);
    FIRST_PAUSE.saturating_mul(factor).min(LONGEST_PAUSE)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::retry_delay;

    #[test]
    fn the_delay_doubles_up_to_a_bound() {
        assert_eq!(retry_delay(1), Duration::from_millis(200));
        assert_eq!(retry_delay(3), Duration::from_millis(800));
        assert_eq!(retry_delay(40), Duration::from_secs(30));
    }
}
