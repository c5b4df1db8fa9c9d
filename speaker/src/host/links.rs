//! Links and their addresses as the kernel reports them: turns messages of rtnetlink into
//! `Links`. Needs no privilege.
//!
//! It subscribes first, then lists everything, then follows events, so nothing is
//! missed. When the kernel reports that it dropped messages, it subscribes and lists
//! again. Suitable links are also queried periodically: the kernel reports a
//! second change of carrier up to a second late, whichever link the first one concerned.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use ipnet::IpNet;
use netlink_packet_route::address::{AddressAttribute, AddressHeaderFlags, AddressMessage};
use netlink_packet_route::link::{
    self, LinkAttribute, LinkFlags, LinkInfo, LinkLayerType, LinkMessage,
};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};
use rtnetlink::packet_core::NetlinkPayload;
use rtnetlink::proto::NetlinkUnsolicitedStream;
use rtnetlink::{Handle, MulticastGroup, new_connection, new_multicast_connection};
use thiserror::Error;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::host::interfaces::{
    DefaultRoutes, Filtering, Link, LinkKind, Links, Patterns, suitable,
};
use crate::host::{default_routes, reverse_path};
use ferrolb_cluster::netlink;
use ferrolb_core::mac::Mac;

const GROUPS: [MulticastGroup; 3] = [
    MulticastGroup::Link,
    MulticastGroup::Ipv4Ifaddr,
    MulticastGroup::Ipv6Ifaddr,
];

/// How often suitable links are queried while the kernel may report a change late.
const RECHECK: Duration = Duration::from_millis(50);
/// The same at rest. Links of other network namespaces count too, and are not seen here.
const RECHECK_AT_REST: Duration = Duration::from_millis(250);
/// How often sysctls and routes are read, which send us no event.
const RECHECK_SETTINGS: Duration = Duration::from_secs(5);

/// For how long after a change the kernel may report the next one late, and some more.
const LATE: Duration = Duration::from_millis(1500);

type Events = NetlinkUnsolicitedStream<RouteNetlinkMessage>;

/// The kernel has dropped events, because the socket's buffer was full.
struct Overrun;

