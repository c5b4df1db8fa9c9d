//! The listeners against clients that keep connections open, over real sockets.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::{Request, Response};
use clap::Parser;
use futures::FutureExt;
use kube::Client;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::server::Peer;
use super::{Pages, Render, probe, servers};
use crate::args::{CommonArgs, HealthPage};
use crate::metrics::Metrics;
use crate::ready::Readiness;
use crate::tasks::Tasks;

const ANY: &str = "127.0.0.1:0";
/// Idle connections opened; `FERROLB_IDLE_CONNECTIONS` chooses another number.
const IDLE: usize = 3_000;
/// So many of them are open at once: more than a server permits, and with the server's side
/// well within the lowest usual limit of descriptors (1,024).
const KEPT_OPEN: usize = 320;

struct Running {
    public: SocketAddr,
    probes: SocketAddr,
    readiness: Readiness,
    cancel: CancellationToken,
    tasks: Tasks,
}

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    common: CommonArgs,
}

/// An API server that is never asked: every client of these tests is on this host.
async fn unasked(_: Request<kube::client::Body>) -> Result<Response<Body>, !> {
    std::future::pending().await
}

fn pages(state: Render) -> Pages {
    Pages {
        program: "ferrolb-test",
        metrics: Metrics::for_program().unwrap(),
        readiness: Readiness::default(),
        state,
        client: Client::new(tower::service_fn(unasked), "default"),
    }
}

fn start(state: Render) -> Running {
    let pages = pages(state);
    let readiness = pages.readiness.clone();
    let flags = ["test", "--http-listen", ANY, "--probe-listen", ANY];
    let (public, probes) = servers(&Flags::parse_from(flags).common, pages).unwrap();
    let cancel = CancellationToken::new();
    let mut tasks = Tasks::default();
    let running = (
        public.listener.local_addr().unwrap(),
        probes.listener.local_addr().unwrap(),
    );
    tasks.spawn_infallible("http", public.run(cancel.clone()));
    tasks.spawn_infallible("probes", probes.run(cancel.clone()));
    Running {
        public: running.0,
        probes: running.1,
        readiness,
        cancel,
        tasks,
    }
}

fn quick() -> Render {
    Arc::new(|_| async { Some("{}".to_owned()) }.boxed())
}

async fn get(address: SocketAddr, path: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: test\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response)
}

/// A connection with half a request.
async fn open_idle(address: SocketAddr) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(address).await?;
    let half = b"GET /metrics HTTP/1.1\r\nHost: x\r\n";
    stream.write_all(half).await?;
    Ok(stream)
}

fn resident_kib() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:"));
    let number = line.and_then(|line| line.split_whitespace().nth(1));
    number.unwrap().parse().unwrap()
}

/// Opens idle connections from 64 clients at a time and keeps them.
async fn fill(address: SocketAddr, number: usize) -> Vec<VecDeque<TcpStream>> {
    const CLIENTS: usize = 64;
    let opened = Arc::new(AtomicUsize::new(0));
    let mut clients = JoinSet::new();
    for _ in 0..CLIENTS {
        let opened = Arc::clone(&opened);
        clients.spawn(async move {
            let mut idle = VecDeque::new();
            while opened.fetch_add(1, Ordering::Relaxed) < number {
                if let Ok(stream) = open_idle(address).await {
                    idle.push_back(stream);
                }
                if idle.len() > KEPT_OPEN / CLIENTS {
                    idle.pop_front();
                }
            }
            idle
        });
    }
    clients.join_all().await
}

/// The slowest of the probes made until cancelled, all of which must succeed.
async fn probe_all_the_time(address: SocketAddr, until: CancellationToken) -> Duration {
    let mut slowest = Duration::ZERO;
    while !until.is_cancelled() {
        let start = Instant::now();
        let response = get(address, "/livez").await.unwrap();
        assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
        slowest = slowest.max(start.elapsed());
        sleep(Duration::from_millis(10)).await;
    }
    slowest
}

