//! Hellos: with small Ethernet frames of their own type, speakers ask each other on a
//! link whether they still answer there. The fields, and a parser that no bytes can
//! make panic. Pure; `layer2::io` seals and opens them.
//!
//! | offset | length | what |
//! |---|---|---|
//! | 0 | 14 | Ethernet header, type 0x88B5 (IEEE 802, local experimental) |
//! | 14 | 2 | length of the sealed message; what follows it is padding |
//! | 16 | at most 578 | the sealed message (`gossip::Keyring`, purpose hello) |
//!
//! Where the network drops that type, the same length and message follow an ARP packet that
//! no other host acts on: its operation is 24 (RFC 5494 §3, experimental), and it names no IP.
//!
//! The sealed message, once opened; numbers are big-endian:
//!
//! | offset | length | what |
//! |---|---|---|
//! | 0 | 1 | 1 for a request, 2 for an answer |
//! | 1 | 8 | nonce, which the request chose |
//! | 9 | 8 | stamp, likewise |
//! | 17 | 8 | in an answer: the revision of the answering node's claims |
//! | 25 | 1 + n | length and name of the node that sends |
//! | 26 + n | 1 + m | length and name of the node that shall receive, or `*` |

use std::time::Instant;

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;
use thiserror::Error;

use super::arp::{self, TYPE_ARP};
use super::bytes::{ETHERNET_LEN, at};

pub const TYPE_HELLO: u16 = 0x88b5;
/// The `ar$op` of a hello in ARP: `OP_EXP1`.
pub const OPERATION_HELLO: u8 = 24;
/// The ARP header before the addresses: Ethernet, IPv4, their lengths, and the operation.
const ARP_HEAD: [u8; 8] = [0, 1, 8, 0, 6, 4, 0, OPERATION_HELLO];
/// Replaces a node's name to address any speaker that has the destination MAC address.
pub const ANYONE: &str = "*";
/// The longest name of a Node (RFC 1123 subdomain), in bytes.
const NAME_MAX: usize = 253;
/// The length of the fields before the names.
const FIXED_LEN: usize = 25;
/// The lengths of the shortest and of the longest message, not sealed.
pub const MESSAGE_LENGTHS: [usize; 2] = [FIXED_LEN + 4, FIXED_LEN + 2 + 2 * NAME_MAX];

const REQUEST: u8 = 1;
const ANSWER: u8 = 2;

/// The frame that carries a hello. An answer has the form of its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HelloForm {
    /// A frame of the speakers' own type.
    Plain,
    /// An ARP frame. Rare, since switches limit how many of these a port may send.
    Arp,
}

impl HelloForm {
    /// The EtherType of the frame.
    #[must_use]
    pub const fn ethertype(self) -> u16 {
        match self {
            Self::Plain => TYPE_HELLO,
            Self::Arp => TYPE_ARP,
        }
    }

    /// Where the sealed message begins in the frame, behind its length.
    #[must_use]
    pub const fn sealed_at(self) -> usize {
        match self {
            Self::Plain => ETHERNET_LEN + 2,
            Self::Arp => arp::FRAME_LEN + 2,
        }
    }
}

/// A question to a node: do you answer on this link?
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HelloRequest {
    /// The frame to send it in.
    pub form: HelloForm,
    pub from: NodeName,
    /// The node that shall answer.
    pub to: NodeName,
    /// Chosen by the node that asks, and repeated in the answer.
    pub nonce: u64,
}

/// An answer, as the responder's thread reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HelloAnswer {
    /// The frame that it came in.
    pub form: HelloForm,
    /// Kernel index of the link on which it was received.
    pub link: u32,
    pub node: NodeName,
    pub mac: Mac,
    pub nonce: u64,
    /// The revision of the claims that the node has published.
    pub revision: u64,
    /// When it was read from the socket.
    pub at: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HelloKind {
    Request,
    Answer {
        /// The revision of the claims that the answering node has published.
        revision: u64,
    },
}

/// The message in a hello.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    pub kind: HelloKind,
    /// The node that sends it.
    pub from: NodeName,
    /// The node that shall receive it.
    pub to: NodeName,
    /// Chosen by the node that asks.
    pub nonce: u64,
    /// The time of the request in nanoseconds, by the clock of the node that asks. It
    /// only grows, so that a repeated frame is known as one.
    pub stamp: u64,
}

/// Why bytes are not a hello.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum HelloError {
    /// Shorter than the headers, or than they say.
    #[error("hello of {0} bytes is cut off")]
    TooShort(usize),
    #[error("this frame of EtherType {0:#06x} is no hello")]
    Type(u16),
    /// Neither request nor answer.
    #[error("hello kind {0} is neither request nor answer")]
    Kind(u8),
    /// A name that no Node can have.
    #[error("a name of {0} bytes is not that of a Node")]
    Name(usize),
    /// Bytes after the last name.
    #[error("{0} bytes too many")]
    TooLong(usize),
}

