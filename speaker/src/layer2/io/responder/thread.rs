//! The thread that reads the sockets: it answers and reports. `wire::answer` decides what is
//! answered, `wire::sightings` what is reported.

use std::io::{ErrorKind, Read};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::thread::Thread;
use std::time::{Duration, Instant};

use ferrolb_core::range::Family;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::Shared;
use super::events::{Reports, WireEvent};
use super::hellos::HelloReader;
use super::returned::Returned;
use super::sockets::SocketTable;
use super::stale::{LONGEST_SLEEP, SocketId, Stale};
use super::tables::Watched;
use crate::layer2::io::protocol::Protocol;
use crate::layer2::io::socket::{Buffer, LinkSocket};
use crate::layer2::wire::answer::answer;
use crate::layer2::wire::client::Client;
use crate::layer2::wire::frame::{Frame, Purpose};
use crate::layer2::wire::sightings::{Observed, Sighting, Sightings, is_of_interest};

/// Frames read from one socket before the next one is served.
const BATCH: usize = 64;

/// The state of the thread.
#[derive(Debug)]
pub(super) struct Responder {
    shared: Arc<Shared>,
    woken: UnixStream,
    reports: Reports,
    setup: Thread,
    returned: Returned,
    sightings: Sightings,
    hellos: HelloReader,
    stale: Stale,
}

impl Responder {
    pub(super) fn new(
        shared: Arc<Shared>,
        woken: UnixStream,
        reports: Reports,
        setup: Thread,
    ) -> Self {
        Self {
            shared,
            woken,
            reports,
            setup,
            returned: Returned::default(),
            sightings: Sightings::default(),
            hellos: HelloReader::default(),
            stale: Stale::default(),
        }
    }

    /// Runs until it is told to end.
    pub(super) fn run(mut self) {
        let mut buffer = Buffer::default();
        let mut table = Arc::default();
        while !self.shared.is_stopping() {
            let before = std::mem::replace(&mut table, self.shared.sockets.load_full());
            if !Arc::ptr_eq(&before, &table) {
                self.returned
                    .set(table.iter().map(LinkSocket::link).collect(), Instant::now());
            }
            drop(before);
            let ready = self.wait(&table);
            self.notice_expiration(&table);
            for (socket, ready) in table.iter().zip(ready) {
                // A stale one may be empty already, which only reading shows.
                if ready || self.stale.contains(id(socket)) {
                    self.serve(&table, socket, &mut buffer);
                }
            }
            self.run_timers();
        }
    }

    /// Sleeps until a frame, new sockets or a deadline; returns which sockets have
    /// something to read.
    fn wait(&mut self, table: &SocketTable) -> Vec<bool> {
        let sockets = table.iter().map(|socket| socket.as_fd());
        let mut fds: Vec<PollFd<'_>> = std::iter::once(self.woken.as_fd())
            .chain(sockets)
            .map(|fd| PollFd::new(fd, PollFlags::POLLIN))
            .collect();
        // An interrupted sleep is just shorter.
        let _ = poll(&mut fds, self.poll_timeout());
        let mut ready = fds.iter().map(|fd| fd.any().unwrap_or(true));
        let woken = ready.next();
        let ready = ready.collect();
        if woken == Some(true) {
            let mut tokens = [0; 64];
            while matches!((&self.woken).read(&mut tokens), Ok(1..)) {}
        }
        ready
    }

    fn poll_timeout(&self) -> PollTimeout {
        let now = Instant::now();
        let rest = self
            .sightings
            .ends()
            .map_or(LONGEST_SLEEP, |first| first.saturating_duration_since(now));
        let rounded_up = rest.min(LONGEST_SLEEP) + Duration::from_micros(999);
        PollTimeout::try_from(rounded_up).unwrap_or(PollTimeout::MAX)
    }

