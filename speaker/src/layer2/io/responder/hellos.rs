//! Hellos: requests are sealed and sent for the engine; the responder's thread opens
//! what arrives, answers requests and passes answers on. `wire::hello` has the format,
//! `wire::repeats` decides what is new.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use arc_swap::ArcSwapOption;
use chacha20poly1305::{XNonce, aead::Generate};
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;
use thiserror::Error;

use crate::gossip::{Key, Keyring, Purpose, SealError};
use crate::layer2::io::counters::HelloCounters;
use crate::layer2::io::socket::LinkSocket;
use crate::layer2::wire::hello::{
    ANYONE, Hello, HelloAnswer, HelloError, HelloForm, HelloFrame, HelloKind, HelloRequest,
};
use crate::layer2::wire::repeats::Repeats;

/// A hello could not be made.
#[derive(Debug, Error)]
pub enum MakeHelloError {
    /// [`Wire::set_keyring`](super::Wire::set_keyring) was not called yet.
    #[error("the gossip key is not known yet")]
    NoKey,
    /// A name is not a valid Node name.
    #[error(transparent)]
    Message(#[from] HelloError),
    #[error("cannot get random bytes for a nonce: {0}")]
    Random(String),
    #[error(transparent)]
    Seal(#[from] SealError),
}

/// What the engine sets and the thread reads without waiting.
#[derive(Debug)]
pub(super) struct Hellos {
    identity: ArcSwapOption<Identity>,
    revision: AtomicU64,
    /// The stamps of this process lie between these two.
    first_stamp: u64,
    last_stamp: AtomicU64,
}

/// This node as the other speakers know it.
#[derive(Debug)]
struct Identity {
    node: NodeName,
    keyring: Keyring,
}

impl Default for Hellos {
    fn default() -> Self {
        let now = nanoseconds();
        Self {
            identity: ArcSwapOption::empty(),
            revision: AtomicU64::new(0),
            first_stamp: now,
            last_stamp: AtomicU64::new(now),
        }
    }
}

impl Hellos {
    pub(super) fn set_identity(&self, node: NodeName, keyring: Keyring) {
        let identity = Identity { node, keyring };
        self.identity.store(Some(Arc::new(identity)));
    }

    pub(super) fn set_revision(&self, revision: u64) {
        self.revision.store(revision, Ordering::Release);
    }

    /// The frame of a request to `mac`, with a new stamp.
    pub(super) fn request(
        &self,
        from: Mac,
        mac: Mac,
        request: &HelloRequest,
    ) -> Result<Vec<u8>, MakeHelloError> {
        let identity = self.identity.load();
        let identity = identity.as_ref().ok_or(MakeHelloError::NoKey)?;
        let HelloRequest {
            form,
            from: node,
            to,
            nonce,
        } = request.clone();
        let hello = Hello {
            kind: HelloKind::Request,
            from: node,
            to,
            nonce,
            stamp: self.next_stamp(),
        };
        seal(&identity.keyring.send, form, [from, mac], &hello)
    }

    /// The time, and always later than the last one, even if the clock was set back.
    fn next_stamp(&self) -> u64 {
        let now = nanoseconds();
        let next = |last: u64| now.max(last.saturating_add(1));
        let update = |last| Some(next(last));
        let last = self
            .last_stamp
            .try_update(Ordering::AcqRel, Ordering::Acquire, update);
        next(last.unwrap_or_else(|last| last))
    }

    /// Whether a request of this process may have had that stamp.
    fn is_own_stamp(&self, stamp: u64) -> bool {
        (self.first_stamp..=self.last_stamp.load(Ordering::Acquire)).contains(&stamp)
    }
}

fn seal(
    key: &Key,
    form: HelloForm,
    [from, to]: [Mac; 2],
    hello: &Hello,
) -> Result<Vec<u8>, MakeHelloError> {
    let nonce =
        XNonce::try_generate().map_err(|error| MakeHelloError::Random(error.to_string()))?;
    let message = hello.encode()?;
    let sealed = key.seal(Purpose::Hello, &message, nonce.into())?;
    let frame = HelloFrame {
        form,
        eth_src: from,
        eth_dst: to,
        sealed: &sealed,
    };
    Ok(frame.emit()?)
}

impl Identity {
    /// Opens another node's hello to this node. Also returns the frame and the key that sealed the
    /// hello.
    fn open<'a>(&self, frame: &'a [u8]) -> Option<(HelloFrame<'a>, Hello, &Key)> {
        let frame = HelloFrame::parse(frame).ok()?;
        let message = self.keyring.open(Purpose::Hello, frame.sealed).ok()?;
        let key = self.keyring.key_of(frame.sealed)?;
        let mut hello = Hello::decode(&message).ok()?;
        if hello.to == ANYONE {
            hello.to.clone_from(&self.node);
        }
        // A host that claims an IP is asked who it is, and can send the question back: this node would
        // answer itself, and take that host for a speaker which may have the IP.
        let is_for_us = hello.to == self.node && hello.from != self.node;
        is_for_us.then_some((frame, hello, key))
    }
}

#[derive(Debug, Default)]
pub(super) struct HelloReader {
    repeats: Repeats,
}

impl HelloReader {
    /// Reads a frame: a request is answered, if this node may answer now; an answer is
    /// returned.
    pub(super) fn read(
        &mut self,
        hellos: &Hellos,
        counters: &HelloCounters,
        socket: &LinkSocket,
        frame: &[u8],
        may_answer: bool,
    ) -> Option<HelloAnswer> {
        let identity = hellos.identity.load_full()?;
        let Some((frame, hello, key)) = identity.open(frame) else {
            counters.refused.inc();
            return None;
        };
        let form = frame.form;
        let mac = frame.eth_src;
        let link = socket.link();
        let at = Instant::now();
        let HelloKind::Answer { revision } = hello.kind else {
            counters.requests.inc();
            if !may_answer {
                counters.dropped_mute.inc();
            } else if !self.repeats.may_answer(link, &hello.from, hello.stamp, at) {
                counters.repeated.inc();
            } else {
                let answer = hello.answer(hellos.revision.load(Ordering::Acquire));
                // The reply uses the request's key, which the sender certainly has.
                let answer = seal(key, form, [socket.mac(), mac], &answer).ok();
                match answer.map(|answer| socket.send(&answer)) {
                    Some(Ok(())) => counters.answers_sent.inc(),
                    _ => counters.send_errors.inc(),
                }
            }
            return None;
        };
        let is_new = hellos.is_own_stamp(hello.stamp)
            && self.repeats.is_new_answer(link, &hello.from, hello.stamp);
        if !is_new {
            counters.repeated.inc();
            return None;
        }
        counters.answers.inc();
        Some(HelloAnswer {
            form,
            link,
            node: hello.from,
            mac,
            nonce: hello.nonce,
            revision,
            at,
        })
    }
}

/// The time since 1970, for stamps.
fn nanoseconds() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    u64::try_from(since.unwrap_or_default().as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::{ANYONE, HelloForm, HelloRequest, Hellos, Identity, Keyring, Mac, nanoseconds};

    #[test]
    fn a_question_to_anyone_that_is_sent_back_is_refused() {
        let keyring = Keyring::from_secret(&[7; 32]).unwrap();
        let hellos = Hellos::default();
        hellos.set_identity("a".to_owned(), keyring.clone());
        let request = HelloRequest {
            form: HelloForm::Plain,
            from: "a".to_owned(),
            to: ANYONE.to_owned(),
            nonce: 1,
        };
        let frame = hellos.request(Mac([2; 6]), Mac([4; 6]), &request).unwrap();
        for (node, is_refused) in [("a", true), ("b", false)] {
            let identity = Identity {
                node: node.to_owned(),
                keyring: keyring.clone(),
            };
            assert_eq!(identity.open(&frame).is_none(), is_refused, "{node}");
        }
    }

    #[test]
    fn stamps_grow_even_if_the_clock_was_set_back() {
        let hellos = Hellos::default();
        let future = nanoseconds() + (1 << 50);
        hellos
            .last_stamp
            .store(future, std::sync::atomic::Ordering::Release);
        let stamps = [hellos.next_stamp(), hellos.next_stamp()];
        assert_eq!(stamps, [future + 1, future + 2]);
        assert!(stamps.iter().all(|stamp| hellos.is_own_stamp(*stamp)));
        assert!(!hellos.is_own_stamp(future + 3));
        assert!(!hellos.is_own_stamp(hellos.first_stamp - 1));
    }
}
