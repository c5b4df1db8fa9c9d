//! Asks each API server whether it is ready and whether its certificate has the address, and connects to
//! the extra ports of its node.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ferrolb_runtime::kube::OneServer;
use futures::future::join_all;
use kube::Config;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::api_address::{Health, Probed, Server, by_open_ports};

/// Longer than the two seconds for which `/readyz` waits for etcd.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Shorter than a round, so that a firewall which drops an extra port delays no round.
const PORT_TIMEOUT: Duration = Duration::from_millis(900);
/// How often a certificate is checked. The API server logs each failed handshake.
const CERTIFICATE_INTERVAL: Duration = Duration::from_secs(30);

/// The probes of all servers.
pub(super) struct Probes {
    config: Config,
    address: IpAddr,
    servers: BTreeMap<SocketAddr, ServerConnection>,
}

/// The connection to one server, and the last check of its certificate.
struct ServerConnection {
    server: OneServer,
    certificate: Option<(Instant, bool)>,
}

impl Probes {
    pub(super) const fn new(config: Config, address: IpAddr) -> Self {
        Self {
            config,
            address,
            servers: BTreeMap::new(),
        }
    }

    /// Probes all `servers` at once, and forgets all other servers.
    pub(super) async fn round(
        &mut self,
        servers: Vec<Server>,
        port: u16,
        extra_ports: &[u16],
    ) -> kube::Result<Vec<(Server, Health)>> {
        let mut known = std::mem::take(&mut self.servers);
        let probes = servers.into_iter().map(|server| {
            let socket = SocketAddr::new(server.ip, port);
            let probing = self.probe(socket, known.remove(&socket));
            async move {
                let (result, open_ports) =
                    tokio::join!(probing, open_ports(server.ip, extra_ports));
                result.map(|(probe, health)| {
                    (
                        (socket, probe),
                        Probed {
                            server,
                            health,
                            open_ports,
                        },
                    )
                })
            }
        });
        let results: kube::Result<(_, Vec<_>)> = join_all(probes).await.into_iter().collect();
        let (servers, results) = results?;
        self.servers = servers;
        Ok(by_open_ports(&results))
    }

    /// Whether the server's certificate has the address, if that is known.
    pub(super) fn is_certified(&self, server: SocketAddr) -> Option<bool> {
        Some(self.servers.get(&server)?.certificate?.1)
    }

    async fn probe(
        &self,
        socket: SocketAddr,
        known: Option<ServerConnection>,
    ) -> kube::Result<(ServerConnection, Health)> {
        let connect = |certified| OneServer::new(self.config.clone(), socket, certified);
        let mut probe = match known {
            Some(probe) => probe,
            None => ServerConnection {
                server: connect(None)?,
                certificate: None,
            },
        };
        let health = match timeout(TIMEOUT, probe.server.is_ready()).await {
            Ok(Ok(true)) => Health::Ready,
            Ok(Ok(false)) | Err(_) => Health::Unready,
            Ok(Err(_)) => Health::Down,
        };
        let is_due = probe
            .certificate
            .is_none_or(|(checked, _)| checked.elapsed() >= CERTIFICATE_INTERVAL);
        // The same request has just passed, so a failure is due to the name.
        if health == Health::Ready
            && is_due
            && let Ok(answer) = timeout(TIMEOUT, connect(Some(self.address))?.is_ready()).await
        {
            probe.certificate = Some((Instant::now(), answer.is_ok()));
        }
        Ok((probe, health))
    }
}

async fn open_ports(ip: IpAddr, ports: &[u16]) -> BTreeSet<u16> {
    let attempts = ports.iter().map(|&port| async move {
        let connection = timeout(PORT_TIMEOUT, TcpStream::connect((ip, port))).await;
        matches!(connection, Ok(Ok(_))).then_some(port)
    });
    join_all(attempts).await.into_iter().flatten().collect()
}
