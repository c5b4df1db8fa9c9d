//! Speakers that gossip does not show, because a firewall drops it: a host that claims an IP
//! is asked by a hello, which only a speaker answers. One question at a time, so that a flood
//! of made-up hosts costs little.

use std::time::Duration;

use ferrolb_core::key::NodeName;

use super::output::Output;
use crate::layer2::wire::hello::{ANYONE, HelloAnswer, HelloForm, HelloRequest};
use crate::layer2::wire::sightings::Sighting;

/// For how long an answer is waited for.
const PATIENCE: Duration = Duration::from_millis(50);

/// The host that is being asked.
#[derive(Debug)]
pub(super) struct Unheard {
    nonce: u64,
    asked: Option<Sighting>,
}

impl Unheard {
    /// Asks nobody yet. `nonce` is random.
    pub(super) fn new(nonce: u64) -> Self {
        let asked = None;
        Self { nonce, asked }
    }

    /// The question to a host that is no known speaker and claims an IP, in the name of `node`.
    pub(super) fn ask(&mut self, node: &NodeName, seen: &Sighting) -> Option<Output> {
        let is_waiting = |asked: &Sighting| seen.at < asked.at + PATIENCE;
        if self.asked.as_ref().is_some_and(is_waiting) {
            return None;
        }
        self.nonce = self.nonce.wrapping_sub(1);
        self.asked = Some(*seen);
        Some(Output::Hello {
            link: seen.link,
            mac: seen.mac,
            request: HelloRequest {
                form: HelloForm::Plain,
                from: node.clone(),
                to: ANYONE.to_owned(),
                nonce: self.nonce,
            },
        })
    }

    /// What was seen of the host that answers, if this is the answer.
    pub(super) fn answered(&mut self, answer: &HelloAnswer) -> Option<Sighting> {
        let is_it = |asked: &mut Sighting| {
            (answer.nonce, answer.link, answer.mac) == (self.nonce, asked.link, asked.mac)
        };
        self.asked.take_if(is_it)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Instant;

    use super::{PATIENCE, Unheard};
    use crate::layer2::agent::output::Output;
    use crate::layer2::wire::frame::FrameKind;
    use crate::layer2::wire::hello::{HelloAnswer, HelloForm};
    use crate::layer2::wire::sightings::Sighting;
    use ferrolb_core::mac::Mac;

    #[test]
    fn one_host_is_asked_at_a_time_and_only_its_own_answer_counts() {
        let seen = |last, at| Sighting {
            link: 2,
            ip: Ipv4Addr::new(192, 0, 2, 1).into(),
            mac: Mac([2, 0, 0, 0, 0, last]),
            kind: FrameKind::Gratuitous,
            at,
        };
        let (mut unheard, now) = (Unheard::new(7), Instant::now());
        let first = unheard.ask(&"a".to_owned(), &seen(1, now));
        let Some(Output::Hello { request, .. }) = first else {
            panic!("the first host is asked");
        };
        assert_eq!(unheard.ask(&"a".to_owned(), &seen(2, now)), None);
        let answer = |last, nonce| HelloAnswer {
            form: HelloForm::Plain,
            link: 2,
            node: "b".to_owned(),
            mac: Mac([2, 0, 0, 0, 0, last]),
            nonce,
            revision: 0,
            at: now,
        };
        assert_eq!(unheard.answered(&answer(2, request.nonce)), None);
        assert_eq!(unheard.answered(&answer(1, request.nonce + 1)), None);
        assert_eq!(
            unheard.answered(&answer(1, request.nonce)),
            Some(seen(1, now))
        );
        assert_eq!(unheard.answered(&answer(1, request.nonce)), None);
        unheard.ask(&"a".to_owned(), &seen(1, now));
        assert!(
            unheard
                .ask(&"a".to_owned(), &seen(2, now + PATIENCE))
                .is_some()
        );
    }
}
