//! Messages that wait for chitchat, which takes one at a time and answers it. Pure.
//!
//! A speaker that is short of CPU would otherwise fall further and further behind. So the transport
//! drains the socket first, and a peer's new `Syn` replaces its queued one.

use std::collections::VecDeque;
use std::net::SocketAddr;

use super::message::Message;

/// The capacity of the queue.
const WAITING_MAX: usize = 256;

/// The messages that have arrived, in order.
#[derive(Debug, Default)]
pub(in crate::gossip) struct Inbox {
    waiting: VecDeque<(SocketAddr, Message)>,
}

impl Inbox {
    /// Queues a message. Returns whether the queue overflowed.
    pub(in crate::gossip) fn add(&mut self, from: SocketAddr, message: Message) -> bool {
        if let Message::Syn { .. } = message {
            let is_same =
                |(sender, older): &(_, _)| *sender == from && matches!(older, Message::Syn { .. });
            self.waiting.retain(|older| !is_same(older));
        }
        let is_full = self.waiting.len() >= WAITING_MAX;
        if !is_full {
            self.waiting.push_back((from, message));
        }
        is_full
    }

    /// Takes out the oldest message.
    pub(in crate::gossip) fn next(&mut self) -> Option<(SocketAddr, Message)> {
        self.waiting.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: u8) -> SocketAddr {
        ([10, 0, 0, host], 9618).into()
    }

    fn syn(cluster: &str) -> Message {
        Message::Syn {
            digest: Vec::new(),
            cluster: cluster.to_owned(),
        }
    }

    #[test]
    fn only_the_latest_question_of_a_member_waits() {
        let mut inbox = Inbox::default();
        let ack = Message::Ack { deltas: Vec::new() };
        inbox.add(at(1), syn("first"));
        inbox.add(at(2), syn("other"));
        inbox.add(at(1), ack.clone());
        inbox.add(at(1), syn("second"));
        let order = std::iter::from_fn(|| inbox.next()).collect::<Vec<_>>();
        let expected = [(at(2), syn("other")), (at(1), ack), (at(1), syn("second"))];
        assert_eq!(order, expected);
    }

    #[test]
    fn no_more_than_a_bounded_number_waits() {
        let mut inbox = Inbox::default();
        let ack = Message::Ack { deltas: Vec::new() };
        for number in 0..WAITING_MAX * 2 {
            assert_eq!(inbox.add(at(1), ack.clone()), number >= WAITING_MAX);
        }
    }
}
