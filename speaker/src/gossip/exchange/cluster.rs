//! chitchat's server, reduced to what the driver and the handle need. One of
//! the two files that name chitchat; its types stop here.

use std::collections::HashSet;
use std::future::Future;
use std::net::SocketAddr;
use std::time::Duration;

use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, NodeState, spawn_chitchat,
};

use super::admission::KEYS_MAX;
use super::message::{Change, KEY_MAX, Message, NodeDelta, VALUE_MAX};
use super::transport::SealedTransport;
use crate::gossip::datagram::seal::CLUSTER;
use crate::gossip::membership::roster::{Incarnation, Observation, Version};

/// The interval of chitchat's own rounds. The transport drops their messages, because the driver begins
/// all exchanges. So these rounds only remove dead members and deleted keys.
const HOUSEKEEPING: Duration = Duration::from_secs(5);
/// chitchat's failure detector only decides whom chitchat forgets. It takes longer gaps for outages.
const LONGEST_GAP: Duration = Duration::from_secs(10);
const SAMPLES: usize = 100;
/// How long dead members are remembered. After half of this time, digests omit a dead member, so digests
/// stay short during a rollout.
const DEAD_MEMBER_LIFETIME: Duration = Duration::from_secs(600);
/// How long tombstones are kept. A peer that was cut off for longer gets the full state again.
pub(in crate::gossip) const TOMBSTONE_LIFETIME: Duration = Duration::from_secs(3600);
/// The last key of each change. Keys arrive in version order, so this key marks a complete state.
const COMPLETE: &str = "complete";

/// The result of changing this speaker's keys.
#[derive(Default)]
pub(in crate::gossip) struct Published {
    /// How many changes were refused, because they are too long or there are too many keys.
    pub(in crate::gossip) refused: usize,
    /// What changed, if anything did.
    pub(in crate::gossip) deltas: Option<Message>,
}

/// A running chitchat server.
pub(in crate::gossip) struct Cluster {
    server: ChitchatHandle,
}

impl Cluster {
    /// Starts chitchat on the transport's socket.
    pub(in crate::gossip) async fn start(
        own: &Incarnation,
        transport: &SealedTransport,
    ) -> anyhow::Result<Self> {
        let config = configuration(own);
        let server = spawn_chitchat(config, Vec::new(), transport).await?;
        Ok(Self { server })
    }

    /// All node states, including this speaker's. Keys are copied only if their version differs from
    /// `known`.
    pub(in crate::gossip) async fn observations(
        &self,
        known: impl Fn(&Incarnation) -> Option<Version>,
    ) -> Vec<Observation> {
        let chitchat = self.server.chitchat();
        let chitchat = chitchat.lock().await;
        let scheduled_for_deletion: HashSet<&ChitchatId> =
            chitchat.scheduled_for_deletion_nodes().collect();
        let states = chitchat.node_states().iter();
        states
            .map(|(chitchat_id, state)| Observation {
                scheduled_for_deletion: scheduled_for_deletion.contains(chitchat_id),
                ..observation(chitchat_id, state, &known)
            })
            .collect()
    }

    /// Sets and deletes own keys in one step.
    pub(in crate::gossip) async fn change(
        &self,
        changes: &[(String, Option<String>)],
    ) -> Published {
        let chitchat = self.server.chitchat();
        let mut chitchat = chitchat.lock().await;
        let state = chitchat.self_node_state();
        let before = state.max_version();
        let refused = apply(state, changes);
        if state.max_version() == before {
            return Published {
                refused,
                ..Published::default()
            };
        }
        state.set(COMPLETE, before);
        let deltas = NodeDelta {
            id: incarnation(state.chitchat_id()),
            last_gc_version: state.last_gc_version(),
            from_version: before,
            changes: changes_since(state, before),
            max_version: None,
        };
        Published {
            refused,
            deltas: Some(Message::Ack {
                deltas: vec![deltas],
            }),
        }
    }

