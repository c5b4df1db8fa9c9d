//! The order of work in a poll: refresh what has changed, run the election, and carry out its
//! actions.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::Lan;
use ferrolb_core::key::NodeName;

use super::Agent;
use super::confirmation::Confirmed;
use super::helping::Helping;
use super::links::OwnLinks;
use super::monitoring::Monitoring;
use super::output::{Note, Output, Outputs};
use super::transmissions::Routes;
use crate::layer2::candidates::LiveLan;
use crate::layer2::election::{Action, Cause, Election, ElectionInput, KeptClaims, Members};
use crate::layer2::forwarder_key::Forwarder;
use crate::layer2::gossip_keys;
use crate::layer2::links::{LanLink, reserved};
use crate::layer2::liveness::monitor::Loss;
use crate::layer2::liveness::targets::{choose_targets, is_network};
use crate::layer2::peers::{Evidence, Peers};

impl Agent {
    /// Ends the start-up phase if possible, and resumes the claims of this node's previous speaker.
    pub(super) fn settle(&mut self, now: Instant) {
        if self.membership.is_settled() {
            return;
        }
        let peers = &self.peers;
        let outputs = &mut self.outputs;
        let kept = peers.kept_claims();
        let live = || peers.live_addresses();
        if !self.membership.settle(live, kept.is_some(), now, outputs) {
            return;
        }
        self.changes.nodes();
        self.refresh(now);
        let kept = kept.filter(|claims| !claims.is_empty());
        let kept = kept.map(|claims| KeptClaims {
            claims,
            is_certain: true,
        });
        let own = self.membership.take_kept_claims();
        self.decide(&kept.unwrap_or(own), now);
        // Publish this after the claims. Until then, our peers keep the claims of the previous
        // speaker.
        self.outputs.publish(vec![gossip_keys::starting(false)]);
    }

    /// Refreshes all inputs of the election.
    pub(super) fn refresh(&mut self, now: Instant) {
        self.refresh_once(now);
        // A late speaker counts as a member, which changes the other inputs.
        if self.monitoring.lives.late() != self.peers.late {
            self.refresh_once(now);
        }
    }

    fn refresh_once(&mut self, now: Instant) {
        let restarts = &mut self.monitoring.restarts;
        let monitor = &mut self.monitoring.monitor;
        let halted = self.monitoring.shutdowns.halted();
        let mut restarting = restarts.update(
            &mut monitor.table,
            &self.peers,
            halted,
            now,
            &mut self.outputs,
        );
        self.follow_late_speakers(&restarting);
        restarting.extend(self.peers.late.keys().cloned());
        self.changes.peers(self.peers.set_restarting(restarting));
        if std::mem::take(&mut self.changes.links) {
            let lan = live_lan(&self.node, &self.peers, &self.links);
            self.changes.targets = true;
            let touched = self.candidates.set_lan(lan, self.published.answering());
            self.changes.touched(touched);
        }
        if std::mem::take(&mut self.changes.targets) {
            // Probe only on links that carry IPs, or a reply on another network would hide a dead
            // port.
            let used = self.candidates.used_links();
            let mut links = self.links.in_use().to_vec();
            links.retain(|link| used.is_empty() || used.contains(&link.index));
            let lan = &self.candidates.lan().links;
            let targets = choose_targets(&self.node, &self.peers, &links, lan);
            self.monitoring.set(targets, &self.peers, &mut self.outputs);
            self.monitoring.used_links = used;
            let passing = passing_lan(&self.node, &self.peers, self.links.in_use());
            self.changes.election.nodes |= self
                .election
                .following
                .set_peers(self.peers.members(), passing);
        }
        let has_lost_own_link = self.links.delayed.has_gossip_link(&self.node, &self.peers);
        if self
            .monitoring
            .update(&self.peers, has_lost_own_link, now, &mut self.outputs)
        {
            self.changes.nodes();
        }
    }

    /// Takes the speakers that are late and not `restarting`, and publishes the late speakers that we have found.
    fn follow_late_speakers(&mut self, restarting: &BTreeSet<NodeName>) {
        let mut late = self.monitoring.lives.late();
        late.retain(|node, _| !restarting.contains(node));
        let before = std::mem::replace(&mut self.peers.late, late);
        self.changes.targets |= before != self.peers.late;
        for node in BTreeSet::from_iter(before.keys().chain(self.peers.late.keys())) {
            let [was_own, is_own] =
                [&before, &self.peers.late].map(|late| late.get(node) == Some(&Evidence::Own));
            if was_own != is_own {
                self.outputs.publish(vec![gossip_keys::late(node, is_own)]);
            }
        }
    }

