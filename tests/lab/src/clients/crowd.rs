//! Many imitated phones behind the port of the machine `phone`. Each has a MAC address and an IPv4 address of its
//! own, resolves addresses by ARP, and reads only unicast replies.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use nix::sys::socket::sockopt::{RcvBufForce, ReceiveTimeout};
use nix::sys::socket::{MsgFlags, recv, setsockopt};
use nix::sys::time::TimeVal;

use super::phone;
use super::probe::frames::{self, REQUEST};
use crate::error::LabError;
use crate::lab::Lab;
use crate::plan::{self, Network};

/// The pause after each ten requests, so that the speakers' sockets do not overflow.
const GAP: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub struct Crowd {
    socket: OwnedFd,
    size: u32,
}

/// When the phones heard of a move.
#[derive(Debug, Clone, Copy)]
pub struct Followed {
    /// The phone that had resolved the addresses last.
    pub latest_requester: Instant,
    pub all: Instant,
}

impl Crowd {
    /// Lets each of `size` phones resolve each of `ips`.
    pub fn resolve(lab: &Lab, size: u32, ips: &[Ipv4Addr]) -> Result<Self, LabError> {
        let (socket, _) = frames::open(&phone::namespace(lab), "eth0")?;
        setsockopt(&socket, RcvBufForce, &(64 << 20))
            .and_then(|()| setsockopt(&socket, ReceiveTimeout, &TimeVal::new(0, 100_000)))
            .map_err(|source| LabError::System {
                doing: "set the options of a packet socket".to_owned(),
                source,
            })?;
        let crowd = Self { socket, size };
        let pairs = (0..size).flat_map(|number| ips.iter().map(move |ip| (number, *ip)));
        for (sent, (number, ip)) in pairs.enumerate() {
            crowd.ask(number, ip);
            if sent % 10 == 9 {
                std::thread::sleep(GAP);
            }
        }
        Ok(crowd)
    }

    /// Lets one phone resolve an address.
    pub fn ask(&self, phone: u32, ip: Ipv4Addr) {
        frames::put(&self.socket, &frames::frame(REQUEST, addresses(phone), ip));
    }

    /// Waits until each phone has heard that each of `ips` is on another node than `former`. Returns when the
    /// phones did, or else how many pairs of phone and address are missing.
    pub fn follow(
        &self,
        ips: &[Ipv4Addr],
        former: u8,
        within: Duration,
    ) -> Result<Followed, usize> {
        let former = Network::Lan.mac(plan::node_host(former));
        let mut missing: BTreeSet<(Mac, Ipv4Addr)> = (0..self.size)
            .flat_map(|number| ips.iter().map(move |ip| (addresses(number).0, *ip)))
            .collect();
        let end = Instant::now() + within;
        let mut latest_requester = end;
        while !missing.is_empty() && Instant::now() < end {
            let mut frame = [0; 42];
            if recv(self.socket.as_raw_fd(), &mut frame, MsgFlags::empty()).is_ok()
                && let [a, b, c, d, e, f, ..] = frame
                && let (phone, address) = addresses(u32::from_be_bytes([c, d, e, f]))
                && phone == Mac([a, b, c, d, e, f])
                && let Some((owner, ip)) = frames::reply_to(address, &frame)
                && owner.to_string() != former
                && missing.remove(&(phone, ip))
                && phone == addresses(self.size - 1).0
            {
                latest_requester = Instant::now();
            }
        }
        missing.is_empty().ok_or(missing.len())?;
        Ok(Followed {
            latest_requester,
            all: Instant::now(),
        })
    }
}

/// The IPv4 addresses are from the range for benchmarks (RFC 2544), which has room for 131,072 phones.
fn addresses(number: u32) -> (Mac, Ipv4Addr) {
    let [a, b, c, d] = number.to_be_bytes();
    let first = Ipv4Addr::new(198, 18, 0, 0).to_bits();
    (
        Mac([2, 0xfd, a, b, c, d]),
        first.wrapping_add(number).into(),
    )
}
