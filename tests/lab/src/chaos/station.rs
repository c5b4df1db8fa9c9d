//! Stations on the LAN: one asks who has some IPs, again and again; the other floods the LAN
//! with claims.

use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, bind, recv, send, socket,
};

use super::record::{Owners, Record};
use crate::error::LabError;
use crate::lab::Lab;
use crate::plan::{self, Network};
use crate::{netns, observe};

/// The time between two questions for an IP, unless there are many.
const EVERY: Duration = Duration::from_millis(50);
/// The least time between two questions.
const GAP: Duration = Duration::from_millis(1);
/// The address from which they come, that of the LAN's bridge.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, plan::GATEWAY);
/// The operations of RFC 826.
const REQUEST: u8 = 1;
const REPLY: u8 = 2;

/// Asks for some IPs in turn, until it is dropped.
#[derive(Debug)]
pub struct Watch(Arc<Mutex<Record>>);

impl Watch {
    pub fn start(lab: &Lab, ips: Vec<Ipv4Addr>) -> Result<Self, LabError> {
        let (socket, mac) = open(&lab.lan_namespace(), Network::Lan.bridge())?;
        let record = Arc::<Mutex<Record>>::default();
        let heard = Arc::clone(&record);
        ips.iter()
            .for_each(|ip| locked(&heard).asked(*ip, Instant::now()));
        std::thread::spawn(move || {
            let gap = EVERY / u32::try_from(ips.len()).unwrap_or(u32::MAX).max(1);
            let (mut due, mut buffer) = (Instant::now(), [0; 128]);
            let mut turns = ips.iter().cycle();
            let ask = |ip: Ipv4Addr| {
                locked(&heard).asked(ip, Instant::now());
                put(&socket, &frame(REQUEST, (mac, ADDRESS), ip));
            };
            while Arc::strong_count(&heard) > 1 {
                let now = Instant::now();
                match recv(socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                    Ok(length) => {
                        let received = buffer.get(..length).unwrap_or_default();
                        if let Some((ip, node)) = answer(received) {
                            locked(&heard).answered(ip, node);
                        }
                        // A new owner announces the IP at once, while our next request may be a second
                        // away.
                        let new = announced(received);
                        if let Some(ip) = new.filter(|ip| locked(&heard).is_silent(*ip)) {
                            ask(ip);
                        }
                    }
                    Err(_) if now < due => sleep(GAP.min(due - now)),
                    Err(_) => {
                        due = now + gap.max(GAP);
                        if let Some(ip) = turns.next() {
                            ask(*ip);
                        }
                    }
                }
            }
        });
        Ok(Self(record))
    }

    /// The node that answers for each IP, if it has been the only one for a while.
    pub fn owners(&self) -> Result<Owners, String> {
        locked(&self.0).owners(Instant::now())
    }

    /// The longest time in which no node answered for an IP, and in which several did, since the
    /// last call.
    #[must_use]
    pub fn take_worst(&self) -> (Duration, Duration) {
        locked(&self.0).take_worst()
    }

    /// A node is about to fail: for its IPs, silence counts from now on.
    pub fn fails(&self, node: u8) {
        locked(&self.0).fails(node, Instant::now());
    }

    /// Whether a node answers for each IP now, and only one unless the LAN `is_split`.
    pub(super) fn is_served(&self, is_split: bool) -> bool {
        locked(&self.0).is_served(is_split)
    }

    /// Two nodes were right to answer until now.
    pub(super) fn forgive_overlap(&self) {
        locked(&self.0).forgive_overlap(Instant::now());
    }
}

/// The record, even if another thread has panicked.
fn locked(record: &Mutex<Record>) -> MutexGuard<'_, Record> {
    record.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Claims IPs of a pool from the client's NIC, 2,000 times a second and each time with another
/// hardware address, for five minutes.
pub fn flood(lab: &Lab) -> Result<(), LabError> {
    let (socket, _) = open(&lab.client_namespace(), "eth0")?;
    for number in 0..600_000_u32 {
        let [_, a, b, c] = number.to_be_bytes();
        let ip = Ipv4Addr::new(10, 77, 0, 240 + c % 11);
        put(&socket, &frame(REPLY, (Mac([2, 9, 9, a, b, c]), ip), ip));
        if number.is_multiple_of(100) {
            sleep(Duration::from_millis(50));
        }
    }
    Ok(())
}

