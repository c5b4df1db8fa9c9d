//! Which sockets may still contain requests from a time when the watchdog had
//! expired, or the responder stood still. Pure.
//!
//! The deadline alone is not enough: after a freeze the engine may renew it
//! before the responder has read the frames that queued up.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::layer2::io::protocol::Protocol;

/// The responder looks at its sockets at least this often, so that a longer gap shows a stall.
pub(super) const LONGEST_SLEEP: Duration = Duration::from_secs(1);
/// Clients have repeated the requests that wait after such a gap, and a burst of replies could shut a switch's port.
const STALL: Duration = Duration::from_millis(1500);

/// A socket: its link and its protocol.
pub(super) type SocketId = (u32, Protocol);

/// The sockets that have not been read empty since the watchdog last expired.
#[derive(Debug, Default)]
pub(super) struct Stale {
    expirations: u64,
    noticed_at: Option<Instant>,
    sockets: BTreeSet<SocketId>,
}

impl Stale {
    /// Takes the number of expirations so far. A new number or a stall makes all of `open` stale.
    pub(super) fn notice(
        &mut self,
        expirations: u64,
        open: impl Iterator<Item = SocketId>,
        now: Instant,
    ) {
        let has_stalled = self
            .noticed_at
            .replace(now)
            .is_some_and(|at| now > at + STALL);
        if has_stalled || expirations != self.expirations {
            self.expirations = expirations;
            self.sockets = open.collect();
        }
    }

    /// The socket was read until nothing was left.
    pub(super) fn emptied(&mut self, socket: SocketId) {
        self.sockets.remove(&socket);
    }

    /// Whether a request just read from the socket may be an old one.
    pub(super) fn contains(&self, socket: SocketId) -> bool {
        self.sockets.contains(&socket)
    }
}

#[cfg(test)]
mod tests {
    use ferrolb_core::range::Family;

    use super::*;

    const A: SocketId = (2, Protocol::Discovery(Family::V4));
    const B: SocketId = (2, Protocol::Discovery(Family::V6));

    #[test]
    fn after_an_expiration_a_socket_is_stale_until_it_is_emptied() {
        let mut stale = Stale::default();
        stale.notice(1, [A, B].into_iter(), Instant::now());
        assert!(stale.contains(A) && stale.contains(B));
        stale.emptied(A);
        assert!(!stale.contains(A) && stale.contains(B));
    }

    #[test]
    fn a_stall_makes_sockets_stale_but_a_sleep_does_not() {
        for (gap, is_stale) in [(LONGEST_SLEEP, false), (LONGEST_SLEEP * 2, true)] {
            let (mut stale, now) = (Stale::default(), Instant::now());
            stale.notice(0, [A].into_iter(), now);
            stale.notice(0, [A].into_iter(), now + gap);
            assert_eq!(stale.contains(A), is_stale);
        }
    }

    #[test]
    fn the_same_expiration_counts_once() {
        let mut stale = Stale::default();
        stale.notice(1, [A].into_iter(), Instant::now());
        stale.emptied(A);
        stale.notice(1, [A].into_iter(), Instant::now());
        assert!(!stale.contains(A));
        stale.notice(2, [A].into_iter(), Instant::now());
        assert!(stale.contains(A));
    }

    #[test]
    fn a_socket_opened_after_the_expiration_was_noticed_is_fresh() {
        let mut stale = Stale::default();
        stale.notice(1, [A].into_iter(), Instant::now());
        assert!(!stale.contains(B));
    }
}
