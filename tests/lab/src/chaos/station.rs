//! Stations on the LAN: one asks who has some IPs, again and again; the other floods the LAN
//! with claims.

use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use nix::sys::socket::{MsgFlags, recv};

use super::record::{Owners, Record};
use crate::clients::observe;
use crate::clients::probe::frames::{REPLY, REQUEST, frame, header, open, put, reply_to};
use crate::error::LabError;
use crate::lab::Lab;
use crate::plan::{self, Network};

/// The time between two questions for an IP, unless there are many.
const EVERY: Duration = Duration::from_millis(50);
/// The least time between two questions.
const GAP: Duration = Duration::from_millis(1);
/// The address from which they come, that of the LAN's bridge.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, plan::GATEWAY);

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

/// The IP and the node of an answer to this station; none if another host gave it.
fn answer(frame: &[u8]) -> Option<(Ipv4Addr, u8)> {
    let (mac, ip) = reply_to(ADDRESS, frame)?;
    Some((ip, observe::node_of(&mac.to_string(), ip).ok()?))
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
