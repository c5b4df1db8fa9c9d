//! Writes Service statuses, many at a time up to a limit.
//!
//! Each write names the version it was decided from, so the API server refuses
//! it if another client, such as another controller, has changed the Service since.
//! None is sent, and none is waited for, after the Lease ends.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::former::Former;
use ferrolb_api::objects::Service;
use ferrolb_api::tenure::{Tenure, condition_type};
use ferrolb_core::names::{ALLOCATED, ANNOUNCED, CONTROLLER};
use futures::FutureExt;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::failure::{Failure, FailureLog};
use super::queue::Queue;
use crate::k8s::leadership::{Leadership, NoAnswer, while_leading};
use ferrolb_allocation::decide::ConditionChange;
use ferrolb_allocation::reconcile::{PoolAnnotation, StatusWrite, WriteOutcome};
use ferrolb_allocation::service::{Condition, ObservedCondition};
use ferrolb_allocation::view::{self, POOL_ANNOTATION};

/// The longest wait for a single write.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

type Ended = (StatusWrite, Result<WriteOutcome, Failure>);

/// Status writes, queued and in flight.
pub struct StatusWriter {
    queue: Queue<StatusWrite, Ended>,
    failures: FailureLog,
}

impl StatusWriter {
    /// A writer with at most `limit` writes in flight.
    #[must_use]
    pub fn new(client: Client, leadership: watch::Receiver<Leadership>, limit: usize) -> Self {
        let start =
            move |write: StatusWrite| send(client.clone(), leadership.clone(), write).boxed();
        Self {
            queue: Queue::new(limit, start),
            failures: FailureLog::default(),
        }
    }

    pub fn push(&mut self, write: StatusWrite) {
        self.queue.push(write);
    }

    /// Whether a low-priority write would delay no other.
    #[must_use]
    pub fn has_spare_capacity(&self) -> bool {
        self.queue.has_spare_capacity()
    }

    /// Whether no write is queued or in flight.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.queue.is_idle()
    }

    /// The next write that ended; pending while none is in flight.
    pub async fn next(&mut self) -> (StatusWrite, WriteOutcome) {
        let (write, result) = self.queue.next().await;
        let written = match result {
            Ok(written) => written,
            Err(Failure { cause, error }) => {
                if self.failures.allows(&cause, Instant::now()) {
                    tracing::warn!(service = %write.key, error, "status write failed; retrying");
                }
                WriteOutcome::Failed
            }
        };
        (write, written)
    }

    pub fn abort(&mut self) {
        self.queue.abort();
    }

    /// Starts no more writes, and waits for the writes in flight.
    pub async fn finish(&mut self) {
        self.queue.finish().await;
    }
}

async fn send(
    client: Client,
    leadership: watch::Receiver<Leadership>,
    write: StatusWrite,
) -> Ended {
    let request = patch(client, &write);
    let written = match while_leading(&leadership, REQUEST_TIMEOUT, request).await {
        Ok(result) => judge(&write, result),
        Err(NoAnswer::NotLeading) => Ok(WriteOutcome::Failed),
        Err(NoAnswer::TimedOut) => Err("no answer in time".into()),
    };
    (write, written)
}

async fn patch(client: Client, write: &StatusWrite) -> kube::Result<Service> {
    let services: Api<Service> = Api::namespaced(client, &write.key.namespace);
    let params = PatchParams {
        field_manager: Some(CONTROLLER.to_owned()),
        ..PatchParams::default()
    };
    services
        .patch_status(
            &write.key.name,
            &params,
            &Patch::Strategic(body(write, Timestamp::now())),
        )
        .await
}

/// A strategic merge patch: other controllers' conditions stay as they are, and so do the
/// addresses unless they change.
fn body(write: &StatusWrite, now: Timestamp) -> Value {
    let mut status = json!({});
    if let Some(addresses) = &write.addresses {
        let entry = |ip: &IpAddr| json!({"ip": ip, "ipMode": "VIP"});
        let ingress: Vec<Value> = addresses.iter().map(entry).collect();
        status["loadBalancer"] = json!({"ingress": ingress});
    }
    let conditions = [
        (
            ALLOCATED,
            &write.allocated,
            write.observed_allocated.as_ref(),
        ),
        (
            ANNOUNCED,
            &write.announced,
            write.observed_announced.as_ref(),
        ),
    ];
    let conditions = conditions
        .into_iter()
        .filter_map(|(kind, change, shown)| match change {
            ConditionChange::Keep => None,
            ConditionChange::Remove => Some(json!({"type": kind, "$patch": "delete"})),
            ConditionChange::Set(condition) => Some(condition_entry(kind, condition, shown, now)),
        });
    let records = write
        .tenures
        .iter()
        .map(|(ip, tenure)| record(&condition_type(*ip), tenure.map(Tenure::texts), now));
    let formers = write.formers.iter().map(|(ip, former)| {
        let since = former.and_then(|former| Timestamp::from_second(former.since).ok());
        let texts = former.map(|former| former.departure.texts());
        record(&Former::condition_type(*ip), texts, since.unwrap_or(now))
    });
    let conditions: Vec<Value> = conditions.chain(records).chain(formers).collect();
    if !conditions.is_empty() {
        status["conditions"] = Value::Array(conditions);
    }
    let mut metadata = json!({"uid": write.uid, "resourceVersion": write.version});
    match &write.pool {
        PoolAnnotation::Keep => {}
        PoolAnnotation::Remove => metadata["annotations"] = json!({POOL_ANNOTATION: null}),
        PoolAnnotation::Set(pool) => metadata["annotations"] = json!({POOL_ANNOTATION: pool}),
    }
    json!({"metadata": metadata, "status": status})
}

