//! How a gossip message is sealed: XChaCha20-Poly1305 under a key that all
//! speakers share. Pure: the nonce comes in as an argument.
//!
//! Layout of a datagram, in bytes:
//!
//! | offset | length | what |
//! |---|---|---|
//! | 0 | 1 | version of this layout: 2 |
//! | 1 | 4 | key id: the first bytes of SHA-256 over a fixed text and the key |
//! | 5 | 24 | nonce |
//! | 29 | message + 16 | ciphertext, then the Poly1305 tag |
//!
//! The first 29 bytes, the purpose and the cluster's name are associated data, so
//! that none can be changed: a hello is never taken for gossip, nor a message of
//! another cluster for one of ours. A key ring sends with one key and accepts
//! several, so that keys can be rotated without a gap. The keys are those of the
//! Secret, each bound to the cluster: a copy of the Secret is of no use in another one.
//!
//! The middle eight bytes of the nonce depend on the message. A virtual machine that is reverted to a snapshot
//! repeats its counters, and perhaps its random numbers, but then repeats a nonce only with the same message.
//!
//! A replayed datagram is opened again: nothing here keeps state. `session` refuses it,
//! by numbers that gossip puts into the nonce.

use std::fmt;

use chacha20poly1305::aead::{Aead, Payload};
use chacha20poly1305::{KeyInit, XChaCha20Poly1305, XNonce};
use sha2::{Digest, Sha256};
use thiserror::Error;

#[cfg(test)]
mod tests;

/// The name of the gossip cluster, sealed into every datagram.
pub(in crate::gossip) const CLUSTER: &str = "ferrolb";
/// How many bytes sealing adds to a message.
pub const OVERHEAD: usize = HEADER_LEN + TAG_LEN;
/// Bytes of a nonce. At this length random ones do not collide in practice.
pub(in crate::gossip) const NONCE_LEN: usize = 24;

const VERSION: u8 = 2;
const KEY_LEN: usize = 32;
const ID_LEN: usize = 4;
const ID_DOMAIN: &[u8] = b"ferrolb gossip key id 1";
const NONCE_DOMAIN: &[u8] = b"ferrolb nonce 1";
const CLUSTER_DOMAIN: &[u8] = b"ferrolb gossip key of a cluster 1";
const HEADER_LEN: usize = 1 + ID_LEN + NONCE_LEN;
const TAG_LEN: usize = 16;

pub type KeyBytes = [u8; KEY_LEN];

/// The key that a cluster makes of an entry of the Secret; `uid` identifies the cluster.
///
/// # Errors
/// When the entry has not exactly 32 bytes.
pub fn cluster_key(secret: &[u8], uid: &str) -> Result<KeyBytes, KeyError> {
    let secret = key_bytes(secret)?;
    let digest = Sha256::new()
        .chain_update(CLUSTER_DOMAIN)
        .chain_update(secret)
        .chain_update(uid)
        .finalize();
    Ok(digest.into())
}

fn key_bytes(secret: &[u8]) -> Result<KeyBytes, KeyError> {
    let found = secret.len();
    secret.try_into().map_err(|_| KeyError::Length { found })
}

/// The bytes are not a key.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum KeyError {
    #[error("a gossip key has 32 bytes, but the Secret holds {found}")]
    Length {
        /// The number of bytes found.
        found: usize,
    },
}

/// A message could not be sealed.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum SealError {
    /// The cipher does not take a message of this length.
    #[error("cannot seal a message of {length} bytes: too long for the cipher")]
    TooLong {
        /// The message's length in bytes.
        length: usize,
    },
}

/// A datagram was not sealed by a member of this cluster. One variant for each defect.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum OpenError {
    /// Shorter than an empty sealed message.
    #[error("{length} bytes are too few for a sealed message")]
    TooShort {
        /// The datagram's length in bytes.
        length: usize,
    },
    #[error("unknown layout version {found}")]
    Version { found: u8 },
    /// A key that is not on the ring.
    #[error("key id {} is not on the ring", hex(*id))]
    UnknownKey {
        /// The id of the key it claims.
        id: [u8; ID_LEN],
    },
    /// Authentication failed.
    #[error("authentication failed: altered, or sealed without the key")]
    Forged,
}

/// A shared key. `Debug` prints only its id.
#[derive(Clone)]
pub struct Key {
    id: [u8; ID_LEN],
    cipher: XChaCha20Poly1305,
    /// A hash that has absorbed the key, for the nonces.
    keyed_hash: Sha256,
}

impl Key {
    /// Makes a key of exactly 32 bytes.
    ///
    /// # Errors
    /// When there are more or fewer bytes.
    pub fn from_secret(secret: &[u8]) -> Result<Self, KeyError> {
        key_bytes(secret).map(Self::new)
    }

    #[must_use]
    pub fn new(bytes: KeyBytes) -> Self {
        let digest = Sha256::new()
            .chain_update(ID_DOMAIN)
            .chain_update(bytes)
            .finalize();
        Self {
            id: std::array::from_fn(|index| digest[index]),
            cipher: XChaCha20Poly1305::new(&bytes.into()),
            keyed_hash: Sha256::new_with_prefix(NONCE_DOMAIN).chain_update(bytes),
        }
    }

