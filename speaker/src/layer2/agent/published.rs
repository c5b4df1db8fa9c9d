//! What gossip and the responder were last given about this node's IPs, so that each gets
//! only what has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrolb_core::mac::Mac;

use super::output::{Note, Output, Outputs};
use crate::layer2::candidates::AnsweredOn;
use crate::layer2::election::Election;
use crate::layer2::gossip_keys::{self, KeyChange};

/// The IPs that this node answers for on behalf of others: the links, and the hardware address
/// that it gives on each.
pub(super) type OnBehalf = BTreeMap<IpAddr, Vec<(u32, Mac)>>;

/// The state that the others know.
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
    /// Nothing is published yet. Revisions begin at a number that no earlier process on
    /// this node reached.
    pub(super) fn new(revision: u64) -> Self {
        Self {
            revision,
            ..Self::default()
        }
    }

    /// Publishes what has changed about these IPs; `links` are those on which this node can
    /// announce each. First the responder's table, then the claims: whoever sees a claim
    /// gets an answer, and a neighbour never gets two.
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
            // Before anything is answered for, so that a former owner that comes back to
            // itself never hears the old number from a node that has taken over.
            self.revision += 1;
            outputs.push(Output::Revision(self.revision));
            // Keys arrive in this order, and a node that has stalled waits for the revision.
            changes.push(gossip_keys::revision(self.revision));
        }
        self.relink(ips, election, links, outputs);
        changes.extend(others);
        if !changes.is_empty() {
            outputs.publish(changes);
        }
    }

    /// Gives the responder the links on which it answers for these IPs now; returns those for
    /// which that has changed.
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

    /// Gives the responder what it answers on behalf of others for these IPs now.
    pub(super) fn help(&mut self, answers: OnBehalf, outputs: &mut Outputs) {
        let known = |ip: &IpAddr| self.on_behalf.get(ip).map_or(&[][..], Vec::as_slice);
        let changed = answers.into_iter().filter(|(ip, it)| known(ip) != it);
        let changed: Vec<_> = changed.collect();
        for (ip, links) in &changed {
            match links.is_empty() {
                true => self.on_behalf.remove(ip),
                false => self.on_behalf.insert(*ip, links.clone()),
            };
        }
        if !changed.is_empty() {
            outputs.push(Output::AnswerOnBehalf(changed));
        }
    }

    /// What the responder answers on behalf of others.
    pub(super) fn on_behalf(&self) -> &OnBehalf {
        &self.on_behalf
    }

    /// Publishes whether no other member answers this node on the LAN.
    pub(super) fn isolated(&mut self, isolated: bool, outputs: &mut Outputs) {
        if isolated == self.isolated {
            return;
        }
        self.isolated = isolated;
        outputs.note(Note::Isolated(isolated));
        outputs.publish(vec![gossip_keys::isolated(isolated)]);
    }

    /// Publishes how soon this node stops answering after a stall.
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

    /// Whether the others know of no IP that this node has anything to do with.
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// What to publish so that nothing about IPs remains.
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

    /// The links on which this node now answers for an IP, if they have changed.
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