/// `lastTransitionTime` changes only with the condition's status.
fn condition_entry(
    kind: &str,
    condition: &Condition,
    shown: Option<&ObservedCondition>,
    now: Timestamp,
) -> Value {
    let unchanged = shown.filter(|shown| shown.status == condition.status);
    let now = format!("{now:.0}");
    json!({
        "type": kind,
        "status": condition.status.as_str(),
        "reason": condition.reason.as_str(),
        "message": condition.message,
        "lastTransitionTime": unchanged.map_or(now, |shown| shown.since.clone()),
    })
}

/// Sets the reason and the message of a condition about an address, or removes the condition.
fn record(kind: &str, texts: Option<(&str, &str)>, since: Timestamp) -> Value {
    let Some((reason, message)) = texts else {
        return json!({"type": kind, "$patch": "delete"});
    };
    json!({
        "type": kind,
        "status": "True",
        "reason": reason,
        "message": message,
        "lastTransitionTime": format!("{since:.0}"),
    })
}

fn judge(write: &StatusWrite, result: kube::Result<Service>) -> Result<WriteOutcome, Failure> {
    match result {
        Ok(service) => Ok(WriteOutcome::Done(Box::new(view::service(&service)))),
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => {
            tracing::debug!(service = %write.key, reason = status.message, "status write refused: the Service has changed");
            Ok(WriteOutcome::Outdated)
        }
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use serde_json::json;

    use ferrolb_api::reason::Reason;
    use ferrolb_core::key::ObjectKey;

    use super::{StatusWrite, body};
    use ferrolb_allocation::decide::ConditionChange;
    use ferrolb_allocation::service::ConditionStatus::{self, False, True, Unknown};
    use ferrolb_allocation::service::{Condition, ObservedCondition};

    fn write(condition: ConditionChange) -> StatusWrite {
        StatusWrite {
            key: ObjectKey::new("n", "s"),
            uid: "u".to_owned(),
            version: "7".to_owned(),
            addresses: Some(vec!["10.0.0.1".parse().unwrap()]),
            allocated: condition,
            observed_allocated: Some(ObservedCondition {
                status: False,
                reason: Some(Reason::NoAddressAvailable),
                message: String::new(),
                since: "2001-01-01T00:00:00Z".to_owned(),
            }),
            announced: ConditionChange::Keep,
            observed_announced: None,
            tenures: [].into(),
            formers: [].into(),
            pool: super::PoolAnnotation::Keep,
        }
    }

    fn condition(status: ConditionStatus) -> ConditionChange {
        ConditionChange::Set(Condition {
            status,
            reason: Reason::Assigned,
            message: "m".to_owned(),
        })
    }

    #[test]
    fn a_write_is_bound_to_the_version_it_was_decided_from() {
        let expected = json!({
            "metadata": {"uid": "u", "resourceVersion": "7"},
            "status": {"loadBalancer": {"ingress": [{"ip": "10.0.0.1", "ipMode": "VIP"}]}},
        });
        assert_eq!(
            body(&write(ConditionChange::Keep), Timestamp::UNIX_EPOCH),
            expected
        );
    }

    #[test]
    fn a_write_of_conditions_alone_leaves_the_addresses_to_whoever_wrote_them() {
        let write = StatusWrite {
            addresses: None,
            ..write(condition(True))
        };
        let status = &body(&write, Timestamp::UNIX_EPOCH)["status"];
        assert_eq!(status.get("loadBalancer"), None);
        assert_eq!(status["conditions"][0]["type"], "ferrolb.io/Allocated");
    }

    #[test]
    fn both_conditions_go_out_in_one_write_and_one_can_be_taken_away() {
        let write = StatusWrite {
            announced: ConditionChange::Remove,
            ..write(condition(True))
        };
        let conditions = &body(&write, Timestamp::UNIX_EPOCH)["status"]["conditions"];
        assert_eq!(conditions[0]["type"], "ferrolb.io/Allocated");
        let gone = json!({"type": "ferrolb.io/Announced", "$patch": "delete"});
        assert_eq!(conditions[1], gone);
    }

    #[test]
    fn the_condition_keeps_its_time_unless_its_status_changes() {
        let time = |status| {
            let body = body(&write(condition(status)), Timestamp::UNIX_EPOCH);
            body["status"]["conditions"][0]["lastTransitionTime"].clone()
        };
        assert_eq!(time(False), "2001-01-01T00:00:00Z");
        assert_eq!(time(True), "1970-01-01T00:00:00Z");
        assert_eq!(time(Unknown), "1970-01-01T00:00:00Z");
    }
}
