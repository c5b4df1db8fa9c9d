//! The UDP socket. Fragments, stamps and seals every message.
//!
//! No failure of one datagram ends gossip: what cannot be sent, received or opened is
//! counted, logged now and then, and dropped.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use chacha20poly1305::{XNonce, aead::Generate};
use ferrolb_core::text::Chain;
use thiserror::Error;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tracing::warn;

use super::message::Message;
use super::udp;
use crate::gossip::counters::{DropReason, GossipCounters};
use crate::gossip::datagram::fragments;
use crate::gossip::datagram::seal::{self, Key, Keyring, NONCE_LEN, OpenError, Purpose, SealError};
use crate::gossip::datagram::session::{self, ReplayCheck, SessionId, Sessions, Stamp};

/// Whether datagrams to and from an address pass. In production all pass; tests
/// partition the network with it, or lose some.
pub type Filter = Arc<dyn Fn(SocketAddr) -> bool + Send + Sync>;

const LOG_GAP: Duration = Duration::from_secs(30);
/// The most senders with other keys that are remembered.
const OTHER_KEYS_MAX: usize = 1_024;

/// Why a message was not sent.
#[derive(Debug, Error)]
enum SendError {
    #[error("the message is too long for 255 datagrams")]
    TooLong,
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error("cannot send the datagram")]
    Io(#[from] io::Error),
}

/// What was read from the socket.
pub(in crate::gossip) enum Received {
    Nothing,
    /// A datagram that is not used.
    Dropped,
    /// A datagram of a speaker.
    Part {
        /// Where its sender receives gossip.
        from: SocketAddr,
        /// A fragment. Empty in a greeting, which asks this speaker to repeat the exchange.
        fragment: Vec<u8>,
    },
}

/// The socket, shared by chitchat and the handle.
pub(in crate::gossip) struct Link {
    socket: AsyncFd<UdpSocket>,
    /// Where this speaker receives gossip.
    own: SocketAddr,
    keyring: ArcSwap<Keyring>,
    counters: Arc<GossipCounters>,
    filter: Filter,
    state: Mutex<State>,
}

struct State {
    sessions: Sessions,
    /// A peer has proved that this process was reverted to an earlier state.
    is_reverted: bool,
    messages: u32,
    /// Senders whose key is not on the keyring.
    other_keys: BTreeSet<IpAddr>,
    /// Senders whose key has never been on the keyring.
    newer_keys: BTreeSet<IpAddr>,
    /// The datagram prefixes of earlier keys.
    former_prefixes: BTreeSet<[u8; 5]>,
    logged: Option<Instant>,
}

impl Link {
    /// Binds the socket. Others send to `advertise`; port 0 stands for the bound port.
    pub(in crate::gossip) fn bind(
        listen: SocketAddr,
        advertise: SocketAddr,
        keyring: Keyring,
        counters: Arc<GossipCounters>,
        filter: Filter,
    ) -> io::Result<Self> {
        let socket = udp::bind(listen)?;
        let mut own = advertise;
        if own.port() == 0 {
            own.set_port(socket.local_addr()?.port());
        }
        Ok(Self {
            socket: udp::register(socket)?,
            own,
            keyring: ArcSwap::from_pointee(keyring),
            counters,
            filter,
            state: Mutex::new(State {
                sessions: sessions()?,
                is_reverted: false,
                messages: 0,
                other_keys: BTreeSet::new(),
                newer_keys: BTreeSet::new(),
                former_prefixes: BTreeSet::new(),
                logged: None,
            }),
        })
    }

    /// Where this speaker receives gossip.
    pub(in crate::gossip) const fn own(&self) -> SocketAddr {
        self.own
    }

    pub(in crate::gossip) fn seals_with(&self) -> Key {
        self.keyring.load().send.clone()
    }

    /// Seals and opens with other keys from now on.
    pub(in crate::gossip) fn set_keyring(&self, keyring: Keyring) {
        let former = self.keyring.load_full();
        self.state().former_prefixes.extend(former.heads());
        self.keyring.store(Arc::new(keyring));
    }

