//! Asks other members on the LAN whether they are alive, one question for a member and
//! all its IPs, and judges their silence. Pure.
//!
//! Gossip shows that a process is alive; it does not show that its port on the LAN
//! works, and often the two use different networks. A question is a hello, which only a
//! living speaker can answer. Where hellos never come through, because a switch or a
//! hypervisor drops frames of that type, they go in ARP frames. An ARP request or neighbour
//! solicitation for one of the member's IPs is the last resort; it is also tried before a
//! member that gossips is judged, so that a filter which appears later fails nobody.
//!
//! An unanswered question is repeated quickly. The member has failed when it was silent
//! for longer than its `patience`, but only if another host answered this node on that
//! link meanwhile: otherwise this node's own port may be the problem.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use super::arp_hellos::ArpHellos;
use super::excuses::Excuses;
pub use super::health::Question;
use super::health::{EVERY, EVERY_REFERENCE, Health, RequestTurns, pause};
use super::link_health::LinkHealth;
use super::tables::OnlyAnswers;
use super::targets::{Reason, Target, Targets, Way};
use crate::layer2::election::Reachability;
use crate::layer2::wire::hello::HelloForm;

/// Asks members, and judges their silence.
#[derive(Debug)]
pub struct Monitor {
    targets: Targets,
    members: BTreeMap<NodeName, Health>,
    links: BTreeMap<u32, LinkHealth>,
    request_turns: RequestTurns,
    only_answers: OnlyAnswers,
    excuses: Excuses,
    /// Those whose plain hellos do not come through, and that are not asked now.
    lacking_hellos: BTreeMap<NodeName, ArpHellos>,
    /// Of the next question. Starts at a number that no earlier process used, so that an
    /// answer which somebody recorded is of no use.
    nonce: u64,
}

impl Monitor {
    /// Asks nobody yet. `nonce` is random; owners repeat their announcements after `refresh`.
    #[must_use]
    pub fn new(nonce: u64, refresh: Option<Duration>) -> Self {
        Self {
            targets: Targets::new(),
            members: BTreeMap::new(),
            links: BTreeMap::new(),
            request_turns: RequestTurns::default(),
            only_answers: OnlyAnswers::new(refresh),
            excuses: Excuses::default(),
            lacking_hellos: BTreeMap::new(),
            nonce,
        }
    }

    /// Asks these members from now on; what is known of those that stay is kept. Of the others, whom
    /// this node reaches no more while it has no link, one thing is: a member that gossip has lost
    /// cannot show again that its hellos do not come through.
    pub fn set(&mut self, targets: Targets) {
        let gone = self.members.iter();
        let gone =
            gone.filter(|(node, it)| it.arp_hellos.are_needed && !targets.contains_key(*node));
        self.lacking_hellos
            .extend(gone.map(|(node, it)| (node.clone(), it.arp_hellos)));
        self.members.retain(|node, _| targets.contains_key(node));
        self.only_answers.retain_dead(&targets);
        self.excuses.retain_dead(&targets);
        for (node, target) in &targets {
            let member = self.members.entry(node.clone()).or_default();
            if let Some(arp_hellos) = self.lacking_hellos.remove(node) {
                member.arp_hellos = arp_hellos;
            }
            let before = self.targets.get(node).map(|before| before.reason);
            member.asked_for(target.reason, before);
        }
        let ways = targets.values().flat_map(|target| &target.ways);
        let links: BTreeSet<u32> = ways.map(|way| way.link).collect();
        self.links.retain(|link, _| links.contains(link));
        for link in links {
            self.links.entry(link).or_default();
        }
        self.targets = targets;
    }

    /// Forgets everything about members that are not `known` any more.
    pub fn retain(&mut self, known: impl Fn(&NodeName) -> bool) {
        self.lacking_hellos.retain(|node, _| known(node));
    }

    /// The members that are asked.
    #[must_use]
    pub fn targets(&self) -> &Targets {
        &self.targets
    }

    /// This node may have missed answers: unanswered questions do not count. If only frames were
    /// `lost`, that is so for a limited time.
    pub fn forget(&mut self, lost: bool) {
        for (node, member) in &mut self.members {
            if !lost || self.excuses.hold(node, member, &self.targets) {
                member.forget();
            }
        }
        for link in self.links.values_mut() {
            (link.silent_since, link.missed) = (None, 0);
        }
    }

    /// The same, but it missed no answer to a hello: only members that do not answer those
    /// are concerned. A flood of ARP must not hide that an owner is silent.
    pub fn forget_requests(&mut self) {
        for (node, member) in &mut self.members {
            if !member.hellos_work && self.excuses.hold(node, member, &self.targets) {
                (member.silent_since, member.missed) = (None, 0);
            }
        }
    }

