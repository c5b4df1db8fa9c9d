//! Lists objects page by page, and parses each object as soon as it has arrived. So a long list of
//! large objects is never in memory as a whole.

use std::time::Duration;

use futures::AsyncBufReadExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ListMeta;
use kube::core::Request;
use kube::{Api, Resource};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use thiserror::Error;
use tokio::time::timeout;

use super::items::Items;
use super::selection::Selection;

/// The longest an answer, or the next part of a list, is waited for.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a list or a watch failed.
#[derive(Debug, Error)]
pub enum ReadError {
    /// The request failed, or the API server refused it.
    #[error("request failed")]
    Request(#[from] kube::Error),
    /// The answer broke off.
    #[error("cannot read the answer")]
    Read(#[from] std::io::Error),
    /// The answer is not a list of this kind.
    #[error("cannot parse the response")]
    Parse(#[from] serde_json::Error),
    /// The API server was silent for this long.
    #[error("no answer within {} s", .0.as_secs())]
    TimedOut(Duration),
    /// A watch ended right after its start.
    #[error("the API server ended the watch at once")]
    Ended,
}

impl ReadError {
    /// The HTTP status with which the API server refused.
    #[must_use]
    pub fn code(&self) -> Option<u16> {
        match self {
            Self::Request(kube::Error::Api(status)) => Some(status.code),
            _ => None,
        }
    }

    /// Whether no running API server answered, or its answer broke off.
    pub(super) fn is_outage(&self) -> bool {
        match self {
            Self::Request(kube::Error::Api(status)) => status.code == 503,
            Self::Request(_) | Self::Read(_) | Self::TimedOut(_) => true,
            Self::Parse(_) | Self::Ended => false,
        }
    }
}

/// The part of a list that is not its items.
#[derive(Deserialize)]
struct ListHead {
    metadata: ListMeta,
}

/// Lists the selected objects once, and reduces each with `view`. Skips objects without a view.
///
/// # Errors
/// When a request fails; nothing is retried.
pub async fn list<K: Resource + Clone + DeserializeOwned, V>(
    api: Api<K>,
    selection: Selection,
    view: impl Fn(K) -> Option<V>,
) -> Result<Vec<V>, ReadError> {
    let mut all = Vec::new();
    read_list(&api, &selection, |object| all.extend(view(object)), || ()).await?;
    Ok(all)
}

/// Passes every object to `each`, and calls `progress` after each part of the answer. Returns the
/// resource version of the list.
pub(super) async fn read_list<K: Resource + Clone + DeserializeOwned>(
    api: &Api<K>,
    selection: &Selection,
    mut each: impl FnMut(K),
    progress: impl Fn(),
) -> Result<String, ReadError> {
    let mut token = None;
    loop {
        let request = Request::new(api.resource_url()).list(&selection.list_params(token));
        let request = request.map_err(kube::Error::BuildRequest)?;
        let client = api.clone().into_client();
        let answer = within(ANSWER_TIMEOUT, client.request_stream(request)).await??;
        futures::pin_mut!(answer);
        let mut items = Items::default();
        loop {
            let part = within(ANSWER_TIMEOUT, answer.fill_buf()).await??;
            if part.is_empty() {
                break;
            }
            items.push(part, |item| {
                each(serde_json::from_slice(item)?);
                Ok::<_, serde_json::Error>(())
            })?;
            let length = part.len();
            answer.consume_unpin(length);
            progress();
        }
        let head = serde_json::from_slice::<ListHead>(items.around())?.metadata;
        token = head.continue_.filter(|token| !token.is_empty());
        if token.is_none() {
            return Ok(head.resource_version.unwrap_or_default());
        }
    }
}

pub(super) async fn within<T>(
    limit: Duration,
    answer: impl Future<Output = T>,
) -> Result<T, ReadError> {
    let answer = timeout(limit, answer).await;
    answer.map_err(|_| ReadError::TimedOut(limit))
}
