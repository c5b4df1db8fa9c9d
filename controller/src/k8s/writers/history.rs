//! Keeps the ConfigMap with the history. Nothing waits for this task, and no failure ends it.

use std::time::Duration;

use ferrolb_api::history::{Fact, Gap, Millis, Record, What};
use ferrolb_core::names::{CONTROLLER, HISTORY_CONFIG_MAP, HISTORY_KEY};
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::{Selection, list};
use ferrolb_runtime::outage::Outage;
use ferrolb_runtime::retry::Backoff;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use tokio::sync::watch;

use crate::history::Inbox;
use crate::k8s::cluster::nodes::Nodes;
use crate::k8s::leadership::{Leadership, while_leading};

/// The least time between two writes, and the first pause after a failure.
const PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

type Failure = Box<dyn std::error::Error + Send + Sync>;

pub(in crate::k8s) struct HistoryWriter {
    pub(in crate::k8s) maps: Api<ConfigMap>,
    pub(in crate::k8s) leadership: watch::Receiver<Leadership>,
    pub(in crate::k8s) inbox: watch::Sender<Inbox>,
    pub(in crate::k8s) nodes: watch::Receiver<Nodes>,
}

/// The ConfigMap as it was last read or written.
#[derive(Default)]
struct Stored {
    version: Option<String>,
    record: Record,
}

#[must_use]
pub fn time() -> Millis {
    Timestamp::now().as_millisecond()
}

impl HistoryWriter {
    /// Runs until the end of the term aborts it.
    pub(in crate::k8s) async fn run(mut self) {
        let mut news = self.inbox.subscribe();
        let (mut record, mut stored) = (Record::default(), None);
        let (mut outage, mut backoff) = (Outage::default(), Backoff::new(PAUSE, LONGEST_PAUSE));
        loop {
            if let Err(error) = self.update(&mut record, &mut stored).await {
                if outage.failed(()) {
                    tracing::warn!(configmap = HISTORY_CONFIG_MAP, error = %Chain(&*error), "cannot store the history; retrying");
                }
                tokio::time::sleep(backoff.next_pause()).await;
                continue;
            }
            if outage.recovered() {
                tracing::info!(
                    configmap = HISTORY_CONFIG_MAP,
                    "the history can be stored again"
                );
            }
            backoff.reset();
            tokio::select! {
                Ok(()) = self.nodes.changed() => {}
                _ = news.changed() => {}
            }
        }
    }

    /// Leaves `stored` empty after a failure, so that the next attempt reads the ConfigMap again.
    async fn update(
        &mut self,
        record: &mut Record,
        stored: &mut Option<Stored>,
    ) -> Result<(), Failure> {
        let known = match stored.take() {
            Some(known) => known,
            None => self.read(record).await?,
        };
        let nodes = self.nodes.borrow_and_update().clone();
        self.inbox.send_if_modified(|inbox| {
            inbox.enter(record, &nodes, time());
            false
        });
        if *record == known.record {
            *stored = Some(known);
            return Ok(());
        }
        let mut bounded = record.clone();
        let encoding = tokio::task::spawn_blocking(move || {
            bounded.encode(time()).map(|bytes| (bounded, bytes))
        });
        let (bounded, bytes) = encoding.await??;
        record.clone_from(&bounded);
        if bounded != known.record {
            let version = self.write(known.version, bytes).await?;
            *stored = Some(Stored {
                version,
                record: bounded,
            });
            tokio::time::sleep(PAUSE).await;
        } else {
            *stored = Some(known);
        }
        Ok(())
    }

    /// Adds the stored facts to `record`. A record that is lost during our term is written again from memory.
    async fn read(&self, record: &mut Record) -> Result<Stored, Failure> {
        let named = Selection::all().fields(&format!("metadata.name={HISTORY_CONFIG_MAP}"));
        let map = list(self.maps.clone(), named, Some).await?.pop();
        let bytes = map.as_ref().map(|map| {
            map.binary_data
                .as_ref()
                .and_then(|data| data.get(HISTORY_KEY))
        });
        let found = match bytes {
            None => Err(Gap::Start),
            Some(bytes) => Record::decode(bytes.map_or(&[], |bytes| &bytes.0)).map_err(|error| {
                tracing::warn!(configmap = HISTORY_CONFIG_MAP, %error, "the history is damaged; replacing it");
                Gap::Damaged
            }),
        };
        match &found {
            Ok(found) if record.facts.is_empty() => record.clone_from(found),
            Ok(found) => found
                .facts
                .iter()
                .for_each(|fact| record.merge(fact, time())),
            Err(gap) if record.facts.is_empty() => {
                record.merge(&Fact::at(time(), What::Gap(*gap)), time())
            }
            Err(_) => {}
        }
        Ok(Stored {
            version: map.and_then(|map| map.resource_version()),
            record: found.unwrap_or_default(),
        })
    }

    /// Returns the new version.
    async fn write(
        &self,
        version: Option<String>,
        bytes: Vec<u8>,
    ) -> Result<Option<String>, Failure> {
        let map = ConfigMap {
            metadata: ObjectMeta {
                name: Some(HISTORY_CONFIG_MAP.to_owned()),
                resource_version: version,
                ..ObjectMeta::default()
            },
            binary_data: Some([(HISTORY_KEY.to_owned(), ByteString(bytes))].into()),
            ..ConfigMap::default()
        };
        let params = PostParams {
            field_manager: Some(CONTROLLER.to_owned()),
            ..PostParams::default()
        };
        let request = async {
            match map.metadata.resource_version {
                Some(_) => self.maps.replace(HISTORY_CONFIG_MAP, &params, &map).await,
                None => self.maps.create(&params, &map).await,
            }
        };
        let answer = while_leading(&self.leadership, REQUEST_TIMEOUT, request).await;
        Ok(answer
            .map_err(|_| "no answer while this controller held the Lease")??
            .resource_version())
    }
}
