//! Schedules the probes and announcements for IPs. They follow from the election's actions, and
//! from foreign claims on IPs that we answer for as a helper.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::output::{Output, Outputs};
use super::proxy_arp::Proxies;
use super::published::{OnBehalf, Published};
use super::unicasts::Unicasts;
use crate::layer2::announcer::{AnnounceOptions, Announcer};
use crate::layer2::arp_budget::{ArpBudget, Leftover, Share, UnicastArp, Urgency};
use crate::layer2::candidates::AnsweredOn;
use crate::layer2::election::{Action, Cause};
use crate::layer2::links::LanLink;
use crate::layer2::peers::Peers;
use crate::layer2::prober::Prober;
use crate::layer2::wire::frame::{Form, Frame};
use crate::layer2::wire::sightings::Sighting;
use ferrolb_core::mac::Mac;
use ferrolb_core::range::Family;

/// The delay from a new IP's first announcement to the check for proxy ARP, and the shortest
/// interval between such checks.
const PROXY_CHECK: Duration = Duration::from_secs(1);

/// The schedule of frames for IPs.
#[derive(Debug)]
pub(super) struct Transmissions {
    prober: Prober,
    pub(super) announcer: Announcer,
    pub(super) unicasts: Unicasts,
    pub(super) proxies: Proxies,
    /// When we last scheduled a check for proxy ARP.
    proxy_checked: Option<Instant>,
    pub(super) budget: ArpBudget,
    pub(super) leftover: Leftover,
    unicast_arp: UnicastArp,
    /// A probe is a single frame, to fit the budget.
    probes_once: bool,
}

impl Transmissions {
    /// Nothing is sent yet.
    pub(super) fn new(options: AnnounceOptions, now: Instant) -> Self {
        Self {
            prober: Prober::default(),
            announcer: Announcer::new(options),
            unicasts: Unicasts::new(now),
            proxies: Proxies::default(),
            proxy_checked: None,
            budget: ArpBudget::new(Share::Ips, options.arp_limit),
            leftover: Leftover::default(),
            unicast_arp: options.unicast_arp,
            probes_once: options.arp_limit.is_some(),
        }
    }

    /// Starts or stops the frames for an action. For a takeover, `last_sign` is when we last heard
    /// the previous owner.
    pub(super) fn apply(
        &mut self,
        action: &Action,
        last_sign: Option<Instant>,
        peers: &Peers,
        now: Instant,
    ) {
        match action {
            Action::Probe { ip, from, .. } if self.probes_once => self.prober.ask(*ip, *from),
            Action::Probe { ip, from, until } => self.prober.start(*ip, *from, *until),
            Action::TakeOver {
                ip, cause, from, ..
            } => {
                // An IP that had no owner for a while can still have clients that send to another node.
                let is_moved = *cause != Cause::Fresh || self.unicasts.adopt(*ip, peers);
                self.unicasts.set_moved(*ip, is_moved);
                self.announcer.start(*ip, last_sign.unwrap_or(now), now);
                let former_stays = from.as_ref().is_some_and(|from| stays(from, peers));
                match cause {
                    Cause::Fresh if !is_moved => self.announcer.defer(*ip, Urgency::Repeat),
                    // Several IPs return at once with their node, and each has just cost a probe. Their clients' entries
                    // have expired, so each IP also gets room for a reply.
                    Cause::Fresh => {
                        self.announcer.defer(*ip, Urgency::Reminder);
                        self.leftover.count(ip.is_ipv4().into(), now);
                    }
                    Cause::Failover => {}
                    _ if former_stays => self.announcer.defer(*ip, Urgency::Reminder),
                    _ => {}
                }
                if *cause == Cause::Fresh {
                    self.check_for_proxy(*ip, now);
                }
            }
            Action::Resume { ip, .. } => {
                self.announcer.resume(*ip, now);
                self.unicasts.resumed(now);
            }
            Action::Announce { ip } => self.announcer.start_again(*ip, now),
            Action::Withdraw { ip, .. } => {
                self.announcer.stop(*ip);
                self.prober.stop(*ip);
                self.unicasts.set_moved(*ip, false);
            }
            Action::Conflict { .. } | Action::Tested { .. } => {}
        }
    }

    /// A router with proxy ARP may ignore probes, which have no sender address, and still answer
    /// clients. So we send one ordinary request for a new IP. Such a router answers for all
    /// addresses, so a sample of the new IPs is enough.
    fn check_for_proxy(&mut self, ip: IpAddr, now: Instant) {
        let last = self.proxy_checked;
        if last.is_none_or(|last| now >= last + PROXY_CHECK) {
            self.proxy_checked = Some(now);
            self.prober.ask(ip, now + PROXY_CHECK);
        }
    }

    /// A foreign host claimed an IP. If we answer for the IP `on_behalf` of its owner, we defend it
    /// and return true.
    pub(super) fn defend(&mut self, seen: &Sighting, on_behalf: &OnBehalf) -> bool {
        // A frame with the owner's MAC address is correct, even if gossip does not know the sender.
        // Otherwise two helpers would answer each other for ever.
        let is_wrong = |(_, owner): &(u32, Mac)| *owner != seen.mac;
        let answers = on_behalf.get(&seen.ip);
        let is_false = answers.is_some_and(|answers| answers.iter().all(is_wrong));
        if is_false {
            self.announcer.defend(seen.ip, seen.at);
        }
        is_false
    }

