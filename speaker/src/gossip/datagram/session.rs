//! Replay protection. Pure: random numbers and time are passed in.
//!
//! Sealing proves that a speaker made a datagram, but not when. Three rules make a replay harmless:
//!
//! - Each process draws a random [`SessionId`] and numbers its datagrams. Both are in the nonce.
//! - Each datagram names the receiver's session. A recording from before the receiver's start is
//!   therefore refused, without any clock.
//! - The receiver keeps a window of 64 numbers per session, and refuses duplicate and older numbers.
//!
//! A sender that names the wrong session gets a greeting, and repeats the exchange. Replies go to the
//! gossip address inside the sealed datagram, never to the UDP source, which can be forged.
//!
//! A speaker whose virtual machine was reverted to a snapshot repeats its numbers. So a refusal tells the sender the
//! highest number of its session, and a sender that has not reached that number knows of the revert.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use super::seal::NONCE_LEN;

/// A random number that identifies one speaker process.
pub(in crate::gossip) type SessionId = u64;

/// Bytes of the header in a datagram.
pub(in crate::gossip) const HEADER_LEN: usize = 8 + 2 + 16;
/// Greetings in a second, at most.
const GREETINGS_MAX: u32 = 1_000;
const SECOND: Duration = Duration::from_secs(1);
/// The most sessions that are tracked.
const SESSIONS_MAX: usize = 4_096;

/// Begins a refusal. No fragment begins so, because a message has at least one fragment.
const REFUSAL: [u8; 6] = [0; 6];

/// The sessions and the sequence number of one datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::gossip) struct Stamp {
    /// The sender's session.
    pub(in crate::gossip) by: SessionId,
    /// The sequence number within that session.
    pub(in crate::gossip) number: u64,
    /// The receiver's session; 0 if unknown.
    pub(in crate::gossip) to: SessionId,
}

/// What to do with a datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::gossip) enum ReplayCheck {
    Accept,
    /// The sender must first learn this speaker's session id.
    Greet,
    /// The datagram is a duplicate, or greetings are rate-limited.
    Refuse,
}

/// This speaker's session, and the replay windows of its peers.
#[derive(Debug)]
pub(in crate::gossip) struct Sessions {
    /// The session id, and more random bytes that make nonces unique.
    own: [u8; 16],
    next: u64,
    /// The last session seen at each address.
    by_address: BTreeMap<SocketAddr, SessionId>,
    windows: BTreeMap<SessionId, Window>,
    /// The start of the current second, and the greetings that were due in it.
    greetings_since: Option<Instant>,
    greetings: u32,
}

impl Sessions {
    /// Begins with 16 random bytes.
    pub(in crate::gossip) fn new(own: [u8; 16]) -> Self {
        Self {
            own,
            next: 1,
            by_address: BTreeMap::new(),
            windows: BTreeMap::new(),
            greetings_since: None,
            greetings: 0,
        }
    }

    /// Whether the table is full, so that the speaker must begin a new session. Evicting a window
    /// would allow replays.
    pub(in crate::gossip) fn are_full(&self) -> bool {
        self.windows.len() > SESSIONS_MAX || self.by_address.len() > SESSIONS_MAX
    }

    /// The next stamp for `receiver`. The session defaults to the last one seen at that address.
    pub(in crate::gossip) fn stamp(
        &mut self,
        receiver: SocketAddr,
        session: Option<SessionId>,
    ) -> Stamp {
        let number = self.next;
        self.next += 1;
        let to = session.or_else(|| self.by_address.get(&receiver).copied());
        Stamp {
            by: self.session(),
            number,
            to: to.unwrap_or_default(),
        }
    }

    /// The nonce of a datagram with this stamp.
    pub(in crate::gossip) fn nonce(&self, stamp: &Stamp) -> [u8; NONCE_LEN] {
        let mut nonce = [0; NONCE_LEN];
        nonce[..16].copy_from_slice(&self.own);
        nonce[16..].copy_from_slice(&stamp.number.to_be_bytes());
        nonce
    }

