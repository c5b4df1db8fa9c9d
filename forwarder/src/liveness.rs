//! Answers the kubelet's liveness probe. A forwarder that hangs leaves stale rules, so the kubelet must restart it.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use crate::Server;

const READ_TIMEOUT: Duration = Duration::from_secs(1);

impl Server {
    /// Answers any request with status 200, unless an update is stuck. The process has `NET_ADMIN`, so it parses nothing.
    ///
    /// # Errors
    /// When the port cannot be opened, or stops accepting connections.
    pub fn answer_probes(&self, address: SocketAddr) -> io::Result<()> {
        let listener = TcpListener::bind(address)?;
        loop {
            if let Err(error) = self.answer_probe(listener.accept()?.0) {
                tracing::debug!(%error, "a liveness probe got no answer");
            }
        }
    }

    fn answer_probe(&self, mut stream: TcpStream) -> io::Result<()> {
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        // Closing a socket with an unread request would reset the connection.
        let _length = stream.read(&mut [0; 1024])?;
        let status = if self.is_stuck() {
            "503 Service Unavailable"
        } else {
            "200 OK"
        };
        stream.write_all(format!("HTTP/1.0 {status}\r\n\r\n").as_bytes())
    }
}