    /// Resumes the `kept` claims, then steps the election if an input has changed or a timer has
    /// expired.
    pub(super) fn decide(&mut self, kept: &KeptClaims, now: Instant) {
        // Take the changes, and stop if nothing is due.
        let mut touched = std::mem::take(&mut self.changes.election);
        if touched.any() {
            self.note_counts();
        }
        let due = self.election.next_timeout().is_some_and(|at| at <= now);
        if !self.membership.is_settled() || !(touched.any() || due) {
            return;
        }

        // Note the IPs whose links may have changed, before the election adds new IPs.
        let relinked: BTreeSet<IpAddr> = if touched.nodes {
            self.published.answering().keys().copied().collect()
        } else {
            touched.ips.clone()
        };

        // Run the election, and carry out its actions.
        let input = ElectionInput {
            members: self.peers.members(),
            candidates: self.candidates.candidates(),
            links: self.candidates.links(),
            preferring: self.candidates.preferring(),
            unserved: self.candidates.unserved(),
            informed_since: self.membership.informed_since(now),
            listed_at: self.membership.access.listed_at,
            lan: &self.monitoring.lan,
            draining: self.membership.is_draining() || self.membership.access.is_left_behind(),
            outdated: self.membership.access.is_outdated(),
        };
        let mut actions = self.election.resume(kept, &input, now);
        actions.extend(self.election.step(&input, touched.clone(), now));
        self.election
            .follow_pods(&input, &touched, &mut actions, now);
        // A helper can also take an IP that no input has touched, and must stop helping with that IP.
        touched.ips.extend(actions.iter().filter_map(taken_ip));
        self.apply(actions, now);

        // Ask for new lists if a takeover waits for them.
        let after = self.election.needs_list_after();
        self.membership.access.relist(after, now, &mut self.outputs);

        // Answer for the nodes whose speaker is restarting.
        let answers = Helping {
            node: &self.node,
            able: self.membership.is_running() && !self.monitoring.lan.isolated,
            lan: &self.monitoring.lan,
            links: self.links.in_use(),
            peers: &self.peers,
            election: &self.election,
            candidates: &mut self.candidates,
        }
        .answers(&touched, self.published.on_behalf());
        self.published.help(answers, &mut self.outputs);
        self.relink(&relinked, now);
    }

    fn note_counts(&mut self) {
        self.outputs.note(Note::Counted {
            live: 1 + self.peers.members().live().count(),
            desired: self.candidates.desired().len(),
            decisions: self.election.decisions(),
        });
    }

    /// Updates the links on which we answer for `ips`, and announces each IP whose MAC address changes.
    fn relink(&mut self, ips: &BTreeSet<IpAddr>, now: Instant) {
        let links = self.candidates.links();
        let mut moved = self
            .published
            .relink(ips, &self.election, links, &mut self.outputs);
        let new_macs = self.links.take_new_macs();
        let answering = self.published.answering();
        if !new_macs.is_empty() {
            let has_new = |links: &[u32]| links.iter().any(|link| new_macs.contains(link));
            let there = answering.iter().filter(|(_, links)| has_new(links));
            moved.extend(there.map(|(ip, _)| *ip));
        }
        // The IP has a new MAC address, so neighbours must update their caches.
        for ip in moved.into_iter().filter(|ip| answering.contains_key(ip)) {
            self.transmissions
                .apply(&Action::Announce { ip }, None, &self.peers, now);
        }
    }

    /// Carries out the election's actions: first the responder's table, then the claims in gossip.
    /// Frames follow when they are due.
    pub(super) fn apply(&mut self, actions: Vec<Action>, now: Instant) {
        for action in actions {
            let last_sign = last_sign(&action, &self.peers, &self.monitoring);
            self.transmissions
                .apply(&action, last_sign, &self.peers, now);
            let silence = last_sign.filter(|_| is_failover(&action));
            let silence = silence.map(|sign| now.saturating_duration_since(sign));
            self.outputs.note(Note::Action { action, silence });
        }
        let changed = self.election.take_changed();
        if !changed.is_empty() {
            self.changes.reports.ips.extend(&changed);
            let links = self.candidates.links();
            self.published
                .update(&changed, &self.election, links, &mut self.outputs);
        }
    }

    /// Mutes the responder until we know that no peer took an IP over during the last `gap`.
    pub(super) fn confirm(&mut self, gap: Duration, now: Instant) {
        self.monitoring.monitor.discard_misses(Loss::Stall);
        self.election.start_over(now);
        if self.election.owned() > 0 {
            let all = self.peers.members().running().count();
            self.monitoring.confirm(all, gap, now);
            self.outputs.push(Output::Renew(now));
        }
    }

