//! The bytes of chitchat's messages: the format of chitchat 0.11, little endian. Pure.
//!
//! A message is the [`PREAMBLE`], its kind, a digest (`Syn`, `SynAck`), the cluster's name
//! (`Syn`) and deltas (`SynAck`, `Ack`). Deltas are operations in blocks of up to 64 kB, which
//! may be compressed. Between speakers a message is preceded by a byte that says whether it
//! is compressed as a whole.

use std::net::{IpAddr, SocketAddr};

use super::{Change, DigestEntry, KEY_MAX, Message, NodeDelta, VALUE_MAX};
use crate::gossip::membership::roster::Incarnation;

/// chitchat's magic number and the version of its format.
const PREAMBLE: [u8; 3] = [0x53, 0xB0, 0];
/// The size limit of a peer's decompressed message.
const UNPACKED_MAX: usize = 1 << 18;
const BLOCK_MAX: usize = u16::MAX as usize;
/// Versions and heartbeats grow by one, so a higher value is bogus and could overflow.
const NUMBER_MAX: u64 = 1 << 48;
/// The first byte of a compressed message, and of a plain message.
const COMPRESSED: u8 = 1;
const PLAIN: u8 = 0;
/// zstd's quickest ordinary level.
const LEVEL: i32 = 1;
/// A message up to this length is not compressed: to do so costs more than the bytes that it
/// saves. Where there are few speakers, these are almost all messages.
const SHORT: usize = 256;

// The kinds of messages.
const SYN: u8 = 0;
const SYN_ACK: u8 = 1;
const ACK: u8 = 2;
const BAD_CLUSTER: u8 = 3;
// The operations in a delta.
const OP_NODE: u8 = 0;
const OP_CHANGE: u8 = 1;
const OP_MAX_VERSION: u8 = 2;
// The kinds of blocks.
const BLOCK_END: u8 = 0;
const BLOCK_COMPRESSED: u8 = 1;
const BLOCK_PLAIN: u8 = 2;

/// The message is invalid or exceeds a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::gossip) struct MalformedMessage;

type Read<T> = Result<T, MalformedMessage>;

impl Message {
    /// Reads a message from the local chitchat, without a size limit.
    ///
    /// # Errors
    /// When it is malformed.
    pub(in crate::gossip) fn read_own(bytes: &[u8]) -> Read<Self> {
        Self::read(bytes, usize::MAX)
    }

    /// Reads the digest of a local `SynAck` that has no deltas.
    ///
    /// # Errors
    /// When it is malformed.
    pub(in crate::gossip) fn read_own_digest(bytes: &[u8]) -> Read<Self> {
        let digest = Reader(bytes).digest()?;
        let deltas = Vec::new();
        Ok(Self::SynAck { digest, deltas })
    }

    /// The encoded digest of a `SynAck` without deltas; `None` for any other message.
    pub(in crate::gossip) fn write_digest_alone(&self) -> Option<Vec<u8>> {
        let Self::SynAck { digest, deltas } = self else {
            return None;
        };
        let mut out = Vec::new();
        write_digest(&mut out, digest);
        deltas.is_empty().then_some(out)
    }

    /// Reads a message and checks all that chitchat takes for granted.
    fn read(bytes: &[u8], unpacked_max: usize) -> Read<Self> {
        let mut reader = Reader(bytes);
        if reader.array()? != PREAMBLE {
            return Err(MalformedMessage);
        }
        let [kind] = reader.array()?;
        let message = match kind {
            SYN => Self::Syn {
                digest: reader.digest()?,
                cluster: reader.text(KEY_MAX)?,
            },
            SYN_ACK => Self::SynAck {
                digest: reader.digest()?,
                deltas: reader.deltas(unpacked_max)?,
            },
            ACK => Self::Ack {
                deltas: reader.deltas(unpacked_max)?,
            },
            BAD_CLUSTER => Self::BadCluster,
            _ => return Err(MalformedMessage),
        };
        let is_whole = reader.0.is_empty();
        is_whole.then_some(message).ok_or(MalformedMessage)
    }

    pub(in crate::gossip) fn write(&self) -> Vec<u8> {
        let mut out = PREAMBLE.to_vec();
        match self {
            Self::Syn { digest, cluster } => {
                out.push(SYN);
                write_digest(&mut out, digest);
                write_text(&mut out, cluster);
            }
            Self::SynAck { digest, deltas } => {
                out.push(SYN_ACK);
                write_digest(&mut out, digest);
                write_deltas(&mut out, deltas);
            }
            Self::Ack { deltas } => {
                out.push(ACK);
                write_deltas(&mut out, deltas);
            }
            Self::BadCluster => out.push(BAD_CLUSTER),
        }
        out
    }

