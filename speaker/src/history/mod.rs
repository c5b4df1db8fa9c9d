//! What this speaker witnesses for the history: absent nodes, moves, and Services without an answer. Pure.
//!
//! The worst incidents take the API server with them, so the speaker keeps its latest facts, and reports all of them whenever
//! one changes. The controller merges the reports of several speakers.

mod journal;
mod outages;
mod sight;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::history::{Fact, Millis, MoveCause, Sign, What};
use ferrolb_core::key::NodeName;
use ferrolb_eligibility::Eligibility;

use self::journal::{Journal, Key};
use self::outages::Absent;
pub use self::outages::{Outages, Owner};
pub use self::sight::{Absence, Sight};
use crate::layer2::election::{Action, Cause};

/// After its own absence, a node needs this long to hear its peers and the API server again.
const REJOIN: Millis = 3_000;

#[derive(Debug)]
pub struct Witness {
    me: NodeName,
    journal: Journal,
    pub outages: Outages,
    absent: BTreeMap<NodeName, Absent>,
    /// Until then, this node's own trouble may explain what it sees of the others.
    blind_until: Millis,
    /// Whether this node has ever had a link.
    was_linked: bool,
}

impl Witness {
    #[must_use]
    pub fn new(me: NodeName) -> Self {
        Self {
            me,
            journal: Journal::default(),
            outages: Outages::default(),
            absent: BTreeMap::new(),
            blind_until: 0,
            was_linked: false,
        }
    }

    /// This speaker has not run for `gap`.
    pub fn stalled(&mut self, gap: Duration, now: Millis) {
        if millis(gap) >= journal::SHORTEST {
            self.lose_sight(now);
            self.open_own(Sign::Stalled, now - millis(gap), now);
            self.journal.close(&Key::Node(self.me.clone()), now);
        }
    }

    /// Notes a takeover. `silence` is the time since the former owner's last sign of life.
    pub fn acted(
        &mut self,
        action: &Action,
        silence: Option<Duration>,
        eligibility: &Eligibility,
        now: Millis,
    ) {
        let Action::TakeOver {
            ip, cause, from, ..
        } = action
        else {
            return;
        };
        let cause = match cause {
            Cause::Fresh => return,
            Cause::Failover => MoveCause::Failover,
            Cause::HandOver => MoveCause::HandOver,
            Cause::Preferred => MoveCause::Preferred,
            Cause::Rebalance => MoveCause::Rebalance,
            Cause::Pods => MoveCause::Pods,
        };
        let services = eligibility.services_of(*ip).map(|service| &service.key);
        let began = now - silence.map_or(0, millis);
        self.journal.moved(
            (from.as_deref(), cause),
            (*ip, &self.me),
            services,
            began..now,
        );
    }

    /// Follows what the speaker sees.
    pub fn look(
        &mut self,
        sight: &Sight<'_>,
        eligibility: &Eligibility,
        owner: impl Fn(IpAddr) -> Owner,
        now: Millis,
    ) {
        self.was_linked |= sight.own != Some(Sign::LinkDown);
        match sight.own.filter(|_| self.was_linked) {
            Some(sign) => {
                self.lose_sight(now);
                self.open_own(sign, now, now);
            }
            None => self.journal.close(&Key::Node(self.me.clone()), now),
        }
        if now >= self.blind_until {
            self.journal.is_on_duty = sight.is_on_duty;
            self.follow_peers(sight, eligibility, now);
            self.outages
                .look(eligibility, &self.absent, owner, &mut self.journal, now);
            self.journal.regain_sight(self.outages.is_current());
        }
    }

    /// All recent facts, if they have changed and are due.
    pub fn take_report(&mut self, now: Millis) -> Option<Box<[Fact]>> {
        self.journal.take_report(now)
    }

    fn open_own(&mut self, sign: Sign, began: Millis, now: Millis) {
        let what = What::Node {
            node: self.me.clone(),
            signs: [sign].into(),
        };
        self.journal
            .open_own(Key::Node(self.me.clone()), what, began, now);
    }

    fn lose_sight(&mut self, now: Millis) {
        if now >= self.blind_until {
            self.journal.lose_sight();
        }
        self.blind_until = now + REJOIN;
    }

    fn follow_peers(&mut self, sight: &Sight<'_>, eligibility: &Eligibility, now: Millis) {
        let mut has_changed = false;
        for (node, absence) in &sight.peers {
            if !self.absent.contains_key(*node) {
                if absence.is_over {
                    continue;
                }
                self.outages.forget_boot(node);
            }
            if absence.sign == Some(Sign::NewBoot) {
                self.outages.has_booted(node, now);
            }
            let began = now - millis(absence.silent_for);
            let peer = self.absent.entry((*node).clone()).or_insert(Absent {
                began,
                noticed: now,
                loses_pods: false,
            });
            if absence.loses_pods != peer.loses_pods {
                // After a shutdown or a speaker's crash, the pods have worked until now.
                let began = if now - peer.noticed > journal::SHORTEST {
                    now
                } else {
                    peer.began
                };
                *peer = Absent {
                    began,
                    noticed: now,
                    loses_pods: absence.loses_pods,
                };
                has_changed = true;
            }
            let what = What::Node {
                node: (*node).clone(),
                signs: absence.sign.into_iter().collect(),
            };
            self.journal
                .open(Key::Node((*node).clone()), what, began, now);
        }
        let is_back = |node: &NodeName| sight.peers.get(node).is_none_or(|absence| absence.is_over);
        for (node, before) in self.absent.extract_if(.., |node, _| is_back(node)) {
            has_changed |= before.loses_pods;
            if (sight.is_member)(&node) {
                self.journal.close(&Key::Node(node), now);
            } else {
                self.journal.abandon(&Key::Node(node));
            }
        }
        if has_changed {
            self.outages.touch(eligibility.ips());
        }
    }
}

fn millis(duration: Duration) -> Millis {
    duration.as_millis().try_into().unwrap_or(Millis::MAX)
}
