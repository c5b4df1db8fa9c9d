//! Polls the health port of this node's kube-proxy.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use ferrolb_core::proxy::ProxyHealth;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Enough for the state of a speaker with a thousand peers.
const LONGEST_RESPONSE: u64 = 1 << 20;

/// Sends the first result and each change, until cancelled.
pub async fn watch(port: u16, changes: mpsc::Sender<ProxyHealth>, cancel: CancellationToken) {
    let poll = async {
        let mut last = None;
        loop {
            let health = check(port).await.or(last).unwrap_or(ProxyHealth::Unhealthy);
            if last.replace(health) != Some(health) {
                tracing::info!(port, health = health.label(), "checked kube-proxy");
                // The engine is gone only during shutdown.
                changes.send(health).await.unwrap_or_default();
            }
            sleep(INTERVAL).await;
        }
    };
    cancel.run_until_cancelled(poll).await;
}

/// None if the kernel drops the connection, as it does while its conntrack table is full. The kernel would
/// accept a connection to a kube-proxy that hangs.
async fn check(port: u16) -> Option<ProxyHealth> {
    match timeout(TIMEOUT, request(port)).await {
        Ok(Ok(response)) => Some(ProxyHealth::of_response(&response)),
        Ok(Err(error)) if error.kind() == io::ErrorKind::TimedOut => None,
        Ok(Err(_)) => Some(ProxyHealth::Absent),
        Err(_) => Some(ProxyHealth::Unhealthy),
    }
}

/// kube-proxy's `/healthz` also fails on a working node that an autoscaler is about to delete. Cilium's
/// replacement has no other page.
async fn request(port: u16) -> io::Result<String> {
    let loopback: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let addresses = loopback.map(|ip| SocketAddr::new(ip, port));
    let response = get_livez(&addresses).await?;
    match response.split(' ').nth(1) {
        Some("404") => get(&addresses, "/healthz").await,
        _ => Ok(response),
    }
}

/// The response to `GET /livez` from the first of `addresses` that accepts a connection.
///
/// # Errors
/// When the connection fails.
pub async fn get_livez(addresses: &[SocketAddr]) -> io::Result<String> {
    get(addresses, "/livez").await
}

/// The response to a `GET` of `path`, with its header.
///
/// # Errors
/// When the connection fails.
pub async fn get(addresses: &[SocketAddr], path: &str) -> io::Result<String> {
    let mut stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(addresses)).await??;
    let request = format!("GET {path} HTTP/1.0\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    stream
        .take(LONGEST_RESPONSE)
        .read_to_string(&mut response)
        .await?;
    Ok(response)
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    /// A full backlog drops a SYN as a full conntrack table does.
    #[tokio::test]
    async fn a_dropped_connection_is_no_verdict_but_a_hanging_proxy_is() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let listener = socket.listen(0).unwrap();
        let port = listener.local_addr().unwrap().port();
        assert_eq!(check(port).await, Some(ProxyHealth::Unhealthy));
        assert_eq!(check(port).await, None);
    }

    #[tokio::test]
    async fn a_proxy_without_livez_is_judged_by_healthz() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = [0; 64];
                let length = stream.read(&mut request).await.unwrap();
                let response = if request[..length].starts_with(b"GET /healthz ") {
                    "HTTP/1.0 200 OK\r\n\r\n{\"lastUpdated\": \"2026-01-02 03:04:05\"}"
                } else {
                    "HTTP/1.0 404 Not Found\r\n\r\n"
                };
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        let response = request(port).await.unwrap();
        assert_eq!(ProxyHealth::of_response(&response), ProxyHealth::Healthy);
    }
}