/// The frame around a sealed message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HelloFrame<'a> {
    pub form: HelloForm,
    /// Source in the Ethernet header.
    pub eth_src: Mac,
    /// Destination in the Ethernet header.
    pub eth_dst: Mac,
    pub sealed: &'a [u8],
}

impl<'a> HelloFrame<'a> {
    /// Finds the sealed message in a frame.
    ///
    /// # Errors
    /// The first defect.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, HelloError> {
        let cut_off = HelloError::TooShort(bytes.len());
        let (head, rest) = bytes.split_first_chunk::<ETHERNET_LEN>().ok_or(cut_off)?;
        let form = match u16::from_be_bytes(at::<12, 2, _>(head)) {
            TYPE_HELLO => HelloForm::Plain,
            TYPE_ARP if rest.starts_with(&ARP_HEAD) => HelloForm::Arp,
            other => return Err(HelloError::Type(other)),
        };
        let (before, rest) = bytes.split_at_checked(form.sealed_at()).ok_or(cut_off)?;
        let length = usize::from(u16::from_be_bytes(*before.last_chunk().ok_or(cut_off)?));
        Ok(Self {
            form,
            eth_dst: Mac(at::<0, 6, _>(head)),
            eth_src: Mac(at::<6, 6, _>(head)),
            sealed: rest.get(..length).ok_or(cut_off)?,
        })
    }

    /// The bytes to send.
    ///
    /// # Errors
    /// When the message is longer than a length field can say.
    pub fn emit(&self) -> Result<Vec<u8>, HelloError> {
        let length = self.sealed.len();
        let length = u16::try_from(length).map_err(|_| HelloError::TooLong(length))?;
        let from = &self.eth_src.0[..];
        let to = &self.eth_dst.0[..];
        let mut frame = [to, from, &self.form.ethertype().to_be_bytes()].concat();
        if self.form == HelloForm::Arp {
            frame.extend([&ARP_HEAD, from, &[0; 4], to, &[0; 4]].concat());
        }
        frame.extend(length.to_be_bytes());
        frame.extend(self.sealed);
        Ok(frame)
    }
}

impl Hello {
    /// Reads an opened message.
    ///
    /// # Errors
    /// The first defect.
    pub fn decode(message: &[u8]) -> Result<Self, HelloError> {
        let cut_off = HelloError::TooShort(message.len());
        let (head, names) = message.split_first_chunk::<FIXED_LEN>().ok_or(cut_off)?;
        let kind = match head[0] {
            REQUEST => HelloKind::Request,
            ANSWER => HelloKind::Answer {
                revision: u64::from_be_bytes(at::<17, 8, _>(head)),
            },
            other => return Err(HelloError::Kind(other)),
        };
        let (from, rest) = name(names).ok_or(cut_off)?;
        let (to, rest) = name(rest).ok_or(cut_off)?;
        if !rest.is_empty() {
            return Err(HelloError::TooLong(rest.len()));
        }
        Ok(Self {
            kind,
            from: checked(from)?,
            to: checked(to)?,
            nonce: u64::from_be_bytes(at::<1, 8, _>(head)),
            stamp: u64::from_be_bytes(at::<9, 8, _>(head)),
        })
    }

    /// The message to seal.
    ///
    /// # Errors
    /// When a name is not a valid Node name.
    pub fn encode(&self) -> Result<Vec<u8>, HelloError> {
        let (kind, revision) = match self.kind {
            HelloKind::Request => (REQUEST, 0),
            HelloKind::Answer { revision } => (ANSWER, revision),
        };
        let mut message = vec![kind];
        for number in [self.nonce, self.stamp, revision] {
            message.extend(number.to_be_bytes());
        }
        for name in [&self.from, &self.to] {
            let length = name.len();
            let valid = u8::try_from(length).ok().filter(|_| is_name(length));
            message.push(valid.ok_or(HelloError::Name(length))?);
            message.extend(name.as_bytes());
        }
        Ok(message)
    }

    /// The answer to this request.
    #[must_use]
    pub fn answer(&self, revision: u64) -> Self {
        Self {
            kind: HelloKind::Answer { revision },
            from: self.to.clone(),
            to: self.from.clone(),
            nonce: self.nonce,
            stamp: self.stamp,
        }
    }
}

/// A name with its length before it, and what follows.
fn name(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first()?;
    rest.split_at_checked(usize::from(*length))
}

fn checked(name: &[u8]) -> Result<NodeName, HelloError> {
    let text = std::str::from_utf8(name).ok();
    let text = text.filter(|text| is_name(text.len()));
    text.map(str::to_owned).ok_or(HelloError::Name(name.len()))
}

fn is_name(length: usize) -> bool {
    (1..=NAME_MAX).contains(&length)
}

#[cfg(test)]
mod tests;