/// The links can no longer be followed.
#[derive(Debug, Error)]
pub enum LinksError {
    /// No netlink socket.
    #[error("cannot open a netlink socket for link and address events")]
    Open(#[source] std::io::Error),
    /// The kernel did not list them.
    #[error("cannot list links and addresses over netlink")]
    List(#[source] std::io::Error),
    #[error("the netlink socket for link events was closed")]
    Closed,
}

/// Publishes all links of this node at the start and after each change, until cancelled. Suitable links
/// that are not excluded are also polled.
///
/// # Errors
/// When the kernel's events cannot be read; there is no retry here.
pub async fn watch(
    out: watch::Sender<Arc<Links>>,
    exclude: Patterns,
    cancel: CancellationToken,
) -> Result<(), LinksError> {
    loop {
        // After an overrun, the old socket still has events that are older than the next list.
        let (subscription, _, events) =
            new_multicast_connection(&GROUPS).map_err(LinksError::Open)?;
        // On a socket that events have filled, the kernel would drop the answer to a query too.
        let (queries, handle, _) = new_connection().map_err(LinksError::Open)?;
        let Overrun = tokio::select! {
            () = cancel.cancelled() => return Ok(()),
            _ = subscription => return Err(LinksError::Closed),
            _ = queries => return Err(LinksError::Closed),
            ended = publish(&handle, events, &exclude, &out) => ended?,
        };
    }
}

async fn publish(
    handle: &Handle,
    mut events: Events,
    exclude: &Patterns,
    out: &watch::Sender<Arc<Links>>,
) -> Result<Overrun, LinksError> {
    let mut links = list().await.map_err(LinksError::List)?;
    let mut changed_at = Instant::now();
    let mut checked_at = Instant::now();
    let mut settings_at = Instant::now();
    loop {
        if **out.borrow() != links || settings_at.elapsed() >= RECHECK_SETTINGS {
            reverse_path::update(&mut links, exclude);
            default_routes::update(&mut links, exclude);
            settings_at = Instant::now();
        }
        let changed = out.send_if_modified(|published| {
            let changed = **published != links;
            if changed {
                *published = Arc::new(links.clone());
            }
            changed
        });
        if changed {
            changed_at = Instant::now();
        }
        let recheck_at = checked_at + recheck_after(changed_at.elapsed());
        tokio::select! {
            event = events.next() => {
                let (event, _) = event.and_then(Result::ok).ok_or(LinksError::Closed)?;
                match event.payload {
                    NetlinkPayload::Overrun(_) => return Ok(Overrun),
                    NetlinkPayload::InnerMessage(message) => apply(&mut links, &message),
                    _ => {}
                }
            }
            () = sleep_until(recheck_at) => {
                recheck_suitable(handle, exclude, &mut links).await;
                checked_at = Instant::now();
            }
        }
    }
}

/// The time between two queries, if the last change of any link was so long ago.
fn recheck_after(change: Duration) -> Duration {
    if change < LATE {
        RECHECK
    } else {
        RECHECK_AT_REST
    }
}

async fn recheck_suitable(handle: &Handle, exclude: &Patterns, links: &mut Links) {
    let relevant = links
        .values()
        .filter(|link| suitable(link, exclude).is_ok());
    let indices: Vec<u32> = relevant.map(|link| link.index).collect();
    for index in indices {
        let mut answer = handle.link().dump().match_ifindex(index).execute();
        // A link that has just gone is an error here; its event follows.
        if let Ok(Some(link)) = answer.try_next().await {
            set_link(links, &link);
        }
    }
}

async fn list() -> std::io::Result<Links> {
    let mut links = Links::new();
    for link in netlink::dump(|kernel| kernel.link().dump().execute()).await? {
        set_link(&mut links, &link);
    }
    let mut addresses = addresses().await?;
    addresses.sort_by_key(created);
    for address in &addresses {
        set_address(&mut links, address, true);
    }
    Ok(links)
}

async fn addresses() -> std::io::Result<Vec<AddressMessage>> {
    netlink::dump(|kernel| kernel.address().dump().execute()).await
}

/// When this node got an address, in hundredths of a second since the kernel's start.
pub(super) async fn created_at(ip: IpAddr) -> Option<u32> {
    let is_it =
        |message: &&AddressMessage| read_address(message).is_some_and(|net| net.addr() == ip);
    addresses().await.ok()?.iter().find(is_it).and_then(created)
}

fn created(address: &AddressMessage) -> Option<u32> {
    address
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            AddressAttribute::CacheInfo(info) => Some(info.cstamp),
            _ => None,
        })
}

fn apply(links: &mut Links, message: &RouteNetlinkMessage) {
    match message {
        RouteNetlinkMessage::NewLink(link) => set_link(links, link),
        RouteNetlinkMessage::DelLink(link) if is_device(link) => {
            links.remove(&link.header.index);
        }
        RouteNetlinkMessage::NewAddress(address) => set_address(links, address, true),
        RouteNetlinkMessage::DelAddress(address) => set_address(links, address, false),
        _ => {}
    }
}

/// Bridges report their ports with messages of the same type, and Wi-Fi drivers
/// send fragments; neither describes the device itself.
fn is_device(link: &LinkMessage) -> bool {
    let wireless = |attribute: &LinkAttribute| matches!(attribute, LinkAttribute::Wireless(_));
    link.header.interface_family == AddressFamily::Unspec && !link.attributes.iter().any(wireless)
}

