//! Members that answer on one LAN and not on another. Pure.
//!
//! The monitor asks a member on each link in turn, and any answer shows that it is alive. So it
//! misses a dead port of a node that has several. Here a member is suspected on a link when it has
//! skipped a question there. It is then asked in rounds, on all links at once, and so are some
//! other members on that link, the witnesses. A round counts only if the member answers elsewhere
//! and a witness answers: no stall and no fault of this node's own port looks like that. A filter
//! for hellos does, so the last rounds also ask for the member's own address, by ARP or NDP.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::health::{EVERY_REFERENCE, EVERY_REQUEST, EVERY_URGENT, Question, REQUEST_EVERY};
use super::targets::{Reason, Targets, Way};
use crate::layer2::election::FailedOn;
use crate::layer2::wire::hello::HelloForm;

/// A path has failed after so many rounds that count.
const MISSED: u32 = 6;
/// After so many, a request goes with each hello.
const REQUEST_AFTER: u32 = 3;
/// So many rounds follow each other quickly even if none counts.
const QUICK_ROUNDS: u32 = 40;
/// How many witnesses are asked on a link.
const WITNESSES: usize = 3;
/// Any new answer counts here, and the monitor never has this nonce.
const HELLO: Question = Question::Hello(HelloForm::Plain, 0);

/// The paths to the members, if this node asks on several links.
#[derive(Debug, Default)]
pub struct Paths {
    members: BTreeMap<NodeName, BTreeMap<u32, Path>>,
    /// When the present round began.
    round: Option<Instant>,
}

/// One member on one of this node's links.
#[derive(Debug, Default)]
struct Path {
    /// The member has an address there to ask for.
    has_address: bool,
    /// When it last answered a hello.
    answered: Option<Instant>,
    /// The monitor's last question has no answer yet.
    is_open: bool,
    /// It answered a request only, and is left alone until then.
    excused_until: Option<Instant>,
    suspicion: Option<Suspicion>,
}

/// The rounds since a member last answered on a link.
#[derive(Debug, Default)]
struct Suspicion {
    rounds: u32,
    /// Those in which a witness answered.
    witnessed: u32,
    /// The last ones in a row in which none did.
    unwitnessed: u32,
    /// Those since gossip has lost the member. They count without a witness: of two nodes, the one
    /// that is left has none.
    lost: u32,
    last_counted: bool,
}

impl Paths {
    /// These members are asked from now on; what is known of the paths that stay is kept.
    pub fn set(&mut self, targets: &Targets) {
        let mut before = std::mem::take(&mut self.members);
        let ways = targets.values().flat_map(|target| &target.ways);
        if ways.map(|way| way.link).collect::<BTreeSet<_>>().len() < 2 {
            return;
        }
        for (node, target) in targets {
            let mut paths = before.remove(node).unwrap_or_default();
            paths.retain(|link, _| target.ways.iter().any(|way| way.link == *link));
            for way in &target.ways {
                let path = paths.entry(way.link).or_default();
                path.has_address = way.address.is_some();
                if let Some(suspicion) = &mut path.suspicion
                    && target.reason != Reason::Dead
                {
                    suspicion.lost = 0;
                }
            }
            self.members.insert(node.clone(), paths);
        }
    }

    /// The monitor sent a hello to a member on a link.
    pub fn asked(&mut self, node: &str, link: u32) {
        if let Some(path) = self.path(node, link) {
            path.is_open = true;
        }
    }

    /// A member answered a hello on a link, whoever asked.
    pub fn hello_answered(&mut self, node: &str, link: u32, now: Instant) {
        for (index, path) in self.members.get_mut(node).into_iter().flatten() {
            let can_be_tested = path.has_address || path.answered.is_some();
            if *index == link {
                (path.answered, path.is_open) = (Some(now), false);
                (path.suspicion, path.excused_until) = (None, None);
            } else if path.is_open && can_be_tested && path.excused_until <= Some(now) {
                path.suspicion.get_or_insert_default();
            }
        }
    }

    /// A member answered a request on a link. False if none was sent from here.
    pub fn request_answered(&mut self, node: &str, link: u32, now: Instant) -> bool {
        // ARP stays quiet however many members are behind filters.
        let pause = EVERY_REQUEST * u32::try_from(self.members.len()).unwrap_or(1);
        let Some(path) = self.path(node, link) else {
            return false;
        };
        let ended = path.suspicion.take_if(|it| it.counted() >= REQUEST_AFTER);
        if ended.is_some() {
            path.excused_until = Some(now + pause);
        }
        ended.is_some()
    }

    /// This node may have missed answers: those of the present round do not count.
    pub fn forget(&mut self) {
        for path in self.members.values_mut().flat_map(BTreeMap::values_mut) {
            path.answered = path.answered.min(self.round.or(path.answered));
        }
    }

