//! The monitor, fed with the answers received on the LAN; its questions become frames.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use super::Settings;
use super::confirmation::{Confirmation, Confirmed};
use super::others_restarts::OthersRestarts;
use super::output::{Note, Outputs};
use super::questions::{hello, is_answer, is_unasked, request, request_for};
use super::unheard::Unheard;
use crate::layer2::election::{FailedOn, LanState, Reachability};
use crate::layer2::gossip_keys;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::last_seen::LastSeen;
use crate::layer2::liveness::monitor::{Monitor, Question};
use crate::layer2::liveness::paths::Paths;
use crate::layer2::liveness::targets::{Reason, Targets};
use crate::layer2::peers::Peers;
use crate::layer2::wire::hello::{HelloAnswer, HelloForm};
use crate::layer2::wire::sightings::Sighting;

/// A member that had failed does not return within this time and take IPs over.
const AWAY: Duration = Duration::from_secs(1);

/// The members that are asked, and the result.
#[derive(Debug)]
pub(super) struct Monitoring {
    node: NodeName,
    monitor: Monitor,
    paths: Paths,
    /// The links that had IPs when the members were chosen.
    pub(super) used_links: BTreeSet<u32>,
    lan: LanState,
    /// The live members that have failed, on all links or on some.
    failed: BTreeSet<NodeName>,
    /// Their own addresses: answers for these are reported too.
    addresses: BTreeSet<IpAddr>,
    /// While this node has to make sure that nobody took its IPs over.
    confirmation: Option<Confirmation>,
    /// Hosts whose claims count for nothing.
    pub(super) ignored_hosts: BTreeSet<Mac>,
    pub(super) unheard: Unheard,
    pub(super) restarts: OthersRestarts,
    pub(super) last_seen: LastSeen,
}

