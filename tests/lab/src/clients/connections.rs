//! Established TCP connections, as databases and web sockets have them: each asks the sample
//! workload again and again, and shows whether it broke.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::error::LabError;
use crate::host::netns;
use crate::plan;

/// The time between two requests on a connection.
const EVERY: Duration = Duration::from_millis(50);
/// A connection without an answer for so long counts as broken.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A download reads this many bytes at a time.
const CHUNK: usize = 16 << 10;
/// More bytes than the buffers on a connection's way hold.
const IN_FLIGHT: u64 = 12 << 20;

/// What a connection does while it is open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Traffic {
    /// Sends requests with this time between them.
    Requests(Duration),
    /// Sends nothing until the end.
    Idle,
    /// Reads a long response, and sends only acknowledgements.
    Download,
}

impl Traffic {
    /// Twenty requests a second.
    pub const BUSY: Self = Self::Requests(EVERY);
}

/// Open connections. They are closed when this is dropped.
#[derive(Debug)]
pub struct Connections {
    stop: Arc<AtomicBool>,
    /// Each with the node of its pod.
    threads: Vec<(String, JoinHandle<Connection>)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The connections that still worked at the end.
    pub open: usize,
    /// The connections that were reset or got no more answers.
    pub broken: usize,
    /// The longest wait for an answer on any connection that survived.
    pub longest: Duration,
    /// When the last connection broke.
    pub last_break: Option<Instant>,
}

#[derive(Debug)]
enum Connection {
    /// The connection works, and this was its longest wait.
    Open(Duration),
    Broken(Instant),
}

impl Connections {
    /// Opens `count` busy connections to the workload's HTTP port from a network namespace.
    ///
    /// # Errors
    /// When the namespace cannot be entered, or a connection cannot be opened.
    pub fn open(namespace: &str, to: SocketAddr, count: usize) -> Result<Self, LabError> {
        Self::open_with(namespace, to, count, Traffic::BUSY)
    }

    /// Like [`open`](Self::open), with other traffic.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_with(
        namespace: &str,
        to: SocketAddr,
        count: usize,
        traffic: Traffic,
    ) -> Result<Self, LabError> {
        let stop = Arc::new(AtomicBool::new(false));
        let open = || -> io::Result<Vec<_>> {
            let streams: io::Result<Vec<_>> = (0..count).map(|_| connect(to)).collect();
            let streams = streams?.into_iter();
            let start = |(node, stream)| {
                let stop = Arc::clone(&stop);
                let run = move || match talk(stream, traffic, &stop) {
                    Ok(longest) => Connection::Open(longest),
                    Err(_) => Connection::Broken(Instant::now()),
                };
                (node, thread::spawn(run))
            };
            Ok(streams.map(start).collect())
        };
        let threads = netns::enter(namespace, open)?.map_err(|source| LabError::Connect {
            address: to,
            source,
        })?;
        Ok(Self { stop, threads })
    }

    /// How many of the connections lead to a pod on this node.
    #[must_use]
    pub fn on(&self, node: u8) -> usize {
        let name = plan::node_name(node);
        self.threads
            .iter()
            .filter(|(node, _)| *node == name)
            .count()
    }

    /// Ends them, and returns what became of them.
    #[must_use]
    pub fn finish(mut self) -> Outcome {
        self.stop.store(true, Ordering::Relaxed);
        let mut outcome = Outcome::default();
        for (_, thread) in self.threads.drain(..) {
            match thread.join().unwrap_or(Connection::Broken(Instant::now())) {
                Connection::Broken(at) => {
                    outcome.broken += 1;
                    outcome.last_break = outcome.last_break.max(Some(at));
                }
                Connection::Open(longest) => {
                    outcome.open += 1;
                    outcome.longest = outcome.longest.max(longest);
                }
            }
        }
        outcome
    }
}

impl Drop for Connections {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// Opens a connection, and returns it with the node of its pod.
///
/// # Errors
/// When the workload does not answer.
pub fn connect(to: SocketAddr) -> io::Result<(String, TcpStream)> {
    let mut stream = TcpStream::connect_timeout(&to, Duration::from_secs(5))?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let answer = ask(&mut stream)?;
    let node = answer.rsplit("node=").next().unwrap_or_default();
    Ok((node.trim().to_owned(), stream))
}

/// Talks until the connection breaks, or has worked once more after `stop` was set. Returns the longest wait.
fn talk(mut stream: TcpStream, traffic: Traffic, stop: &AtomicBool) -> io::Result<Duration> {
    if traffic == Traffic::Download {
        stream.write_all(&b"GET /large HTTP/1.1\r\nHost: echo\r\n\r\n".repeat(200))?;
    }
    let mut longest = Duration::ZERO;
    while !stop.load(Ordering::Relaxed) {
        let began = Instant::now();
        let rest = match traffic {
            Traffic::Requests(every) => ask(&mut stream).map(|_| every)?,
            Traffic::Download => stream.read_exact(&mut [0; CHUNK]).map(|()| EVERY)?,
            Traffic::Idle => EVERY,
        };
        longest = longest.max(began.elapsed());
        thread::sleep(rest);
    }
    if traffic != Traffic::Download {
        ask(&mut stream)?;
    } else if io::copy(&mut stream.take(IN_FLIGHT), &mut io::sink())? < IN_FLIGHT {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(longest)
}

/// Sends one request, and returns the answer, which is shorter than one segment.
///
/// # Errors
/// When the connection is broken.
pub fn ask(stream: &mut TcpStream) -> io::Result<String> {
    stream.write_all(b"GET / HTTP/1.1\r\nHost: echo\r\n\r\n")?;
    let mut answer = [0; 1024];
    let length = receive(stream, &mut answer)?;
    Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
}

/// Reads at least one byte, and returns the number of bytes. An error means that the connection is broken.
fn receive(stream: &mut impl Read, buffer: &mut [u8]) -> io::Result<usize> {
    loop {
        match stream.read(buffer) {
            // Linux does not restart a read that has a timeout. Even the ignored SIGCHLD interrupts
            // that read, if the child exits while the spawning thread still blocks signals.
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Ok(0) => return Err(io::ErrorKind::ConnectionReset.into()),
            result => return result,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind::{ConnectionReset, Interrupted, WouldBlock};

    use super::*;

    /// A stream that fails once, and then ends.
    struct FailsOnce(Option<io::ErrorKind>);

    impl Read for FailsOnce {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            self.0.take().map_or(Ok(0), |kind| Err(kind.into()))
        }
    }

    fn receive_after(error: io::ErrorKind, data: &[u8]) -> Result<usize, io::ErrorKind> {
        let mut stream = FailsOnce(Some(error)).chain(data);
        receive(&mut stream, &mut [0; 16]).map_err(|error| error.kind())
    }

    #[test]
    fn a_signal_breaks_no_connection() {
        assert_eq!(receive_after(Interrupted, b"ok"), Ok(2));
    }

    #[test]
    fn a_reset_a_timeout_and_the_end_of_the_stream_break_a_connection() {
        assert_eq!(receive_after(ConnectionReset, b"ok"), Err(ConnectionReset));
        assert_eq!(receive_after(WouldBlock, b"ok"), Err(WouldBlock));
        assert_eq!(receive_after(Interrupted, b""), Err(ConnectionReset));
    }
}
