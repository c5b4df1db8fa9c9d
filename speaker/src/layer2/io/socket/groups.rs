//! Membership in IPv6 multicast groups, by UDP sockets that are not bound and
//! receive nothing. The kernel programs the network card for the group and
//! reports it to snooping switches (MLD, RFC 3810). Needs no privilege.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv6Addr;
use std::ops::RangeInclusive;

use socket2::{Domain, Socket, Type};

/// The kernel limits the memory for memberships per socket; this many fit easily.
const PER_SOCKET: usize = 64;

/// A group on a link, by the link's kernel index.
pub(in crate::layer2::io) type Membership = (u32, Ipv6Addr);

/// All memberships on a link, as they are ordered.
pub(in crate::layer2::io) fn on(link: u32) -> RangeInclusive<Membership> {
    (link, Ipv6Addr::UNSPECIFIED)..=(link, Ipv6Addr::from_bits(u128::MAX))
}

/// Groups that have been joined.
#[derive(Debug, Default)]
pub(in crate::layer2::io) struct Joined {
    /// Each with the number of its memberships.
    sockets: Vec<(Socket, usize)>,
    /// Indices of sockets with room for another one.
    not_full: BTreeSet<usize>,
    /// Each with the index of its socket.
    memberships: BTreeMap<Membership, usize>,
}

impl Joined {
    /// Whether the group was joined.
    pub(in crate::layer2::io) fn contains(&self, membership: Membership) -> bool {
        self.memberships.contains_key(&membership)
    }

    /// The groups joined on a link.
    pub(in crate::layer2::io) fn on(&self, link: u32) -> impl Iterator<Item = Membership> {
        let memberships = self.memberships.range(on(link));
        memberships.map(|(membership, _)| *membership)
    }

    pub(in crate::layer2::io) fn join(&mut self, (link, group): Membership) -> io::Result<()> {
        let index = self.with_room()?;
        if let Some((socket, used)) = self.sockets.get_mut(index) {
            socket.join_multicast_v6(&group, link)?;
            *used += 1;
            if *used >= PER_SOCKET {
                self.not_full.remove(&index);
            }
            self.memberships.insert((link, group), index);
        }
        Ok(())
    }

    /// Leaves a group; one on a link that is gone has been left already.
    pub(in crate::layer2::io) fn leave(&mut self, membership: Membership) {
        let Some(index) = self.memberships.remove(&membership) else {
            return;
        };
        if let Some((socket, used)) = self.sockets.get_mut(index) {
            let (link, group) = membership;
            let _ = socket.leave_multicast_v6(&group, link);
            *used = used.saturating_sub(1);
            self.not_full.insert(index);
        }
    }

    /// The index of a socket with room, opened if there is none.
    fn with_room(&mut self) -> io::Result<usize> {
        if let Some(index) = self.not_full.first() {
            return Ok(*index);
        }
        let socket = Socket::new(Domain::IPV6, Type::DGRAM.cloexec(), None)?;
        let index = self.sockets.len();
        self.sockets.push((socket, 0));
        self.not_full.insert(index);
        Ok(index)
    }
}
