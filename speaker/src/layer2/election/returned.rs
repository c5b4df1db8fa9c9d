//! Times peers that are back on the LAN but still dead in gossip. Each side may have taken IPs of
//! the other, and only announcements can reveal that. Pure.

use std::time::Instant;

use super::inputs::{GOSSIP_RETURN_TIME, LanState};

/// When the next returned peer will have been on the LAN for `GOSSIP_RETURN_TIME`.
#[derive(Debug, Default)]
pub(super) struct ReturnedMembers(Option<Instant>);

impl ReturnedMembers {
    /// Returns true once for each peer that gossip does not show in time.
    pub(super) fn update(&mut self, lan: &LanState, now: Instant) -> bool {
        let times = || lan.returned.values().map(|at| *at + GOSSIP_RETURN_TIME);
        let next = times().filter(|at| *at > now).min();
        let before = std::mem::replace(&mut self.0, next);
        // Gossip may have shown the awaited peer meanwhile, while another peer's timer has expired.
        before.is_some_and(|before| times().any(|at| (before..=now).contains(&at)))
    }

    /// When to call [`update`](Self::update) again, even if the LAN is the same.
    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{GOSSIP_RETURN_TIME, LanState, ReturnedMembers};

    #[test]
    fn returned_peer_times_out_once_although_another_is_back_in_gossip() {
        let (start, moment) = (Instant::now(), Duration::from_millis(5));
        let mut lan = LanState {
            returned: [("b".to_owned(), start), ("c".to_owned(), start + moment)].into(),
            ..LanState::default()
        };
        let mut returned = ReturnedMembers::default();
        assert!(!returned.update(&lan, start + moment));
        lan.returned.remove("b");
        let over = start + moment + GOSSIP_RETURN_TIME;
        assert!(returned.update(&lan, over));
        assert!(!returned.update(&lan, over + moment));
    }
}
