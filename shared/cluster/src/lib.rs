//! What the speaker and `ferrolb-bgp` both watch, cut down to the views of `ferrolb-eligibility`, and how both
//! list the tables of their node's kernel.

pub mod backends;
pub mod convert;
pub mod netlink;
pub mod proxy_watch;
pub mod sticky_routes;
pub mod watches;
