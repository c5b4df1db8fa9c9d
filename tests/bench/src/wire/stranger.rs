//! A stranger on the LAN who makes up a new hardware address for each frame.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrolb_core::mac::Mac;
use ferrolb_lab::netns;
use ferrolb_speaker::layer2::wire::arp::ArpFrame;

use super::socket::ArpSocket;

/// The frames of a second are sent in so many bursts.
const BURSTS: u32 = 1000;
/// The beginning of the hardware addresses that the stranger makes up.
pub(super) const MADE_UP: [u8; 2] = [2, 9];

#[derive(Debug, Clone, Copy)]
pub(crate) struct Flood {
    /// The first IP that they are about, and the number of IPs.
    pub(crate) ips: (Ipv4Addr, u32),
    /// The number of hardware addresses.
    pub(crate) macs: u32,
    /// Frames a second.
    pub(crate) rate: u32,
}

impl Flood {
    fn frame(self, number: u32) -> ArpFrame {
        let [a, b, c, d] = (number % self.macs).to_be_bytes();
        let (first, count) = self.ips;
        let (mac, nth) = (Mac([MADE_UP[0], MADE_UP[1], a, b, c, d]), number % count);
        let ip = Ipv4Addr::from_bits(first.to_bits() + nth);
        ArpFrame::probe(ip, mac)
    }
}

/// Sends until it is stopped.
pub(crate) struct Stranger {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Stranger {
    /// Begins to send through the NIC of a namespace.
    pub(crate) fn start(namespace: &str, flood: Flood) -> Result<Self> {
        let socket = netns::enter(namespace, || ArpSocket::open("eth0"))??;
        let stop = Arc::<AtomicBool>::default();
        let stopped = Arc::clone(&stop);
        let send = move || {
            let (start, mut number) = (Instant::now(), 0);
            for burst in 1.. {
                if stopped.load(Ordering::Relaxed) {
                    break;
                }
                let due = u64::from(flood.rate) * burst / u64::from(BURSTS);
                while u64::from(number) < due {
                    // What the kernel has no room for is lost, as on a LAN.
                    let _lost = socket.send(&flood.frame(number));
                    number += 1;
                }
                let next = Duration::from_secs(burst) / BURSTS;
                std::thread::sleep(next.saturating_sub(start.elapsed()));
            }
        };
        let thread = std::thread::Builder::new()
            .name("stranger".to_owned())
            .spawn(send)
            .context("cannot start the stranger")?;
        Ok(Self { stop, thread })
    }

    pub(crate) fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        // The thread cannot panic.
        let _ = self.thread.join();
    }
}