#[allow(
    clippy::print_stderr,
    reason = "the measured values, shown with --nocapture"
)]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_idle_connections_change_nothing() {
    let number =
        std::env::var("FERROLB_IDLE_CONNECTIONS").map_or(IDLE, |number| number.parse().unwrap());
    let server = start(quick());
    let filled = CancellationToken::new();
    let probes = tokio::spawn(probe_all_the_time(server.probes, filled.clone()));
    // The first connections touch what every process has once.
    get(server.public, "/metrics").await.unwrap();
    drop(fill(server.public, 200).await);
    let before = resident_kib();

    let start = Instant::now();
    let idle = fill(server.public, number).await;
    let filling = start.elapsed();
    let memory = resident_kib().saturating_sub(before);
    filled.cancel();
    let slowest = probes.await.unwrap();

    let mut metrics = String::new();
    let start = Instant::now();
    for _ in 0..20 {
        metrics = get(server.public, "/metrics").await.unwrap();
        assert!(metrics.starts_with("HTTP/1.1 200 "), "{metrics}");
    }
    let scrape = start.elapsed() / 20;
    let dropped = "ferrolb_test_http_connections_dropped_total{reason=\"limit\"} ";
    let dropped = metrics.split_once(dropped).unwrap().1;
    let dropped: usize = dropped.lines().next().unwrap().parse().unwrap();
    // The clients closed the others themselves.
    assert!(dropped > 0, "the limit was not reached");

    let start = Instant::now();
    server.cancel.cancel();
    server.tasks.run(&server.cancel).await.unwrap();
    let ending = start.elapsed();
    let count: usize = idle.iter().map(VecDeque::len).sum();
    eprintln!(
        "{number} idle connections opened in {filling:?}, {count} held by the clients: {memory} KiB more resident, \
         slowest probe {slowest:?}, scrape {scrape:?}, end after {ending:?}"
    );
    assert!(slowest < Duration::from_millis(900), "{slowest:?}");
    assert!(scrape < Duration::from_millis(200), "{scrape:?}");
    assert!(ending < Duration::from_millis(800), "{ending:?}");
    // Of the clients' own streams and of tests that run beside this one, too. Buffers would take 8 KiB each.
    assert!(memory < 12_288 + number, "{memory} KiB");
}

#[tokio::test(start_paused = true)]
async fn half_a_request_is_dropped_after_five_seconds() {
    let server = start(quick());
    let start = tokio::time::Instant::now();
    let mut idle = open_idle(server.public).await.unwrap();
    // RST, or the end of the stream.
    let _reset = idle.read(&mut [0; 64]).await;
    let waited = start.elapsed().as_secs();
    assert!((5..7).contains(&waited), "{waited} s");
}

#[tokio::test]
async fn a_request_in_flight_is_answered_at_the_end() {
    let slow: Render = Arc::new(|_| {
        async {
            sleep(Duration::from_millis(100)).await;
            Some("{\"slow\": true}".to_owned())
        }
        .boxed()
    });
    let server = start(slow);
    let request = tokio::spawn(get(server.public, "/state"));
    sleep(Duration::from_millis(50)).await;
    let start = Instant::now();
    server.cancel.cancel();
    server.tasks.run(&server.cancel).await.unwrap();
    assert!(start.elapsed() < Duration::from_millis(400));
    let response = request.await.unwrap().unwrap();
    assert!(response.ends_with("{\"slow\": true}"), "{response}");
    assert!(response.contains("application/json"), "{response}");
}

#[tokio::test]
async fn a_taken_port_is_an_error_that_names_the_flag() {
    let other = std::net::TcpListener::bind(ANY).unwrap();
    let taken = other.local_addr().unwrap().to_string();
    let flags = ["--http-listen", "--probe-listen"];
    for (flag, free) in [(flags[0], flags[1]), (flags[1], flags[0])] {
        let flags = Flags::parse_from(["test", flag, &taken, free, ANY]);
        let error = servers(&flags.common, pages(quick())).err();
        let expected = format!("cannot listen on {taken} ({flag})");
        assert_eq!(error.map(|error| error.to_string()), Some(expected));
    }
}

/// More than the kernel buffers, to a client that never reads.
#[tokio::test]
async fn a_client_that_does_not_read_delays_no_end() {
    let large: Render = Arc::new(|_| async { Some("x".repeat(8 << 20)) }.boxed());
    let server = start(large);
    let mut idle = Vec::new();
    for _ in 0..100 {
        let mut stream = TcpStream::connect(server.public).await.unwrap();
        let request = b"GET /state HTTP/1.1\r\nHost: x\r\n\r\n";
        stream.write_all(request).await.unwrap();
        idle.push(stream);
    }
    assert!(
        get(server.public, "/metrics")
            .await
            .unwrap()
            .contains(" 200 ")
    );
    server.cancel.cancel();
    let ended = timeout(Duration::from_millis(800), server.tasks.run(&server.cancel));
    ended.await.unwrap().unwrap();
}

