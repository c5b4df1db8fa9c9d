//! The TCP port that shows peers that this speaker has ended while its node lives: the kernel then
//! refuses connections. The speaker accepts every connection and resets it at once, without any data.

use std::io::{self, ErrorKind};
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_runtime::listen::listen;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio_util::sync::CancellationToken;

use super::counters::WireCounters;
use crate::layer2::liveness::restart::{PortAnswer, PortState};

/// How long an answer is waited for. On a LAN it takes less than a millisecond.
const TIMEOUT: Duration = Duration::from_millis(250);
/// Room for answers; of more at once the rest is as good as late.
const ROOM: usize = 256;
/// Pause after each connection: any host can open thousands a second. The kernel answers without
/// waiting for this program.
const PACE: Duration = Duration::from_millis(1);
/// Pause after a failure to accept, which is usually a lack of file descriptors.
const PAUSE: Duration = Duration::from_millis(100);

/// Opens the port on all addresses.
///
/// # Errors
/// When another process has it.
pub fn open(port: u16) -> io::Result<TcpListener> {
    listen((Ipv6Addr::UNSPECIFIED, port).into())
}

/// Accepts and resets connections until cancelled.
pub async fn serve(port: TcpListener, cancel: CancellationToken) {
    let accept = async {
        loop {
            let pause = match port.accept().await {
                Ok((connection, _)) => {
                    // After a normal close, the kernel would keep the socket at our expense until the
                    // client confirms, which an attacker never does.
                    let _ = connection.set_zero_linger();
                    PACE
                }
                Err(_) => PAUSE,
            };
            tokio::time::sleep(pause).await;
        }
    };
    cancel.run_until_cancelled(accept).await;
}

/// Checks the ports of others.
#[derive(Debug)]
pub struct PortChecks {
    answers: Sender<PortAnswer>,
    counters: Arc<WireCounters>,
}

impl PortChecks {
    /// The answers come from the second value.
    #[must_use]
    pub fn new(counters: Arc<WireCounters>) -> (Self, Receiver<PortAnswer>) {
        let (answers, receiver) = mpsc::channel(ROOM);
        (Self { answers, counters }, receiver)
    }

    /// Connects to the port of a speaker or a kubelet, in a task of its own. Without an answer in time, none
    /// is reported.
    pub fn check(&self, node: NodeName, address: SocketAddr) {
        let answers = self.answers.clone();
        let counters = Arc::clone(&self.counters);
        tokio::spawn(async move {
            let connected = tokio::time::timeout(TIMEOUT, connect(address)).await;
            let state = match connected {
                Ok(Ok(_)) => PortState::Listening,
                Ok(Err(error)) => match error.kind() {
                    // The connection was accepted before the reset.
                    ErrorKind::ConnectionReset => PortState::Listening,
                    ErrorKind::ConnectionRefused => PortState::Closed,
                    _ => return,
                },
                Err(_) => return,
            };
            let answer = PortAnswer {
                node,
                address,
                state,
                at: Instant::now(),
            };
            // If there is no room, the engine has newer answers to read first.
            if answers.try_send(answer).is_err() {
                counters.reports_dropped.inc();
            }
        });
    }
}

/// A kubelet logs each connection that ends without TLS, and the checks of a late speaker would fill its backlog. So we
/// delay the last ACK of the handshake, and the reset arrives before the connection is complete.
async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    SockRef::from(&socket).set_tcp_quickack(false)?;
    socket.set_zero_linger()?;
    socket.connect(address).await
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::net::{Ipv4Addr, SocketAddr};
    use std::sync::Arc;

    use tokio::io::AsyncReadExt;
    use tokio::net::{TcpListener, TcpStream};
    use tokio::time::Instant;
    use tokio_util::sync::CancellationToken;

    use super::{PACE, PortChecks, open, serve};
    use crate::layer2::liveness::restart::PortState;

    fn opened() -> (TcpListener, SocketAddr) {
        let port = open(0).unwrap();
        let number = port.local_addr().unwrap().port();
        (port, (Ipv4Addr::LOCALHOST, number).into())
    }

    #[tokio::test]
    async fn a_port_is_closed_as_soon_as_its_process_no_longer_listens() {
        let (port, address) = opened();
        let (checks, mut answers) = PortChecks::new(Arc::default());
        let cancel = CancellationToken::new();
        let serving = tokio::spawn(serve(port, cancel.clone()));
        for _ in 0..20 {
            checks.check("b".to_owned(), address);
            assert_eq!(answers.recv().await.unwrap().state, PortState::Listening);
        }
        cancel.cancel();
        serving.await.unwrap();
        checks.check("b".to_owned(), address);
        assert_eq!(answers.recv().await.unwrap().state, PortState::Closed);
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_connections_is_reset_at_a_limited_rate() {
        const FLOOD: u32 = 20;
        let (port, address) = opened();
        let mut connections = Vec::new();
        for _ in 0..FLOOD {
            connections.push(TcpStream::connect(address).await.unwrap());
        }
        let (begun, cancel) = (Instant::now(), CancellationToken::new());
        let serving = tokio::spawn(serve(port, cancel.clone()));
        for mut connection in connections {
            // After a normal close, the read would return the end of the stream.
            let error = connection.read(&mut [0]).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        }
        assert!(begun.elapsed() >= PACE * (FLOOD - 1));
        cancel.cancel();
        serving.await.unwrap();
    }
}