    /// Exchanges state with `addr` at once. Without effect once the server has ended.
    pub(in crate::gossip) fn contact(&self, addr: SocketAddr) {
        // The only failure is that the server has ended, which `ended` reports.
        let _ = self.server.gossip(addr);
    }

    /// Resolves when the server has ended, with the reason unless it was stopped.
    pub(in crate::gossip) fn ended(
        &self,
    ) -> impl Future<Output = Result<(), String>> + Send + use<> {
        let watcher = self.server.termination_watcher();
        async move { watcher.await.map_err(|error| format!("{error:#}")) }
    }

    /// Stops the server and waits for its end.
    pub(in crate::gossip) async fn stop(&self) {
        // An error means that the server has already ended.
        let _ = self.server.initiate_shutdown();
        let _ = self.ended().await;
    }
}

fn configuration(own: &Incarnation) -> ChitchatConfig {
    ChitchatConfig {
        chitchat_id: ChitchatId::new(own.node.as_str(), own.generation, own.addr),
        cluster_id: CLUSTER.to_owned(),
        gossip_interval: HOUSEKEEPING,
        listen_addr: own.addr,
        seed_nodes: Vec::new(),
        failure_detector_config: FailureDetectorConfig {
            sampling_window_size: SAMPLES,
            max_interval: LONGEST_GAP,
            dead_node_grace_period: DEAD_MEMBER_LIFETIME,
            ..FailureDetectorConfig::default()
        },
        marked_for_deletion_grace_period: TOMBSTONE_LIFETIME,
        catchup_callback: None,
        // We do not use chitchat's stream of live members. Without this predicate, chitchat would
        // copy all keys into that stream at each change.
        extra_liveness_predicate: Some(Box::new(|_| false)),
    }
}

fn incarnation(chitchat_id: &ChitchatId) -> Incarnation {
    Incarnation {
        node: chitchat_id.node_id.to_string(),
        generation: chitchat_id.generation_id,
        addr: chitchat_id.gossip_advertise_addr,
    }
}

/// The driver fills in `is_regular` and `behind`.
fn observation(
    chitchat_id: &ChitchatId,
    state: &NodeState,
    known: &impl Fn(&Incarnation) -> Option<Version>,
) -> Observation {
    let id = incarnation(chitchat_id);
    let version = state.monotonic_property();
    let keys = || {
        let keys = state.key_values();
        let keys = keys.filter(|(key, _)| *key != COMPLETE);
        keys.map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect()
    };
    Observation {
        heartbeat: state.heartbeat().into(),
        version,
        is_regular: false,
        scheduled_for_deletion: false,
        behind: false,
        complete: state.contains_key(COMPLETE),
        state: (known(&id) != Some(version)).then(keys),
        id,
    }
}

/// Returns how many changes were refused.
fn apply(state: &mut NodeState, changes: &[(String, Option<String>)]) -> usize {
    let mut count = state.num_key_values();
    let mut refused = 0;
    for (key, value) in changes {
        let exists = state.contains_key(key);
        match value {
            Some(value) if key.len() > KEY_MAX || value.len() > VALUE_MAX => refused += 1,
            Some(_) if !exists && count >= KEYS_MAX => refused += 1,
            Some(value) => {
                state.set(key, value);
                count += usize::from(!exists);
            }
            None if exists => {
                state.delete(key);
                count -= 1;
            }
            None => {}
        }
    }
    refused
}

/// The keys that changed after version `since`, in the order of their versions.
fn changes_since(state: &NodeState, since: u64) -> Vec<Change> {
    let keys = state.key_values_including_deleted();
    let new = keys.filter(|(_, value)| value.version > since);
    let new = new.map(|(key, value)| Change {
        key: key.to_owned(),
        value: value.value.clone(),
        version: value.version,
        deleted: value.is_deleted(),
    });
    let mut new: Vec<Change> = new.collect();
    new.sort_unstable_by_key(|change| change.version);
    new
}
