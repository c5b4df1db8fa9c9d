//! The forwarder: the optional second container of a speaker's pod, and FerroLB's only process with
//! `NET_ADMIN`. The speaker says which nodes serve each address, and which ports need a detour. `plan`
//! turns the first into the elements of nftables sets, and `nft` writes both. The kernel passes the
//! packets; this process never sees one.

pub mod args;
mod checks;
mod detour_table;
mod detours;
mod forwarder;
mod nft;
mod packets;
mod plan;
mod problem;
mod proxy;
mod reset_table;
mod resets;
mod search;
mod server;
mod source_filter;
mod stale_flows;
mod tables;

pub use forwarder::Forwarder;
pub use server::serve;
