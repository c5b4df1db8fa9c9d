//! The failover against a modelled control plane, in virtual time.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use http_body_util::StreamBody;
use hyper::body::Frame;
use kube::Client;

use super::*;

const SECOND: Duration = Duration::from_secs(1);
const NEVER: Duration = Duration::from_secs(3_600);

/// From the number of the pool and the time of a request: the delay and the status of the answer.
type Model = fn(usize, Duration) -> (Duration, Result<u16, ErrorKind>);

struct Cluster {
    client: Client,
    recovery: Recovery,
    attempts: Arc<AtomicUsize>,
}

impl Cluster {
    fn new(model: Model) -> Self {
        let (start, pools) = (Instant::now(), AtomicUsize::new(0));
        let attempts = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&attempts);
        let recovery = Recovery::default();
        let failover = Failover::new(recovery.clone(), move || {
            let (pool, counter) = (pools.fetch_add(1, SeqCst), Arc::clone(&counter));
            tower::service_fn(move |_: Request<Body>| {
                counter.fetch_add(1, SeqCst);
                let (delay, status) = model(pool, start.elapsed());
                async move {
                    sleep(delay).await;
                    let response = Response::builder().status(status?);
                    io::Result::Ok(response.body(Body::empty()).unwrap())
                }
            })
        });
        let client = Client::new(failover.into_service(), "default");
        Self {
            client,
            recovery,
            attempts,
        }
    }

    /// The status, the time until the answer, and the number of attempts.
    async fn send(&self, method: Method) -> (Option<u16>, Duration, usize) {
        let (start, request) = (Instant::now(), Request::builder().method(method));
        let answer = self.client.send(request.body(Body::empty()).unwrap()).await;
        let status = answer.ok().map(|response| response.status().as_u16());
        (status, start.elapsed(), self.attempts.swap(0, SeqCst))
    }
}

#[tokio::test(start_paused = true)]
async fn slow_server_gets_each_request_once() {
    let cluster = Cluster::new(|_, _| (SECOND * 9, Ok(200)));
    for method in [Method::GET, Method::PATCH, Method::PATCH] {
        assert_eq!(cluster.send(method).await, (Some(200), SECOND * 9, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn recovery_repeats_no_read_or_post_and_ends_with_the_first_write() {
    let cluster = Cluster::new(|_, _| (SECOND, Ok(200)));
    cluster.recovery.start();
    for (method, attempts) in [
        (Method::GET, 1),
        (Method::POST, 1),
        (Method::PATCH, 4),
        (Method::PATCH, 1),
    ] {
        assert_eq!(cluster.send(method).await, (Some(200), SECOND, attempts));
    }
}

#[tokio::test(start_paused = true)]
async fn write_that_etcd_lost_succeeds_right_after_the_election() {
    let cluster = Cluster::new(|_, at| {
        if at < SECOND * 2 {
            (SECOND * 7, Ok(500))
        } else {
            (Duration::ZERO, Ok(200))
        }
    });
    let ((status, time, _), ()) = tokio::join!(cluster.send(Method::PATCH), async {
        sleep(SECOND).await;
        cluster.recovery.start();
    });
    assert_eq!((status, time), (Some(200), SECOND * 2));
}

#[tokio::test(start_paused = true)]
async fn repeats_end_if_etcd_finds_no_leader() {
    let cluster = Cluster::new(|_, _| (NEVER, Ok(500)));
    cluster.recovery.start();
    assert_eq!(cluster.send(Method::PATCH).await, (Some(500), NEVER, 61));
}

#[tokio::test(start_paused = true)]
async fn dead_connection_replaces_the_pool() {
    let model: Model = |pool, _| match pool {
        0 => (SECOND, Err(ErrorKind::TimedOut)),
        _ => (Duration::ZERO, Ok(200)),
    };
    assert_eq!(
        Cluster::new(model).send(Method::GET).await,
        (Some(200), SECOND, 2)
    );
    assert_eq!(
        Cluster::new(model).send(Method::POST).await,
        (None, SECOND, 1)
    );
}

#[tokio::test(start_paused = true)]
async fn conflict_with_the_first_attempt_is_not_returned() {
    let cluster = Cluster::new(|_, at| {
        if at.is_zero() {
            (REPEAT_AFTER * 3 / 2, Ok(200))
        } else {
            (Duration::ZERO, Ok(409))
        }
    });
    cluster.recovery.start();
    assert_eq!(cluster.send(Method::PATCH).await.0, Some(200));
}

#[tokio::test(start_paused = true)]
async fn server_that_turns_requests_away_delays_the_caller_only_briefly() {
    for (model, status, longest) in [
        ((|_, _| (Duration::ZERO, Ok(503))) as Model, 503, SECOND / 2),
        (|_, _| (Duration::ZERO, Ok(429)), 429, SECOND * 4),
    ] {
        let cluster = Cluster::new(model);
        let (answer, time, attempts) = cluster.send(Method::GET).await;
        assert_eq!((answer, attempts), (Some(status), 5));
        assert!(time <= longest, "{time:?}");
        let post = cluster.send(Method::POST).await;
        assert_eq!(post, (Some(status), Duration::ZERO, 1));
    }
}

#[tokio::test]
async fn only_a_dead_host_in_the_middle_of_a_response_starts_a_recovery() {
    for (kind, recoveries) in [(ErrorKind::TimedOut, 1), (ErrorKind::UnexpectedEof, 0)] {
        let server = tower::service_fn(move |_: Request<Body>| async move {
            let frames = futures::stream::iter([io::Result::<Frame<Bytes>>::Err(kind.into())]);
            io::Result::Ok(Response::new(StreamBody::new(frames)))
        });
        let recovery = Recovery::default();
        let service = Failover::new(recovery.clone(), move || server).into_service();
        let response = service.oneshot(Request::new(Body::empty())).await.unwrap();
        assert!(response.into_body().collect().await.is_err());
        assert_eq!(recovery.count(), recoveries, "{kind}");
    }
}
