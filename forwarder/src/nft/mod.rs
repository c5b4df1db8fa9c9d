//! Our nftables tables, over netlink: one table `ferrolb` for each address family.
//!
//! Numbers without a name in the netlink crates are from `linux/netfilter/nf_tables.h`.

mod batch;
mod expressions;
mod family;
mod rules;
mod sets;
mod socket;

pub(crate) use batch::Batch;
pub(crate) use rules::{PROBE_PORT, PROBE_TTL};
pub(crate) use socket::Nft;
