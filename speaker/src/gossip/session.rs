//! Which datagrams are new, and for whom they were made. Pure: random numbers and time are
//! passed in.
//!
//! Sealing shows that a speaker made a datagram, not when. Here is what keeps a recorded
//! one from having any effect later:
//!
//! - Each start of a speaker draws a random [`Start`] and numbers its datagrams. Both are
//!   in the nonce, so the same number is never sealed twice.
//! - Each datagram names the start of the speaker that it was made for. One made for an
//!   earlier start, or for another speaker, is not accepted. So whatever was recorded before
//!   this process began is worthless, and no clock is needed.
//! - Of each start that is heard, the latest 64 numbers are remembered. A number that was
//!   seen, or is lower than all of these, is not accepted.
//!
//! A speaker that does not know the receiver's start yet, or knows a former one, is told by
//! a greeting, and begins the exchange again. Datagrams also name the address at which their
//! sender receives gossip. All answers go there and none to the UDP source, which anybody
//! can forge.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use super::seal::NONCE_LEN;

/// One start of a speaker: a random number.
pub(super) type Start = u64;

/// Bytes of the header in a datagram.
pub(super) const HEADER_LEN: usize = 8 + 2 + 16;
/// Greetings in a second, at most.
const GREETINGS_MAX: u32 = 1_000;
const SECOND: Duration = Duration::from_secs(1);
/// Starts that are remembered, at most.
const STARTS_MAX: usize = 4_096;

/// What identifies a datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    /// The start that made it.
    pub(super) by: Start,
    /// Its number among those of that start.
    pub(super) number: u64,
    /// The start that it was made for; 0 where the sender does not know it.
    pub(super) to: Start,
}

/// What to do with a datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It is new.
    Accept,
    /// Its sender has to learn this speaker's start first.
    Greet,
    /// It is a copy, or there were too many greetings.
    Refuse,
}

/// What one start of a speaker remembers of the datagrams that it sends and receives.
#[derive(Debug)]
pub(super) struct Sessions {
    /// Its start, and more random bytes that make nonces unique.
    own: [u8; 16],
    next: u64,
    /// The starts that are known to receive at these addresses.
    at: BTreeMap<SocketAddr, Start>,
    heard: BTreeMap<Start, Window>,
    greetings: (Option<Instant>, u32),
}

impl Sessions {
    /// Begins with 16 random bytes.
    pub(super) fn new(own: [u8; 16]) -> Self {
        Self {
            own,
            next: 1,
            at: BTreeMap::new(),
            heard: BTreeMap::new(),
            greetings: (None, 0),
        }
    }

    /// Whether so many starts were heard that it is time for new [`Sessions`], as after a
    /// restart. To forget some of them would let their datagrams in again.
    pub(super) fn are_full(&self) -> bool {
        self.heard.len() > STARTS_MAX || self.at.len() > STARTS_MAX
    }

    /// The stamp of the next datagram to `receiver`, made for `start`, or for the one that
    /// is known there.
    pub(super) fn stamp(&mut self, receiver: SocketAddr, start: Option<Start>) -> Stamp {
        let number = self.next;
        self.next += 1;
        let to = start.or_else(|| self.at.get(&receiver).copied());
        Stamp {
            by: self.start(),
            number,
            to: to.unwrap_or_default(),
        }
    }

    /// The nonce of a datagram with this stamp.
    pub(super) fn nonce(&self, stamp: &Stamp) -> [u8; NONCE_LEN] {
        let mut nonce = [0; NONCE_LEN];
        nonce[..16].copy_from_slice(&self.own);
        nonce[16..].copy_from_slice(&stamp.number.to_be_bytes());
        nonce
    }

    /// Judges a datagram of the speaker that receives gossip at `sender`.
    pub(super) fn receive(&mut self, stamp: &Stamp, sender: SocketAddr, now: Instant) -> Verdict {
        if stamp.by == self.start() {
            return Verdict::Refuse;
        }
        if stamp.to != self.start() {
            // Its sender numbers what it sends now higher than what it sent before.
            let heard = self.heard.get(&stamp.by);
            let is_old = heard.is_some_and(|window| window.latest >= stamp.number);
            return if is_old || !self.may_greet(now) {
                Verdict::Refuse
            } else {
                Verdict::Greet
            };
        }
        if !self.heard.entry(stamp.by).or_default().add(stamp.number) {
            return Verdict::Refuse;
        }
        self.at.insert(sender, stamp.by);
        Verdict::Accept
    }

    fn start(&self) -> Start {
        let [start @ .., _, _, _, _, _, _, _, _] = self.own;
        Start::from_be_bytes(start)
    }

    fn may_greet(&mut self, now: Instant) -> bool {
        let (since, count) = &mut self.greetings;
        if since.is_none_or(|since| now.saturating_duration_since(since) >= SECOND) {
            (*since, *count) = (Some(now), 0);
        }
        *count += 1;
        *count <= GREETINGS_MAX
    }
}

/// The latest numbers of one start.
#[derive(Debug, Default)]
struct Window {
    latest: u64,
    /// Bit `n` stands for `latest - n`.
    seen: u64,
}

impl Window {
    /// Adds a number. Returns whether it is new.
    fn add(&mut self, number: u64) -> bool {
        if let Some(ahead) = number.checked_sub(self.latest).filter(|ahead| *ahead > 0) {
            let shift = u32::try_from(ahead).unwrap_or(u32::MAX);
            self.seen = self.seen.checked_shl(shift).unwrap_or_default() | 1;
            self.latest = number;
            return true;
        }
        let shift = u32::try_from(self.latest - number).unwrap_or(u32::MAX);
        let bit = 1_u64.checked_shl(shift).unwrap_or_default();
        let is_new = bit != 0 && self.seen & bit == 0;
        self.seen |= bit;
        is_new
    }
}

/// What a datagram holds before a part of a message: the start that it was made for, and the
/// address at which its sender receives gossip. A greeting holds nothing else.
pub(super) fn write_header(to: Start, sender: SocketAddr) -> Vec<u8> {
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
pub(super) fn read_header(datagram: &[u8]) -> Option<(Start, SocketAddr, &[u8])> {
    let (to, rest) = datagram.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let (ip, rest) = rest.split_first_chunk::<16>()?;
    let ip = IpAddr::from(*ip).to_canonical();
    let sender = SocketAddr::new(ip, u16::from_be_bytes(*port));
    Some((Start::from_be_bytes(*to), sender, rest))
}

#[cfg(test)]
mod tests;