    /// Asks all members at once, of which `live` are alive in gossip. Returns those that
    /// answered at any time since `gap` ago; none if it is not certain that nobody else could
    /// have taken something over.
    pub fn ask_all(&mut self, live: usize, gap: Duration, now: Instant) -> Option<Vec<NodeName>> {
        let alive = self.targets.values();
        let alive = alive.filter(|target| target.reason.is_expected());
        let mut certain = alive.count() >= live;
        let mut asked = Vec::new();
        for (node, target) in &self.targets {
            // While its speaker is being restarted, a node takes nothing over.
            let restarts = target.reason == Reason::Restarting;
            let Some(member) = self.members.get_mut(node).filter(|_| !restarts) else {
                continue;
            };
            member.next = None;
            let answers = |answered: Instant| {
                // Where only requests work, the last question may be longer ago.
                let to_the_last = member.asked <= Some(answered);
                to_the_last || now <= answered + gap + EVERY_REFERENCE * 2
            };
            if member.answered.is_some_and(answers) {
                certain &= member.hellos_work;
                asked.push(node.clone());
            } else {
                // In a long time a member can have come back.
                certain &= gap <= EVERY_REFERENCE;
            }
        }
        certain.then_some(asked)
    }

    /// A member answered a hello on a link. False if nobody asked that.
    pub fn hello_answered(
        &mut self,
        node: &str,
        link: u32,
        (form, nonce): (HelloForm, u64),
        now: Instant,
    ) -> bool {
        let known = self.members.get(node);
        let question = known.and_then(|it| it.nonces.iter().find(|(it, _)| *it == nonce));
        let Some((_, asked)) = question.copied() else {
            return false;
        };
        let is_open = known.is_some_and(|member| member.missed > 0);
        // First, as a pause of this node's own port is no delay of the member.
        self.link_answered(link, asked, now);
        let Some(member) = self.members.get_mut(node) else {
            return false;
        };
        if form == HelloForm::Plain {
            member.answered_hello(asked, now, self.targets.get(node).map_or(EVERY, pause));
        } else if is_open || !member.hellos_work {
            member.arp_hellos.answered();
            self.only_answers.end(node);
            self.answered_otherwise(node, is_open, now);
        }
        true
    }

    /// A member answered a request on a link. Of a member that is dead in gossip, that proves
    /// nothing unless its hellos do not come through: fabrics and access points answer such
    /// requests from tables, and any host can. Even then it does not if it only answers for long.
    pub fn request_answered(&mut self, node: &str, link: u32, now: Instant) {
        let member = self.members.get(node);
        let asked = member.and_then(|member| member.silent_since);
        // Otherwise the hello that was sent with it has been answered already.
        let is_open = member.is_some_and(|member| member.missed > 0);
        self.link_answered(link, asked.unwrap_or(now), now);
        let reason = self.targets.get(node).map(|target| target.reason);
        let dead = reason.is_none_or(|reason| reason == Reason::Dead);
        let counts =
            !dead || (self.may_lack_hellos(node, link) && self.only_answers.believe(node, now));
        if let Some(member) = self.members.get_mut(node).filter(|_| !dead && is_open) {
            member.arp_hellos.replaced();
        }
        self.answered_otherwise(node, counts && is_open, now);
    }

    fn answered_otherwise(&mut self, node: &str, counts: bool, now: Instant) {
        let (members, target) = (self.members.len(), self.targets.get(node));
        if let Some((member, target)) = self.members.get_mut(node).zip(target).filter(|_| counts) {
            let turn = |is_reference| self.request_turns.next(is_reference, members, now);
            member.answered_otherwise(target.reason, now, turn);
        }
    }

    /// A member sent something that nobody had asked for, as no table does.
    pub fn spoke(&mut self, node: &str) {
        let member = self.members.get_mut(node).filter(|it| it.missed > 0);
        if self.only_answers.end(node)
            && let Some(member) = member
        {
            member.excuse();
        }
    }

    /// Somebody claims an IP in the name of a member. One that is dead in gossip may be back,
    /// which a hello shows.
    pub fn claim_seen(&mut self, node: &str, link: u32, now: Instant) {
        if let Some((member, target)) = self.members.get_mut(node).zip(self.targets.get(node)) {
            member.claim_seen(target, link, now);
        }
    }

    /// The questions to send now, each with the member and the way to it.
    pub fn due(&mut self, now: Instant) -> Vec<(NodeName, Way, Question)> {
        let mut questions = Vec::new();
        let alarmed = self.links_in_doubt(now);
        let any_due = self.members.values().any(|it| it.is_due(false, now));
        for (node, target) in &self.targets {
            let Some(member) = self.members.get_mut(node) else {
                continue;
            };
            let near = target.ways.iter().any(|way| alarmed.contains(&way.link));
            let hurry = near && target.reason == Reason::Reference;
            // Each time costs a wake-up, so whoever is due soon is asked with the others.
            let is_early = any_due && member.missed == 0 && target.reason != Reason::Reference;
            let until = match is_early {
                true => now + pause(target) / 2,
                false => now,
            };
            if !member.is_due(hurry, until) {
                continue;
            }
            let Some(way) = member.next_way(target) else {
                continue;
            };
            if target.reason.is_expected()
                && let Some(link) = self.links.get_mut(&way.link)
            {
                link.asked(now);
            }
            self.nonce = self.nonce.wrapping_add(1);
            let asked = member.ask(self.nonce, target, now);
            questions.extend(asked.map(|question| (node.clone(), way, question)));
        }
        questions
    }

