//! The links on which we announce: suitable, with carrier, and not delayed.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Instant;

use super::gateways::Gateways;
use super::output::{Note, Outputs};
use super::up_delay::DelayedLinks;
use super::uplink::Uplink;
use crate::layer2::gossip_keys;
use crate::layer2::links::LanLink;
use crate::layer2::peers::Peers;

#[derive(Debug, Default)]
pub(super) struct OwnLinks {
    /// The suitable links with carrier.
    carrier: Vec<LanLink>,
    /// The links with carrier that are not delayed.
    in_use: Vec<LanLink>,
    pub(super) delayed: DelayedLinks,
    pub(super) uplink: Uplink,
    pub(super) gateways: Gateways,
    /// Links whose new MAC address we have not announced yet.
    new_macs: BTreeSet<u32>,
}

impl OwnLinks {
    /// Takes the suitable links with `carrier`, the `live` speakers, and the speakers `heard`
    /// recently. Returns true if the links have changed.
    pub(super) fn update(
        &mut self,
        carrier: Vec<LanLink>,
        live: &BTreeSet<SocketAddr>,
        heard: &BTreeSet<SocketAddr>,
        now: Instant,
        outputs: &mut Outputs,
    ) -> bool {
        if carrier == self.carrier {
            return false;
        }
        self.delayed.update(&self.carrier, &carrier, heard, now);
        self.delayed.release(live, now);
        self.carrier = carrier;
        self.select(outputs);
        true
    }

    /// A frame of another station was received on a link.
    pub(super) fn received(&mut self, link: u32, at: Instant) {
        self.delayed.received(link, at);
    }

    /// Asks other stations whether our ports forward, where that is unknown.
    pub(super) fn send_due(&mut self, peers: &Peers, now: Instant, outputs: &mut Outputs) {
        self.uplink
            .send_due(&self.in_use, self.delayed.quiet(), peers, now, outputs);
        self.gateways.send_due(&self.in_use, now, outputs);
    }

    /// Ends the delays that are over. Returns true if there were any.
    pub(super) fn release(
        &mut self,
        members: impl FnOnce() -> BTreeSet<SocketAddr>,
        now: Instant,
        outputs: &mut Outputs,
    ) -> bool {
        let released = self.delayed.any_is_due(now) && self.delayed.release(&members(), now);
        if released {
            self.select(outputs);
        }
        released
    }

    pub(super) fn in_use(&self) -> &[LanLink] {
        &self.in_use
    }

    /// The links whose MAC address has changed since the last call.
    pub(super) fn take_new_macs(&mut self) -> BTreeSet<u32> {
        std::mem::take(&mut self.new_macs)
    }

    /// The links that are delayed, as they were when they lost their carrier.
    pub(super) fn delayed(&self) -> Vec<LanLink> {
        self.delayed.iter().cloned().collect()
    }