    /// Sends a message to each of `receivers`, in as many datagrams as it takes.
    pub(in crate::gossip) fn send(
        &self,
        receivers: impl IntoIterator<Item = SocketAddr>,
        message: Message,
    ) {
        let parts = message.split();
        let parts: Vec<Vec<u8>> = parts.iter().map(Message::pack).collect();
        // This node's previous incarnation had the same address.
        let others = receivers.into_iter().filter(|to| *to != self.own);
        for to in others.filter(|to| (self.filter)(*to)) {
            if let Err(error) = self.send_parts(to, &parts) {
                self.counters.sent.errors.inc();
                if self.may_log() {
                    warn!(%to, error = %Chain(&error), "cannot send gossip datagram");
                }
            }
        }
    }

    fn send_parts(&self, to: SocketAddr, parts: &[Vec<u8>]) -> Result<(), SendError> {
        let mut state = self.state();
        for part in parts {
            state.messages = state.messages.wrapping_add(1);
            let fragments = fragments::split(part, state.messages);
            for fragment in fragments.ok_or(SendError::TooLong)? {
                self.send_datagram(&mut state.sessions, to, None, &fragment)?;
            }
        }
        Ok(())
    }

    /// Sends a datagram to the given session, or else to the session last seen at `to`.
    fn send_datagram(
        &self,
        sessions: &mut Sessions,
        to: SocketAddr,
        session: Option<SessionId>,
        fragment: &[u8],
    ) -> Result<(), SendError> {
        let stamp = sessions.stamp(to, session);
        let plain = [&session::write_header(stamp.to, self.own)[..], fragment].concat();
        let keyring = self.keyring.load();
        let datagram = keyring.seal(Purpose::Gossip, &plain, sessions.nonce(&stamp))?;
        // Never block on a full send buffer: that would delay the heartbeats to all other peers.
        let bytes = self.socket.get_ref().send_to(&datagram, to)?;
        self.counters.sent.count(bytes);
        Ok(())
    }

    /// Waits until a datagram may be there.
    ///
    /// # Errors
    /// When the socket reports an error.
    pub(in crate::gossip) async fn readable(&self) -> io::Result<()> {
        self.socket.readable().await.map(drop)
    }