    /// When to look at the answers, and then to call [`due`](Self::due), at the latest.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        let members = self.members.iter();
        let looks = members.filter_map(|(node, it)| it.next_look(self.targets.get(node)?));
        looks.min()
    }

    /// Whether the last questions to a member were not answered at once.
    #[must_use]
    pub fn is_in_doubt(&self, node: &str) -> bool {
        let member = self.members.get(node);
        member.is_some_and(|member| member.missed > 1)
    }

    /// The reachability of each member that is asked, except references and those whose speaker
    /// is being restarted.
    pub fn reachability(&self, now: Instant) -> impl Iterator<Item = (&NodeName, Reachability)> {
        let targets = self.targets.iter();
        let judged = targets
            .filter(|(_, target)| !matches!(target.reason, Reason::Reference | Reason::Restarting));
        judged.filter_map(move |(node, target)| {
            let member = self.members.get(node)?;
            Some((node, member.judge(target, &self.links, now)))
        })
    }

    /// Whether a failure would be noticed without gossip: all live members answer hellos at once, and
    /// if one stops, another one shows that its link works.
    #[must_use]
    pub fn needs_no_gossip(&self) -> bool {
        // Both maps have the same keys.
        let all = self.targets.values().zip(self.members.values());
        let mut live = all.filter(|(target, _)| target.reason.is_expected());
        let has_witness = |link: &u32| {
            let is_near = |target: &Target| target.ways.iter().any(|way| way.link == *link);
            live.clone().filter(|(target, _)| is_near(target)).count() >= 2
        };
        let have_witnesses = !self.links.is_empty() && self.links.keys().all(has_witness);
        have_witnesses && live.all(|(_, it)| it.hellos_work && it.missed <= 1)
    }

    /// When a member last answered.
    #[must_use]
    pub fn last_answer(&self, node: &str) -> Option<Instant> {
        self.members.get(node)?.answered
    }

    /// Whether only requests work with a member, because its hellos do not come through.
    #[must_use]
    pub fn needs_requests(&self, node: &str) -> bool {
        let member = self.members.get(node);
        member.is_some_and(|member| !member.hellos_work && member.answered.is_some())
    }

    /// Whether a table answers requests in the name of a member that is dead in gossip.
    #[must_use]
    pub fn is_in_table(&self, node: &str, now: Instant) -> bool {
        self.only_answers.are_from_table(node, now)
    }

    /// Whether no other member answers this node on any link, although gossip knows
    /// members there: its port on the LAN does not work.
    #[must_use]
    pub fn is_isolated(&self, now: Instant) -> bool {
        let alive = self.targets.values();
        let alive = alive.filter(|target| target.reason.is_expected());
        let mut ways = alive.flat_map(|target| &target.ways).peekable();
        let is_isolated = |way: &Way| {
            let link = self.links.get(&way.link);
            link.is_some_and(|link| link.is_isolated(now))
        };
        ways.peek().is_some() && ways.all(is_isolated)
    }

    /// Whether no hellos of a member may come through on a link: they did not while gossip
    /// heard it; or it was not asked then, and no other member there answers any.
    fn may_lack_hellos(&self, node: &str, link: u32) -> bool {
        let near = |target: &Target| target.ways.iter().any(|way| way.link == link);
        let mut near = self.targets.iter().filter(|(_, target)| near(target));
        let others_answer = near.any(|(node, _)| {
            let member = self.members.get(node);
            member.is_some_and(|member| member.hellos_work)
        });
        self.members.get(node).is_some_and(|member| {
            let lacks =
                member.arp_hellos.are_needed || (member.hello_answered.is_none() && !others_answer);
            lacks && !member.arp_hellos.work()
        })
    }

    fn link_answered(&mut self, link: u32, asked: Instant, now: Instant) {
        let health = self.links.get_mut(&link);
        if health.is_some_and(|health| health.answered(asked, now)) {
            self.ask_again_on(link);
        }
    }

    /// After a pause of this node's own port, earlier silence proves nothing.
    fn ask_again_on(&mut self, link: u32) {
        for (node, target) in &self.targets {
            let near = target.ways.iter().any(|way| way.link == link);
            if let Some(member) = self.members.get_mut(node).filter(|_| near)
                && member.missed > 0
            {
                member.excuse();
            }
        }
    }

    /// The links on which a live member did not answer at once. Others are asked there, to
    /// show whether the link works.
    fn links_in_doubt(&self, now: Instant) -> BTreeSet<u32> {
        let late = self.members.iter().filter(|(_, it)| it.is_late(now));
        let targets = late.filter_map(|(node, _)| self.targets.get(node));
        let doubtful = targets.filter(|target| target.reason.is_expected());
        let ways = doubtful.flat_map(|target| &target.ways);
        ways.map(|way| way.link).collect()
    }
}

#[cfg(test)]
mod tests;
