//! Requests a page from a program on the same node.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use hyper::client::conn::http1;
use hyper::header::{CONNECTION, HOST};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Enough for the state of a speaker with a thousand peers.
const LONGEST_BODY: usize = 1 << 20;

/// The response from the first of `addresses` that accepts a connection.
///
/// # Errors
/// When the exchange fails. The kind is `TimedOut` only if no connection was established in time.
pub async fn get(addresses: &[SocketAddr], path: &str) -> io::Result<Response<String>> {
    let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(addresses)).await??;
    exchange(stream, path).await.map_err(io::Error::other)
}

async fn exchange(stream: TcpStream, path: &str) -> Result<Response<String>, tower::BoxError> {
    let request = Request::get(path)
        .header(HOST, "localhost")
        .header(CONNECTION, "close")
        .body(Body::empty())?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let response = async move {
        let (head, body) = sender.send_request(request).await?.into_parts();
        let body = to_bytes(Body::new(body), LONGEST_BODY).await?;
        Ok(Response::from_parts(head, String::from_utf8(body.into())?))
    };
    // An error of the connection also fails the response.
    tokio::join!(response, connection).0
}