    fn select(&mut self, outputs: &mut Outputs) {
        let carrier = self.carrier.iter();
        let in_use = carrier.filter(|link| !self.delayed.contains(link));
        let in_use: Vec<LanLink> = in_use.cloned().collect();
        if in_use == self.in_use {
            return;
        }
        let changed = |link: &&LanLink| {
            let mut before = self.in_use.iter();
            before.any(|known| known.index == link.index && known.mac != link.mac)
        };
        let changed = in_use.iter().filter(changed).map(|link| link.index);
        self.new_macs.extend(changed);
        let names = in_use.iter().map(|link| link.name.clone());
        outputs.note(Note::LinksChanged(names.collect()));
        outputs.publish(vec![gossip_keys::links(&in_use)]);
        self.in_use = in_use;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::{Ipv4Addr, SocketAddr};
    use std::time::{Duration, Instant};

    use super::OwnLinks;
    use crate::layer2::agent::output::Outputs;
    use crate::layer2::agent::up_delay::{GOSSIP_TIME, MAX_UP_DELAY};
    use crate::layer2::links::LanLink;
    use ferrolb_core::mac::Mac;

    fn link() -> LanLink {
        LanLink {
            index: 2,
            name: "eth0".to_owned(),
            mac: Mac([2, 0, 0, 0, 0, 1]),
            subnets: Vec::new(),
        }
    }

    /// A link that lost its carrier while a peer was heard, and has it again.
    fn returned(peer: SocketAddr, now: Instant) -> OwnLinks {
        let (mut links, mut outputs) = (OwnLinks::default(), Outputs::default());
        let heard = BTreeSet::from([peer]);
        let (up, none) = (vec![link()], BTreeSet::new());
        assert!(links.update(up.clone(), &heard, &heard, now, &mut outputs));
        assert_eq!(links.in_use(), [link()]);
        assert!(links.update(Vec::new(), &heard, &heard, now, &mut outputs));
        assert!(links.update(up, &none, &none, now, &mut outputs));
        assert!(links.in_use().is_empty() && links.delayed() == [link()]);
        links
    }

    #[test]
    fn returning_link_is_used_when_the_peers_are_heard_again() {
        let (now, peer) = (Instant::now(), (Ipv4Addr::LOCALHOST, 9618).into());
        let mut links = returned(peer, now);
        let mut outputs = Outputs::default();
        assert!(!links.release(BTreeSet::new, now, &mut outputs));
        assert!(links.release(|| [peer].into(), now, &mut outputs));
        assert_eq!(links.in_use(), [link()]);
        assert_eq!(outputs.take().len(), 2, "a note, and its links in gossip");
    }

    #[test]
    fn returning_link_is_used_after_two_seconds_if_a_frame_shows_that_the_port_forwards() {
        let (now, peer) = (Instant::now(), (Ipv4Addr::LOCALHOST, 9618).into());
        let mut links = returned(peer, now);
        let later = now + Duration::from_millis(2001);
        let release =
            |links: &mut OwnLinks| links.release(BTreeSet::new, later, &mut Outputs::default());
        links.received(link().index + 1, later);
        assert!(!release(&mut links), "it was another link");
        links.received(link().index, now);
        assert!(release(&mut links));
    }

    #[test]
    fn returning_link_whose_port_forwards_late_is_used_once_gossip_had_time_to_arrive() {
        let (now, peer) = (Instant::now(), (Ipv4Addr::LOCALHOST, 9618).into());
        let mut links = returned(peer, now);
        let opened = now + Duration::from_secs(30);
        links.received(link().index, opened);
        links.received(link().index, opened + GOSSIP_TIME / 2);
        let mut release = |at| links.release(BTreeSet::new, at, &mut Outputs::default());
        assert!(!release(opened + GOSSIP_TIME / 2));
        assert!(release(opened + GOSSIP_TIME));
    }

    #[test]
    fn returning_link_on_which_nothing_is_received_is_used_when_every_port_forwards() {
        let (now, peer) = (Instant::now(), (Ipv4Addr::LOCALHOST, 9618).into());
        let mut links = returned(peer, now);
        let mut release = |at| links.release(BTreeSet::new, at, &mut Outputs::default());
        assert!(!release(now + MAX_UP_DELAY));
        assert!(release(now + MAX_UP_DELAY + Duration::from_millis(1)));
    }

    #[test]
    fn link_that_does_not_return_is_forgotten_unless_this_node_is_cut_off() {
        let (now, peer) = (Instant::now(), (Ipv4Addr::LOCALHOST, 9618).into());
        let mut links = returned(peer, now);
        let (outputs, none) = (&mut Outputs::default(), BTreeSet::new());
        links.update(Vec::new(), &none, &none, now, outputs);
        let later = now + MAX_UP_DELAY + Duration::from_millis(1);
        assert!(!links.release(|| [peer].into(), now + MAX_UP_DELAY, outputs));
        assert!(!links.release(BTreeSet::new, later, outputs));
        let other = (Ipv4Addr::LOCALHOST, 9619).into();
        assert!(links.release(|| [peer, other].into(), later, outputs));
        assert!(links.delayed().is_empty(), "no IP can be on its network");
    }
}
