//! Hands each report to the writer of its kind, and shows the announced Services in a metric.
//! Not pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_api::report::ReportKind;
use ferrolb_core::key::ObjectKey;
use ferrolb_runtime::kube::{LastAnswers, Recovery};
use ferrolb_runtime::metrics::InfoGauge;
use kube::Client;
use tokio_util::sync::CancellationToken;

use super::L2StatusChanges;
use super::mailbox::{ChangeReceiver, mailbox};
pub use super::object::ReportWriter;
use super::writer::Writer;

/// The task that publishes this node's reports.
pub struct Publisher {
    statuses: Writer,
    reports: Writer,
    announced: Announced,
}

impl Publisher {
    /// A publisher of objects in this namespace. `gauges` is `ferrolb_speaker_announced`.
    #[must_use]
    pub fn new(
        client: &Client,
        recovery: &Recovery,
        namespace: &str,
        author: ReportWriter,
        answers: &LastAnswers,
        gauges: InfoGauge,
    ) -> Self {
        let writer = |kind| {
            Writer::new(
                kind,
                client.clone(),
                recovery.clone(),
                namespace,
                author.clone(),
                answers.clone(),
            )
        };
        Self {
            statuses: writer(ReportKind::L2Status),
            reports: writer(ReportKind::Speaker),
            announced: Announced {
                gauges,
                node: author.node,
                by_object: BTreeMap::new(),
            },
        }
    }

    /// Follows the changes until cancelled, and then writes the last changes.
    pub async fn run(mut self, mut changes: ChangeReceiver, cancel: CancellationToken) {
        let (to_statuses, statuses) = mailbox();
        let (to_reports, reports) = mailbox();
        let routed = CancellationToken::new();
        let route = async {
            while !routed.is_cancelled() {
                let is_last = cancel
                    .run_until_cancelled(changes.arrived())
                    .await
                    .is_none();
                let changes = changes.take();
                self.announced.update(&changes);
                to_statuses.send(changes.of_kind(ReportKind::L2Status));
                to_reports.send(changes.of_kind(ReportKind::Speaker));
                if is_last {
                    routed.cancel();
                }
            }
        };
        tokio::join!(
            route,
            self.reports.run(reports, routed.clone()),
            self.statuses.run(statuses, routed.clone())
        );
    }
}

/// One series for each Service and IP that this node announces.
struct Announced {
    gauges: InfoGauge,
    node: String,
    by_object: BTreeMap<String, (ObjectKey, Box<[IpAddr]>)>,
}

impl Announced {
    fn update(&mut self, changes: &L2StatusChanges) {
        if changes.none_left {
            self.by_object.clear();
            self.gauges.clear();
        }
        for (name, content) in &changes.own {
            if let Some((service, ips)) = self.by_object.remove(name) {
                for ip in ips {
                    self.gauges.remove(&self.labels(&service, ip));
                }
            }
            if let Some(content) = content
                && let Some(service) = &content.service
            {
                let ips: Box<[IpAddr]> = content.announces.iter().map(|(ip, _)| *ip).collect();
                for ip in &ips {
                    self.gauges.insert(&self.labels(service, *ip));
                }
                self.by_object.insert(name.clone(), (service.clone(), ips));
            }
        }
    }

    fn labels(&self, service: &ObjectKey, ip: IpAddr) -> [String; 3] {
        [ip.to_string(), self.node.clone(), service.to_string()]
    }
}
