//! chitchat's transport over the sealed link. One of the two files that name chitchat.
//!
//! chitchat sees only messages that were checked.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use chitchat::transport::{Socket, Transport};
use chitchat::{ChitchatMessage, Deserializable, Serializable};
use tokio::task::yield_now;
use tokio::time::sleep;

use super::inbox::Inbox;
use super::link::{Link, Received};
use super::message::Message;
use super::signals::{Content, Signals};
use crate::gossip::counters::DropReason;
use crate::gossip::datagram::fragments::Reassembler;
use crate::gossip::datagram::session::read_header;

const DATAGRAM_MAX: usize = 65_535;
/// Datagrams read before chitchat gets the next message, at most.
const READ_MAX: usize = 256;
/// Pause after a receive error, so that a lasting one does not spin.
const RECEIVE_PAUSE: Duration = Duration::from_millis(5);
/// The length of an empty delta in chitchat's encoding.
const EMPTY_DELTA_LEN: usize = 1;

/// The transport from which chitchat opens its socket.
#[derive(Clone)]
pub(in crate::gossip) struct SealedTransport {
    pub(in crate::gossip) link: Arc<Link>,
    pub(in crate::gossip) signals: Arc<Signals>,
}

#[async_trait]
impl Transport for SealedTransport {
    async fn open(&self, _: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        Ok(Box::new(SealedSocket {
            transport: self.clone(),
            reassembler: Reassembler::default(),
            inbox: Inbox::default(),
            buffer: vec![0; DATAGRAM_MAX].into_boxed_slice(),
            delivered: None,
            needs_heartbeat: false,
        }))
    }
}

/// Whether an opened datagram is a message that chitchat can read. For `make fuzz`, which has no
/// socket.
#[must_use]
pub fn is_message(opened: &[u8]) -> bool {
    let whole = read_header(opened).and_then(|(_, from, fragment)| {
        let whole = Reassembler::default().add(from, fragment);
        whole.ok().flatten()
    });
    let message = whole.and_then(|whole| Message::unpack(&whole).ok());
    message.is_some_and(|message| for_chitchat(&message).is_ok())
}

/// Converts a peer's message to chitchat's type.
///
/// chitchat allocates 64 kB whenever it encodes or decodes a delta, even an empty one. That would
/// dominate an idle speaker's CPU time, so messages without deltas are converted here.
fn for_chitchat(message: &Message) -> anyhow::Result<ChitchatMessage> {
    match message.write_digest_alone() {
        Some(digest) => Ok(ChitchatMessage::SynAck {
            digest: Deserializable::deserialize(&mut &digest[..])?,
            delta: Default::default(),
        }),
        None => ChitchatMessage::deserialize(&mut &message.write()[..]),
    }
}

/// A message of this speaker's own chitchat; none if it is malformed.
fn from_chitchat(message: &ChitchatMessage) -> Option<Message> {
    let read = match message {
        ChitchatMessage::Ack { delta } if delta.serialized_len() == EMPTY_DELTA_LEN => {
            let deltas = Vec::new();
            return Some(Message::Ack { deltas });
        }
        ChitchatMessage::SynAck { digest, delta } if delta.serialized_len() == EMPTY_DELTA_LEN => {
            Message::read_own_digest(&digest.serialize_to_vec())
        }
        other => Message::read_own(&other.serialize_to_vec()),
    };
    read.ok()
}

struct SealedSocket {
    transport: SealedTransport,
    reassembler: Reassembler,
    inbox: Inbox,
    buffer: Box<[u8]>,
    /// The peer's message that chitchat is handling.
    delivered: Option<Content>,
    /// chitchat has sent a `Syn`, so the next `recv` must advance its heartbeat.
    needs_heartbeat: bool,
}

