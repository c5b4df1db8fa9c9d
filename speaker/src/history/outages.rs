//! The Services that get no answer. The history, the alert's metric and the plugin all take them from here. Pure.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_api::history::{Lack, MAX_NAMED, Millis, What};
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_eligibility::{Eligibility, Pods, Reach};

use super::journal::{Journal, Key};

/// The most addresses that one turn looks at.
const BATCH: usize = 256;
/// Outages that begin within this time count as one incident, which names only its first Services.
const INCIDENT: Millis = 60_000;
/// A node's failure explains the outages that we find within this time.
const SCAN: Millis = 5_000;
/// How often we look whether an address without a candidate has got an owner.
const RECHECK: Millis = 500;

/// After an outage of the API server, Kubernetes can take this long to list a booted node's new pods.
const RELISTING: Millis = 300_000;

/// Whether a node answers for an address on the LAN.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// A node does, or none has to.
    Present,
    /// A candidate has yet to take the address.
    Pending,
    Impossible,
}

/// An absent peer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Absent {
    /// Its last sign of life.
    pub(super) began: Millis,
    pub(super) noticed: Millis,
    pub(super) loses_pods: bool,
}

#[derive(Debug, Default)]
pub struct Outages {
    /// The Services of each address that we have looked at.
    states: BTreeMap<IpAddr, Box<[(ObjectKey, State)]>>,
    /// Each outage has the listed pods, unless those have changed since it began.
    down: BTreeMap<(IpAddr, ObjectKey), (Lack, Option<Pods>)>,
    /// The peers that have booted, each with the time until which we distrust the listings of its former pods.
    rebooted: BTreeMap<NodeName, Millis>,
    /// The addresses that are down only until a candidate has taken them.
    unclaimed: BTreeSet<IpAddr>,
    next_recheck: Millis,
    has_changed: bool,
    touched: BTreeSet<IpAddr>,
    /// When the present incident began, and how many Services it has named.
    named: (Millis, usize),
    /// The unnamed outages that have begun, and that have not ended.
    counted: (u32, u32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// The Service has not answered yet, so it has had no outage.
    New,
    Answers,
    Named,
    Counted,
}

impl Outages {
    /// The pods or the owner of these addresses may have changed.
    pub fn touch(&mut self, ips: impl IntoIterator<Item = IpAddr>) {
        self.touched.extend(ips);
    }

    pub(super) fn has_booted(&mut self, node: &NodeName, now: Millis) {
        self.rebooted.insert(node.clone(), now + RELISTING);
    }

    /// A further absence begins, which an earlier boot does not explain.
    pub(super) fn forget_boot(&mut self, node: &NodeName) {
        self.rebooted.remove(node);
    }

    pub(super) fn is_current(&self) -> bool {
        self.touched.is_empty()
    }

    pub fn all(&self) -> impl Iterator<Item = (IpAddr, &ObjectKey, &Lack)> {
        self.down
            .iter()
            .map(|((ip, service), (lack, _))| (*ip, service, lack))
    }

    /// The number of Services that have pods, of which none can answer. None unless it may have changed.
    pub fn take_failed_count(&mut self) -> Option<usize> {
        if !self.is_current() || !std::mem::take(&mut self.has_changed) {
            return None;
        }
        let failed = self
            .all()
            .filter(|(.., lack)| matches!(lack, Lack::ReadyPod | Lack::Node(_)));
        Some(BTreeSet::from_iter(failed.map(|(_, service, _)| service)).len())
    }

    pub(super) fn look(
        &mut self,
        eligibility: &Eligibility,
        absent: &BTreeMap<NodeName, Absent>,
        owner: impl Fn(IpAddr) -> Owner,
        journal: &mut Journal,
        now: Millis,
    ) {
        self.touch_ended(&owner, now);
        let ips = Vec::from_iter(std::iter::from_fn(|| self.touched.pop_first()).take(BATCH));
        let lost = absent.iter().filter(|(_, peer)| peer.loses_pods);
        let mut unreachable = Vec::from_iter(lost.map(|(node, _)| node.as_str()));
        unreachable.sort_by_key(|node| Reverse(absent.get(*node).map(|peer| peer.began)));
        for ip in ips {
            let mut before = BTreeMap::from_iter(self.states.remove(&ip).unwrap_or_default());
            let mut states = Vec::new();
            for service in eligibility.services_of(ip) {
                let (key, pods) = (
                    (ip, service.key.clone()),
                    eligibility.listed_pods(service, ip),
                );
                let lack = match eligibility.reach(service, ip, &unreachable) {
                    Reach::Answers => self
                        .lost_in_boot(&key, pods)
                        .or_else(|| self.lack_of_owner(&key, owner(ip))),
                    Reach::NoPod => Some(Lack::Pod),
                    Reach::NoneReady => Some(Lack::ReadyPod),
                    Reach::OnlyOn(node) => Some(Lack::Node(node.to_owned())),
                };
                let state = before.remove(&service.key).unwrap_or(State::New);
                self.set_lack(&key, lack.clone(), pods);
                let state = match lack {
                    Some(lack) => {
                        self.fail(key, state, (began(&lack, absent, now), lack), journal, now)
                    }
                    None => self.recover(key, state, journal, now),
                };
                states.push((service.key.clone(), state));
            }
            for (service, state) in before {
                self.has_changed |= self.down.remove(&(ip, service.clone())).is_some();
                self.recover((ip, service), state, journal, now);
            }
            if !states.is_empty() {
                self.states.insert(ip, states.into());
            }
        }
    }

