//! The frames in which other hosts claim or probe an IP.

use std::time::Instant;

use ferrolb_core::announcement::ForeignHost;

use super::decide::is_new;
use super::{Agent, Note};
use crate::layer2::election::Action;
use crate::layer2::wire::frame::FrameKind;
use crate::layer2::wire::sightings::Sighting;

impl Agent {
    /// Another host claimed an IP on the LAN. Any such frame also shows that our switch port
    /// forwards.
    pub fn observe(&mut self, seen: &Sighting) {
        self.links.uplink.observe(seen);
        self.links.gateways.observe(seen);
        if self.monitoring.silence.take_reply(seen) {
            return;
        }
        let (ip, mac, now) = (seen.ip, seen.mac, seen.at);
        self.links.received(seen.link, now);
        if self.transmissions.proxies.observe(seen) {
            self.outputs.note(Note::ProxyFound(mac));
            for ip in self.election.disregard(mac, now) {
                self.changes.ip(ip);
            }
        }
        let is_watched = self.candidates.desired().contains_key(&ip) || self.monitoring.watches(ip);
        if is_watched && !self.is_ignored(seen) {
            self.judge_claim(seen);
        }
    }

    fn judge_claim(&mut self, seen: &Sighting) {
        let (ip, mac, now) = (seen.ip, seen.mac, seen.at);
        let members = self.peers.members();
        let is_foreign = members.with_mac(mac).is_none();
        if is_foreign {
            let hello = self.monitoring.unheard.ask(&self.node, seen);
            self.outputs.extend(hello);
        }
        let tests = matches!(seen.kind, FrameKind::ArpProbe | FrameKind::DadProbe);
        // A foreign host that probes an address while we do may take it (RFC 5227 §2.1.1); of two
        // speakers, one gives way. Clients without an address use the same form to resolve an IP
        // that is in use.
        let tests_too =
            tests && self.election.is_probing(ip) && is_new(ip, members, &self.election);
        let rival = members.with_mac(mac).filter(|_| tests_too);
        if rival.is_some_and(|node| self.election.break_tie(ip, node, now)) {
            self.transmissions.stop_probing(ip);
        }
        if tests && !(is_foreign && tests_too) {
            if is_foreign && seen.kind == FrameKind::DadProbe && self.election.answers(ip) {
                self.apply(vec![Action::Tested { ip, mac }], now);
            }
            return;
        }
        let announced = self.election.answers(ip);
        let links = self.links.in_use();
        self.monitoring.observe(seen, announced, &self.peers, links);
        let was_probing = self.election.is_probing(ip);
        let lan = &self.monitoring.lan;
        let host = ForeignHost { mac, tests };
        let mut actions = self.election.claim_seen(ip, host, members, lan, now);
        if is_foreign && self.transmissions.defend(seen, self.published.on_behalf()) {
            actions.push(Action::Conflict { ip, mac });
        }
        if was_probing && !self.election.is_probing(ip) {
            self.transmissions.stop_probing(ip);
            self.outputs.note(Note::ProbeAnswered);
            let link = links.iter().find(|link| link.index == seen.link);
            if let Some(link) = link.filter(|_| is_foreign && !tests) {
                self.transmissions
                    .proxies
                    .test(seen, link, &mut self.outputs);
            }
        }
        self.apply(actions, now);
    }

    /// A proxy still conflicts with an IP that we announce, and a router's own address is never free.
    fn is_ignored(&self, seen: &Sighting) -> bool {
        self.monitoring.ignored_hosts.contains(&seen.mac)
            || (self.transmissions.proxies.contains(seen.mac)
                && !self.election.answers(seen.ip)
                && self.links.uplink.routers.get(&seen.link) != Some(&seen.ip))
    }

    /// Stops watching the addresses of a test for proxy ARP that has ended.
    pub(super) fn end_proxy_test(&mut self, now: Instant) {
        let tested = self.transmissions.proxies.end_test(now);
        let unused = tested.filter(|ip| {
            !self.candidates.desired().contains_key(ip) && !self.monitoring.watches(*ip)
        });
        self.outputs.watch(unused.map(|ip| (ip, false)).collect());
    }
}
