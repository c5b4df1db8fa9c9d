//! Our nftables tables and conntrack, over netlink. Each address family has a table `ferrolb`, and during a
//! detour the tables `ferrolb-detour` and `ferrolb-detour-pods`. The table `ferrolb-reset` exists while
//! connections lead to a dead pod or to a substitute. `ferrolb-replies` and `ferrolb-loops` exist for pools that
//! need them.
//!
//! Numbers without a name in the netlink crates are from `linux/netfilter/nf_tables.h`.

pub(crate) mod attributes;
pub(crate) mod batch;
pub(crate) mod chain;
pub(crate) mod conntrack;
mod counters;
mod device;
pub(crate) mod dup_method;
pub(crate) mod elements;
pub(crate) mod expressions;
pub(crate) mod family;
pub(crate) mod field;
pub(crate) mod lease;
mod rewriting;
pub(crate) mod sets;
mod socket;
pub(crate) mod table;

pub(crate) use batch::Batch;
pub(crate) use conntrack::{Flow, Replies, TcpState};
pub(crate) use counters::Counter;
pub(crate) use dup_method::DupMethod;
pub(crate) use field::Rewriting;
pub(crate) use socket::Nft;
pub(crate) use table::Table;