    /// Reads the next datagram without waiting for it.
    ///
    /// # Errors
    /// When the socket reports an error.
    pub(in crate::gossip) fn receive(&self, buffer: &mut [u8]) -> io::Result<Received> {
        let received = self
            .socket
            .try_io(Interest::READABLE, |socket| socket.recv_from(buffer));
        let (length, from) = match received {
            Ok(received) => received,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return Ok(Received::Nothing);
            }
            Err(error) => return Err(error),
        };
        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        if !(self.filter)(from) {
            return Ok(Received::Dropped);
        }
        self.counters.received.count(length);
        let datagram = buffer.get(..length).unwrap_or_default();
        let opened = self.open(datagram);
        Ok(opened.unwrap_or_else(|reason| {
            if reason == DropReason::UnknownKey {
                self.state().record_unknown_key(from, datagram);
            }
            self.reject(from, reason);
            Received::Dropped
        }))
    }

    fn open(&self, datagram: &[u8]) -> Result<Received, DropReason> {
        let plain = self.keyring.load().open(Purpose::Gossip, datagram);
        let plain = plain.map_err(drop_reason)?;
        let (to, from, fragment) = session::read_header(&plain).ok_or(DropReason::Malformed)?;
        let stamp = stamp(datagram, to).ok_or(DropReason::Malformed)?;
        let mut state = self.state();
        if state.sessions.are_full()
            && let Ok(fresh) = sessions()
        {
            state.sessions = fresh;
        }
        let now = Instant::now();
        match state.sessions.receive(&stamp, from, now) {
            ReplayCheck::Accept if let Some(seen) = session::read_refusal(fragment) => {
                state.is_reverted |= state.sessions.is_behind(seen);
                Ok(Received::Dropped)
            }
            ReplayCheck::Accept => Ok(Received::Part {
                from,
                fragment: fragment.to_vec(),
            }),
            ReplayCheck::Refuse => {
                if let Some(refusal) = state.sessions.refusal(&stamp, fragment, now) {
                    self.reply(&mut state.sessions, from, stamp.by, &refusal);
                }
                Err(DropReason::Replayed)
            }
            ReplayCheck::Greet => {
                if !fragment.is_empty() {
                    self.reply(&mut state.sessions, from, stamp.by, &[]);
                }
                Err(DropReason::Stale)
            }
        }
    }

    /// Sends a refusal, or an empty greeting, which tells a peer this speaker's session id.
    fn reply(&self, sessions: &mut Sessions, to: SocketAddr, session: SessionId, contents: &[u8]) {
        // The peer's next datagram triggers another reply.
        if self
            .send_datagram(sessions, to, Some(session), contents)
            .is_err()
        {
            self.counters.sent.errors.inc();
        }
    }

    /// Whether the peers know more of this speaker's gossip than the speaker does.
    pub(in crate::gossip) fn is_reverted(&self) -> bool {
        self.state().is_reverted
    }

    #[cfg(test)]
    pub(in crate::gossip) fn revert(&self) {
        self.state().sessions.revert();
    }

    /// Counts a datagram or a message that is not used.
    pub(in crate::gossip) fn reject(&self, from: SocketAddr, reason: DropReason) {
        self.counters.dropped(reason).inc();
        // Every speaker that starts makes others drop some stale datagrams.
        if reason != DropReason::Stale && self.may_log() {
            warn!(%from, reason = reason.label(), "gossip datagram dropped");
        }
    }

    /// Takes out the addresses from which datagrams with unknown keys have come.
    pub(in crate::gossip) fn take_other_keys(&self) -> BTreeSet<IpAddr> {
        std::mem::take(&mut self.state().other_keys)
    }

    /// Takes the senders whose keys this process has never had.
    pub(in crate::gossip) fn take_newer_keys(&self) -> BTreeSet<IpAddr> {
        std::mem::take(&mut self.state().newer_keys)
    }

    /// Counts an error of the socket.
    pub(in crate::gossip) fn receive_failed(&self, error: &io::Error) {
        self.counters.received.errors.inc();
        if self.may_log() {
            warn!(%error, "cannot receive gossip datagrams");
        }
    }

    /// Allows one log line per [`LOG_GAP`], because failures and successes alternate.
    pub(in crate::gossip) fn may_log(&self) -> bool {
        let mut state = self.state();
        let now = Instant::now();
        let last = state.logged;
        let due = last.is_none_or(|last| now.saturating_duration_since(last) >= LOG_GAP);
        if due {
            state.logged = Some(now);
        }
        due
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Records a sender whose key is not on the keyring.
    fn record_unknown_key(&mut self, from: SocketAddr, datagram: &[u8]) {
        let from = from.ip();
        if self.other_keys.len() < OTHER_KEYS_MAX {
            self.other_keys.insert(from);
        }
        let mut former = self.former_prefixes.iter();
        let is_former = former.any(|head| datagram.starts_with(head));
        if !is_former && self.newer_keys.len() < OTHER_KEYS_MAX {
            self.newer_keys.insert(from);
        }
    }
}

/// New sessions, with random bytes from the system.
fn sessions() -> io::Result<Sessions> {
    let random = XNonce::try_generate().map_err(|error| io::Error::other(error.to_string()))?;
    let random: [u8; NONCE_LEN] = random.into();
    Ok(Sessions::new(std::array::from_fn(|index| random[index])))
}

fn stamp(datagram: &[u8], to: SessionId) -> Option<Stamp> {
    let nonce = seal::nonce(datagram)?;
    Some(Stamp {
        by: SessionId::from_be_bytes(*nonce.first_chunk()?),
        number: u64::from_be_bytes(*nonce.last_chunk()?),
        to,
    })
}

fn drop_reason(error: OpenError) -> DropReason {
    match error {
        OpenError::TooShort { .. } => DropReason::TooShort,
        OpenError::Version { .. } => DropReason::Version,
        OpenError::UnknownKey { .. } => DropReason::UnknownKey,
        OpenError::Forged => DropReason::Forged,
    }
}