    /// Advances the confirmation, and returns whether we must stay mute.
    pub(super) fn is_confirming(&mut self, now: Instant) -> bool {
        match self.monitoring.confirmed(&self.peers, now) {
            None => self.monitoring.is_confirming(),
            Some(Confirmed::Yes(mute)) => {
                self.outputs.note(Note::Mute(mute));
                false
            }
            Some(Confirmed::No(mute)) => {
                let mute = mute + self.election.probe_time();
                self.outputs.note(Note::Mute(mute));
                let actions = self.election.verify(now);
                self.apply(actions, now);
                false
            }
        }
    }

    pub(super) fn send_due(&mut self, mute: bool, now: Instant) {
        let outputs = &mut Outputs::default();
        self.links.send_due(&self.peers, now, outputs);
        let links = self.links.in_use();
        let links_of = self.candidates.links();
        let routes = Routes { links, links_of };
        let is_new = |ip| is_new(ip, self.peers.members(), &self.election);
        self.transmissions
            .send_probes(&routes, is_new, now, outputs);
        if !mute {
            self.transmissions.send_announcements(
                &routes,
                &self.published,
                &self.peers,
                now,
                outputs,
            );
        }
        let mut frames = outputs.take();
        frames.retain(|frame| !frame.is_arp() || self.transmissions.budget.take(1, now));
        let leftover = &mut self.transmissions.leftover;
        leftover.count(frames.iter().filter(|frame| frame.is_arp()).count(), now);
        self.monitoring.monitor.is_port_crowded = leftover.room(now) == 0;
        self.monitoring.shutdowns.lacks_api = self.membership.access.stale_since().is_some();
        self.monitoring.send_due(&self.peers, links, now, outputs);
        leftover.count(outputs.arp_frames(), now);
        leftover.follow_failures(self.monitoring.lan.failed_on.len(), now);
        frames.extend(outputs.take());
        self.outputs.extend(frames);
        let answering = self.published.answering();
        if !mute {
            self.transmissions
                .send_unicasts(&routes, answering, now, &mut self.outputs);
        }
        self.transmissions
            .unicasts
            .maintain(answering, &self.peers, now, &mut self.outputs);
    }
}

/// Whether no node is known to have announced an IP. We probe such an IP before use (RFC 5227).
pub(super) fn is_new(ip: IpAddr, members: &Members, election: &Election) -> bool {
    let claims = members.claims_on(ip);
    let known = claims.live.or(claims.dead).is_some();
    !known && election.epoch(ip).is_none()
}

const fn taken_ip(action: &Action) -> Option<IpAddr> {
    match action {
        Action::TakeOver { ip, .. } => Some(*ip),
        _ => None,
    }
}

fn is_failover(action: &Action) -> bool {
    matches!(
        action,
        Action::TakeOver {
            cause: Cause::Failover,
            ..
        }
    )
}

/// For a takeover: when we last heard the previous owner, in gossip or on the LAN.
fn last_sign(action: &Action, peers: &Peers, monitoring: &Monitoring) -> Option<Instant> {
    let Action::TakeOver {
        from: Some(from), ..
    } = action
    else {
        return None;
    };
    let member = peers.view().members.get(from);
    let gossip = member.and_then(|member| member.silent_since);
    let session = monitoring.monitor.table.session(from);
    let answer = session.and_then(|session| session.last_reply);
    gossip.into_iter().chain(answer).max()
}

/// The links of all live nodes. A dead node's links may no longer match the network.
fn live_lan(node: &NodeName, peers: &Peers, links: &OwnLinks) -> LiveLan {
    let delayed = links.delayed();
    let live = peers.members().live();
    let live = live.filter_map(|(node, _)| {
        let peer = peers.get(node)?;
        Some((node.clone(), peer.links.clone()))
    });
    let own = [links.in_use(), &delayed].concat();
    let on_links = own.iter().flat_map(|link| &link.subnets);
    let on_links = on_links.map(|address| (node, *address));
    LiveLan {
        reserved: reserved(peers.addresses().chain(on_links)),
        links: live.chain([(node.clone(), own)]).collect(),
        delayed: delayed.iter().map(|link| link.index).collect(),
    }
}

/// Our networks, and the peers that can pass packets to us. A peer that can detour has also seen kube-proxy's rules
/// work, which takes a while after a boot.
fn passing_lan(node: &NodeName, peers: &Peers, links: &[LanLink]) -> Lan {
    let networks = |link: &LanLink| (link.index, link.networks().filter(is_network).collect());
    let passing = peers.iter().filter(|(_, peer)| {
        peers.own.forwarder.is_some() && peer.forwarder == Some(Forwarder::Ready) && peer.detours
    });
    let passing = passing.map(|(node, peer)| {
        let addresses = peer.links.iter().flat_map(LanLink::own_addresses);
        (node.clone(), addresses.map(|net| net.addr()).collect())
    });
    Lan {
        me: node.clone(),
        links: links.iter().map(networks).collect(),
        peers: passing.collect(),
        ..Lan::default()
    }
}
