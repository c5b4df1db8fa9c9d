//! Moves requests away from a control-plane node that has died, or whose API server is starting.
//!
//! A dead node leaves dead connections in the pool. If it led etcd, the other API servers also lose
//! every write until the election is over, and say so only after 7 s or more. So a sign of a dead node
//! starts a recovery: the client takes a new pool, and repeats unanswered writes until etcd accepts a
//! write again. Slow answers alone start no recovery, and reads are never repeated for being slow.
//!
//! k3s accepts connections long before its API server runs, and answers 503. The client uses no such
//! connection again, so that the Service `kubernetes` can lead the next attempt to another server.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Bytes;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::client::legacy::connect::capture_connection;
use kube::Client;
use kube::client::Body;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tower::util::BoxCloneService;
use tower::{BoxError, Service, ServiceExt};

use super::connector::{is_closed, is_dead_host};

/// How long a write may go unanswered during a recovery before it is repeated.
const REPEAT_AFTER: Duration = Duration::from_millis(250);
/// The longest recovery. An election of etcd takes up to 10 s on k3s.
const MAX_RECOVERY: Duration = Duration::from_secs(15);
/// The pauses before a request tries a new connection after a 503 or a reset. The caller handles longer outages.
const UNAVAILABLE_PAUSES_MS: [u64; 4] = [10, 30, 100, 200];
/// The pause before a request that got 429 is repeated.
const THROTTLED_PAUSE: Duration = Duration::from_secs(1);

/// The extension of a request that only starts a recovery, and is not sent.
#[derive(Clone, Copy)]
struct NodeLost;

/// Tells the client that a node is silent, which may have run an API server or etcd.
pub async fn suspect_control_plane(client: &Client) {
    // A request is the only way to the layers inside kube's client.
    let request = Request::get("/version").extension(NodeLost);
    if let Ok(request) = request.body(Body::empty()) {
        let _not_sent = client.send(request).await;
    }
}

/// A pool of connections that is replaced at the start of each recovery.
pub(super) struct Failover<S> {
    new_pool: Box<dyn Fn() -> S + Send + Sync>,
    state: watch::Sender<State<S>>,
}

struct State<S> {
    pool: S,
    /// When the pool was made.
    since: Instant,
    /// The end of the latest recovery. A write that was sent before this time may be lost.
    recovered: Instant,
}

impl<S, B> Failover<S>
where
    S: Service<Request<Body>, Response = Response<B>, Error: Into<BoxError>, Future: Send>,
    S: Clone + Send + Sync + 'static,
    B: Send + 'static,
{
    pub(super) fn new(new_pool: impl Fn() -> S + Send + Sync + 'static) -> Self {
        let now = Instant::now();
        Self {
            state: watch::Sender::new(State {
                pool: new_pool(),
                since: now,
                recovered: now,
            }),
            new_pool: Box::new(new_pool),
        }
    }

    pub(super) fn into_service(self) -> BoxCloneService<Request<Body>, Response<B>, BoxError> {
        let failover = Arc::new(self);
        BoxCloneService::new(tower::service_fn(move |request| {
            let failover = Arc::clone(&failover);
            async move { failover.send(request).await }
        }))
    }

    /// Sends a request, and a few more times if the server turns it away. A POST is never repeated. All
    /// other writes of FerroLB are idempotent or name a resource version.
    async fn send(&self, request: Request<Body>) -> Result<Response<B>, BoxError> {
        if request.extensions().get::<NodeLost>().is_some() {
            self.start_recovery();
            return Err("the request only starts a recovery".into());
        }
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, body.collect_bytes().await?);
        if request.method() == Method::POST {
            return self.attempt(&request).await;
        }
        for pause in UNAVAILABLE_PAUSES_MS.map(Duration::from_millis) {
            let pause = match self.send_to_live_host(&request).await {
                Ok(response) if response.status() == StatusCode::SERVICE_UNAVAILABLE => pause,
                Ok(response) if response.status() == StatusCode::TOO_MANY_REQUESTS => {
                    THROTTLED_PAUSE
                }
                Err(error) if is_closed(&*error) => pause,
                answer => return answer,
            };
            sleep(pause).await;
        }
        self.send_to_live_host(&request).await
    }

    /// Sends a request, and once more if its connection was dead.
    async fn send_to_live_host(&self, request: &Request<Bytes>) -> Result<Response<B>, BoxError> {
        match self.until_answered(request).await {
            Err(error) if is_dead_host(&*error) => {}
            answer => return answer,
        }
        self.until_answered(request).await
    }

    /// The first attempt stays open beside the repeats, because the API server may only be slow.
    async fn until_answered(&self, request: &Request<Bytes>) -> Result<Response<B>, BoxError> {
        let mut first = pin!(self.attempt(request));
        let repeated = tokio::select! {
            biased;
            answer = &mut first => return answer,
            response = self.repeat(request), if request.method() != Method::GET => response,
        };
        // A repeat is refused as a conflict if the first attempt has just succeeded.
        if repeated.status().is_client_error()
            && let Ok(Ok(response)) = timeout(REPEAT_AFTER, first).await
        {
            return Ok(response);
        }
        Ok(repeated)
    }

    /// Repeats a write whenever its latest attempt may be lost. Each repeat cancels the previous one.
    async fn repeat(&self, request: &Request<Bytes>) -> Response<B> {
        self.may_be_lost().await;
        loop {
            tokio::select! {
                Ok(response) = self.attempt(request) => return response,
                () = self.may_be_lost() => {}
            }
        }
    }

    /// Waits until a write that is sent now is overdue and has overlapped with a recovery.
    async fn may_be_lost(&self) {
        let (sent, mut states) = (Instant::now(), self.state.subscribe());
        sleep(REPEAT_AFTER).await;
        // The sender is in `self`, so the wait cannot fail.
        drop(states.wait_for(|state| sent < state.recovered).await);
    }

    async fn attempt(&self, request: &Request<Bytes>) -> Result<Response<B>, BoxError> {
        let (sent, pool) = (Instant::now(), self.state.borrow().pool.clone());
        let mut copy = request.clone().map(Body::from);
        let connection = capture_connection(&mut copy);
        let answer = pool.oneshot(copy).await.map_err(Into::into);
        if let (Ok(response), Some(connection)) = (&answer, &*connection.connection_metadata())
            && response.status() == StatusCode::SERVICE_UNAVAILABLE
        {
            connection.poison();
        }
        // Reviews of tokens and rights are POSTs, and succeed without etcd.
        let needs_etcd = ![Method::GET, Method::POST].contains(request.method());
        let used_current_pool = sent >= self.state.borrow().since;
        match &answer {
            _ if !used_current_pool => {}
            Err(error) if is_dead_host(&**error) => self.start_recovery(),
            Ok(response) if needs_etcd && response.status().is_success() => {
                (self.state).send_modify(|state| state.recovered = state.recovered.min(sent));
            }
            Ok(_) | Err(_) => {}
        }
        answer
    }

    fn start_recovery(&self) {
        let now = Instant::now();
        self.state.send_replace(State {
            pool: (self.new_pool)(),
            since: now,
            recovered: now + MAX_RECOVERY,
        });
    }
}

#[cfg(test)]
mod tests;
