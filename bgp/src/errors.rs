//! Why a session or BIRD does not work. Reports and conditions quote these messages. Pure.

use std::io::ErrorKind;
use std::net::IpAddr;

use ferrolb_core::bgp::QUOTABLE;
use thiserror::Error;

/// Why the node cannot configure the session with a peer. `field` is a field of the BGPPeer.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum PeerError {
    #[error("peer {of} has the session with this address and port; merge the two peers")]
    Duplicate { of: String },
    #[error("{field} {QUOTABLE}")]
    Unquotable { field: &'static str },
    #[error("the controller has not added the peer to Secret ferrolb-bgp")]
    PasswordPending,
    /// Contains the controller's explanation.
    #[error("{0}")]
    PasswordUnavailable(String),
    #[error("no path to the peer yet")]
    PathPending,
    #[error("sourceAddress: {0} is no address of this node; give the peer nodeSelectors")]
    ForeignSource(IpAddr),
    #[error("sourceAddress: needed for multihop BFD in a VRF or without a route")]
    SourceRequired,
    #[error("peerAddress: a link-local address needs the field interface instead")]
    LinkLocal,
    #[error("{field}: the node has no interface {name:?}")]
    NoInterface { field: &'static str, name: String },
    #[error("interface: cannot read the neighbours: {0}")]
    NeighbourCache(ErrorKind),
    #[error(
        "interface: {count} neighbours send IPv6 router advertisements on {interface:?}; exactly one must"
    )]
    NotOneRouter { interface: String, count: usize },
}

/// Why BIRD does not run with the latest configuration.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum BirdError {
    #[error("cannot write BIRD's configuration: {0}")]
    Write(ErrorKind),
    #[error("cannot start BIRD: {0}")]
    Start(ErrorKind),
    /// Contains the last line of BIRD's reply.
    #[error("BIRD refused its configuration ({0})")]
    Refused(String),
    #[error("BIRD does not reply")]
    NoReply,
    #[error("BIRD does not run")]
    NotRunning,
}