    /// Finds the outages that can end without any change of their address.
    fn touch_ended(&mut self, owner: &impl Fn(IpAddr) -> Owner, now: Millis) {
        let trusted = self.rebooted.extract_if(.., |_, until| *until <= now);
        if trusted.count() > 0 {
            self.touched.extend(self.down.keys().map(|(ip, _)| *ip));
        }
        let claimed = self
            .unclaimed
            .extract_if(.., |ip| owner(*ip) != Owner::Pending);
        self.touched.extend(claimed);
        // A node can be back on the LAN before gossip has its claims again.
        if now >= self.next_recheck {
            self.next_recheck = now + RECHECK;
            let unowned = self
                .down
                .iter()
                .filter(|(_, (lack, _))| *lack == Lack::Owner);
            let ips = unowned.map(|((ip, _), _)| *ip);
            self.touched
                .extend(ips.filter(|ip| owner(*ip) == Owner::Present));
        }
    }

    /// An outage goes on while the slices list only the pods that a node had before its boot.
    fn lost_in_boot(&self, key: &(IpAddr, ObjectKey), pods: Pods) -> Option<Lack> {
        let (lack, before) = self.down.get(key)?;
        let has_booted = matches!(lack, Lack::Node(node) if self.rebooted.contains_key(node));
        (has_booted && *before == Some(pods)).then(|| lack.clone())
    }

    /// A move is no outage, but an outage lasts until its address is announced again.
    fn lack_of_owner(&mut self, key: &(IpAddr, ObjectKey), owner: Owner) -> Option<Lack> {
        let is_waiting = owner == Owner::Pending && self.down.contains_key(key);
        self.unclaimed.extend(is_waiting.then_some(key.0));
        (is_waiting || owner == Owner::Impossible).then_some(Lack::Owner)
    }

    fn set_lack(&mut self, key: &(IpAddr, ObjectKey), lack: Option<Lack>, pods: Pods) {
        let (before, listed) = self.down.remove(key).unzip();
        self.has_changed |= before != lack;
        let unchanged = listed
            .is_none_or(|listed| listed == Some(pods))
            .then_some(pods);
        self.down
            .extend(lack.map(|lack| (key.clone(), (lack, unchanged))));
    }

    fn fail(
        &mut self,
        key: (IpAddr, ObjectKey),
        state: State,
        (began, lack): (Millis, Lack),
        journal: &mut Journal,
        now: Millis,
    ) -> State {
        let state = match state {
            State::New | State::Counted => return state,
            State::Named => state,
            State::Answers => self.admit(now),
        };
        if state == State::Named {
            let (ip, service) = key;
            let what = What::Down {
                service: service.to_string(),
                ip,
                lack,
            };
            journal.open(Key::Down(ip, service), what, began, now);
        } else {
            journal.open(
                Key::MoreDown,
                What::MoreDown {
                    count: self.counted.0,
                },
                began,
                now,
            );
        }
        state
    }

    /// Decides whether a new outage is named or counted.
    fn admit(&mut self, now: Millis) -> State {
        if now >= self.named.0 + INCIDENT {
            self.named = (now, 0);
        }
        if self.named.1 < MAX_NAMED {
            self.named.1 += 1;
            return State::Named;
        }
        self.counted = (self.counted.0.saturating_add(1), self.counted.1 + 1);
        State::Counted
    }

    fn recover(
        &mut self,
        key: (IpAddr, ObjectKey),
        state: State,
        journal: &mut Journal,
        now: Millis,
    ) -> State {
        match state {
            State::New | State::Answers => {}
            State::Named => journal.close(&Key::Down(key.0, key.1), now),
            State::Counted if self.counted.1 > 1 => self.counted.1 -= 1,
            State::Counted => {
                self.counted = (0, 0);
                journal.close(&Key::MoreDown, now);
            }
        }
        State::Answers
    }
}

/// An outage that a node's failure has caused began with that failure.
fn began(lack: &Lack, absent: &BTreeMap<NodeName, Absent>, now: Millis) -> Millis {
    let Lack::Node(node) = lack else {
        return now;
    };
    let recent = absent.get(node).filter(|peer| peer.noticed >= now - SCAN);
    recent.map_or(now, |peer| peer.began)
}