impl Monitoring {
    /// Asks nobody yet.
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            node: settings.node.clone(),
            monitor: Monitor::new(settings.nonce, settings.announce.refresh),
            paths: Paths::default(),
            used_links: BTreeSet::new(),
            lan: LanState::default(),
            failed: BTreeSet::new(),
            addresses: BTreeSet::new(),
            confirmation: None,
            ignored_hosts: settings.ignored_hosts.clone(),
            unheard: Unheard::new(!settings.nonce),
            restarts: OthersRestarts::new(settings.restart_limit),
            last_seen: LastSeen::default(),
        }
    }

    /// Asks these members from now on.
    pub(super) fn set(&mut self, targets: Targets, peers: &Peers, outputs: &mut Outputs) {
        self.restarts.watch(&targets, peers);
        let ways = targets.values().flat_map(|target| &target.ways);
        let addresses: BTreeSet<IpAddr> = ways.filter_map(|way| way.address).collect();
        let gone = self.addresses.difference(&addresses).map(|ip| (*ip, false));
        let new = addresses.difference(&self.addresses).map(|ip| (*ip, true));
        outputs.watch(gone.chain(new).collect());
        self.addresses = addresses;
        self.paths.set(&targets);
        self.monitor.set(targets);
        self.monitor.retain(|node| peers.get(node).is_some());
    }

    /// Updates the state of the LAN; true if that concerns any IP.
    pub(super) fn update(&mut self, peers: &Peers, now: Instant, outputs: &mut Outputs) -> bool {
        self.last_seen.forget(now);
        let targets = self.monitor.targets();
        let is_dead = |node: &NodeName| {
            let target = targets.get(node);
            target.is_some_and(|target| target.reason == Reason::Dead)
        };
        let (mut dead, mut failed) = (BTreeMap::new(), BTreeMap::new());
        for (node, reachability) in self.monitor.reachability(now) {
            if is_dead(node) {
                dead.insert(node.clone(), reachability);
            } else if reachability == Reachability::Failed {
                failed.insert(node.clone(), reachability);
            }
        }
        for (node, _) in dead.iter().filter(|(_, it)| **it == Reachability::Failed) {
            self.restarts.died(node, now);
        }
        let failed_on = self.paths.failed();
        note_paths(&failed_on, &self.lan, outputs);
        // Alone, this node cannot tell its own dead port from a LAN that is down, or drops hellos.
        let isolated_on = match peers.reported_failures().any(|node| *node == self.node) {
            true => self.paths.silent_links(),
            false => BTreeSet::new(),
        };
        let in_part = failed_on.keys().filter(|node| !dead.contains_key(*node));
        let new = failed.keys().filter(|node| !self.failed.contains(*node));
        new.for_each(|node| outputs.note(Note::OwnerFailed(node.clone())));
        self.report(failed.keys().chain(in_part).cloned().collect(), outputs);
        let lan = LanState {
            returned: returned(&dead, &failed_on, &self.lan, now),
            failed_on,
            isolated_on,
            reachability: dead.into_iter().chain(failed).collect(),
            isolated: self.monitor.is_isolated(now),
        };
        let changed = lan != self.lan;
        self.lan = lan;
        changed
    }

    /// The state of the LAN at the last update.
    pub(super) fn lan(&self) -> &LanState {
        &self.lan
    }

    /// Whether an IP is the own address of a member that is asked.
    pub(super) fn watches(&self, ip: IpAddr) -> bool {
        self.addresses.contains(&ip)
    }

    /// Another host claimed an IP, which this node may announce, too; an answer of a member shows
    /// that it is alive.
    pub(super) fn observe(
        &mut self,
        seen: &Sighting,
        announced: bool,
        peers: &Peers,
        links: &[LanLink],
    ) {
        let Some(node) = peers.members().with_mac(seen.mac) else {
            return;
        };
        // Without a speaker, too, a node has its own address, and asks for others from there.
        if !self.watches(seen.ip) {
            // In the name of one that has failed, a table answers or another host.
            if self.lan.of(node) != Reachability::Failed {
                self.last_seen.saw(node, peers.members(), seen.at);
            }
            if is_unasked(seen, announced) {
                self.monitor.spoke(node);
            }
        }
        if is_answer(seen, links) && !self.paths.request_answered(node, seen.link, seen.at) {
            self.monitor.request_answered(node, seen.link, seen.at);
        }
        self.monitor.claim_seen(node, seen.link, seen.at);
    }

    /// A member answered a hello.
    pub(super) fn hello_answered(&mut self, answer: &HelloAnswer, peers: &Peers) {
        let (node, link) = (&answer.node, answer.link);
        let hello = (answer.form, answer.nonce);
        let valid = self.monitor.hello_answered(node, link, hello, answer.at);
        if answer.form == HelloForm::Plain || self.has_only_arp(node) {
            self.paths.hello_answered(node, link, answer.at);
        }
        if valid {
            self.last_seen.saw(node, peers.members(), answer.at);
        }
        if let Some(confirmation) = self.confirmation.as_mut().filter(|_| valid) {
            confirmation.answered(node, answer.revision);
        }
    }

    /// Whether neither gossip nor plain hellos reach a member. Its paths are then tested in ARP, which
    /// would be too much of it for all members.
    fn has_only_arp(&self, node: &str) -> bool {
        let reason = self.monitor.targets().get(node).map(|it| it.reason);
        reason == Some(Reason::Dead) && self.monitor.needs_requests(node)
    }

    pub(super) fn last_answer(&self, node: &str) -> Option<Instant> {
        self.monitor.last_answer(node)
    }

    /// This node may have missed answers: unanswered questions do not count.
    pub(super) fn forget(&mut self) {
        self.monitor.forget(false);
        self.restarts.forget();
    }

    /// Hellos were lost, perhaps in a flood of forged ones. The answers of kernels come another way.
    pub(super) fn hellos_lost(&mut self) {
        self.monitor.forget(true);
        self.paths.forget();
    }

    /// The same, but it missed no answer to a hello.
    pub(super) fn forget_requests(&mut self) {
        self.monitor.forget_requests();
    }

    /// Asks every member that may have taken something over during the last `gap`; zero is one
    /// of unknown length. There are `live` of them.
    pub(super) fn confirm(&mut self, live: usize, gap: Duration, now: Instant) {
        let mut asked = self.monitor.ask_all(live, gap, now);
        let had_failed = |node: &NodeName| self.lan.of(node) == Reachability::Failed;
        let is_short = !gap.is_zero() && gap <= AWAY;
        // Where all had failed, this node may be the one that was cut off.
        if let Some(asked) = asked.as_mut().filter(|_| is_short)
            && !asked.iter().all(had_failed)
        {
            asked.retain(|node| !had_failed(node));
        }
        self.confirmation = Some(Confirmation::new(asked, now));
    }

    pub(super) fn is_confirming(&self) -> bool {
        self.confirmation.is_some()
    }

    /// The result of that, when there is one.
    pub(super) fn confirmed(&mut self, peers: &Peers, now: Instant) -> Option<Confirmed> {
        let confirmed = self.confirmation.as_mut()?.poll(peers, now)?;
        self.confirmation = None;
        Some(confirmed)
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        let confirmation = self.confirmation.as_ref().map(Confirmation::next_timeout);
        let all = [
            self.monitor.next_timeout(),
            self.paths.next_timeout(),
            confirmation,
            self.restarts.next_timeout(),
        ];
        all.into_iter().flatten().min()
    }

    pub(super) fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    /// Asks the questions that are due.
    pub(super) fn send_due(
        &mut self,
        peers: &Peers,
        links: &[LanLink],
        now: Instant,
        outputs: &mut Outputs,
    ) {
        for (node, way, question) in self.monitor.due(now) {
            match question {
                Question::Hello(form, nonce) => {
                    self.paths.asked(&node, way.link);
                    outputs.push(hello(&self.node, node, way, (form, nonce)));
                }
                Question::Request => outputs.extend(request(&node, way, peers, links)),
            }
        }
        for (node, way, question) in self.paths.due(self.monitor.targets(), now) {
            if let Question::Hello(_, nonce) = question
                && self.has_only_arp(&node)
            {
                outputs.push(hello(
                    &self.node,
                    node.clone(),
                    way,
                    (HelloForm::Arp, nonce),
                ));
            }
            outputs.extend(match question {
                Question::Hello(form, nonce) => Some(hello(&self.node, node, way, (form, nonce))),
                Question::Request => way.address.and_then(|ip| request_for(ip, way, links)),
            });
        }
        self.restarts.send_due(&self.monitor, now, outputs);
    }

    /// Tells the others which live members have failed.
    fn report(&mut self, failed: BTreeSet<NodeName>, outputs: &mut Outputs) {
        for node in failed.difference(&self.failed) {
            outputs.publish(vec![gossip_keys::failed(node, true)]);
        }
        for node in self.failed.difference(&failed) {
            outputs.publish(vec![gossip_keys::failed(node, false)]);
        }
        self.failed = failed;
    }
}