/// A socket for all frames of a NIC, and the NIC's hardware address.
fn open(namespace: &str, nic: &str) -> Result<(OwnedFd, Mac), LabError> {
    let open = || -> nix::Result<(OwnedFd, Mac)> {
        let mut addresses = getifaddrs()?.filter(|interface| interface.interface_name == nic);
        let address = addresses.find_map(|interface| interface.address?.as_link_addr().copied());
        let address = address.ok_or(Errno::ENODEV)?;
        let (flags, all) = (SockFlag::SOCK_CLOEXEC, SockProtocol::EthAll);
        let socket = socket(AddressFamily::Packet, SockType::Raw, flags, all)?;
        bind(socket.as_raw_fd(), &address)?;
        Ok((socket, Mac(address.addr().ok_or(Errno::ENODEV)?)))
    };
    netns::enter(namespace, open)?.map_err(|source| LabError::System {
        doing: format!("open a packet socket on {nic}"),
        source,
    })
}

/// What the kernel has no room for is lost, as on a LAN.
fn put(socket: &OwnedFd, frame: &[u8]) {
    let _lost = send(socket.as_raw_fd(), frame, MsgFlags::empty());
}

/// An ARP frame to all stations.
fn frame(operation: u8, (mac, ip): (Mac, Ipv4Addr), target: Ipv4Addr) -> Vec<u8> {
    let (header, ip, target) = (header(operation), ip.octets(), target.octets());
    let parts: [&[u8]; 7] = [&[0xff; 6], &mac.0, &header, &mac.0, &ip, &[0; 6], &target];
    parts.concat()
}

/// ARP for IPv4 over Ethernet.
const fn header(operation: u8) -> [u8; 10] {
    [8, 6, 0, 1, 8, 0, 6, 4, 0, operation]
}

/// The IP and the node of an answer to this station; none if another host gave it.
fn answer(frame: &[u8]) -> Option<(Ipv4Addr, u8)> {
    let frame: &[u8; 42] = frame.first_chunk()?;
    if frame[12..22] != header(REPLY) || frame[38..] != ADDRESS.octets() {
        return None;
    }
    let mac: [u8; 6] = frame[22..28].try_into().ok()?;
    let ip: [u8; 4] = frame[28..32].try_into().ok()?;
    let node = observe::node_of(&Mac(mac).to_string(), ip.into()).ok()?;
    Some((ip.into(), node))
}

/// The IP that a host announces.
fn announced(frame: &[u8]) -> Option<Ipv4Addr> {
    let frame: &[u8; 42] = frame.first_chunk()?;
    let is_arp = [REQUEST, REPLY]
        .into_iter()
        .any(|operation| frame[12..22] == header(operation));
    let ip: [u8; 4] = frame[28..32].try_into().ok()?;
    (is_arp && frame[38..] == ip).then_some(ip.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_answers_of_nodes_to_the_station_count() {
        let ip = Ipv4Addr::new(10, 77, 0, 240);
        let node: Mac = Network::Lan.mac(plan::node_host(2)).parse().unwrap();
        assert_eq!(answer(&frame(REPLY, (node, ip), ADDRESS)), Some((ip, 2)));
        let (announcement, stranger) = ((node, ip, ip), (Mac([2; 6]), ip, ADDRESS));
        for (mac, ip, to) in [announcement, stranger] {
            assert_eq!(answer(&frame(REPLY, (mac, ip), to)), None);
        }
    }

    #[test]
    fn both_forms_of_an_announcement_name_its_ip_and_no_other_frame_does() {
        let (mac, ip) = (Mac([2; 6]), Ipv4Addr::new(10, 77, 0, 240));
        for form in [REQUEST, REPLY] {
            assert_eq!(announced(&frame(form, (mac, ip), ip)), Some(ip));
            assert_eq!(announced(&frame(form, (mac, ip), ADDRESS)), None);
        }
    }
}
