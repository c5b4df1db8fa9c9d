//! Clients of the sample workload that keep a TCP connection or a UDP session, and start another when it breaks.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::clients::connections::{ask, connect};
use crate::error::LabError;
use crate::host::netns;

/// The clients of each protocol.
pub const CLIENTS: usize = 10;
/// The time between two requests, and before a client connects again.
const EVERY: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub struct Sessions {
    /// The clients end when these are dropped.
    stops: Vec<Sender<()>>,
    threads: [Vec<JoinHandle<usize>>; 2],
}

impl Sessions {
    /// Connects to the workload's own port numbers at `ip`.
    pub fn open(namespace: &str, ip: Ipv4Addr) -> Result<Self, LabError> {
        let address = SocketAddr::from((ip, 8080));
        let open = || -> io::Result<Self> {
            let (mut stops, mut threads) = (Vec::new(), [Vec::new(), Vec::new()]);
            for _ in 0..CLIENTS {
                let (_, stream) = connect(address)?;
                let socket = UdpSocket::bind("0.0.0.0:0")?;
                socket.set_read_timeout(Some(EVERY))?;
                socket.connect((ip, 8082))?;
                let session = identify(&socket).ok();
                let [(stop_tcp, tcp_stop), (stop_udp, udp_stop)] =
                    [mpsc::channel(), mpsc::channel()];
                stops.extend([stop_tcp, stop_udp]);
                threads[0].push(thread::spawn(move || keep_tcp(stream, address, &tcp_stop)));
                threads[1].push(thread::spawn(move || keep_udp(&socket, session, &udp_stop)));
            }
            Ok(Self { stops, threads })
        };
        netns::enter(namespace, open)?.map_err(|source| LabError::Connect { address, source })
    }

    /// How often a TCP connection has broken, and how often a UDP session has.
    #[must_use]
    pub fn finish(self) -> [usize; 2] {
        drop(self.stops);
        let breaks = |thread: JoinHandle<usize>| {
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        };
        self.threads
            .map(|threads| threads.into_iter().map(breaks).sum())
    }
}

fn goes_on(stop: &Receiver<()>) -> bool {
    stop.recv_timeout(EVERY) == Err(RecvTimeoutError::Timeout)
}

fn keep_tcp(stream: TcpStream, address: SocketAddr, stop: &Receiver<()>) -> usize {
    let (mut kept, mut breaks) = (Some(stream), 0);
    loop {
        let is_last = !goes_on(stop);
        if kept.is_none() {
            kept = connect(address).ok().map(|(_, stream)| stream);
        }
        breaks += usize::from(kept.take_if(|stream| ask(stream).is_err()).is_some());
        if is_last {
            return breaks;
        }
    }
}

/// A session breaks when its pod changes, or the source that the pod sees. Silence at the end counts too.
fn keep_udp(socket: &UdpSocket, mut session: Option<Vec<u8>>, stop: &Receiver<()>) -> usize {
    let mut breaks = 0;
    while goes_on(stop) {
        if let Ok(answer) = identify(socket) {
            breaks += usize::from(session.is_some_and(|former| former != answer));
            session = Some(answer);
        }
    }
    breaks + usize::from((0..5).find_map(|_| identify(socket).ok()) != session)
}

fn identify(socket: &UdpSocket) -> io::Result<Vec<u8>> {
    let mut answer = [0; 512];
    socket.send(b"client")?;
    let length = socket.recv(&mut answer)?;
    Ok(answer[..length].to_vec())
}
