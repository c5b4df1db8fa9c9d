//! A new IP that two members test at the same time. While Services arrive, each knows other IPs
//! without an owner, so both may find that they come first. Preference and rank do not depend on
//! that. Pure.

use std::net::IpAddr;
use std::time::Instant;

use super::ip_state::give_way;
use super::{Election, rank};

/// The member `node` tests an IP as this node does; true if this node leaves it to that one. Of
/// the most preferred successors, the one with the highest rank never does.
pub fn break_tie(election: &mut Election, ip: IpAddr, node: &str, now: Instant) -> bool {
    let order = |node: &str| Some((election.orphans.preference(ip, node)?, rank(ip, node)));
    let mut gave_way = false;
    if order(node) > order(&election.me) {
        election.change(ip, now, &mut Vec::new(), |state, ctx| {
            gave_way = give_way(state, ctx);
        });
    }
    gave_way
}
