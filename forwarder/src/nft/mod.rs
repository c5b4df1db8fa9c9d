//! Our nftables tables and conntrack, over netlink. Each address family has a table `ferrolb`, and during a
//! detour the tables `ferrolb-detour` and `ferrolb-detour-pods`. The table `ferrolb-reset` exists while
//! connections lead to a dead pod or to a substitute.
//!
//! Numbers without a name in the netlink crates are from `linux/netfilter/nf_tables.h`.

mod attributes;
mod batch;
mod chain;
mod conntrack;
mod contents;
mod counters;
mod detour;
mod dup_method;
mod elements;
mod expressions;
mod family;
mod field;
mod ping;
mod probes;
mod reset;
mod rules;
mod sets;
mod socket;
mod table;

pub(crate) use batch::Batch;
pub(crate) use conntrack::{Flow, Replies};
pub(crate) use counters::Counter;
pub(crate) use detour::Clients;
pub(crate) use dup_method::DupMethod;
pub(crate) use probes::{PEER_TTL, PROBE_TTL, SAMPLE_TTL};
pub(crate) use reset::{Ending, Kind, Selector};
pub(crate) use socket::Nft;
pub(crate) use table::Table;
