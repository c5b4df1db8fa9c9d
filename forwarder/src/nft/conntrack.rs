//! Finds the conntrack entries that keep a client on a lost endpoint. Pure.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use ferrolb_core::forwarding::{Detour, Protocol, ServicePort};
use netlink_packet_core::Nla;
use netlink_packet_netfilter::conntrack::{
    self, ConntrackAttribute, IPTuple, ProtoTuple, Status, Tuple,
};

const CTA_ID: u16 = 12;
const CTA_ZONE: u16 = 18;

/// The lost endpoints of each port.
pub(super) struct Lost(BTreeSet<(ServicePort, SocketAddr)>);

/// One direction of a flow.
struct Direction {
    protocol: Protocol,
    source: SocketAddr,
    destination: SocketAddr,
}

impl Lost {
    pub(super) fn of(detours: &[Detour]) -> Self {
        let mut all = BTreeSet::new();
        for detour in detours {
            all.extend(detour.lost.iter().map(|endpoint| (detour.port, *endpoint)));
        }
        Self(all)
    }

    /// A TCP connection that has had a reply is not stuck: it survives if the node was only paused.
    pub(super) fn is_stuck(&self, entry: &[ConntrackAttribute]) -> bool {
        let (mut request, mut reply, mut is_answered) = (None, None, true);
        for attribute in entry {
            match attribute {
                ConntrackAttribute::CtaTupleOrig(tuple) => request = direction(tuple),
                ConntrackAttribute::CtaTupleReply(tuple) => reply = direction(tuple),
                ConntrackAttribute::CtaStatus(bits) => {
                    is_answered = bits.contains(Status::SeenReply);
                }
                _ => {}
            }
        }
        request.zip(reply).is_some_and(|(request, reply)| {
            let (address, protocol) = (request.destination, request.protocol);
            let port = ServicePort { address, protocol };
            self.0.contains(&(port, reply.source)) && (protocol == Protocol::Udp || !is_answered)
        })
    }
}

/// The attributes that name exactly this entry, and not a later one with the same ports.
pub(super) fn identity(mut entry: Vec<ConntrackAttribute>) -> Vec<ConntrackAttribute> {
    entry.retain(|attribute| {
        matches!(attribute, ConntrackAttribute::CtaTupleOrig(_))
            || [CTA_ID, CTA_ZONE].contains(&attribute.kind())
    });
    entry
}

fn direction(tuple: &[Tuple]) -> Option<Direction> {
    let (mut protocol, mut ips, mut ports) = (None, [None; 2], [None; 2]);
    for part in tuple {
        match part {
            Tuple::Ip(fields) => fields.iter().for_each(|field| match field {
                IPTuple::SourceAddress(ip) => ips[0] = Some(*ip),
                IPTuple::DestinationAddress(ip) => ips[1] = Some(*ip),
                _ => {}
            }),
            Tuple::Proto(fields) => fields.iter().for_each(|field| match field {
                ProtoTuple::Protocol(conntrack::Protocol::Tcp) => protocol = Some(Protocol::Tcp),
                ProtoTuple::Protocol(conntrack::Protocol::Udp) => protocol = Some(Protocol::Udp),
                ProtoTuple::SourcePort(port) => ports[0] = Some(*port),
                ProtoTuple::DestinationPort(port) => ports[1] = Some(*port),
                _ => {}
            }),
            _ => {}
        }
    }
    Some(Direction {
        protocol: protocol?,
        source: SocketAddr::new(ips[0]?, ports[0]?),
        destination: SocketAddr::new(ips[1]?, ports[1]?),
    })
}
