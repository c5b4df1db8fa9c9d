//! The bounded queue from the responder's thread to the engine. The responder never waits for the queue.
//!
//! The newest state of a link always arrives: while the queue is full, that state waits and replaces an
//! older state. Other events are dropped, and the engine learns of the drop, because a dropped answer
//! must not count as silence.
//!
//! Replies to hellos have their own queue, since most only confirm that a peer is up. A reply wakes the
//! engine only if the engine waits for one; otherwise the engine reads the replies in its next turn.
//!
//! Clients' requests have a third queue, which never wakes the engine. A flood of requests thus loses only requests.

use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::mpsc::{self, Receiver, Sender};

use crate::layer2::io::counters::WireCounters;
use crate::layer2::wire::client::Client;
use crate::layer2::wire::hello::HelloAnswer;
use crate::layer2::wire::sightings::Sighting;

/// Room for the answers to a question for each of many thousand IPs; each takes less
/// than 100 bytes while it waits.
const ROOM: usize = 16_384;
/// Room for the requests that clients send between two turns of the engine.
const REQUESTS: usize = 4_096;
/// When to try again with the state of a link after the queue was full.
const RETRY: Duration = Duration::from_millis(10);

/// What was dropped, as bits.
const CLAIMS: u8 = 1;
const HELLOS: u8 = 2;

const fn kind(hellos: bool) -> u8 {
    if hellos { HELLOS } else { CLAIMS }
}

/// What the responder reports to the engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WireEvent {
    /// Another host has claimed a watched IP, or has probed an IP that this node owns or probes.
    /// Repetitions are thinned out. On a link that has just come back, occasional claims on other
    /// addresses are reported too.
    Seen(Sighting),
    /// Another speaker answered a hello of this node.
    Hello(HelloAnswer),
    /// The responder has answered a client's request.
    Asked { ip: IpAddr, client: Client },
    /// An ARP frame came to this node alone, and the responder has not answered it. The kernel has either
    /// asked for that frame, or answers it.
    KernelArp,
    /// Frames or reports were lost since the last event of this kind, perhaps answers
    /// to questions of this node: that there was none proves nothing.
    Dropped {
        /// Whether answers to hellos may be among them. A flood of ARP loses only claims,
        /// and must not hide that a node is silent.
        hellos: bool,
    },
    /// A link has no working sockets. Repeated four times a second until
    /// `LinkOpened`, or until the link leaves the set.
    LinkFailed {
        /// Kernel index of the link.
        link: u32,
        error: String,
    },
    /// A link has working sockets.
    LinkOpened {
        /// Kernel index of the link.
        link: u32,
    },
    /// Solicitations for some owned IPv6 addresses do not arrive on a link. Joining
    /// their groups is retried four times a second; reported once until it succeeds.
    GroupFailed {
        /// Kernel index of the link.
        link: u32,
        /// The first solicited-node group that could not be joined.
        group: Ipv6Addr,
        error: String,
    },
}

impl WireEvent {
    /// Whether this says the newest about the same thing as `older`.
    fn supersedes(&self, older: &Self) -> bool {
        let state_of = |event: &Self| match event {
            Self::LinkFailed { link, .. } | Self::LinkOpened { link } => Some((*link, false)),
            Self::GroupFailed { link, .. } => Some((*link, true)),
            Self::Seen(_)
            | Self::Hello(_)
            | Self::Asked { .. }
            | Self::KernelArp
            | Self::Dropped { .. } => None,
        };
        state_of(self).is_some() && state_of(self) == state_of(older)
    }
}

/// The reports, for the engine.
#[derive(Debug)]
pub struct WireEvents {
    queue: Receiver<WireEvent>,
    answers: Receiver<WireEvent>,
    requests: Receiver<WireEvent>,
    dropped: Arc<AtomicU8>,
}