fn set_link(links: &mut Links, message: &LinkMessage) {
    if !is_device(message) {
        return;
    }
    let mut link = read_link(message);
    if let Some(known) = links.get_mut(&link.index) {
        if known.carrier_changes > link.carrier_changes {
            // Older than the answer to a query that arrived before it.
            return;
        }
        link.reverse_path = known.reverse_path;
        link.default_routes = std::mem::take(&mut known.default_routes);
        link.addresses = std::mem::take(&mut known.addresses);
    }
    links.insert(link.index, link);
}

fn read_link(message: &LinkMessage) -> Link {
    let has = |flag| message.header.flags.contains(flag);
    let kind = if has(LinkFlags::Loopback) {
        LinkKind::Loopback
    } else if has(LinkFlags::NoArp) {
        LinkKind::NoArp
    } else if infos(message).any(is_bond) {
        LinkKind::Bond
    } else {
        LinkKind::Plain
    };
    let mut link = Link {
        index: message.header.index,
        name: String::new(),
        mac: Mac::ZERO,
        up: has(LinkFlags::Up),
        carrier: has(LinkFlags::LowerUp),
        carrier_changes: 0,
        kind,
        mtu: 0,
        default_routes: DefaultRoutes::default(),
        reverse_path: Filtering::Harmless,
        master: None,
        addresses: Vec::new(),
    };
    let ethernet = message.header.link_layer_type == LinkLayerType::Ether;
    for attribute in &message.attributes {
        match attribute {
            LinkAttribute::IfName(name) => link.name.clone_from(name),
            LinkAttribute::CarrierChanges(changes) => link.carrier_changes = *changes,
            LinkAttribute::Mtu(mtu) => link.mtu = *mtu,
            LinkAttribute::Controller(master) => link.master = Some(*master),
            LinkAttribute::Address(address) if ethernet => {
                link.mac = address.as_slice().try_into().map_or(Mac::ZERO, Mac);
            }
            _ => {}
        }
    }
    if infos(message).any(|info| matches!(info, LinkInfo::PortKind(link::InfoPortKind::Vrf))) {
        link.master = None;
    }
    link
}

fn infos(message: &LinkMessage) -> impl Iterator<Item = &LinkInfo> {
    message
        .attributes
        .iter()
        .flat_map(|attribute| match attribute {
            LinkAttribute::LinkInfo(infos) => infos.as_slice(),
            _ => &[],
        })
}

fn is_bond(info: &LinkInfo) -> bool {
    matches!(info, LinkInfo::Kind(kind) if ["bond", "team"].contains(&kind.to_string().as_str()))
}

fn set_address(links: &mut Links, message: &AddressMessage, present: bool) {
    let Some(link) = links.get_mut(&message.header.index) else {
        return;
    };
    let Some(address) = read_address(message) else {
        return;
    };
    let present = present && !(is_link_local(address) && is_tentative(message));
    if !present {
        link.addresses.retain(|known| *known != address);
    } else if !link.addresses.contains(&address) {
        link.addresses.push(address);
    }
}

/// A link-local address may not be used before duplicate address detection has passed (RFC 4862 §5.4).
/// The kernel then sends another event.
fn is_tentative(message: &AddressMessage) -> bool {
    let flags = message.header.flags;
    flags.intersects(AddressHeaderFlags::Tentative | AddressHeaderFlags::DadFailed)
}

fn is_link_local(address: IpNet) -> bool {
    matches!(address.addr(), IpAddr::V6(ip) if ip.is_unicast_link_local())
}

/// On a point-to-point link `Address` is the peer's address and `Local` is ours.
fn read_address(message: &AddressMessage) -> Option<IpNet> {
    let mut address: Option<IpAddr> = None;
    for attribute in &message.attributes {
        match attribute {
            AddressAttribute::Local(local) => address = Some(*local),
            AddressAttribute::Address(other) => address = address.or(Some(*other)),
            _ => {}
        }
    }
    IpNet::new(address?, message.header.prefix_len).ok()
}

#[cfg(test)]
mod tests;
