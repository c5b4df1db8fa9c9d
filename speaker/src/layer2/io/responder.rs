//! The handle to the responder, for the engine. The responder runs on a thread of
//! its own (`thread.rs`), not on the async runtime, so that a busy runtime does
//! not delay answers.

mod commands;
mod events;
mod groups;
mod hellos;
mod returned;
mod setup;
mod sockets;
mod stale;
mod tables;
mod thread;

use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{JoinHandle, Thread};
use std::time::Instant;

use arc_swap::ArcSwap;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;
use ipnet::IpNet;
use thiserror::Error;

use self::commands::{Commands, Inbox};
pub use self::events::{WireEvent, WireEvents};
use self::hellos::Hellos;
pub use self::hellos::MakeHelloError;
use self::sockets::SocketTable;
use self::tables::Tables;
use self::thread::Responder;
use super::counters::WireCounters;
use super::protocol::Protocol;
use super::socket::networks::Networks;
use super::socket::{LinkSocket, SocketError, check_privilege};
use super::watchdog::Watchdog;
use crate::gossip::Keyring;
use crate::host::interfaces::Link;
use crate::layer2::wire::frame::{Frame, Purpose};
use crate::layer2::wire::hello::HelloRequest;

/// The responder cannot be used.
#[derive(Debug, Error)]
pub enum WireError {
    #[error("packet sockets are unavailable")]
    Socket(#[from] SocketError),
    /// No thread, or no channel to wake it.
    #[error("cannot start the responder thread")]
    Start(#[source] io::Error),
    /// There is no open socket on that link.
    #[error("no open socket on link {0}")]
    NotOpen(u32),
    /// The hello cannot be made.
    #[error("cannot build a hello")]
    Hello(#[from] MakeHelloError),
    /// The kernel rejected the frame, possibly because of full buffers.
    #[error("cannot send on link {link}")]
    Send {
        /// Kernel index of the link.
        link: u32,
        #[source]
        source: io::Error,
    },
}

/// The responder of one speaker. Cheap to clone; its threads end with
/// [`Wire::stop`] or with the last clone.
#[derive(Debug, Clone)]
pub struct Wire(Arc<Handle>);

#[derive(Debug)]
struct Handle {
    shared: Arc<Shared>,
    wake: UnixStream,
    setup: Thread,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// State that the engine writes and the responder's thread reads without waiting.
#[derive(Debug)]
struct Shared {
    inbox: Inbox,
    stopping: AtomicBool,
    tables: Tables,
    hellos: Hellos,
    sockets: ArcSwap<SocketTable>,
    watchdog: Watchdog,
    counters: Arc<WireCounters>,
}

impl Wire {
    /// Starts the thread, in the network namespace of the caller; its reports come
    /// from the second value. It does not answer before it has links, owned IPs and a
    /// renewed watchdog.
    ///
    /// # Errors
    /// Without `CAP_NET_RAW`, or when the thread cannot be started.
    pub fn start(counters: Arc<WireCounters>) -> Result<(Self, WireEvents), WireError> {
        check_privilege()?;
        let (reports, events) = events::channel(Arc::clone(&counters));
        let shared = Arc::new(Shared {
            inbox: Inbox::default(),
            stopping: AtomicBool::new(false),
            tables: Tables::default(),
            hellos: Hellos::default(),
            sockets: ArcSwap::default(),
            watchdog: Watchdog::default(),
            counters,
        });
        let (wake, woken) = wake_pair().map_err(WireError::Start)?;
        let for_setup = Arc::clone(&shared);
        let states = reports.clone();
        let waker = wake.try_clone().map_err(WireError::Start)?;
        let setup = spawn("sockets", move || setup::run(&for_setup, &waker, states))?;
        let responder = Responder::new(Arc::clone(&shared), woken, reports, setup.thread().clone());
        let responder = spawn("wire", move || responder.run())?;
        let handle = Handle {
            shared,
            wake,
            setup: setup.thread().clone(),
            threads: Mutex::new(vec![responder, setup]),
        };
        Ok((Self(Arc::new(handle)), events))
    }

    #[must_use]
    pub fn counters(&self) -> Arc<WireCounters> {
        Arc::clone(&self.0.shared.counters)
    }

    /// Sets the links to listen on. Closes the sockets of all other links, and reopens a link whose
    /// hardware address has changed. Returns at once; `LinkOpened` or `LinkFailed` follows for each new
    /// link.
    pub fn set_links(&self, links: Vec<Link>) {
        self.0.command(|commands| commands.links = Some(links));
    }

    /// From now on, answers for each of these IPs on these links; for one without links
    /// no longer. Others stay as they are. Effective on return; the groups of IPv6
    /// addresses are then joined and left on the thread.
    pub fn set_owned(&self, changes: Vec<(IpAddr, Arc<[u32]>)>) {
        let groups = self.0.shared.tables.set_owned(changes);
        if !groups.is_empty() {
            self.0.command(|commands| commands.change_groups(groups));
        }
    }

    /// From now on, answers for each of these IPs on behalf of its owner: on these links, with
    /// the owner's hardware address there; for one without links no longer. Otherwise like
    /// [`Wire::set_owned`].
    pub fn set_on_behalf(&self, changes: Vec<(IpAddr, Vec<(u32, Mac)>)>) {
        let groups = self.0.shared.tables.set_on_behalf(changes);
        if !groups.is_empty() {
            self.0.command(|commands| commands.change_groups(groups));
        }
    }

    /// From now on, reports claims of other hosts on each of these IPs, or no longer.
    /// Others stay as they are. Effective on return.
    pub fn set_watched(&self, changes: Vec<(IpAddr, bool)>) {
        self.0.shared.tables.set_watched(changes);
    }

    /// When another host last asked for a watched IP, as far as its questions arrive here: those to
    /// the owner alone do not, and solicitations only if the link lets other hosts' groups pass.
    #[must_use]
    pub fn last_request(&self, ip: IpAddr) -> Option<Instant> {
        self.0.shared.tables.last_request(ip)
    }

    /// The sender and the time of the last request for a watched IP, not counting address probes.
    #[must_use]
    pub fn last_resolver(&self, ip: IpAddr) -> Option<(Mac, Instant)> {
        self.0.shared.tables.last_resolver(ip)
    }

    /// Sets the networks of the pools. The kernel then drops broadcast and multicast frames about other
    /// addresses. Without known networks, the kernel passes all frames.
    pub fn set_networks(&self, networks: Vec<IpNet>) {
        let networks = Networks::new(networks);
        self.0
            .command(|commands| commands.networks = Some(networks));
    }

    /// This node is `node`, and these are the keys of the speakers. Until this is called,
    /// hellos are neither sent nor answered.
    pub fn set_keyring(&self, node: NodeName, keyring: Keyring) {
        let heads = keyring.heads().collect();
        self.0.shared.hellos.set_identity(node, keyring);
        self.0.command(|commands| commands.heads = Some(heads));
    }

    /// The revision of this node's claims, to be given in answers to hellos.
    pub fn set_revision(&self, revision: u64) {
        self.0.shared.hellos.set_revision(revision);
    }

    /// Renews the watchdog: answers are allowed until `until`. A time in the past
    /// mutes at once. Requests that wait in a socket when an expired watchdog is
    /// renewed are dropped. Reports and [`Wire::send`] work while mute.
    pub fn renew(&self, until: Instant) {
        if self.0.shared.watchdog.renew(until) {
            self.0.wake();
        }
    }

    /// Whether the watchdog has expired.
    #[must_use]
    pub fn is_mute(&self) -> bool {
        !self.0.shared.watchdog.allows()
    }

    /// Sends a frame on a link; never waits.
    ///
    /// # Errors
    /// When the link has no socket, or the kernel rejects the frame.
    pub fn send(&self, link: u32, frame: &Frame) -> Result<(), WireError> {
        self.0.shared.send(link, frame)
    }

    /// Asks the speaker at `mac` whether it answers; never waits. The answer comes as
    /// [`WireEvent::Hello`].
    ///
    /// # Errors
    /// When there is no key yet, the link has no socket, or the kernel rejects the frame.
    pub fn send_hello(&self, link: u32, mac: Mac, request: &HelloRequest) -> Result<(), WireError> {
        self.0.shared.send_hello(link, mac, request)
    }

    /// Ends the thread and waits for its end. No request is answered afterwards, and other clones of the
    /// handle have no effect.
    pub fn stop(self) {
        self.0.stop();
    }
}

impl Shared {
    fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    fn send(&self, link: u32, frame: &Frame) -> Result<(), WireError> {
        let sockets = self.sockets.load();
        let socket = sockets.get(link, Protocol::Discovery(frame.family()));
        let socket = socket.ok_or(WireError::NotOpen(link))?;
        let counters = self.counters.of(frame.family());
        if frame.purpose() == Purpose::Probe {
            // Before it is sent, so that no answer is taken for something else.
            self.tables.asked(frame.target(), Instant::now());
        }
        if let Err(source) = socket.send(&frame.emit()) {
            counters.send_errors.inc();
            return Err(WireError::Send { link, source });
        }
        match frame.purpose() {
            Purpose::Probe => counters.probes_sent.inc(),
            Purpose::Announcement => counters.announcements_sent.inc(),
            Purpose::Other => {}
        }
        Ok(())
    }

    fn send_hello(&self, link: u32, mac: Mac, request: &HelloRequest) -> Result<(), WireError> {
        let sockets = self.sockets.load();
        let socket = sockets.get(link, Protocol::Hello(request.form));
        let socket: &LinkSocket = socket.ok_or(WireError::NotOpen(link))?;
        let frame = self.hellos.request(socket.mac(), mac, request)?;
        let counters = &self.counters.hello;
        if let Err(source) = socket.send(&frame) {
            counters.send_errors.inc();
            return Err(WireError::Send { link, source });
        }
        counters.requests_sent.inc();
        Ok(())
    }
}

impl Handle {
    fn command(&self, change: impl FnOnce(&mut Commands)) {
        self.shared.inbox.add(change);
        self.setup.unpark();
    }

    fn wake(&self) {
        // A full channel wakes the thread just as well.
        let _ = (&self.wake).write(&[1]);
    }

    fn stop(&self) {
        self.shared.stopping.store(true, Ordering::Release);
        self.wake();
        self.setup.unpark();
        let mut threads = self.threads.lock().unwrap_or_else(PoisonError::into_inner);
        for thread in threads.drain(..) {
            // A panic of the thread was reported when it happened.
            let _ = thread.join();
        }
        self.shared.sockets.store(Arc::default());
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.stop();
    }
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, WireError> {
    let thread = std::thread::Builder::new().name(name.to_owned());
    thread.spawn(run).map_err(WireError::Start)
}

fn wake_pair() -> io::Result<(UnixStream, UnixStream)> {
    let (wake, woken) = UnixStream::pair()?;
    wake.set_nonblocking(true)?;
    woken.set_nonblocking(true)?;
    Ok((wake, woken))
}