    /// Tells keys apart without revealing them.
    #[must_use]
    pub fn id(&self) -> String {
        hex(self.id)
    }

    /// The prefix of every message that this key seals.
    fn head(&self) -> [u8; 1 + ID_LEN] {
        let [a, b, c, d] = self.id;
        [VERSION, a, b, c, d]
    }

    /// Seals a message. The first and the last eight bytes of the nonce reach the receiver unchanged.
    ///
    /// # Errors
    /// When the message is longer than the cipher takes, far beyond any datagram.
    pub fn seal(
        &self,
        purpose: Purpose,
        plain: &[u8],
        mut nonce: [u8; NONCE_LEN],
    ) -> Result<Vec<u8>, SealError> {
        let hash = self.keyed_hash.clone().chain_update([purpose as u8]);
        let hash = hash.chain_update(nonce).chain_update(plain).finalize();
        nonce[8..16].copy_from_slice(&hash[..8]);
        let mut datagram = Vec::with_capacity(OVERHEAD + plain.len());
        datagram.extend(self.head());
        datagram.extend(nonce);
        let aad = associated(&datagram, purpose);
        let payload = Payload {
            msg: plain,
            aad: &aad,
        };
        let sealed = self.cipher.encrypt(&XNonce::from(nonce), payload);
        let length = plain.len();
        datagram.extend(sealed.map_err(|_| SealError::TooLong { length })?);
        Ok(datagram)
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key(id {})", self.id())
    }
}

/// The purpose of a sealed message. A message opens only for the same purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A fragment of a gossip message.
    Gossip = 1,
    /// A hello on a link (`layer2::wire::hello`).
    Hello = 2,
}

/// The keys of a speaker: one it sends with, and those it accepts.
#[derive(Debug, Clone, PartialEq)]
pub struct Keyring {
    /// Seals datagrams that are sent.
    pub send: Key,
    /// Open datagrams that are received.
    pub accept: Vec<Key>,
}

impl Keyring {
    /// A ring of one key, for sending and for receiving.
    ///
    /// # Errors
    /// When the secret is not exactly 32 bytes long.
    pub fn from_secret(secret: &[u8]) -> Result<Self, KeyError> {
        let send = Key::from_secret(secret)?;
        let accept = vec![send.clone()];
        Ok(Self { send, accept })
    }

    /// The message prefix of each accepted key, for filtering without decryption.
    pub fn heads(&self) -> impl Iterator<Item = [u8; 1 + ID_LEN]> {
        self.accept.iter().map(Key::head)
    }

    /// The key of a message that this ring opens.
    #[must_use]
    pub fn key_of(&self, datagram: &[u8]) -> Option<&Key> {
        let mut keys = self.accept.iter();
        keys.find(|key| datagram.starts_with(&key.head()))
    }

    /// Seals a message with the key for sending; see [`Key::seal`].
    ///
    /// # Errors
    /// See [`Key::seal`].
    pub fn seal(
        &self,
        purpose: Purpose,
        plain: &[u8],
        nonce: [u8; NONCE_LEN],
    ) -> Result<Vec<u8>, SealError> {
        self.send.seal(purpose, plain, nonce)
    }

    /// Opens a datagram and returns its message.
    ///
    /// # Errors
    /// When the datagram is damaged, or was not sealed with an accepted key for this purpose and
    /// cluster.
    pub fn open(&self, purpose: Purpose, datagram: &[u8]) -> Result<Vec<u8>, OpenError> {
        let length = datagram.len();
        if length < OVERHEAD {
            return Err(OpenError::TooShort { length });
        }
        let (header, sealed) = datagram.split_at(HEADER_LEN);
        let found = header[0];
        if found != VERSION {
            return Err(OpenError::Version { found });
        }
        let id = std::array::from_fn(|index| header[1 + index]);
        let nonce: [u8; NONCE_LEN] = std::array::from_fn(|index| header[1 + ID_LEN + index]);
        let aad = associated(header, purpose);
        let mut error = OpenError::UnknownKey { id };
        let keys = self.accept.iter();
        for key in keys.filter(|key| header.starts_with(&key.head())) {
            let payload = Payload {
                msg: sealed,
                aad: &aad,
            };
            match key.cipher.decrypt(&XNonce::from(nonce), payload) {
                Ok(plain) => return Ok(plain),
                Err(_) => error = OpenError::Forged,
            }
        }
        Err(error)
    }
}

/// The nonce of a datagram that was opened.
pub(in crate::gossip) fn nonce(datagram: &[u8]) -> Option<&[u8; NONCE_LEN]> {
    datagram.get(1 + ID_LEN..)?.first_chunk()
}

fn associated(header: &[u8], purpose: Purpose) -> Vec<u8> {
    [header, &[purpose as u8], CLUSTER.as_bytes()].concat()
}

fn hex(id: [u8; ID_LEN]) -> String {
    format!("{:08x}", u32::from_be_bytes(id))
}
