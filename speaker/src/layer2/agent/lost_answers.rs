//! Notices that clients do not receive a helper's answers. Pure.
//!
//! The MAC address in such an answer is not the sender's, so ARP inspection and some hypervisors drop the frame. The
//! client then repeats its request, about once a second.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;

/// The time between two requests of a host that has no answer. A faster host is a scanner or a monitor.
const RETRANSMISSION: Range<Duration> = Duration::from_millis(700)..Duration::from_millis(2_200);
/// Wi-Fi can lose one answer.
const LOST: u8 = 2;
/// The most requesters that we follow.
const MOST: usize = 256;

/// For each IP and requester: the time of the last request, and how many answers in a row were lost before it.
#[derive(Debug, Default)]
pub(super) struct LostAnswers(BTreeMap<(IpAddr, Mac), (Instant, u8)>);

impl LostAnswers {
    /// We have answered a request on behalf of the IP's owner. Returns true if our answers do not arrive.
    pub(super) fn answered(&mut self, ip: IpAddr, client: Mac, now: Instant) -> bool {
        self.0.retain(|_, (at, _)| now < *at + RETRANSMISSION.end);
        let before = self.0.remove(&(ip, client));
        let before = before.filter(|(at, _)| RETRANSMISSION.contains(&(now - *at)));
        let lost = before.map_or(0, |(_, lost)| lost.saturating_add(1));
        if self.0.len() < MOST {
            self.0.insert((ip, client), (now, lost));
        }
        lost >= LOST
    }
}