#[derive(Debug, Clone)]
pub(super) struct Reports {
    queue: Sender<WireEvent>,
    answers: Sender<WireEvent>,
    requests: Sender<WireEvent>,
    dropped: Arc<AtomicU8>,
    counters: Arc<WireCounters>,
    /// States of links that the queue had no room for.
    kept: Vec<WireEvent>,
}

pub(super) fn channel(counters: Arc<WireCounters>) -> (Reports, WireEvents) {
    let (sender, queue) = mpsc::channel(ROOM);
    let (answer_sender, answers) = mpsc::channel(ROOM);
    let (request_sender, requests) = mpsc::channel(REQUESTS);
    let dropped = Arc::<AtomicU8>::default();
    let reports = Reports {
        queue: sender,
        answers: answer_sender,
        requests: request_sender,
        dropped: Arc::clone(&dropped),
        counters,
        kept: Vec::new(),
    };
    let events = WireEvents {
        queue,
        answers,
        requests,
        dropped,
    };
    (reports, events)
}

impl WireEvents {
    /// Waits for the next event, and for answers to hellos only if `also_answers`; `None` when
    /// the thread has ended. Loses nothing if it is cancelled.
    pub async fn recv(&mut self, also_answers: bool) -> Option<WireEvent> {
        loop {
            if let Some(dropped) = self.take_dropped() {
                return Some(dropped);
            }
            let event = tokio::select! {
                event = self.queue.recv() => event?,
                Some(answer) = self.answers.recv(), if also_answers => answer,
            };
            // This event only wakes the engine. The flag says whether frames were dropped.
            if !matches!(event, WireEvent::Dropped { .. }) {
                return Some(event);
            }
        }
    }

    /// The next event, if there is one; answers to hellos first, and requests last.
    pub fn try_recv(&mut self) -> Option<WireEvent> {
        loop {
            if let Some(dropped) = self.take_dropped() {
                return Some(dropped);
            }
            let answer = self.answers.try_recv();
            let event = answer.or_else(|_| self.queue.try_recv());
            match event.or_else(|_| self.requests.try_recv()).ok()? {
                WireEvent::Dropped { .. } => {}
                event => return Some(event),
            }
        }
    }

    fn take_dropped(&self) -> Option<WireEvent> {
        let dropped = self.dropped.swap(0, Ordering::AcqRel);
        let hellos = dropped & HELLOS != 0;
        (dropped != 0).then_some(WireEvent::Dropped { hellos })
    }
}

impl Reports {
    /// Reports a claim or an answer, if there is room.
    pub(super) fn send(&self, event: WireEvent) {
        let is_answer = matches!(event, WireEvent::Hello(_));
        let queue = if is_answer {
            &self.answers
        } else {
            &self.queue
        };
        // Without a receiver the engine is gone and this thread will end.
        if let Err(mpsc::error::TrySendError::Full(_)) = queue.try_send(event) {
            self.counters.reports_dropped.inc();
            self.dropped.fetch_or(kind(is_answer), Ordering::AcqRel);
        }
    }

    /// Reports a client's request or the kernel's ARP frame, if there is room.
    pub(super) fn send_quietly(&self, event: WireEvent) {
        if self.requests.try_send(event).is_err() {
            self.counters.reports_dropped.inc();
        }
    }

    /// Reports that frames were lost before they were read: hellos, or claims.
    pub(super) fn lost(&self, hellos: bool) {
        if self.dropped.fetch_or(kind(hellos), Ordering::AcqRel) == 0 {
            // If there is no room, the engine is awake anyway.
            let _ = self.queue.try_send(WireEvent::Dropped { hellos });
        }
    }

    /// Reports the state of links, now or later.
    pub(super) fn send_states(&mut self, events: impl IntoIterator<Item = WireEvent>) {
        for event in events {
            self.kept.retain(|older| !event.supersedes(older));
            self.kept.push(event);
        }
        self.retry();
    }

