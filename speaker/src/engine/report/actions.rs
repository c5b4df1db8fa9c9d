//! The queue of actions that wait for their Events.

use std::collections::VecDeque;

use crate::layer2::election::Action;

/// Actions that wait at most.
const BACKLOG: usize = 16_384;

/// The last actions that may be worth an Event.
#[derive(Debug, Default)]
pub(super) struct Actions(VecDeque<Action>);

impl Actions {
    /// Adds one; false if there are so many that the oldest is dropped.
    pub(super) fn push(&mut self, action: Action) -> bool {
        let has_room = self.0.len() < BACKLOG;
        if !has_room {
            self.0.pop_front();
        }
        self.0.push_back(action);
        has_room
    }

    /// Takes out the oldest, at most `most`. What a burst took is given back after the last one.
    pub(super) fn take(&mut self, most: usize) -> Vec<Action> {
        let some = self.0.len().min(most);
        let taken = self.0.drain(..some).collect();
        if self.0.is_empty() {
            self.0.shrink_to(most);
        }
        taken
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::{Action, Actions, BACKLOG};
    use crate::engine::report::BATCH;

    #[test]
    fn of_too_many_actions_the_oldest_go_and_their_memory_after_the_last() {
        let mut actions = Actions::default();
        let mut push = |number: u32| {
            let ip = Ipv4Addr::from_bits(number).into();
            actions.push(Action::Withdraw { ip, to: None })
        };
        let kept = (0..=20_000).filter(|number| push(*number)).count();
        assert_eq!(kept, BACKLOG);
        assert_eq!(actions.0.len(), BACKLOG);
        let last = Ipv4Addr::from_bits(20_000).into();
        assert_eq!(
            actions.0.back(),
            Some(&Action::Withdraw { ip: last, to: None })
        );
        while !actions.take(BATCH).is_empty() {}
        assert!(actions.0.capacity() <= BATCH);
    }
}