    /// Judges a datagram of the speaker that receives gossip at `sender`.
    pub(in crate::gossip) fn receive(
        &mut self,
        stamp: &Stamp,
        sender: SocketAddr,
        now: Instant,
    ) -> ReplayCheck {
        // One of our own datagrams, reflected.
        if stamp.by == self.session() {
            return ReplayCheck::Refuse;
        }
        if stamp.to != self.session() {
            // A fresh datagram has a higher number than all earlier ones of its session.
            let window = self.windows.get(&stamp.by);
            let is_stale = window.is_some_and(|window| window.latest >= stamp.number);
            return if is_stale || !self.may_greet(now) {
                ReplayCheck::Refuse
            } else {
                ReplayCheck::Greet
            };
        }
        if !self.windows.entry(stamp.by).or_default().add(stamp.number) {
            return ReplayCheck::Refuse;
        }
        self.by_address.insert(sender, stamp.by);
        ReplayCheck::Accept
    }

    /// The contents of the reply to a refused datagram, if that datagram gets one.
    pub(in crate::gossip) fn refusal(
        &mut self,
        stamp: &Stamp,
        contents: &[u8],
        now: Instant,
    ) -> Option<Vec<u8>> {
        let latest = self.windows.get(&stamp.by)?.latest;
        let is_due = read_refusal(contents).is_none() && self.may_greet(now);
        is_due.then(|| [&REFUSAL[..], &latest.to_be_bytes()].concat())
    }

    /// Whether a peer that has seen this number has seen more than this speaker remembers having sent.
    pub(in crate::gossip) const fn is_behind(&self, seen: u64) -> bool {
        seen >= self.next
    }

    /// Forgets the sent datagrams, as a revert does.
    #[cfg(test)]
    pub(in crate::gossip) const fn revert(&mut self) {
        self.next = 1;
    }

    fn session(&self) -> SessionId {
        let [session @ .., _, _, _, _, _, _, _, _] = self.own;
        SessionId::from_be_bytes(session)
    }

    fn may_greet(&mut self, now: Instant) -> bool {
        let since = self.greetings_since;
        if since.is_none_or(|since| now.saturating_duration_since(since) >= SECOND) {
            self.greetings_since = Some(now);
            self.greetings = 0;
        }
        self.greetings += 1;
        self.greetings <= GREETINGS_MAX
    }
}

/// The replay window of one session.
#[derive(Debug, Default)]
struct Window {
    latest: u64,
    /// Bit `n` stands for `latest - n`.
    seen: u64,
}

impl Window {
    /// Adds a number. Returns whether it is new.
    fn add(&mut self, number: u64) -> bool {
        // A higher number slides the window forward.
        if let Some(ahead) = number.checked_sub(self.latest).filter(|ahead| *ahead > 0) {
            let shift = u32::try_from(ahead).unwrap_or(u32::MAX);
            self.seen = self.seen.checked_shl(shift).unwrap_or_default() | 1;
            self.latest = number;
            return true;
        }
        // A number that is older than the window has no bit, and is refused.
        let shift = u32::try_from(self.latest - number).unwrap_or(u32::MAX);
        let bit = 1_u64.checked_shl(shift).unwrap_or_default();
        let is_new = bit != 0 && self.seen & bit == 0;
        self.seen |= bit;
        is_new
    }
}

/// The header before a fragment: the receiver's session and the sender's gossip address. A greeting
/// consists of the header alone.
pub(in crate::gossip) fn write_header(to: SessionId, sender: SocketAddr) -> Vec<u8> {
    let mut header = to.to_be_bytes().to_vec();
    header.extend(sender.port().to_be_bytes());
    match sender.ip() {
        // As an IPv6 address, so that all headers have one length.
        IpAddr::V4(ip) => header.extend(ip.to_ipv6_mapped().octets()),
        IpAddr::V6(ip) => header.extend(ip.octets()),
    }
    header
}

/// Reads what [`write_header`] wrote, and returns the rest.
pub(in crate::gossip) fn read_header(datagram: &[u8]) -> Option<(SessionId, SocketAddr, &[u8])> {
    let (to, rest) = datagram.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let (ip, rest) = rest.split_first_chunk::<16>()?;
    let ip = IpAddr::from(*ip).to_canonical();
    let sender = SocketAddr::new(ip, u16::from_be_bytes(*port));
    Some((SessionId::from_be_bytes(*to), sender, rest))
}

/// The highest number that the sender of a refusal has seen; none for other contents.
pub(in crate::gossip) fn read_refusal(contents: &[u8]) -> Option<u64> {
    let number = contents.strip_prefix(&REFUSAL)?.try_into().ok()?;
    Some(u64::from_be_bytes(number))
}

#[cfg(test)]
mod tests;
