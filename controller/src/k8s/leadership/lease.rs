//! Makes the requests that [`Election`] decides on, and publishes whether we lead.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::{Duration, Instant};

use ferrolb_api::settings::{SETTINGS, Settings};
use ferrolb_core::names::LEASE;
use ferrolb_core::text::Chain;
use ferrolb_runtime::outage::Outage;
use ferrolb_runtime::ready::Guard;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Leadership;
use crate::lease::{Election, Record, Step, Timing};

/// The task that takes part in the election.
#[derive(Debug)]
pub struct Elector {
    leases: Api<Lease>,
    timing: Timing,
    election: Election,
    /// Published with each claim.
    annotations: BTreeMap<String, String>,
    leadership: watch::Sender<Leadership>,
    /// Dropped once the lease has been seen.
    unseen: Option<Guard>,
    outage: Outage,
    /// How long the previous read took, with or without an answer.
    read_time: Duration,
    /// The Lease's `renewTime` before the latest answer, and in that answer.
    renewals: [Option<i64>; 2],
}

impl Elector {
    /// A candidate under a name that no other process has.
    #[must_use]
    pub fn new(
        client: Client,
        namespace: &str,
        identity: String,
        timing: Timing,
        settings: &Settings,
        unseen: Guard,
    ) -> (Self, watch::Receiver<Leadership>) {
        let (leadership, receiver) = watch::channel(Leadership::default());
        let elector = Self {
            leases: Api::namespaced(client, namespace),
            timing,
            annotations: [(SETTINGS.to_owned(), json!(settings).to_string())].into(),
            election: Election::new(identity, timing, Instant::now()),
            leadership,
            unseen: Some(unseen),
            outage: Outage::default(),
            read_time: Duration::ZERO,
            renewals: [None; 2],
        };
        (elector, receiver)
    }

    /// Takes part until cancelled; then, once `quiet` says that no write is
    /// under way, releases the lease if it is ours.
    pub async fn run(mut self, cancel: CancellationToken, quiet: CancellationToken) {
        while !cancel.is_cancelled() {
            let step = self.election.step(Instant::now());
            self.publish();
            tokio::select! {
                () = cancel.cancelled() => break,
                () = self.carry_out(step) => {}
            }
            self.publish();
        }
        let waited = tokio::time::timeout(self.timing.renew_deadline(), quiet.cancelled()).await;
        if waited.is_ok() {
            self.release().await;
        }
    }

    async fn carry_out(&mut self, step: Step) {
        match step {
            Step::Wait(pause) => tokio::time::sleep(pause).await,
            Step::Read => self.read().await,
            Step::Create => self.create().await,
            Step::Take(record) => {
                let transitions = record.transitions.saturating_add(1);
                let body = json!({"acquireTime": now(), "leaseTransitions": transitions});
                self.patch(&record, body).await;
            }
            Step::Renew(record) => self.patch(&record, json!({})).await,
        }
    }

    async fn read(&mut self) {
        let leases = self.leases.clone();
        let sent = Instant::now();
        let timeout = self.timing.read_timeout(self.read_time);
        let answer = self.request(timeout, leases.get_opt(LEASE)).await;
        self.read_time = sent.elapsed();
        match answer {
            Some(Ok(lease)) => {
                let record = lease.map(|lease| self.record(&lease));
                self.election.observed(record, Instant::now());
                self.unseen = None;
            }
            Some(Err(kube::Error::Api(status))) if status.code == 503 => {
                self.election.unavailable(Instant::now());
            }
            Some(Err(_)) | None => self.election.failed(Instant::now()),
        }
    }

    async fn create(&mut self) {
        let lease = Lease {
            metadata: ObjectMeta {
                name: Some(LEASE.to_owned()),
                annotations: Some(self.annotations.clone()),
                ..ObjectMeta::default()
            },
            spec: Some(LeaseSpec {
                holder_identity: Some(self.election.identity().to_owned()),
                lease_duration_seconds: Some(self.seconds()),
                lease_transitions: Some(0),
                acquire_time: Some(now()),
                renew_time: Some(now()),
                ..LeaseSpec::default()
            }),
        };
        let leases = self.leases.clone();
        let sent = Instant::now();
        let params = PostParams::default();
        let answer = self.write(leases.create(&params, &lease)).await;
        self.claimed(answer, sent);
    }