#[tokio::test]
async fn the_listener_of_the_probes_shows_health_only() {
    let server = start(quick());
    let found = async |address, path| get(address, path).await.unwrap().contains(" 200 ");
    for path in ["/livez", "/readyz"] {
        assert!(found(server.probes, path).await);
        assert!(found(server.public, path).await);
    }
    for path in ["/metrics", "/state"] {
        assert!(!found(server.probes, path).await);
        assert!(found(server.public, path).await);
    }
}

/// `/state` is always for these readers alone.
#[tokio::test]
async fn restricted_metrics_are_for_those_who_may_read_the_state() {
    let flags = ["test", "--http-listen", ANY, "--probe-listen", ANY];
    let restricted = [&flags[..], &["--restrict-metrics"]].concat();
    for (flags, metrics) in [(flags.to_vec(), 200), (restricted, 401)] {
        let (public, _) = servers(&Flags::parse_from(flags).common, pages(quick())).unwrap();
        for (path, expected) in [("/metrics", metrics), ("/state", 401), ("/livez", 200)] {
            let mut request = Request::get(path).body(Body::empty()).unwrap();
            let elsewhere = Peer([192, 0, 2, 1].into());
            request.extensions_mut().insert(elsewhere);
            let answered = tower::ServiceExt::oneshot(public.router.clone(), request);
            let status = answered.await.unwrap().status().as_u16();
            assert_eq!(status, expected, "{path}");
        }
    }
}

#[tokio::test]
async fn a_stranger_gets_the_metrics_without_the_names_and_addresses_of_services() {
    let pages = pages(quick());
    let spread = pages.metrics.gauges("spread", "help", &["ip", "node"]);
    spread
        .unwrap()
        .with_label_values(&["192.0.2.7", "a"])
        .set(1);
    let announced = pages.metrics.info("announced", "help", &["service"]);
    announced.unwrap().insert(&["bank/web".to_owned()]);
    let flags = Flags::parse_from(["test", "--http-listen", ANY, "--probe-listen", ANY]);
    let (public, _) = servers(&flags.common, pages).unwrap();
    for (peer, sees_names) in [([192, 0, 2, 1], false), ([127, 0, 0, 1], true)] {
        let mut request = Request::get("/metrics").body(Body::empty()).unwrap();
        request.extensions_mut().insert(Peer(peer.into()));
        let answer = tower::ServiceExt::oneshot(public.router.clone(), request).await;
        let text = axum::body::to_bytes(answer.unwrap().into_body(), usize::MAX).await;
        let text = String::from_utf8(text.unwrap().into()).unwrap();
        let shown = ["ferrolb_build_info", "192.0.2.7", "bank/web"].map(|part| text.contains(part));
        assert_eq!(shown, [true, sees_names, sees_names], "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_program_probes_itself() {
    let server = start(quick());
    let address = server.probes;
    let probed = |page| probe::probe(address, page);
    assert_eq!(probed(HealthPage::Livez).await, ("ok\n".to_owned(), true));
    let pending = server.readiness.expect("lists");
    let (text, ready) = probed(HealthPage::Readyz).await;
    assert_eq!((text.as_str(), ready), ("waiting for: lists\n", false));
    drop(pending);
    assert!(probed(HealthPage::Readyz).await.1);
    server.cancel.cancel();
    server.tasks.run(&server.cancel).await.unwrap();
    assert!(!probed(HealthPage::Livez).await.1);
}

#[tokio::test]
async fn state_can_be_limited_to_addresses() {
    let server = start(Arc::new(|ips| {
        async move { Some(format!("{ips:?}")) }.boxed()
    }));
    let many: String = (0..17).map(|host| format!("192.0.2.{host},")).collect();
    for (query, expected) in [
        ("other=1", "None"),
        ("ips=", "Some({})"),
        ("ips=192.0.2.1,fd00%3A:1", "Some({192.0.2.1, fd00::1})"),
        ("ips=web", "400 Bad Request"),
        (&format!("ips={many}"), "up to 16"),
    ] {
        let answer = get(server.public, &format!("/state?{query}"))
            .await
            .unwrap();
        assert!(answer.contains(expected), "{query}: {answer}");
    }
}