    fn serve(&mut self, table: &SocketTable, socket: &LinkSocket, buffer: &mut Buffer) {
        for _ in 0..BATCH {
            match socket.receive(buffer) {
                Ok(Some(received)) => {
                    if received.lost > 0 {
                        self.count_lost(socket.protocol(), received.lost);
                    }
                    match socket.protocol() {
                        Protocol::Discovery(family) => {
                            self.discovery(table, socket, family, received.frame);
                        }
                        Protocol::Hello(_) => self.hello(socket, received.frame),
                    }
                }
                Ok(None) => {
                    self.stale.emptied(id(socket));
                    return;
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(_) => {
                    self.shared
                        .inbox
                        .add(|commands| commands.broken.extend([socket.link()]));
                    return self.setup.unpark();
                }
            }
        }
    }

    fn count_lost(&self, protocol: Protocol, lost: u32) {
        let counters = &self.shared.counters;
        match protocol {
            Protocol::Discovery(family) => counters.of(family).overflowed.inc_by(lost.into()),
            Protocol::Hello(_) => counters.hello.overflowed.inc_by(lost.into()),
        }
        self.reports.lost(matches!(protocol, Protocol::Hello(_)));
    }

    fn hello(&mut self, socket: &LinkSocket, bytes: &[u8]) {
        // A node that is mute after a stall still replies to hellos. Peers that stalled at the same time
        // wait for that reply.
        let may_answer = self.shared.watchdog.runs();
        let hellos = &self.shared.hellos;
        let counters = &self.shared.counters.hello;
        let answer = self
            .hellos
            .read(hellos, counters, socket, bytes, may_answer);
        if let Some(answer) = answer {
            self.reports.send(WireEvent::Hello(answer));
        }
    }

    fn discovery(
        &mut self,
        table: &SocketTable,
        socket: &LinkSocket,
        family: Family,
        bytes: &[u8],
    ) {
        let Ok(frame) = Frame::parse(family, bytes) else {
            return self.shared.counters.of(family).malformed.inc();
        };
        if table.is_own_mac(frame.sender()) || table.is_own_mac(frame.eth_src()) {
            return;
        }
        let tables = &self.shared.tables;
        let link = socket.link();
        let mac = socket.mac();
        let reply = answer(&frame, mac, |ip| tables.mac_of(ip, link, mac));
        if let Some(reply) = &reply {
            self.reply(table, socket, reply);
        } else if matches!(frame, Frame::Arp(arp) if arp.eth_dst == mac) {
            self.reports.send_quietly(WireEvent::KernelArp);
        }
        if frame.purpose() == Purpose::Probe {
            let target = frame.target();
            let now = Instant::now();
            self.shared.tables.requested(target, now);
            if let Some(client) = Client::of(&frame) {
                self.shared.tables.resolved(target, client.mac(), now);
                if reply.is_some() {
                    self.reports
                        .send_quietly(WireEvent::Asked { ip: target, client });
                }
            }
        }
        self.report(link, &frame);
    }

    fn report(&mut self, link: u32, frame: &Frame) {
        let (ip, kind) = frame.claim();
        let at = Instant::now();
        let sighting = Sighting {
            link,
            ip,
            mac: frame.sender(),
            kind,
            at,
        };
        if self.returned.reports(link, at) {
            return self.reports.send(WireEvent::Seen(sighting));
        }
        let tables = &self.shared.tables;
        let watched = tables.watched(ip, at);
        let asked = watched == Some(Watched::Asked);
        if !is_of_interest(kind, tables.owns(ip, link), watched.is_some(), asked) {
            return;
        }
        match self.sightings.observe(sighting, asked) {
            Observed::Passes => self.reports.send(WireEvent::Seen(sighting)),
            Observed::Kept => {}
            Observed::Dropped => self.shared.counters.claims_thinned.inc(),
        }
    }

    fn reply(&mut self, table: &SocketTable, socket: &LinkSocket, reply: &Frame) {
        let may_answer = self.may_answer(table, socket);
        let counters = self.shared.counters.of(reply.family());
        counters.requests.inc();
        if !may_answer {
            counters.dropped_mute.inc();
        } else if socket.send(&reply.emit()).is_ok() {
            counters.answers.inc();
        } else {
            counters.send_errors.inc();
        }
    }

    /// The deadline is read before the number of expirations, so that a renewed
    /// deadline is never seen without the expiration before it.
    fn may_answer(&mut self, table: &SocketTable, socket: &LinkSocket) -> bool {
        let allows = self.shared.watchdog.allows();
        self.notice_expiration(table);
        allows && !self.stale.contains(id(socket))
    }

    /// After an expiration every socket is stale until it has been read empty.
    /// The renewal wakes this thread, so that happens at once.
    fn notice_expiration(&mut self, table: &SocketTable) {
        let open = table.iter().map(id);
        self.stale
            .notice(self.shared.watchdog.expirations(), open, Instant::now());
    }

    fn run_timers(&mut self) {
        let now = Instant::now();
        for kept in self.sightings.flush(now) {
            self.reports.send(WireEvent::Seen(kept));
        }
    }
}

fn id(socket: &LinkSocket) -> SocketId {
    (socket.link(), socket.protocol())
}
