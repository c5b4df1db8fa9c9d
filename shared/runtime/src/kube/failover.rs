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
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Bytes;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::client::legacy::connect::capture_connection;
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

/// Starts the recoveries of the client that was made with this handle.
#[derive(Debug, Clone, Default)]
pub struct Recovery(watch::Sender<Recoveries>);

#[derive(Debug, Default)]
struct Recoveries {
    /// The number of recoveries so far. Each recovery has its own pool of connections.
    count: u64,
    /// The end of the latest recovery. A write that was sent before this time may be lost.
    end: Option<Instant>,
}

impl Recovery {
    /// Tells the client that a node is unreachable, which may have run an API server or etcd.
    pub fn start(&self) {
        self.0.send_modify(|recoveries| {
            recoveries.count += 1;
            recoveries.end = Some(Instant::now() + MAX_RECOVERY);
        });
    }

    /// etcd has accepted a write that was sent at this time.
    fn end_at(&self, sent: Instant) {
        self.0
            .send_modify(|recoveries| recoveries.end = recoveries.end.min(Some(sent)));
    }

    fn count(&self) -> u64 {
        self.0.borrow().count
    }
}

/// A pool of connections that is replaced in each recovery.
pub(super) struct Failover<S> {
    new_pool: Box<dyn Fn() -> S + Send + Sync>,
    /// The pool, and the number of the recovery for which it was made.
    pool: Mutex<(S, u64)>,
    recovery: Recovery,
}

type ResponseBody = UnsyncBoxBody<Bytes, BoxError>;

impl<S, B> Failover<S>
where
    S: Service<Request<Body>, Response = Response<B>, Error: Into<BoxError>, Future: Send>,
    S: Clone + Send + Sync + 'static,
    B: hyper::body::Body<Data = Bytes, Error: Into<BoxError>> + Send + 'static,
{
    pub(super) fn new(
        recovery: Recovery,
        new_pool: impl Fn() -> S + Send + Sync + 'static,
    ) -> Self {
        Self {
            pool: Mutex::new((new_pool(), recovery.count())),
            new_pool: Box::new(new_pool),
            recovery,
        }
    }

    pub(super) fn into_service(
        self,
    ) -> BoxCloneService<Request<Body>, Response<ResponseBody>, BoxError> {
        let failover = Arc::new(self);
        BoxCloneService::new(tower::service_fn(move |request| {
            let failover = Arc::clone(&failover);
            async move {
                let response = failover.send(request).await?;
                Ok(response.map(|body| failover.monitor(body)))
            }
        }))
    }

    /// A watch meets a dead host in the middle of its response.
    fn monitor(&self, body: B) -> ResponseBody {
        let recovery = self.recovery.clone();
        let check = move |error: B::Error| {
            let error: BoxError = error.into();
            if is_dead_host(&*error) {
                recovery.start();
            }
            error
        };
        body.map_err(check).boxed_unsync()
    }

    /// Sends a request, and a few more times if the server turns it away. A POST is never repeated. All
    /// other writes of FerroLB are idempotent or name a resource version.
    async fn send(&self, request: Request<Body>) -> Result<Response<B>, BoxError> {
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
        let sent = Some(Instant::now());
        let mut recoveries = self.recovery.0.subscribe();
        sleep(REPEAT_AFTER).await;
        // The sender is in `self`, so the wait cannot fail.
        drop(recoveries.wait_for(|latest| sent < latest.end).await);
    }

    async fn attempt(&self, request: &Request<Bytes>) -> Result<Response<B>, BoxError> {
        let sent = Instant::now();
        let (pool, recoveries) = self.current_pool();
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
        let used_current_pool = recoveries == self.recovery.count();
        match &answer {
            _ if !used_current_pool => {}
            Err(error) if is_dead_host(&**error) => self.recovery.start(),
            Ok(response) if needs_etcd && response.status().is_success() => {
                self.recovery.end_at(sent);
            }
            Ok(_) | Err(_) => {}
        }
        answer
    }

    fn current_pool(&self) -> (S, u64) {
        let mut pool = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
        let recoveries = self.recovery.count();
        if pool.1 != recoveries {
            *pool = ((self.new_pool)(), recoveries);
        }
        pool.clone()
    }
}

#[cfg(test)]
mod tests;
