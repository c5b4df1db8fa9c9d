//! What we last gave to gossip and to the responder, so that both get only the differences.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrolb_core::mac::Mac;

use super::output::{Note, Output, Outputs};
use crate::layer2::candidates::AnsweredOn;
use crate::layer2::election::Election;
use crate::layer2::gossip_keys::{self, KeyChange};

/// The IPs that we answer for as a helper, each with its links and the owner's MAC address there.
pub(super) type OnBehalf = BTreeMap<IpAddr, Vec<(u32, Mac)>>;

/// The state that peers and the responder know.
#[derive(Debug, Default)]
pub(super) struct Published {
    keys: BTreeMap<String, String>,
    /// How often the claims have changed.
    revision: u64,
    isolated: bool,
    mute_after: Option<Duration>,
    answering: AnsweredOn,
    on_behalf: OnBehalf,
}

impl Published {
    /// Nothing is published yet. No earlier speaker on this node has reached `revision`.
    pub(super) fn new(revision: u64) -> Self {
        Self {
            revision,
            ..Self::default()
        }
    }

    /// Publishes the changes to these IPs; `links` has the links on which we can announce each
    /// IP. The responder's table changes before the claims, so an IP is answered for by the time a
    /// peer sees our claim.
    pub(super) fn update(
        &mut self,
        ips: &BTreeSet<IpAddr>,
        election: &Election,
        links: &AnsweredOn,
        outputs: &mut Outputs,
    ) {
        let changes = self.changed_keys(ips, election).into_iter();
        let (mut changes, others): (Vec<KeyChange>, Vec<KeyChange>) =
            changes.partition(|(key, _)| gossip_keys::is_claims(key));
        if !changes.is_empty() {
            // Raise the revision before we answer. A former owner that recovers from a stall must
            // not get the old revision from us.
            self.revision += 1;
            outputs.push(Output::Revision(self.revision));
            // Keys arrive in order, and a stalled peer waits for the revision, so the revision goes
            // last.
            changes.push(gossip_keys::revision(self.revision));
        }
        self.relink(ips, election, links, outputs);
        changes.extend(others);
        if !changes.is_empty() {
            outputs.publish(changes);
        }
    }

    /// Updates the links on which the responder answers for these IPs, and returns the IPs that
    /// changed.
    pub(super) fn relink(
        &mut self,
        ips: &BTreeSet<IpAddr>,
        election: &Election,
        links: &AnsweredOn,
        outputs: &mut Outputs,
    ) -> BTreeSet<IpAddr> {
        let answers = ips.iter();
        let answers = answers.filter_map(|ip| self.answer(*ip, election, links));
        let answers: Vec<(IpAddr, Arc<[u32]>)> = answers.collect();
        let changed = answers.iter().map(|(ip, _)| *ip).collect();
        if !answers.is_empty() {
            outputs.push(Output::Answer(answers));
        }
        changed
    }

    /// Updates the responder's answers on behalf of peers.
    pub(super) fn help(&mut self, answers: OnBehalf, outputs: &mut Outputs) {
        let known = |ip: &IpAddr| self.on_behalf.get(ip).map_or(&[][..], Vec::as_slice);
        let changed = answers
            .into_iter()
            .filter(|(ip, answer)| known(ip) != answer);
        let changed: Vec<_> = changed.collect();
        for (ip, links) in &changed {
            if links.is_empty() {
                self.on_behalf.remove(ip)
            } else {
                self.on_behalf.insert(*ip, links.clone())
            };
        }
        if !changed.is_empty() {
            outputs.push(Output::AnswerOnBehalf(changed));
        }
    }

    /// The responder's answers on behalf of peers.
    pub(super) fn on_behalf(&self) -> &OnBehalf {
        &self.on_behalf
    }

    /// Publishes whether we are isolated on the LAN.
    pub(super) fn isolated(&mut self, isolated: bool, outputs: &mut Outputs) {
        if isolated == self.isolated {
            return;
        }
        self.isolated = isolated;
        outputs.note(Note::Isolated(isolated));
        outputs.publish(vec![gossip_keys::isolated(isolated)]);
    }

    /// Publishes the length of a stall that mutes us.
    pub(super) fn mute_after(&mut self, time: Duration, outputs: &mut Outputs) {
        let before = self.mute_after.replace(time);
        if before != Some(time) {
            outputs.publish(vec![gossip_keys::mute_after(time)]);
            outputs.note(Note::MuteAfter { time, before });
        }
    }

    /// The table that the responder has.
    pub(super) fn answering(&self) -> &AnsweredOn {
        &self.answering
    }

    /// Whether we have published no key about any IP.
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// The changes that delete all of our keys about IPs.
    pub(super) fn retraction(&self) -> Vec<KeyChange> {
        self.keys.keys().map(|key| (key.clone(), None)).collect()
    }

    fn changed_keys(&mut self, ips: &BTreeSet<IpAddr>, election: &Election) -> Vec<KeyChange> {
        let keys = gossip_keys::about(ips, election).into_iter();
        let changed = keys.filter(|(key, value)| {
            let known = self.keys.get(key);
            known != value.as_ref()
        });
        let changed: Vec<KeyChange> = changed.collect();
        for (key, value) in &changed {
            match value {
                Some(value) => self.keys.insert(key.clone(), value.clone()),
                None => self.keys.remove(key),
            };
        }
        changed
    }

    /// The links on which we answer for an IP, if they have changed.
    fn answer(
        &mut self,
        ip: IpAddr,
        election: &Election,
        links: &AnsweredOn,
    ) -> Option<(IpAddr, Arc<[u32]>)> {
        let links = links.get(&ip).filter(|_| election.answers(ip));
        if self.answering.get(&ip) == links {
            return None;
        }
        match links {
            Some(links) => self.answering.insert(ip, Arc::clone(links)),
            None => self.answering.remove(&ip),
        };
        Some((ip, links.cloned().unwrap_or_default()))
    }
}