    /// When to call [`due`](Self::due) at the latest. The first round follows on an answer.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        let began = self.round?;
        match self.suspects().any(|(.., it)| it.is_urgent()) {
            true => Some(began + EVERY_URGENT),
            false => Some(began + EVERY_REFERENCE),
        }
    }

    /// The questions to send now, each with the member and the way to it.
    pub fn due(&mut self, targets: &Targets, now: Instant) -> Vec<(NodeName, Way, Question)> {
        if self.suspects().next().is_none() {
            self.round = None;
            return Vec::new();
        }
        if self.next_timeout().is_some_and(|next| now < next) {
            return Vec::new();
        }
        let began = self.round.replace(now);
        self.count(targets, began.unwrap_or(now));
        self.questions(targets)
    }

    /// The members that have failed on some of this node's links, with these links.
    #[must_use]
    pub fn failed(&self) -> FailedOn {
        let mut failed = FailedOn::new();
        for (node, link, _) in self.suspects().filter(|(.., it)| it.counted() >= MISSED) {
            failed.entry(node.clone()).or_default().insert(link);
        }
        failed
    }

    /// This node's links on which no member answers, although some do on others.
    #[must_use]
    pub fn silent_links(&self) -> BTreeSet<u32> {
        let silent = self.suspects().filter(|(.., it)| it.unwitnessed >= MISSED);
        silent.map(|(_, link, _)| link).collect()
    }

    fn path(&mut self, node: &str, link: u32) -> Option<&mut Path> {
        self.members.get_mut(node)?.get_mut(&link)
    }

    fn suspects(&self) -> impl Iterator<Item = (&NodeName, u32, &Suspicion)> {
        self.members.iter().flat_map(|(node, paths)| {
            let paths = paths.iter();
            paths.filter_map(move |(link, path)| Some((node, *link, path.suspicion.as_ref()?)))
        })
    }

    /// Ends the round that `began` then.
    fn count(&mut self, targets: &Targets, began: Instant) {
        let has_answered = |path: &Path| path.answered > Some(began);
        let paths = self.members.values().flatten();
        let working = paths.filter(|(_, path)| has_answered(path));
        let working: BTreeSet<u32> = working.map(|(link, _)| *link).collect();
        for (node, paths) in &mut self.members {
            let is_alive = paths.values().any(has_answered);
            let is_lost = targets.get(node).map(|it| it.reason) == Some(Reason::Dead);
            for (link, path) in paths {
                let Some(suspicion) = &mut path.suspicion else {
                    continue;
                };
                let was_asked = suspicion.rounds > 0;
                suspicion.rounds = suspicion.rounds.saturating_add(1);
                suspicion.last_counted = false;
                if was_asked && is_alive {
                    suspicion.add(working.contains(link), is_lost);
                }
            }
        }
    }

    fn questions(&self, targets: &Targets) -> Vec<(NodeName, Way, Question)> {
        let ways = |node| targets.get(node).into_iter().flat_map(|it| &it.ways);
        let on = |node, link| ways(node).filter(move |way| way.link == link);
        let (suspects, links): (BTreeSet<&NodeName>, BTreeSet<u32>) =
            self.suspects().map(|(node, link, _)| (node, link)).unzip();
        let mut questions = Vec::new();
        for &node in &suspects {
            questions.extend(ways(node).map(|way| (node.clone(), *way, HELLO)));
        }
        for link in links {
            for node in self.witnesses(link).filter(|it| !suspects.contains(it)) {
                questions.extend(on(node, link).map(|way| (node.clone(), *way, HELLO)));
            }
        }
        for (node, link, _) in self.suspects().filter(|(.., it)| it.needs_request()) {
            questions.extend(on(node, link).map(|way| (node.clone(), *way, Question::Request)));
        }
        questions
    }

    /// The members that answered last on a link.
    fn witnesses(&self, link: u32) -> impl Iterator<Item = &NodeName> {
        let members = self.members.iter();
        let answers = members.filter_map(|(node, it)| Some((it.get(&link)?.answered, node)));
        let mut answers: Vec<_> = answers.collect();
        answers.sort_by_key(|(at, _)| Reverse(*at));
        answers.into_iter().map(|(_, node)| node).take(WITNESSES)
    }
}

impl Suspicion {
    /// In one more round the member answered on other links only.
    fn add(&mut self, has_witness: bool, is_lost: bool) {
        let more = |rounds: u32, counts: bool| rounds.saturating_add(counts.into());
        self.witnessed = more(self.witnessed, has_witness);
        self.lost = more(self.lost, is_lost);
        self.unwitnessed = match has_witness {
            true => 0,
            false => more(self.unwitnessed, true),
        };
        self.last_counted = has_witness || is_lost;
    }

    fn counted(&self) -> u32 {
        self.witnessed.max(self.lost)
    }

    fn is_urgent(&self) -> bool {
        self.counted() < MISSED && (self.last_counted || self.rounds < QUICK_ROUNDS)
    }

    /// Now and then also after the verdict: the port may be back, behind a filter.
    fn needs_request(&self) -> bool {
        match self.counted() {
            ..REQUEST_AFTER => false,
            REQUEST_AFTER..MISSED => self.last_counted,
            _ => self.rounds.is_multiple_of(REQUEST_EVERY),
        }
    }
}
