//! An access point that answers ARP for its clients, on the simulated LAN. The access point learns
//! addresses from frames, and mistakes the sender of a probe for the owner of the probed address. Also a
//! switch whose table is never corrected.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::mac::Mac;
use ferrolb_speaker::layer2::wire::answer::answer;
use ferrolb_speaker::layer2::wire::frame::{Form, Frame};
use ferrolb_speaker::layer2::wire::ndp::Message;

use crate::fault::Fault;
use crate::replay::{ensure, on_seeds, picked};
use crate::scene;
use crate::world::{Event, World};

/// A host that is no station.
const STRANGER: Mac = Mac([6, 0, 0, 0, 0, 1]);

#[derive(Debug, Default)]
pub(crate) struct AccessPoint {
    /// Where it believes each address to be.
    learned: BTreeMap<IpAddr, Mac>,
    /// The addresses for which the access point answers, regardless of their real owners.
    table: BTreeMap<IpAddr, Mac>,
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
    pub(super) fn send_frame(&mut self, from: usize, frame: Frame) {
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

/// Checks that each address is where the access point believes it to be.
fn knows_no_wrong_owner(world: &World) -> Result<(), String> {
    for (address, mac) in &world.access_point.learned {
        let is_its_own = |station| scene::addresses(station).contains(address);
        let is_right = match world.owners(*address)[..] {
            [owner] => scene::mac(owner) == *mac,
            _ => scene::station(*mac).is_some_and(is_its_own),
        };
        let message = format!("the access point believes that {address} is at {mac}");
        ensure(world, is_right, &message)?;
    }
    Ok(())
}

/// Where hellos are lost, ARP requests and solicitations take their place.
#[test]
fn no_question_about_an_announced_ip_teaches_an_access_point_a_wrong_owner() {
    for hellos_lost in [false, true] {
        on_seeds(2, |seed| {
            let mut world = World::settled(3, 6, seed);
            world.apply(Fault::HellosLost(hellos_lost));
            // What it learned while new addresses were tested is corrected by announcements.
            world.access_point = AccessPoint::default();
            world.run(Duration::from_secs(70));
            knows_no_wrong_owner(&world)?;
            // The others ask whether the station is alive, and after a while for each of its IPs.
            let doubted = picked(&world, seed);
            world.apply(Fault::Gossip(doubted, 1));
            world.run(Duration::from_secs(40));
            knows_no_wrong_owner(&world)
        });
    }
}

/// A cluster whose speakers have noticed that the network drops their plain hellos, and perhaps those
/// `in_arp`.
fn without_hellos(ips: usize, in_arp: bool, seed: u64) -> World {
    let mut world = World::settled(3, ips, seed);
    world.apply(Fault::ArpHellosLost(in_arp));
    world.apply(Fault::HellosLost(true));
    world.run(Duration::from_secs(20));
    world
}

fn is_replaced_although_a_switch_answers(arp_hellos_lost: bool, within: Duration) {
    on_seeds(4, |seed| {
        let mut world = without_hellos(6, arp_hellos_lost, seed);
        let dead = picked(&world, seed);
        let its = world.claimed_by(dead).into_iter();
        world.access_point.table = its.map(|ip| (ip, scene::mac(dead))).collect();
        world.apply(Fault::Off(dead));
        world.run(within);
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have one owner")
    });
}

#[test]
fn a_switch_that_answers_for_a_dead_node_delays_no_failover_where_hellos_in_arp_pass() {
    is_replaced_although_a_switch_answers(false, Duration::from_secs(1));
}

#[test]
fn a_switch_that_answers_for_a_dead_node_keeps_its_ips_for_three_minutes_at_most() {
    is_replaced_although_a_switch_answers(true, Duration::from_secs(180));
}

/// Each announces its only IP once a minute.
#[test]
fn an_owner_that_neither_gossip_nor_hellos_reach_keeps_its_ip() {
    on_seeds(2, |seed| {
        let mut world = without_hellos(3, true, seed);
        let (from, lost) = (world.now, picked(&world, seed));
        world.apply(Fault::Gossip(lost, 1));
        world.run(Duration::from_secs(300));
        ensure(&world, world.taken_since(from).count() == 0, "an IP moved")
    });
}
