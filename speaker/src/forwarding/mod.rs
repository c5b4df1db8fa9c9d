//! The speaker's part of forwarding between nodes: which nodes serve each address, and which ports need a
//! detour. The forwarder, a container of its own, writes the rules. Only `exchange`, which talks to that
//! container, does I/O.

pub(crate) mod detours;
pub(crate) mod directory;
pub(crate) mod exchange;
pub(crate) mod health;
mod members;
pub(crate) mod ping;
pub(crate) mod routes;
#[cfg(test)]
mod tests;
pub(crate) mod warnings;