    pub(super) fn stop_probing(&mut self, ip: IpAddr) {
        self.prober.stop(ip);
    }

    /// When the next frame is due. We do not announce while `mute`.
    pub(super) fn next_timeout(&self, mute: bool) -> Option<Instant> {
        let announcer = self.announcer.next_timeout().filter(|_| !mute);
        let both = [self.prober.next_timeout(), announcer];
        both.into_iter().flatten().min()
    }

    /// The number of reminders that fit beside the frames in `outputs`, which are not counted yet.
    fn room(&self, outputs: &Outputs, now: Instant) -> usize {
        match self.unicast_arp {
            UnicastArp::Capped => self.leftover.room(now).saturating_sub(outputs.arp_frames()),
            UnicastArp::AnnounceRate => usize::MAX,
        }
    }

    /// Sends the probes that are due. Only probes for new IPs use the form without a sender address
    /// (RFC 5227).
    pub(super) fn send_probes(
        &mut self,
        routes: &Routes<'_>,
        is_new: impl Fn(IpAddr) -> bool,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        for ip in self
            .prober
            .due(Urgency::Repeat.share(self.room(outputs, now)), now)
        {
            let is_new = is_new(ip);
            let frame = |link: &LanLink| {
                let address = link.address_near(ip).filter(|_| !is_new);
                Some(Frame::probe(ip, link.sender()).sent_from(address))
            };
            routes.send(ip, frame, outputs);
        }
    }

    /// Sends the announcements that are due, for IPs that the responder answers for, and with the
    /// MAC address that the responder gives.
    pub(super) fn send_announcements(
        &mut self,
        routes: &Routes<'_>,
        published: &Published,
        peers: &Peers,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        for (ip, form) in self.announcer.due(self.room(outputs, now), now) {
            if published.answering().contains_key(&ip) {
                let frame = |link: &LanLink| Some(Frame::announcement(ip, link.mac, form));
                routes.send(ip, frame, outputs);
            } else if let Some(answers) = published.on_behalf().get(&ip) {
                routes.announce_on_behalf(ip, form, answers, outputs);
            }
        }
        for ip in self.announcer.take_announced() {
            self.unicasts.announced(ip, peers);
        }
    }

    /// Tells single clients of a move. Call this after all other frames have been counted.
    pub(super) fn send_unicasts(
        &mut self,
        routes: &Routes<'_>,
        answering: &AnsweredOn,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        let links = |ip: IpAddr| answering.get(&ip).map_or(0, |links| links.len());
        let arp_frames = |ip: IpAddr| usize::from(ip.is_ipv4()) * links(ip);
        for family in Family::ALL {
            let is_capped = family == Family::V4 && self.unicast_arp == UnicastArp::Capped;
            while let Some((ip, client)) = self.unicasts.next(family, answering, |ip, is_repeat| {
                // Each probe in progress may end in an announcement that cannot wait.
                let frames = links(ip) + self.prober.awaited_frames();
                let fits = !is_capped || self.leftover.allows(frames, is_repeat, now);
                fits && self.announcer.spare(now)
            }) {
                if self.budget.take(arp_frames(ip), now) {
                    self.leftover.count(arp_frames(ip), now);
                    routes.send(ip, |link| client.announcement(ip, link.mac), outputs);
                }
            }
        }
    }
}

/// Whether a former owner remains for the clients that have not heard of the move. Without forwarding it may fail them,
/// but a second's wait costs less than a shut port.
fn stays(node: &str, peers: &Peers) -> bool {
    let member = peers.members().get(node);
    member.is_some_and(|member| !member.draining && !member.isolated)
}

/// The links in use, and the links on which each IP may be announced.
pub(super) struct Routes<'a> {
    pub(super) links: &'a [LanLink],
    pub(super) links_of: &'a AnsweredOn,
}

impl Routes<'_> {
    /// Sends a frame on each of this node's links for an IP.
    fn send(&self, ip: IpAddr, frame: impl Fn(&LanLink) -> Option<Frame>, outputs: &mut Outputs) {
        let allowed = self.links_of.get(&ip);
        for link in self.links {
            if allowed.is_some_and(|links| links.contains(&link.index)) {
                outputs.extend(frame(link).map(|frame| Output::Send(link.index, frame)));
            }
        }
    }

    /// Announces an IP as a helper, with the owner's MAC address on each link.
    fn announce_on_behalf(
        &self,
        ip: IpAddr,
        form: Form,
        answers: &[(u32, Mac)],
        outputs: &mut Outputs,
    ) {
        for (index, owner) in answers {
            let links = self.links.iter().filter(|link| link.index == *index);
            let frame = |link: &LanLink| Frame::announcement(ip, *owner, form).sent_by(link.mac);
            outputs.extend(links.map(|link| Output::Send(*index, frame(link))));
        }
    }
}
