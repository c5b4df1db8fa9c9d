//! The page `/state`. Each request goes to the task that owns the state, and that task replies with a
//! view.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::sync::{mpsc, oneshot};

use crate::http::Render;

/// A request for the page.
#[derive(Debug)]
pub struct StateRequest<View> {
    /// The addresses to which the client limits the page.
    pub only: Option<BTreeSet<IpAddr>>,
    /// Where the owner of the state sends its answer.
    pub reply: oneshot::Sender<View>,
}

/// The longest wait for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// What the listener calls when the page is requested, and the requests for the
/// owner of the state. One is answered at a time.
#[must_use]
pub fn channel<View: Serialize + Send + 'static>() -> (Render, mpsc::Receiver<StateRequest<View>>) {
    let (requests, receiver) = mpsc::channel(1);
    let render: Render = Arc::new(move |only| {
        let requests = requests.clone();
        Box::pin(async move {
            let answered = tokio::time::timeout(ANSWER_TIMEOUT, request(requests, only));
            answered.await.ok()?
        })
    });
    (render, receiver)
}

async fn request<View: Serialize>(
    requests: mpsc::Sender<StateRequest<View>>,
    only: Option<BTreeSet<IpAddr>>,
) -> Option<String> {
    let (reply, answer) = oneshot::channel();
    requests.send(StateRequest { only, reply }).await.ok()?;
    serde_json::to_string_pretty(&answer.await.ok()?).ok()
}