    /// Encodes the message for the wire.
    pub(in crate::gossip) fn pack(&self) -> Vec<u8> {
        let plain = self.write();
        let is_long = plain.len() > SHORT;
        match is_long.then(|| zstd::bulk::compress(&plain, LEVEL)) {
            Some(Ok(packed)) if packed.len() < plain.len() => [&[COMPRESSED], &packed[..]].concat(),
            _ => [&[PLAIN], &plain[..]].concat(),
        }
    }

    /// Reads what [`pack`](Self::pack) wrote.
    ///
    /// # Errors
    /// When it is malformed or beyond the limits.
    pub(in crate::gossip) fn unpack(bytes: &[u8]) -> Read<Self> {
        let message = match bytes.split_first().ok_or(MalformedMessage)? {
            (&COMPRESSED, body) => Self::read(&decompress(body, UNPACKED_MAX)?, UNPACKED_MAX)?,
            (&PLAIN, body) => Self::read(body, UNPACKED_MAX)?,
            _ => return Err(MalformedMessage),
        };
        // Queued messages use memory too.
        let is_part = match &message {
            Self::SynAck { deltas, .. } | Self::Ack { deltas } => {
                NodeDelta::fit_into_a_part(deltas)
            }
            _ => true,
        };
        is_part.then_some(message).ok_or(MalformedMessage)
    }
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Read<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(MalformedMessage)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Read<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk().ok_or(MalformedMessage)?;
        self.0 = rest;
        Ok(*taken)
    }

    fn length(&mut self) -> Read<usize> {
        Ok(u16::from_le_bytes(self.array()?).into())
    }

    /// A version or a heartbeat.
    fn number(&mut self) -> Read<u64> {
        let number = u64::from_le_bytes(self.array()?);
        (number <= NUMBER_MAX)
            .then_some(number)
            .ok_or(MalformedMessage)
    }

    fn text(&mut self, limit: usize) -> Read<String> {
        let length = self.length()?;
        if length > limit {
            return Err(MalformedMessage);
        }
        let text = str::from_utf8(self.take(length)?).map_err(|_| MalformedMessage)?;
        Ok(text.to_owned())
    }

    fn incarnation(&mut self) -> Read<Incarnation> {
        let node = self.text(KEY_MAX)?;
        let generation = u64::from_le_bytes(self.array()?);
        let ip: IpAddr = match self.array()? {
            [4] => self.array::<4>()?.into(),
            [6] => self.array::<16>()?.into(),
            _ => return Err(MalformedMessage),
        };
        let port = u16::from_le_bytes(self.array()?);
        let addr = SocketAddr::new(ip, port);
        Ok(Incarnation {
            node,
            generation,
            addr,
        })
    }

    fn digest(&mut self) -> Read<Vec<DigestEntry>> {
        (0..self.length()?)
            .map(|_| {
                Ok(DigestEntry {
                    id: self.incarnation()?,
                    heartbeat: self.number()?,
                    last_gc_version: self.number()?,
                    max_version: self.number()?,
                })
            })
            .collect()
    }

    fn deltas(&mut self, unpacked_max: usize) -> Read<Vec<NodeDelta>> {
        let operations = self.unpack(unpacked_max)?;
        let mut reader = Reader(&operations);
        let mut all: Vec<NodeDelta> = Vec::new();
        while !reader.0.is_empty() {
            match (reader.array()?, all.last_mut()) {
                ([OP_NODE], _) => all.push(NodeDelta {
                    id: reader.incarnation()?,
                    last_gc_version: reader.number()?,
                    from_version: reader.number()?,
                    changes: Vec::new(),
                    max_version: None,
                }),
                ([OP_CHANGE], Some(delta)) if delta.max_version.is_none() => {
                    let change = reader.change()?;
                    if change.version <= delta.final_version() {
                        return Err(MalformedMessage);
                    }
                    delta.changes.push(change);
                }
                ([OP_MAX_VERSION], Some(delta))
                    if delta.changes.is_empty() && delta.max_version.is_none() =>
                {
                    delta.max_version = Some(reader.number()?);
                }
                _ => return Err(MalformedMessage),
            }
        }
        Ok(all)
    }

    fn change(&mut self) -> Read<Change> {
        Ok(Change {
            key: self.text(KEY_MAX)?,
            value: self.text(VALUE_MAX)?,
            version: self.number()?,
            deleted: match self.array()? {
                [0] => false,
                [1] => true,
                _ => return Err(MalformedMessage),
            },
        })
    }

    /// The operations in all blocks.
    fn unpack(&mut self, limit: usize) -> Read<Vec<u8>> {
        let mut unpacked = Vec::new();
        loop {
            let [kind] = self.array()?;
            if kind == BLOCK_END {
                return Ok(unpacked);
            }
            let length = self.length()?;
            let block = self.take(length)?;
            match kind {
                BLOCK_COMPRESSED => unpacked.extend(decompress(block, BLOCK_MAX)?),
                BLOCK_PLAIN => unpacked.extend(block),
                _ => return Err(MalformedMessage),
            }
            if unpacked.len() > limit {
                return Err(MalformedMessage);
            }
        }
    }
}

