//! Our nftables tables and conntrack, over netlink. Each address family has a table `ferrolb`, and during a
//! detour the tables `ferrolb-detour` and `ferrolb-detour-pods`.
//!
//! Numbers without a name in the netlink crates are from `linux/netfilter/nf_tables.h`.

mod batch;
mod conntrack;
mod contents;
mod copier;
mod detour;
mod expressions;
mod family;
mod field;
mod rules;
mod sets;
mod socket;

pub(crate) use batch::{Batch, Table};
pub(crate) use conntrack::{Flow, Replies};
pub(crate) use copier::Copier;
pub(crate) use detour::{Clients, block_substitutes};
pub(crate) use rules::{PROBE_PORT, PROBE_TTL, SAMPLE_TTL};
pub(crate) use socket::Nft;
