//! Maintains the Secret with the gossip keys: creates the Secret whenever it is missing, and writes what
//! `key_rotation` decides.

use std::time::Duration;

use ferrolb_core::names::{
    GOSSIP_KEY_LENGTH, GOSSIP_KEY_SINCE, GOSSIP_SECRET, GOSSIP_SECRET_KEY, GOSSIP_SECRET_PREVIOUS,
};
use ferrolb_core::text::Chain;
use ferrolb_runtime::outage::Outage;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::api::PostParams;
use kube::{Api, Client};
use thiserror::Error;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::key_rotation::GossipKeys;

/// How often the Secret is looked at.
const INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a failure.
const RETRY: Duration = Duration::from_secs(1);

#[derive(Debug, Error)]
enum SecretError {
    #[error("cannot read Secret {GOSSIP_SECRET}")]
    Read(#[source] kube::Error),
    #[error("cannot write Secret {GOSSIP_SECRET}")]
    Write(#[source] kube::Error),
    #[error("cannot get random numbers from the system")]
    Random(#[source] getrandom::Error),
    #[error(
        "Secret {GOSSIP_SECRET} has no entry {GOSSIP_SECRET_KEY:?} of {GOSSIP_KEY_LENGTH} bytes; \
         delete it to get a new one"
    )]
    Unusable,
}

/// Keeps the Secret until cancelled. Every replica does: a write is refused if another one was
/// faster. A key is replaced when it is `max_age` seconds old.
pub async fn run(
    client: Client,
    namespace: String,
    max_age: Option<i64>,
    cancel: CancellationToken,
) {
    let secrets = Api::namespaced(client, &namespace);
    cancel.run_until_cancelled(keep(&secrets, max_age)).await;
}

async fn keep(secrets: &Api<Secret>, max_age: Option<i64>) {
    let mut known = None;
    let mut outage = Outage::default();
    loop {
        let pause = match check(secrets, &mut known, max_age).await {
            Ok(()) => {
                if outage.recovered() {
                    tracing::info!(
                        secret = GOSSIP_SECRET,
                        "the gossip Secret is up to date again"
                    );
                }
                INTERVAL
            }
            Err(error) => {
                let error = Chain(&error).to_string();
                if outage.failed(error.clone()) {
                    tracing::warn!(error, "cannot update the gossip Secret; retrying");
                }
                RETRY
            }
        };
        sleep(pause).await;
    }
}

/// `known` is the last key that was seen: if the Secret is deleted, it becomes the previous one.
async fn check(
    secrets: &Api<Secret>,
    known: &mut Option<Vec<u8>>,
    max_age: Option<i64>,
) -> Result<(), SecretError> {
    let mut key = vec![0; GOSSIP_KEY_LENGTH];
    getrandom::fill(&mut key).map_err(SecretError::Random)?;
    let now = Timestamp::now().as_second();
    let found = secrets.get_opt(GOSSIP_SECRET).await;
    let params = PostParams::default();
    let keys = GossipKeys::new(key, known.clone(), now);
    let (keys, written) = if let Some(mut secret) = found.map_err(SecretError::Read)? {
        let found = read(&secret).ok_or(SecretError::Unusable)?;
        *known = Some(found.key.clone());
        let Some(next) = found.next(keys.key, now, max_age) else {
            return Ok(());
        };
        write(&mut secret, &next);
        let written = secrets.replace(GOSSIP_SECRET, &params, &secret).await;
        (next, written)
    } else {
        let mut secret = Secret::default();
        secret.metadata.name = Some(GOSSIP_SECRET.to_owned());
        write(&mut secret, &keys);
        (keys, secrets.create(&params, &secret).await)
    };
    match written {
        Ok(_) => {
            tracing::info!(secret = GOSSIP_SECRET, "wrote the gossip keys");
            *known = Some(keys.key);
            Ok(())
        }
        // Another replica was faster.
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
        Err(error) => Err(SecretError::Write(error)),
    }
}

fn read(secret: &Secret) -> Option<GossipKeys> {
    let entry = |name: &str| Some(secret.data.as_ref()?.get(name)?.0.clone());
    let since = secret.metadata.annotations.as_ref();
    let since = since.and_then(|all| all.get(GOSSIP_KEY_SINCE)?.parse::<Timestamp>().ok());
    Some(GossipKeys {
        key: entry(GOSSIP_SECRET_KEY).filter(|key| key.len() == GOSSIP_KEY_LENGTH)?,
        previous: entry(GOSSIP_SECRET_PREVIOUS),
        since: since.map(Timestamp::as_second),
    })
}

/// Leaves everything else in the Secret as it is.
fn write(secret: &mut Secret, keys: &GossipKeys) {
    let entry = |name: &str, key: &Vec<u8>| (name.to_owned(), ByteString(key.clone()));
    let data = secret.data.get_or_insert_default();
    data.remove(GOSSIP_SECRET_PREVIOUS);
    data.extend([entry(GOSSIP_SECRET_KEY, &keys.key)]);
    data.extend(
        keys.previous
            .as_ref()
            .map(|key| entry(GOSSIP_SECRET_PREVIOUS, key)),
    );
    let since = keys.since.and_then(|at| Timestamp::from_second(at).ok());
    let since = since.map(|at| (GOSSIP_KEY_SINCE.to_owned(), at.to_string()));
    let annotations = secret.metadata.annotations.get_or_insert_default();
    annotations.extend(since);
}
