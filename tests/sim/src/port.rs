//! Checks of the ports of speakers: asked by an agent, answered by the kernel of the other
//! machine, whether or not its speaker runs.

use ferrolb_core::key::NodeName;
use ferrolb_speaker::layer2::liveness::restart::{PortAnswer, PortState};

use crate::member::{gossip_address, node_name};
use crate::scene;
use crate::world::{Event, World};

impl World {
    /// Connects to the port of the speaker on this node.
    pub(super) fn check_port(&mut self, from: usize, node: &NodeName) {
        let to = (0..self.size.stations).find(|station| node_name(*station) == *node);
        if let Some(to) = to.filter(|_| self.hosts[from].carrier) {
            for delay in self.lan.carry(from, to, &mut self.rng) {
                self.schedule(self.now + delay, Event::PortCheck(from, to));
            }
        }
    }

    /// A connection arrives. The kernel accepts it also for a frozen process.
    pub(super) fn port_check(&mut self, from: usize, to: usize) {
        let host = &self.hosts[to];
        if !host.forwards() {
            return;
        }
        let state = match host.process {
            Some(_) => PortState::Listening,
            None => PortState::Closed,
        };
        for delay in self.lan.carry(to, from, &mut self.rng) {
            self.schedule(self.now + delay, Event::PortAnswer(to, from, state));
        }
    }

    pub(super) fn port_answer(&mut self, from: usize, to: usize, state: PortState) {
        let (node, at, carrier) = (node_name(from), self.now, self.hosts[to].carrier);
        let address = (scene::addresses(from)[0], gossip_address(from).port()).into();
        if let Some(process) = self.hosts[to].awake().filter(|_| carrier) {
            let answer = PortAnswer {
                node,
                address,
                state,
                at,
            };
            process.speaker.agent.port_answered(&answer);
            self.poll(to);
        }
    }
}
