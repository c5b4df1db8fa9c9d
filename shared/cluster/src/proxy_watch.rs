//! Polls the health port of this node's kube-proxy.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use ferrolb_core::proxy::ProxyHealth;
use ferrolb_runtime::http::client::get;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(5);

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
        Ok(Ok(health)) => Some(health),
        Ok(Err(error)) if error.kind() == io::ErrorKind::TimedOut => None,
        Ok(Err(_)) => Some(ProxyHealth::Absent),
        Err(_) => Some(ProxyHealth::Unhealthy),
    }
}

/// kube-proxy's `/healthz` also fails on a working node that an autoscaler is about to delete. Cilium's
/// replacement has no other page.
async fn request(port: u16) -> io::Result<ProxyHealth> {
    let loopback: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let addresses = loopback.map(|ip| SocketAddr::new(ip, port));
    let mut response = get(&addresses, "/livez").await?;
    if response.status() == 404 {
        response = get(&addresses, "/healthz").await?;
    }
    Ok(ProxyHealth::of_response(
        response.status().as_u16(),
        response.body(),
    ))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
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
                let mut request = [0; 256];
                let length = stream.read(&mut request).await.unwrap();
                let response = if request[..length].starts_with(b"GET /healthz ") {
                    "HTTP/1.0 200 OK\r\n\r\n{\"lastUpdated\": \"2026-01-02 03:04:05\"}"
                } else {
                    "HTTP/1.0 404 Not Found\r\n\r\n"
                };
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        assert_eq!(request(port).await.unwrap(), ProxyHealth::Healthy);
    }
}
