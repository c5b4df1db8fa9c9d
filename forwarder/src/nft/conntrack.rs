//! Reads conntrack entries. Pure.

use std::net::{IpAddr, SocketAddr};

use ferrolb_core::forwarding::{Protocol, ServicePort};
use netlink_packet_core::Nla;
use netlink_packet_netfilter::conntrack::{
    self, ConntrackAttribute, IPTuple, ProtoInfo, ProtoInfoTCP, ProtoTuple, Status, Tuple,
};

const CTA_ID: u16 = 12;
const CTA_ZONE: u16 = 18;
// TCP_CONNTRACK_*
const ESTABLISHED: u8 = 3;
const TIME_WAIT: u8 = 7;
const CLOSE: u8 = 8;

/// A TCP or UDP entry of conntrack.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Flow {
    pub(crate) client: IpAddr,
    pub(crate) client_port: u16,
    /// The destination before NAT.
    pub(crate) port: ServicePort,
    /// The destination after NAT.
    pub(crate) endpoint: SocketAddr,
    pub(crate) replies: Replies,
    pub(crate) state: Option<TcpState>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TcpState {
    Established,
    /// Both ends have closed the connection, or one has reset it.
    Closed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replies {
    None,
    Seen,
    /// Linux assures a UDP flow that has had a reply, and is still in use after two seconds.
    Assured,
}

/// One direction of a flow.
struct Direction {
    protocol: Protocol,
    source: SocketAddr,
    destination: SocketAddr,
}

impl Flow {
    pub(crate) fn read(entry: &[ConntrackAttribute]) -> Option<Self> {
        let mut request = None;
        let mut reply = None;
        let mut replies = Replies::None;
        for attribute in entry {
            match attribute {
                ConntrackAttribute::CtaTupleOrig(tuple) => request = direction(tuple),
                ConntrackAttribute::CtaTupleReply(tuple) => reply = direction(tuple),
                ConntrackAttribute::CtaStatus(bits) if bits.contains(Status::Assured) => {
                    replies = Replies::Assured
                }
                ConntrackAttribute::CtaStatus(bits) if bits.contains(Status::SeenReply) => {
                    replies = Replies::Seen
                }
                _ => {}
            }
        }
        let request = request?;
        Some(Self {
            client: request.source.ip(),
            client_port: request.source.port(),
            port: ServicePort {
                address: request.destination,
                protocol: request.protocol,
            },
            endpoint: reply?.source,
            replies,
            state: entry.iter().find_map(tcp_state),
        })
    }
}

/// The attributes that name exactly this entry, and not a later one with the same ports.
pub(crate) fn identity(mut entry: Vec<ConntrackAttribute>) -> Vec<ConntrackAttribute> {
    entry.retain(|attribute| {
        matches!(attribute, ConntrackAttribute::CtaTupleOrig(_))
            || [CTA_ID, CTA_ZONE].contains(&attribute.kind())
    });
    entry
}

fn tcp_state(attribute: &ConntrackAttribute) -> Option<TcpState> {
    let ConntrackAttribute::CtaProtoInfo(protocols) = attribute else {
        return None;
    };
    let [ProtoInfo::TCP(fields)] = &protocols[..] else {
        return None;
    };
    fields.iter().find_map(|field| match field {
        ProtoInfoTCP::State(ESTABLISHED) => Some(TcpState::Established),
        ProtoInfoTCP::State(TIME_WAIT | CLOSE) => Some(TcpState::Closed),
        _ => None,
    })
}

fn direction(tuple: &[Tuple]) -> Option<Direction> {
    let mut protocol = None;
    let mut ips = [None; 2];
    let mut ports = [None; 2];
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
