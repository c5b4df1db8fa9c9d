//! What the controller and `ferrolb-bgp` tell each other: the peers' passwords, and what each node
//! exports. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug, Display, Formatter};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::ineligible::Ineligible;
use crate::mac::Mac;

/// The password of every peer, by the peer's name. A peer without an entry gets no session, so a
/// session never starts without its password.
pub type Passwords = BTreeMap<String, Password>;

/// The TCP MD5 password of a peer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Password {
    /// The peer has no password.
    Unset,
    Set(String),
    /// The peer needs a password; the text says why there is none.
    Unavailable(String),
}

impl Debug for Password {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unset => "unset",
            Self::Set(_) => "hidden",
            Self::Unavailable(why) => why,
        })
    }
}

/// What [`is_quotable`] requires; follows the name of a field.
pub const QUOTABLE: &str =
    "must have 1 to 80 bytes and no double quote, line break or other control character";

/// Whether BIRD can take this text. Its strings have no escapes, and Linux limits MD5 keys to 80 bytes.
#[must_use]
pub fn is_quotable(text: &str) -> bool {
    (1..=80).contains(&text.len())
        && !text
            .chars()
            .any(|character| character == '"' || character.is_control())
}

/// The addresses for which a node has the same outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// What the node does about the addresses.
    pub outcome: Outcome,
    pub addresses: BTreeSet<IpAddr>,
}

/// What one node does about one address.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Outcome {
    /// The routes that BIRD exports.
    pub exports: BTreeSet<Export>,
    /// Why a route is missing, or is exported only as a last resort.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
}

/// A route to an address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Export {
    /// The name of the peer.
    pub peer: String,
    /// The length of the prefix.
    pub length: u8,
}

/// Why a node lacks a route. The later the variant, the closer the node came to exporting.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum Obstacle {
    /// No advertisement for the address selects the node.
    NotSelected,
    /// The controller has found the node silent, or the Node is not Ready.
    Failed,
    /// The node or its endpoints are not eligible.
    Node { why: Ineligible },
    /// No peer of the node takes the advertisement and the IP family.
    NoPeer,
    /// The Service's health check on the node does not pass yet.
    ProxyPending,
    /// The address is new and in a subnet of the node, so the node first asks whether a host has it.
    Probing,
    /// A session is not established.
    SessionDown {
        /// The name of the peer.
        peer: String,
        /// The state and the last error, or why the node cannot configure the session.
        error: String,
        /// Where to look for the cause.
        #[serde(default)]
        side: Side,
    },
    /// A session is established, but BIRD does not export the route.
    NotExported {
        /// The name of the peer.
        peer: String,
    },
    /// BIRD drops the routes of this IP family, because it has no valid next hop for them.
    NoNextHop {
        /// The name of the peer.
        peer: String,
    },
    /// BIRD does not run with the latest configuration.
    Bird { error: String },
    /// Another host on the node's subnet answers for the address.
    Conflict {
        /// The MAC address of that host.
        mac: Mac,
    },
    /// A newer version reports a cause that this version does not know.
    #[serde(other)]
    Unknown,
}

/// The end of a session that keeps the session down.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Side {
    /// The node cannot use the peer's settings, and does not connect.
    Node,
    /// The node connects, and the router refuses or does not reply.
    #[default]
    Router,
}

impl From<Ineligible> for Obstacle {
    fn from(why: Ineligible) -> Self {
        Self::Node { why }
    }
}

impl Display for Obstacle {
    /// The names of nodes follow.
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSelected => f.write_str("no BGPAdvertisement selects"),
            Self::Failed => f.write_str("no reply from"),
            Self::Node { why } => write!(f, "{why}"),
            Self::NoPeer => f.write_str("no BGPPeer for this advertisement and IP family on"),
            Self::ProxyPending => f.write_str("the Service's health check fails on"),
            Self::Probing => f.write_str("the probe for an address conflict still runs on"),
            Self::SessionDown { peer, error, .. } => {
                write!(f, "session with {peer} down ({error}) on")
            }
            Self::NoNextHop { peer } => write!(f, "no valid next hop for {peer} on"),
            Self::Conflict { mac } => write!(f, "another host ({mac}) uses it, seen by"),
            Self::NotExported { peer } => write!(f, "no export to {peer} on"),
            Self::Bird { error } => write!(f, "{error} on"),
            Self::Unknown => write!(f, "{}", Ineligible::Unknown),
        }
    }
}
