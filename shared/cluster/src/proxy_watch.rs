//! Polls the health port of this node's kube-proxy.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::proxy::ProxyHealth;

const INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(5);
const LONGEST_RESPONSE: u64 = 4096;

/// Sends the first result and each change, until cancelled.
pub async fn watch(port: u16, changes: mpsc::Sender<ProxyHealth>, cancel: CancellationToken) {
    let poll = async {
        let mut last = None;
        loop {
            let health = match timeout(TIMEOUT, request(port)).await {
                Ok(Ok(response)) => ProxyHealth::of_response(&response),
                Ok(Err(_)) => ProxyHealth::Absent,
                Err(_) => ProxyHealth::Unhealthy,
            };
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

/// `/healthz` would also fail on a working node that an autoscaler is about to delete.
async fn request(port: u16) -> io::Result<String> {
    let loopback: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let addresses = loopback.map(|ip| SocketAddr::new(ip, port));
    get_livez(&addresses).await
}

/// The response to `GET /livez` from the first of `addresses` that accepts a connection.
///
/// # Errors
/// When the connection fails.
pub async fn get_livez(addresses: &[SocketAddr]) -> io::Result<String> {
    let mut stream = TcpStream::connect(addresses).await?;
    stream.write_all(b"GET /livez HTTP/1.0\r\n\r\n").await?;
    let mut response = String::new();
    stream
        .take(LONGEST_RESPONSE)
        .read_to_string(&mut response)
        .await?;
    Ok(response)
}
