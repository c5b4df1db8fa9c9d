//! What a datagram contains, and which datagrams are accepted.

pub(super) mod fragments;
pub(super) mod seal;
pub(super) mod session;