    /// Claims the Lease. The API server refuses the claim if the Lease has changed since `record`.
    async fn patch(&mut self, record: &Record, more: Value) {
        let mut spec = more;
        spec["holderIdentity"] = json!(self.election.identity());
        spec["leaseDurationSeconds"] = json!(self.seconds());
        spec["renewTime"] = json!(now());
        let metadata = json!({"resourceVersion": record.version, "annotations": self.annotations});
        let body = json!({"metadata": metadata, "spec": spec});
        let leases = self.leases.clone();
        let sent = Instant::now();
        let params = PatchParams::default();
        let patch = Patch::Merge(body);
        let answer = self.write(leases.patch(LEASE, &params, &patch)).await;
        self.claimed(answer, sent);
    }

    fn claimed(&mut self, answer: Option<kube::Result<Lease>>, sent: Instant) {
        match answer {
            Some(Ok(lease)) => {
                let record = self.record(&lease);
                self.election.acquired(record, sent, Instant::now());
            }
            Some(Err(kube::Error::Api(status))) if matches!(status.code, 404 | 409) => {
                self.election.refused(Instant::now());
            }
            Some(Err(_)) | None => self.election.failed(Instant::now()),
        }
    }

    async fn release(&mut self) {
        let Some(record) = self.election.held() else {
            return;
        };
        let body = json!({
            "metadata": {"resourceVersion": record.version},
            "spec": {"holderIdentity": null, "renewTime": now()},
        });
        let leases = self.leases.clone();
        let params = PatchParams::default();
        let patch = Patch::Merge(body);
        if let Some(Ok(_)) = self.write(leases.patch(LEASE, &params, &patch)).await {
            tracing::info!(lease = LEASE, "released the Lease");
        }
    }

    async fn write(
        &mut self,
        request: impl Future<Output = kube::Result<Lease>>,
    ) -> Option<kube::Result<Lease>> {
        self.request(self.timing.write_timeout(), request).await
    }

    /// Waits for `answer`, and publishes the end of our term if that comes first.
    async fn watching_term<T>(&self, answer: impl Future<Output = T>) -> T {
        let mut answer = pin!(answer);
        if let Some(until) = self.election.leading_until(Instant::now())
            && let Ok(answer) = tokio::time::timeout_at(until.into(), &mut answer).await
        {
            return answer;
        }
        self.publish();
        answer.await
    }

    /// Waits for an answer, bounded, and logs the beginning and the end of an
    /// outage once.
    async fn request<T>(
        &mut self,
        timeout: Duration,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Option<kube::Result<T>> {
        let answer = tokio::time::timeout(timeout, request);
        let answer = self.watching_term(answer).await.ok();
        let problem = match &answer {
            Some(Ok(_)) => None,
            Some(Err(kube::Error::Api(status))) if matches!(status.code, 404 | 409) => None,
            Some(Err(error)) => Some(Chain(error).to_string()),
            None => Some(format!("request timed out after {timeout:.1?}")),
        };
        match problem {
            Some(error) => {
                if self.outage.failed(()) {
                    tracing::warn!(
                        lease = LEASE,
                        error,
                        "cannot read or renew the Lease; retrying"
                    );
                }
            }
            None => {
                if self.outage.recovered() {
                    tracing::info!(lease = LEASE, "the Lease can be read and renewed again");
                }
            }
        }
        answer
    }

    fn publish(&self) {
        let until = self.election.leading_until(Instant::now());
        self.leadership.send_if_modified(|leadership| {
            let before = *leadership;
            if before.until.is_none() && until.is_some() {
                leadership.term += 1;
                leadership.vacant_since = self.renewals[0];
                tracing::info!(
                    lease = LEASE,
                    identity = self.election.identity(),
                    "acquired the Lease; leading"
                );
            } else if before.until.is_some() && until.is_none() {
                tracing::warn!(
                    lease = LEASE,
                    identity = self.election.identity(),
                    "lost the Lease; no longer leading"
                );
            }
            leadership.until = until;
            *leadership != before
        });
    }

    fn record(&mut self, lease: &Lease) -> Record {
        let empty = LeaseSpec::default();
        let spec = lease.spec.as_ref().unwrap_or(&empty);
        self.renewals = [
            self.renewals[1],
            spec.renew_time.as_ref().map(|time| time.0.as_millisecond()),
        ];
        let promised = spec
            .lease_duration_seconds
            .and_then(|seconds| u64::try_from(seconds).ok());
        Record {
            holder: spec.holder_identity.clone().unwrap_or_default(),
            version: lease.resource_version().unwrap_or_default(),
            transitions: spec.lease_transitions.unwrap_or(0),
            duration: promised.map_or(self.timing.duration, Duration::from_secs),
        }
    }

    fn seconds(&self) -> i32 {
        i32::try_from(self.election.duration().as_secs()).unwrap_or(i32::MAX)
    }
}

fn now() -> MicroTime {
    MicroTime(Timestamp::now())
}