    /// Sends what was kept, as far as there is room.
    pub(super) fn retry(&mut self) {
        self.kept.retain(|event| {
            matches!(
                self.queue.try_send(event.clone()),
                Err(mpsc::error::TrySendError::Full(_))
            )
        });
    }

    /// When to retry, if a link's state is waiting.
    pub(super) fn retry_at(&self, now: Instant) -> Option<Instant> {
        (!self.kept.is_empty()).then(|| now + RETRY)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::time::Duration;

    use tokio::time::timeout;

    use super::{ROOM, WireEvent, channel};
    use crate::layer2::wire::frame::FrameKind;
    use WireEvent::{Dropped, GroupFailed, LinkFailed, LinkOpened};

    fn claim() -> WireEvent {
        WireEvent::Seen(super::Sighting {
            link: 1,
            ip: IpAddr::V4(Ipv4Addr::LOCALHOST),
            mac: ferrolb_core::mac::Mac::ZERO,
            kind: FrameKind::Request,
            at: std::time::Instant::now(),
        })
    }

    fn answer(nonce: u64) -> WireEvent {
        WireEvent::Hello(super::HelloAnswer {
            form: crate::layer2::wire::hello::HelloForm::Plain,
            link: 1,
            node: "worker-1".to_owned(),
            mac: ferrolb_core::mac::Mac::ZERO,
            nonce,
            revision: 0,
            at: std::time::Instant::now(),
        })
    }

    fn failed(link: u32) -> WireEvent {
        let error = "the network is down".to_owned();
        LinkFailed { link, error }
    }

    #[test]
    fn a_full_queue_drops_answers_and_says_so_first() {
        let (reports, mut events) = channel(Default::default());
        for nonce in 0..ROOM as u64 + 5 {
            reports.send(answer(nonce));
        }
        assert_eq!(reports.counters.reports_dropped.get(), 5);
        assert_eq!(events.try_recv(), Some(Dropped { hellos: true }));
        let rest = std::iter::from_fn(|| events.try_recv());
        assert_eq!(rest.count(), ROOM);
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_wakes_nobody_who_does_not_wait_for_it() {
        let (reports, mut events) = channel(Default::default());
        let moment = Duration::from_millis(1);
        for also_answers in [false, true] {
            reports.send(answer(1));
            let event = timeout(moment, events.recv(also_answers)).await;
            assert_eq!(event.is_ok(), also_answers, "{event:?}");
        }
        assert!(matches!(events.try_recv(), Some(WireEvent::Hello(_))));
        reports.send(claim());
        let event = timeout(moment, events.recv(false)).await;
        assert!(matches!(event, Ok(Some(WireEvent::Seen(_)))));
    }

    #[test]
    fn lost_frames_are_reported_once_until_that_is_read() {
        let (reports, mut events) = channel(Default::default());
        for hellos in [false, true, false] {
            reports.lost(false);
            reports.lost(hellos);
            assert_eq!(events.try_recv(), Some(Dropped { hellos }));
            assert_eq!(events.try_recv(), None);
        }
    }

    #[test]
    fn the_newest_state_of_each_link_arrives_after_the_queue_was_full() {
        let (mut reports, mut events) = channel(Default::default());
        for _ in 0..ROOM {
            reports.send(claim());
        }
        let group = GroupFailed {
            link: 1,
            group: std::net::Ipv6Addr::LOCALHOST,
            error: String::new(),
        };
        let opened = |link| LinkOpened { link };
        reports.send_states([failed(1), failed(2), group.clone(), opened(1)]);
        reports.send_states([opened(2), failed(2)]);
        assert!(reports.retry_at(std::time::Instant::now()).is_some());
        let before = std::iter::from_fn(|| events.try_recv()).count();
        assert_eq!(before, ROOM);
        reports.retry();
        let states: Vec<WireEvent> = std::iter::from_fn(|| events.try_recv()).collect();
        assert_eq!(states, [group, opened(1), failed(2)]);
        assert!(reports.retry_at(std::time::Instant::now()).is_none());
    }
}
