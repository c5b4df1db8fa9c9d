//! The neighbours of both families that this node's kernel knows, asked for over rtnetlink.
//! Needs no privilege.

use std::net::IpAddr;
use std::time::Duration;

use netlink_packet_route::neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage};
use tokio::runtime::Handle;
use tokio::time::timeout;

use ferrolb_cluster::netlink;
use ferrolb_core::mac::Mac;

/// The engine waits for the list, and a speaker whose engine stands still for longer is mute.
const PATIENCE: Duration = Duration::from_millis(20);

/// The neighbours with their hardware addresses; none if the kernel does not list them at once.
pub async fn neighbours() -> Vec<(IpAddr, Mac)> {
    // The request can wait for the kernel's network lock, which no timeout interrupts.
    let listing = tokio::task::spawn_blocking(|| Handle::current().block_on(list()));
    match timeout(PATIENCE, listing).await {
        Ok(Ok(Some(neighbours))) => neighbours,
        _ => Vec::new(),
    }
}

async fn list() -> Option<Vec<(IpAddr, Mac)>> {
    let messages = netlink::dump(|kernel| kernel.neighbour().dump().execute()).await;
    Some(messages.ok()?.iter().filter_map(neighbour).collect())
}

/// An unanswered neighbour entry has no hardware address, and a multicast entry has a group address.
fn neighbour(message: &NeighbourMessage) -> Option<(IpAddr, Mac)> {
    let mut ip = None;
    let mut mac = Mac::ZERO;
    for attribute in &message.attributes {
        match attribute {
            NeighbourAttribute::Destination(NeighbourAddress::Inet(it)) => {
                ip = Some(IpAddr::V4(*it));
            }
            NeighbourAttribute::Destination(NeighbourAddress::Inet6(it)) => {
                ip = Some(IpAddr::V6(*it));
            }
            NeighbourAttribute::LinkLayerAddress(it) => {
                mac = it.as_slice().try_into().map_or(Mac::ZERO, Mac);
            }
            _ => {}
        }
    }
    mac.is_unicast().then_some((ip?, mac))
}

#[cfg(test)]
mod tests {
    use super::{IpAddr, Mac, NeighbourAttribute, NeighbourMessage, neighbour};

    fn listed(ip: &str, mac: Option<[u8; 6]>) -> Option<(IpAddr, Mac)> {
        let ip: IpAddr = ip.parse().unwrap();
        let mut message = NeighbourMessage::default();
        let mac = mac.map(|mac| NeighbourAttribute::LinkLayerAddress(mac.to_vec()));
        message.attributes = vec![NeighbourAttribute::Destination(ip.into())];
        message.attributes.extend(mac);
        neighbour(&message)
    }

    #[test]
    fn a_neighbour_that_answers_has_a_hardware_address() {
        let mac = [2, 0, 0, 0, 0, 2];
        for ip in ["192.0.2.2", "2001:db8::2"] {
            let expected = (ip.parse().unwrap(), Mac(mac));
            assert_eq!(listed(ip, Some(mac)), Some(expected));
            assert_eq!(listed(ip, None), None);
            assert_eq!(listed(ip, Some([0; 6])), None);
        }
        assert_eq!(listed("ff02::1", Some([0x33, 0x33, 0, 0, 0, 1])), None);
    }
}
