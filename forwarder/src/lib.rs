//! The forwarder: the optional second container of a speaker's pod, and FerroLB's only process with
//! `NET_ADMIN`. The speaker says which nodes serve each address, and which ports need a detour. `passing`,
//! `detours`, `resets`, `ping`, `pools` and `checks` each have their own rules, which `nft` encodes and writes. The
//! kernel passes the packets; this process never sees one.

pub mod args;
mod checks;
mod detours;
mod forwarder;
mod liveness;
mod nft;
mod packets;
mod passing;
mod ping;
mod pools;
mod resets;
mod search;
mod server;
mod tables;

pub use forwarder::Forwarder;
pub use server::Server;