/// Notes the paths that had not failed `before`.
fn note_paths(failed_on: &FailedOn, before: &LanState, outputs: &mut Outputs) {
    let none = BTreeSet::new();
    for (node, links) in failed_on {
        let new = links.difference(before.failed_on.get(node).unwrap_or(&none));
        new.for_each(|link| outputs.note(Note::PathFailed(node.clone(), *link)));
    }
}

/// Since when each of the members that are `dead` in gossip is back on the LAN, after it had failed.
fn returned(
    dead: &BTreeMap<NodeName, Reachability>,
    failed_on: &FailedOn,
    before: &LanState,
    now: Instant,
) -> BTreeMap<NodeName, Instant> {
    let failed_links = |of: &FailedOn, node: &NodeName| of.get(node).map_or(0, BTreeSet::len);
    let since = |node: &NodeName| match before.of(node) {
        Reachability::Failed => Some(now),
        _ if failed_links(failed_on, node) < failed_links(&before.failed_on, node) => Some(now),
        _ => before.returned.get(node).copied(),
    };
    let there = dead.iter().filter(|(_, it)| **it != Reachability::Failed);
    let returned = there.filter_map(|(node, _)| Some((node.clone(), since(node)?)));
    returned.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_gossip_has_lost_is_back_since_it_no_longer_fails() {
        let (start, mut lan) = (Instant::now(), LanState::default());
        let at = |seconds| start + Duration::from_secs(seconds);
        let steps = [
            (Reachability::Reachable, None),
            (Reachability::Failed, None),
            (Reachability::Probing, Some(2)),
            (Reachability::Reachable, Some(2)),
            (Reachability::Failed, None),
        ];
        for (second, (now, since)) in (0..).zip(steps) {
            let dead = BTreeMap::from([("b".to_owned(), now)]);
            lan.returned = returned(&dead, &FailedOn::new(), &lan, at(second));
            lan.reachability = dead;
            assert_eq!(lan.returned.get("b").copied(), since.map(at));
        }
    }
}
