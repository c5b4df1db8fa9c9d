//! The parts of a lab: its LAN, control plane, nodes and add-ons.

pub(crate) mod control_plane;
pub(crate) mod coredns;
pub(crate) mod credentials;
pub(crate) mod ferrolb;
pub(crate) mod flags;
pub(crate) mod flannel;
pub(crate) mod lan;
pub mod node;
pub(crate) mod pki;
pub mod relay;
