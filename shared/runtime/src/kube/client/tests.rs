//! The whole client against servers on loopback.

use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use kube::client::Body;
use kube::{Client, Config};
use socket2::{SockFilter, SockRef};
use tokio::time::{sleep, timeout};

use super::{Recovery, client_with};

/// The classic BPF instruction `ret #0`, which drops every packet.
const DROP: SockFilter = SockFilter::new(0x06, 0, 0, 0);

fn listen() -> (Client, tokio::net::TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let client = client_with(Config::new(url.parse().unwrap()), Recovery::default()).unwrap();
    (client, listener.try_into().unwrap())
}

/// The first connection reaches a server that is starting, and all others a ready server. Returns the
/// number of requests that the starting server got.
fn behind_a_balancer(listener: tokio::net::TcpListener) -> Arc<AtomicUsize> {
    let refused = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&refused);
    tokio::spawn(async move {
        for status in std::iter::once(503).chain(std::iter::repeat(200)) {
            let (stream, counter) = (listener.accept().await.unwrap().0, Arc::clone(&counter));
            let answer = service_fn(move |_| {
                counter.fetch_add(usize::from(status == 503), SeqCst);
                std::future::ready(Response::builder().status(status).body(Body::empty()))
            });
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), answer));
        }
    });
    refused
}

async fn send(client: &Client, method: Method) -> Option<u16> {
    let request = Request::builder().method(method).body(Body::empty());
    let response = client.send(request.unwrap()).await.ok()?;
    Some(response.status().as_u16())
}

#[tokio::test]
async fn request_leaves_a_server_that_is_starting_but_a_post_is_not_repeated() {
    for (method, status) in [(Method::PATCH, 200), (Method::POST, 503)] {
        let (client, listener) = listen();
        let refused = behind_a_balancer(listener);
        let answer = timeout(Duration::from_secs(5), send(&client, method.clone())).await;
        assert_eq!(answer, Ok(Some(status)), "{method}");
        assert_eq!(send(&client, Method::POST).await, Some(200));
        assert_eq!(refused.load(SeqCst), 1, "{method}");
    }
}

/// As a server does that exits. A watch that fails has to list again, which waits for etcd's leader.
#[tokio::test]
async fn request_survives_a_reset_in_the_handshake() {
    let (_, listener) = listen();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let mut config = Config::new(url.parse().unwrap());
    config.root_cert = Some(Vec::new());
    let client = client_with(config, Recovery::default()).unwrap();
    let two_connections = async {
        let first = listener.accept().await.unwrap().0;
        first.readable().await.unwrap();
        // Closing a socket with unread data resets the connection.
        drop(first);
        listener.accept().await.unwrap();
    };
    tokio::select! {
        () = two_connections => {}
        answer = send(&client, Method::GET) => panic!("no second attempt: {answer:?}"),
    }
}

/// Whether a request still waits five seconds after its server's kernel fell silent for `silence`.
async fn survives(silence: Duration) -> bool {
    let (client, listener) = listen();
    let server = async {
        let stream = listener.accept().await.unwrap().0;
        // The first keep-alive probe comes after a second.
        sleep(Duration::from_millis(500)).await;
        SockRef::from(&stream).attach_filter(&[DROP]).unwrap();
        sleep(silence).await;
        SockRef::from(&stream).detach_filter().unwrap();
        std::future::pending().await
    };
    let ended = async {
        tokio::select! {
            () = server => {}
            _ = send(&client, Method::POST) => {}
        }
    };
    timeout(Duration::from_secs(5), ended).await.is_err()
}

#[tokio::test]
async fn one_lost_probe_is_no_dead_server_but_lasting_silence_is() {
    let (one_probe, lasting) = (Duration::from_secs(1), Duration::from_secs(60));
    let survived = tokio::join!(survives(one_probe), survives(lasting));
    assert_eq!(survived, (true, false));
}