/// Decompresses to at most `limit` bytes. Allocates no more than the result needs, if its length is
/// given.
fn decompress(bytes: &[u8], limit: usize) -> Read<Vec<u8>> {
    let length = zstd::zstd_safe::get_frame_content_size(bytes).unwrap_or_default();
    let length = length.and_then(|length| usize::try_from(length).ok());
    let room = length.map_or(limit, |length| length.min(limit));
    zstd::bulk::decompress(bytes, room).map_err(|_| MalformedMessage)
}

/// Writes a text, the length first. None is longer than [`VALUE_MAX`].
fn write_text(out: &mut Vec<u8>, text: &str) {
    let length = u16::try_from(text.len()).unwrap_or(u16::MAX);
    out.extend(length.to_le_bytes());
    out.extend(&text.as_bytes()[..length.into()]);
}

fn write_incarnation(out: &mut Vec<u8>, id: &Incarnation) {
    write_text(out, &id.node);
    out.extend(id.generation.to_le_bytes());
    match id.addr.ip() {
        IpAddr::V4(ip) => {
            out.push(4);
            out.extend(ip.octets());
        }
        IpAddr::V6(ip) => {
            out.push(6);
            out.extend(ip.octets());
        }
    }
    out.extend(id.addr.port().to_le_bytes());
}

fn write_digest(out: &mut Vec<u8>, digest: &[DigestEntry]) {
    let count = u16::try_from(digest.len()).unwrap_or(u16::MAX);
    out.extend(count.to_le_bytes());
    for entry in &digest[..count.into()] {
        write_incarnation(out, &entry.id);
        for number in [entry.heartbeat, entry.last_gc_version, entry.max_version] {
            out.extend(number.to_le_bytes());
        }
    }
}

fn write_deltas(out: &mut Vec<u8>, deltas: &[NodeDelta]) {
    let mut operations = Vec::new();
    for delta in deltas {
        operations.push(OP_NODE);
        write_incarnation(&mut operations, &delta.id);
        operations.extend(delta.last_gc_version.to_le_bytes());
        operations.extend(delta.from_version.to_le_bytes());
        for change in &delta.changes {
            operations.push(OP_CHANGE);
            write_text(&mut operations, &change.key);
            write_text(&mut operations, &change.value);
            operations.extend(change.version.to_le_bytes());
            operations.push(change.deleted.into());
        }
        if let Some(max_version) = delta.max_version {
            operations.push(OP_MAX_VERSION);
            operations.extend(max_version.to_le_bytes());
        }
    }
    for block in operations.chunks(BLOCK_MAX) {
        out.push(BLOCK_PLAIN);
        out.extend(u16::try_from(block.len()).unwrap_or(u16::MAX).to_le_bytes());
        out.extend(block);
    }
    out.push(BLOCK_END);
}

#[cfg(test)]
mod tests {
    use super::{UNPACKED_MAX, decompress};

    #[test]
    fn what_is_decompressed_takes_no_more_memory_than_it_needs() {
        let packed = zstd::bulk::compress(&[7; 1_000], 1).unwrap();
        let unpacked = decompress(&packed, UNPACKED_MAX).unwrap();
        assert_eq!(unpacked, [7; 1_000]);
        assert!(unpacked.capacity() < 2_000, "{}", unpacked.capacity());
    }
}
