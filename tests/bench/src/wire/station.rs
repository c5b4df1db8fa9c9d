//! A station on the LAN that requests many IPs in turn and hears all announcements.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrolb_lab::netns;
use ferrolb_speaker::layer2::wire::arp::{ArpFrame, Operation};

use super::record::Record;
use super::socket::ArpSocket;

/// The time between two questions.
const EVERY: Duration = Duration::from_millis(1);
/// The least time between two questions about one IP, in which all answers arrive.
const ROUND: Duration = Duration::from_millis(200);

/// A running station; it ends when dropped.
#[derive(Debug)]
pub(crate) struct Station {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    record: Mutex<Record>,
    ips: Mutex<Vec<Ipv4Addr>>,
    quiet: AtomicBool,
    stop: AtomicBool,
}

impl Station {
    /// Starts it in a namespace, on a NIC with this address.
    pub(crate) fn start(namespace: String, nic: String, from: Ipv4Addr) -> Result<Self> {
        let shared = Arc::new(Shared::default());
        let own = Arc::clone(&shared);
        let (opened, is_open) = mpsc::channel();
        let work = move || {
            let socket = netns::join(&namespace)
                .map_err(anyhow::Error::from)
                .and_then(|()| ArpSocket::open(&nic));
            let (socket, error) = match socket {
                Ok(socket) => (Some(socket), Ok(())),
                Err(error) => (None, Err(error)),
            };
            // The other side waits for this message.
            let _ = opened.send(error);
            if let Some(socket) = socket {
                own.run(&socket, from);
            }
        };
        let thread = std::thread::Builder::new()
            .name("station".to_owned())
            .spawn(work)
            .context("cannot start the station")?;
        is_open.recv().context("the station ended early")??;
        Ok(Self {
            shared,
            thread: Some(thread),
        })
    }

    /// Also requests this IP from now on.
    pub(crate) fn request(&self, ip: Ipv4Addr) {
        locked(&self.shared.ips).push(ip);
    }

    /// Sends no requests for now, or sends them again; it listens all the time.
    pub(crate) fn be_quiet(&self, quiet: bool) {
        self.shared.quiet.store(quiet, Ordering::Relaxed);
    }

    pub(crate) fn heard(&self) -> MutexGuard<'_, Record> {
        locked(&self.shared.record)
    }

    /// How long it takes until a question about every IP has been asked and answered.
    pub(crate) fn round(&self) -> Duration {
        let count = u32::try_from(locked(&self.shared.ips).len()).unwrap_or(u32::MAX);
        2 * ROUND.max(EVERY * count)
    }
}

impl Drop for Station {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        // A panic of the station has been reported.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Shared {
    /// Asks and listens until stopped. What cannot be sent counts as not answered.
    fn run(&self, socket: &ArpSocket, from: Ipv4Addr) {
        let (mut next, mut round, mut due) = (0, Instant::now(), Instant::now());
        while !self.stop.load(Ordering::Relaxed) {
            let quiet = self.quiet.load(Ordering::Relaxed);
            let ip = locked(&self.ips).get(next).copied().filter(|_| !quiet);
            match ip {
                Some(ip) => {
                    next += 1;
                    let request = ArpFrame {
                        sender_ip: from,
                        ..ArpFrame::probe(ip, socket.mac())
                    };
                    locked(&self.record).asked(ip);
                    let _unsent = socket.send(&request);
                    due = (due + EVERY).max(Instant::now());
                }
                None => {
                    next = 0;
                    due = (round + ROUND).max(Instant::now());
                    round = due;
                }
            }
            self.listen(socket, due);
        }
    }

    /// Records what arrives until then.
    fn listen(&self, socket: &ArpSocket, until: Instant) {
        loop {
            self.record(socket);
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() || socket.wait(left).is_err() {
                break;
            }
        }
    }

    fn record(&self, socket: &ArpSocket) {
        while let Ok(Some(frame)) = socket.receive() {
            let (ip, mac) = (frame.sender_ip, frame.sender_mac);
            if frame.is_gratuitous() {
                locked(&self.record).announced(Instant::now(), ip, mac);
            } else if frame.operation == Operation::Reply {
                locked(&self.record).answered(ip, mac);
            }
        }
    }
}

fn locked<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
