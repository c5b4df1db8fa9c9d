//! Links that came, or came back, after another was lost. Until the switch forwards, nothing
//! arrives on them; so now and then a frame is reported whatever it says. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The gap between two such reports about one link.
const EVERY: Duration = Duration::from_secs(1);

/// The links to listen on, and the links among them that came up after the start.
#[derive(Debug, Default)]
pub(super) struct Returned {
    links: BTreeSet<u32>,
    any_lost: bool,
    /// When the next frame is to be reported.
    next: BTreeMap<u32, Instant>,
}

impl Returned {
    /// Listens on these links from now on.
    pub(super) fn set(&mut self, links: BTreeSet<u32>, now: Instant) {
        self.any_lost |= !self.links.is_subset(&links);
        self.next.retain(|link, _| links.contains(link));
        if self.any_lost {
            let new = links.difference(&self.links);
            self.next.extend(new.map(|link| (*link, now)));
        }
        self.links = links;
    }

    /// Whether a frame that was received on a link now is to be reported.
    pub(super) fn reports(&mut self, link: u32, now: Instant) -> bool {
        let next = self.next.get_mut(&link).filter(|next| **next <= now);
        let due = next.is_some();
        if let Some(next) = next {
            *next = now + EVERY;
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::{EVERY, Returned};

    #[test]
    fn a_frame_a_second_is_reported_of_links_that_came_after_another_was_lost() {
        let (mut returned, now) = (Returned::default(), Instant::now());
        returned.set([1, 2].into(), now);
        assert!(!returned.reports(1, now), "it was there from the start");
        returned.set([2].into(), now);
        returned.set([1, 2, 3].into(), now);
        let reported =
            |returned: &mut Returned, at| [1, 2, 3].map(|link| returned.reports(link, at));
        assert_eq!(reported(&mut returned, now), [true, false, true]);
        assert_eq!(reported(&mut returned, now), [false; 3]);
        assert_eq!(reported(&mut returned, now + EVERY), [true, false, true]);
    }
}
