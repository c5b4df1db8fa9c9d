//! Finds speakers whose gossip a firewall drops. We send a hello to an unknown host that claims an
//! IP, and only a speaker replies. One hello is open at a time, so a flood of forged hosts costs
//! little.

use std::time::Duration;

use ferrolb_core::key::NodeName;

use super::output::Output;
use crate::layer2::wire::hello::{ANYONE, HelloAnswer, HelloForm, HelloRequest};
use crate::layer2::wire::sightings::Sighting;

/// How long we wait for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_millis(50);

/// The open hello to an unknown host.
#[derive(Debug)]
pub(super) struct Unheard {
    nonce: u64,
    asked: Option<Sighting>,
}

impl Unheard {
    /// `nonce` is random.
    pub(super) fn new(nonce: u64) -> Self {
        let asked = None;
        Self { nonce, asked }
    }

    /// The hello from `node` to an unknown host that claims an IP, unless another hello is open.
    pub(super) fn ask(&mut self, node: &NodeName, seen: &Sighting) -> Option<Output> {
        let is_waiting = |asked: &Sighting| seen.at < asked.at + REPLY_TIMEOUT;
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

    /// If `answer` replies to the open hello, returns the frame that triggered that hello.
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

    use super::{REPLY_TIMEOUT, Unheard};
    use crate::layer2::agent::output::Output;
    use crate::layer2::wire::frame::FrameKind;
    use crate::layer2::wire::hello::{HelloAnswer, HelloForm};
    use crate::layer2::wire::sightings::Sighting;
    use ferrolb_core::mac::Mac;

    #[test]
    fn one_hello_is_open_and_only_its_reply_counts() {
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
                .ask(&"a".to_owned(), &seen(2, now + REPLY_TIMEOUT))
                .is_some()
        );
    }
}
