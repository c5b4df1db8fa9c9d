//! An access point that answers ARP for its clients, on the simulated LAN. The access point learns
//! addresses from frames, and mistakes the sender of a probe for the owner of the probed address. Also a
//! switch whose table is never corrected.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_core::mac::Mac;
use ferrolb_speaker::layer2::wire::answer::answer;
use ferrolb_speaker::layer2::wire::frame::{Form, Frame};
use ferrolb_speaker::layer2::wire::ndp::Message;

use crate::harness::scene;
use crate::harness::world::{Event, World};

/// A host that is no station.
const STRANGER: Mac = Mac([6, 0, 0, 0, 0, 1]);

#[derive(Debug, Default)]
pub(crate) struct AccessPoint {
    /// Where it believes each address to be.
    pub(crate) learned: BTreeMap<IpAddr, Mac>,
    /// The addresses for which the access point answers, regardless of their real owners.
    pub(crate) table: BTreeMap<IpAddr, Mac>,
}

impl AccessPoint {
    fn learn(&mut self, frame: &Frame) {
        let address: IpAddr = match frame {
            Frame::Arp(arp) if arp.is_probe() => arp.target_ip.into(),
            Frame::Arp(arp) => arp.sender_ip.into(),
            Frame::Ndp(ndp) => match ndp.message {
                Message::Solicitation { .. } if !ndp.src.is_unspecified() => ndp.src.into(),
                _ => ndp.target.into(),
            },
        };
        self.learned.insert(address, frame.sender());
    }

    fn answer(&self, frame: &Frame) -> Option<Frame> {
        let mac = *self.table.get(&frame.target())?;
        answer(frame, mac, |_| Some(mac))
    }
}

impl World {
    pub(crate) fn send_frame(&mut self, from: usize, frame: Frame) {
        if !self.hosts[from].carrier {
            return;
        }
        self.frames[from] += 1;
        self.access_point.learn(&frame);
        if let Some(reply) = self.access_point.answer(&frame) {
            for delay in self.lan.carry(from, from, &mut self.rng) {
                self.schedule(self.now + delay, Event::Frame(from, reply));
            }
        }
        let dst = match &frame {
            Frame::Arp(frame) => frame.eth_dst,
            Frame::Ndp(frame) => frame.eth_dst,
        };
        let to = match scene::station(dst) {
            Some(station) if dst.is_unicast() => station..station + 1,
            _ => 0..self.size.stations,
        };
        for to in to.filter(|to| *to != from) {
            for delay in self.lan.carry(from, to, &mut self.rng) {
                self.schedule(self.now + delay, Event::Frame(to, frame));
            }
        }
    }

    /// A stranger announces an IP, in the form that nobody answers.
    pub(crate) fn claim_falsely(&mut self, ip: IpAddr) {
        let frame = Frame::announcement(ip, STRANGER, Form::Reply);
        self.access_point.learn(&frame);
        for to in 0..self.size.stations {
            self.schedule(self.now, Event::Frame(to, frame));
        }
    }

    /// Whether the access point believes an IP to be at a station, as every client does that hears
    /// the same.
    pub(crate) fn is_believed_at(&self, ip: IpAddr, station: usize) -> bool {
        self.access_point.learned.get(&ip) == Some(&scene::mac(station))
    }
}
