//! Follows the gossip keys in Secret `ferrolb-gossip`, which the controller creates.

use std::time::Duration;

use ferrolb_core::names::{GOSSIP_SECRET, GOSSIP_SECRET_KEY, GOSSIP_SECRET_PREVIOUS};
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::{Change, LastAnswer, Selection, watch};
use ferrolb_runtime::outage::Outage;
use ferrolb_runtime::retry;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::{Api, Client};
use tokio::sync::watch::Sender;

use crate::gossip::{SecretKeys, cluster_key};

/// The first pause between attempts.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// The pause doubles up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Hands over the keys, the newest first, each time they change, until dropped. Nothing is
/// handed over while there are none.
pub async fn watch_gossip_keys(
    client: Client,
    namespace: String,
    answer: LastAnswer,
    keys: Sender<SecretKeys>,
) {
    let uid = uid(client.clone(), &namespace).await;
    let api: Api<Secret> = Api::namespaced(client, &namespace);
    let selection = Selection::all().fields(&format!("metadata.name={GOSSIP_SECRET}"));
    let view = |secret: Secret| Some(read(&secret, &uid));
    let sink = |change: Change<SecretKeys>| {
        match change.single() {
            Some(found) if !found.is_empty() => drop(keys.send_replace(found)),
            _ => tracing::info!(
                secret = GOSSIP_SECRET,
                "waiting for the controller to create a gossip key"
            ),
        }
        std::future::ready(())
    };
    watch(api, selection, answer, view, sink).await;
}

/// What tells this cluster from others. It lives as long as the speakers do.
async fn uid(client: Client, namespace: &str) -> String {
    let api: Api<Namespace> = Api::all(client);
    let mut outage = Outage::default();
    let failed = |error: kube::Error| {
        if outage.failed(()) {
            let error = Chain(&error);
            tracing::warn!(namespace, %error, "cannot read the uid for the gossip keys; retrying");
        }
    };
    let pauses = retry::backoff(FIRST_PAUSE, LONGEST_PAUSE);
    let found = retry::retry(pauses, || api.get(namespace), failed).await;
    found.metadata.uid.unwrap_or_default()
}

fn read(secret: &Secret, uid: &str) -> SecretKeys {
    let key = |entry: &str| {
        let bytes = &secret.data.as_ref()?.get(entry)?.0;
        let key = cluster_key(bytes, uid).inspect_err(|error| {
            tracing::warn!(secret = GOSSIP_SECRET, entry, %error, "cannot use a gossip key");
        });
        key.ok()
    };
    let entries = [GOSSIP_SECRET_KEY, GOSSIP_SECRET_PREVIOUS];
    entries.into_iter().filter_map(key).collect()
}
