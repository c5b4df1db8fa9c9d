//! What each fault does to the machines and the networks.

use std::sync::Arc;
use std::time::Duration;

use ferrolb_speaker::layer2::agent::{Agent, Leaving};
use ferrolb_speaker::layer2::gossip_keys;
use rand::RngExt;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::member::node_name;
use crate::harness::scene;
use crate::harness::world::{Event, World};

impl World {
    /// Applies a fault, or its end.
    pub(crate) fn apply(&mut self, fault: Fault) {
        self.note(format!("fault: {fault:?}"));
        let now = self.now;
        self.oracle.disturb(now);
        match fault {
            Fault::Lan(station, side) => self.lan.put(station, side),
            Fault::Gossip(station, side) => self.gossip.put(station, side),
            Fault::Tx(station, works) => set(&mut self.lan.tx_dead, station, !works),
            Fault::Rx(station, works) => set(&mut self.lan.rx_dead, station, !works),
            Fault::GossipTx(station, works) => {
                set(&mut self.gossip.tx_dead, station, !works);
            }
            Fault::GossipRx(station, works) => set(&mut self.gossip.rx_dead, station, !works),
            Fault::Carrier(station, carrier) => self.carrier(station, carrier),
            Fault::GossipLost(lost) => self.gossip.loses_all = lost,
            Fault::FramesLost(lost) => self.lan.loses_all = lost,
            Fault::HellosLost(lost) => self.lan.loses_hellos = lost,
            Fault::Hellos(station, pass) => set(&mut self.lan.without_hellos, station, !pass),
            Fault::ArpHellosLost(lost) => self.lan.loses_arp_hellos = lost,
            Fault::PortsFiltered(filtered) => self.lan.filters_ports = filtered,
            Fault::Reordered(reorders) => {
                (self.gossip.reorders, self.lan.reorders) = (reorders, reorders);
            }
            Fault::Freeze(station, freeze) => self.freeze(station, freeze),
            Fault::Kill(station) => self.hosts[station].process = None,
            Fault::Off(station) => {
                self.hosts[station].process = None;
                self.hosts[station].on = false;
                self.hosts[station].boot = self.hosts[station].boot.map(|boot| boot + 1);
                self.hosts[station].has_kubelet = false;
            }
            Fault::Boot(station) => self.hosts[station].on = true,
            Fault::Start(station) => self.start(station),
            Fault::Drain(station) => self.stop(station, Leaving::ForGood),
            Fault::Stop(station) => self.stop(station, Leaving::ToRestart),
            Fault::Signal(station) => {
                self.tell(station, |agent| agent.leave(Leaving::ToRestart, now))
            }
            Fault::Kubelet(station, runs) => self.hosts[station].has_kubelet = runs,
            Fault::Notice(station, shuts_down) => self.notice(station, shuts_down),
            Fault::Ineligible(station, ip, ineligible) => {
                let ip = self.ips[ip];
                if let Some(desired_ip) = self.desired.get_mut(&ip) {
                    scene::set_ineligible(desired_ip, station, ineligible);
                }
                self.desired_changed();
            }
            Fault::Prefer(station, ip, score) => self.prefer(station, ip, score),
        }
    }

    fn prefer(&mut self, station: usize, ip: usize, score: u32) {
        let ip = self.ips[ip];
        let nodes = self
            .desired
            .get_mut(&ip)
            .map(|desired| &mut Arc::make_mut(desired).nodes);
        if let Some(node) = nodes.and_then(|nodes| nodes.get_mut(&node_name(station))) {
            node.score = score;
        }
        self.desired_changed();
    }

    /// Gives an input to a running agent.
    pub(crate) fn tell(&mut self, station: usize, input: impl FnOnce(&mut Agent)) {
        if let Some(process) = self.process(station) {
            input(&mut process.speaker.agent);
            self.poll(station);
        }
    }

    fn stop(&mut self, station: usize, how: Leaving) {
        let now = self.now;
        self.tell(station, |agent| {
            agent.own_pod_deleted();
            agent.leave(how, now);
        });
    }

    fn notice(&mut self, station: usize, shuts_down: bool) {
        for reader in 0..self.size.stations {
            let nodes = shuts_down.then(|| node_name(station));
            self.tell(reader, |agent| {
                agent.shutdowns_reported(nodes.into_iter().collect())
            });
        }
    }

    /// The API server reports the desired IPs to every speaker.
    pub(crate) fn desired_changed(&mut self) {
        let desired = self.shared_desired();
        for station in 0..self.size.stations {
            if let Some(process) = self.hosts[station].process.as_mut() {
                process.speaker.set_desired(desired.clone());
                self.poll(station);
            }
        }
    }

    fn carrier(&mut self, station: usize, carrier: bool) {
        self.hosts[station].carrier = carrier;
        if let Some(process) = self.hosts[station].process.as_mut() {
            process.returned = carrier;
        }
        self.links_changed(station);
    }

    /// The kernel reports the links with carrier to the speaker.
    fn links_changed(&mut self, station: usize) {
        let carrier = self.hosts[station].carrier;
        let now = self.now;
        if let Some(process) = self.hosts[station].process.as_mut() {
            let links = carrier.then(|| scene::link(station));
            process
                .speaker
                .agent
                .links_changed(links.into_iter().collect(), now);
            self.poll(station);
        }
    }

    fn start(&mut self, station: usize) {
        self.hosts[station].on = true;
        self.hosts[station].freeze = Freeze::No;
        self.hosts[station].has_kubelet = true;
        if self.hosts[station].process.is_some() {
            return;
        }
        let (now, desired) = (self.now, self.shared_desired());
        let start = self.hosts[station].start(self.size, desired, now);
        self.probes.speaker_started(station);
        let phase = self.rng.random_range(0..50_000);
        let first = now + Duration::from_micros(phase);
        let placements = self.placements.clone().into_iter();
        if let Some(process) = self.process(station) {
            process.speaker.agent.pods_placed(placements, now);
            process.round_at = Some(first);
        }
        self.schedule(first, Event::Round(station, start));
        let mut keys = self.mode.keys(station);
        keys.push(gossip_keys::boot(self.hosts[station].boot));
        self.publish(station, &keys);
        self.links_changed(station);
    }
}

fn set(dead: &mut std::collections::BTreeSet<usize>, station: usize, is_dead: bool) {
    if is_dead {
        dead.insert(station);
    } else {
        dead.remove(&station);
    }
}
