//! TCP connections to the API server that do not wait for a dead host.
//!
//! Only the host's kernel has to meet the time limits here, so a slow API server keeps its connections.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use hyper_util::client::legacy::connect::HttpConnector;
use tokio::time::sleep;

/// The idle time before a keep-alive probe; Linux allows no shorter time.
const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// The longest silence of a host that has data or a probe to acknowledge. Linux checks this limit when a
/// probe is due, so an idle connection ends after two lost probes, two to three seconds after its host.
const ACK_TIMEOUT: Duration = Duration::from_millis(2_500);
/// The limit for one connection attempt, where the kernel does not end the attempt earlier.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// When the attempts start, in milliseconds. The Service `kubernetes` sends a share of all
/// connections to a dead API server for up to 25 s.
const ATTEMPTS_MS: [u64; 7] = [0, 20, 40, 80, 150, 300, 600];
/// This many failed attempts mean that no API server is up.
const MAX_FAILURES: usize = 4;

/// Makes one connection attempt for each call.
pub(super) fn tcp() -> HttpConnector {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
    tcp.set_keepalive(Some(KEEP_ALIVE));
    tcp.set_keepalive_interval(Some(KEEP_ALIVE));
    tcp.set_tcp_user_timeout(Some(ACK_TIMEOUT));
    tcp
}

/// Starts staggered attempts, as Happy Eyeballs does (RFC 8305), and returns the first connection.
pub(super) async fn race<T, E, F>(connect: impl Fn() -> F) -> Result<T, E>
where
    F: Future<Output = Result<T, E>>,
{
    let mut attempts = FuturesUnordered::new();
    for delay in ATTEMPTS_MS {
        let attempt = connect();
        attempts.push(async move {
            sleep(Duration::from_millis(delay)).await;
            attempt.await
        });
    }
    for _ in 1..MAX_FAILURES {
        if let Ok(connection) = attempts.select_next_some().await {
            return Ok(connection);
        }
    }
    attempts.select_next_some().await
}

/// Whether the kernel gave a connection up because its host was silent. If an ICMP error arrived
/// meanwhile, the kernel reports that error in place of the timeout.
pub(super) fn is_dead_host(error: &(dyn Error + 'static)) -> bool {
    io_kinds(error).any(|kind| matches!(kind, ErrorKind::TimedOut | ErrorKind::HostUnreachable))
}

/// Whether the server closed the connection before it answered, as it does when it exits.
pub(super) fn is_closed(error: &(dyn Error + 'static)) -> bool {
    use ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    io_kinds(error).any(|kind| matches!(kind, BrokenPipe | ConnectionReset | UnexpectedEof))
}

/// The kinds of all I/O errors among the causes. TLS wraps one I/O error in another, whose `source`
/// skips the inner error.
fn io_kinds(error: &(dyn Error + 'static)) -> impl Iterator<Item = ErrorKind> {
    let causes = std::iter::successors(Some(error), |error| {
        match error.downcast_ref::<io::Error>() {
            Some(outer) => outer.get_ref().map(|inner| inner as &(dyn Error + 'static)),
            None => (*error).source(),
        }
    });
    causes.filter_map(|cause| cause.downcast_ref().map(io::Error::kind))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Each letter is the server that an attempt reaches: up, refusing or dead. Returns the result and
    /// the number of attempts.
    async fn connect(servers: &str) -> (Result<(), ()>, usize) {
        let attempts = Cell::new(0);
        let attempt = || async {
            match servers.as_bytes()[attempts.replace(attempts.get() + 1)] {
                b'u' => Ok(()),
                b'r' => Err(()),
                _ => std::future::pending().await,
            }
        };
        (race(attempt).await, attempts.get())
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_go_on_until_a_server_accepts_or_several_refuse() {
        assert_eq!(connect("uu").await, (Ok(()), 1));
        assert_eq!(connect("ddruu").await, (Ok(()), 4));
        assert_eq!(connect("rrrru").await, (Err(()), 4));
    }
}