#[async_trait]
impl Socket for SealedSocket {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        let SealedTransport { link, signals } = &self.transport;
        match from_chitchat(&message) {
            // The peer has replied and lacks nothing, so the exchange needs no Ack.
            Some(Message::Ack { deltas }) if deltas.is_empty() => signals.reply_received(to),
            // Drop the Syns of chitchat's own rounds: only the driver begins exchanges.
            Some(Message::Syn { .. }) if !signals.take_contact(to) => {}
            Some(message) => {
                match &message {
                    Message::SynAck { deltas, .. } if deltas.is_empty() => signals.reply_sent(to),
                    Message::Syn { .. } => self.needs_heartbeat = true,
                    _ => {}
                }
                link.send([to], message);
            }
            None => link.reject(to, DropReason::Malformed),
        }
        Ok(())
    }

    /// chitchat may drop this future at any await without losing anything.
    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        // chitchat calls `recv` again only after it has handled the previous message.
        if let Some(content) = self.delivered.take() {
            self.transport.signals.handled(content);
        }
        // Feed chitchat an empty Ack, so that its heartbeat advances even if no peer replies.
        if std::mem::take(&mut self.needs_heartbeat) {
            let delta = Default::default();
            return Ok((self.transport.link.own(), ChitchatMessage::Ack { delta }));
        }
        loop {
            match self.read_all() {
                Ok(true) => {}
                // Awaiting a ready socket does not yield. The engine shares this thread, and must not
                // starve during a flood.
                Ok(false) => yield_now().await,
                Err(error) => {
                    self.transport.link.receive_failed(&error);
                    sleep(RECEIVE_PAUSE).await;
                }
            }
            if let Some((from, message)) = self.inbox.next() {
                let content = match &message {
                    Message::SynAck { deltas, .. } | Message::Ack { deltas }
                        if !deltas.is_empty() =>
                    {
                        Content::Keys
                    }
                    _ => Content::Heartbeats,
                };
                match for_chitchat(&message) {
                    Ok(message) => {
                        self.delivered = Some(content);
                        return Ok((from, message));
                    }
                    Err(_) => self.transport.link.reject(from, DropReason::Malformed),
                }
            } else if let Err(error) = self.transport.link.readable().await {
                self.transport.link.receive_failed(&error);
                sleep(RECEIVE_PAUSE).await;
            }
        }
    }
}

impl SealedSocket {
    /// Reads what has arrived, at most [`READ_MAX`] datagrams. Returns whether that was all.
    fn read_all(&mut self) -> io::Result<bool> {
        for _ in 0..READ_MAX {
            match self.transport.link.receive(&mut self.buffer)? {
                Received::Nothing => return Ok(true),
                Received::Dropped => {}
                Received::Part { from, fragment } if fragment.is_empty() => {
                    self.transport.signals.greeted(from);
                }
                Received::Part { from, fragment } => {
                    if let Err(reason) = self.add(from, &fragment) {
                        self.transport.link.reject(from, reason);
                    }
                }
            }
        }
        Ok(false)
    }

    /// Queues the message that a fragment completes, if any.
    fn add(&mut self, from: SocketAddr, fragment: &[u8]) -> Result<(), DropReason> {
        let whole = self.reassembler.add(from, fragment);
        let Some(whole) = whole.map_err(|_| DropReason::Malformed)? else {
            return Ok(());
        };
        let mut message = Message::unpack(&whole).map_err(|_| DropReason::Malformed)?;
        let excessive = self.transport.signals.restrict(from, &mut message);
        if self.inbox.add(from, message) || excessive {
            return Err(DropReason::Excessive);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, UdpSocket};

    use futures::poll;

    use super::*;
    use crate::gossip::datagram::seal::Keyring;
    use crate::gossip::exchange::message::DigestEntry;
    use crate::gossip::membership::roster::Incarnation;

    #[tokio::test]
    async fn a_flood_of_datagrams_lets_other_tasks_run() {
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let keyring = Keyring::from_secret(&[1; 32]).unwrap();
        let link = Link::bind(local, local, keyring, Arc::default(), Arc::new(|_| true));
        let link = Arc::new(link.unwrap());
        let own = Incarnation {
            node: "a".to_owned(),
            generation: 1,
            addr: link.own(),
        };
        let transport = SealedTransport {
            link: Arc::clone(&link),
            signals: Arc::new(Signals::new(own)),
        };
        let mut socket = transport.open(local).await.unwrap();
        let stranger = UdpSocket::bind(local).unwrap();
        // On a busy machine some arrive late, so that not every round is a flood.
        let mut is_interrupted = false;
        for _ in 0..100 {
            for _ in 0..READ_MAX + 8 {
                stranger.send_to(b"flood", link.own()).unwrap();
            }
            link.readable().await.unwrap();
            assert!(poll!(socket.recv()).is_pending());
            is_interrupted |= matches!(link.receive(&mut [0; 8]), Ok(Received::Dropped));
        }
        assert!(is_interrupted, "it waits only when all is read");
    }

    #[test]
    fn messages_without_deltas_are_the_same_as_chitchat_makes_them() {
        let entry = DigestEntry {
            id: Incarnation {
                node: "worker-1".to_owned(),
                generation: 7,
                addr: ([192, 0, 2, 1], 9618).into(),
            },
            heartbeat: 5,
            last_gc_version: 1,
            max_version: 3,
        };
        let (digest, deltas) = (vec![entry], Vec::new());
        for message in [
            Message::Ack { deltas: Vec::new() },
            Message::SynAck { digest, deltas },
        ] {
            let made = ChitchatMessage::deserialize(&mut &message.write()[..]).unwrap();
            assert_eq!(for_chitchat(&message).unwrap(), made);
            assert_eq!(from_chitchat(&made), Some(message));
        }
    }
}
