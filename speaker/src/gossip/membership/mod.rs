//! Which speakers are alive. `roster` turns chitchat's node states into a `view`, with the evidence of
//! `heartbeats` and `echo`. `rounds` and `interval` schedule the exchanges. `key_store` decides which key seals.

pub(super) mod echo;
pub(super) mod heartbeats;
pub(super) mod interval;
pub(super) mod key_store;
pub(super) mod roster;
pub(super) mod rounds;
pub(super) mod view;
