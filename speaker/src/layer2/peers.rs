//! The other speakers as gossip shows them. Only the differences between two views are read. A member
//! whose speaker is restarting or late keeps its former state. Pure.

mod changes;
mod nodes;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ipnet::IpNet;

pub use self::changes::PeerChanges;
pub use self::nodes::ListedNodes;
use self::nodes::Nodes;
use crate::gossip::{Member, View};
use crate::layer2::election::{Epoch, Members};
use crate::layer2::gossip_keys::{self, Peer, Stage};
use crate::layer2::links::LanLink;

type Keys = BTreeMap<String, String>;

/// Whose probes show that a speaker is late.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evidence {
    Own,
    /// A watcher's.
    Reported,
}

#[derive(Debug, Default)]
pub struct Peers {
    me: NodeName,
    view: Arc<View>,
    /// The members as they were last read.
    read: BTreeMap<NodeName, Arc<Member>>,
    /// The nodes whose speaker is restarting or late.
    restarting: BTreeSet<NodeName>,
    /// Those of them whose speaker is only late.
    pub(super) late: BTreeMap<NodeName, Evidence>,
    pub(super) nodes: Nodes,
    members: Members,
    peers: BTreeMap<NodeName, Peer>,
    /// What this node has published itself.
    pub own: Peer,
}

impl Peers {
    /// The peers of node `me`; none are known yet.
    #[must_use]
    pub fn new(me: NodeName) -> Self {
        Self {
            me,
            ..Self::default()
        }
    }

    /// A view without the dead members whose name belongs to another Node now.
    pub fn without_replaced(&mut self, view: Arc<View>) -> Arc<View> {
        let view = self.nodes.without_replaced(view);
        self.members.deleted = self.nodes.deleted(&self.me);
        view
    }

    pub fn update(&mut self, view: Arc<View>) -> PeerChanges {
        let former = std::mem::replace(&mut self.view, view);
        let others = self.view.members.iter();
        let others = others.filter(|(node, _)| **node != self.me);
        let now = others.map(|(node, member)| (node.clone(), self.effective_state(member)));
        let now: BTreeMap<NodeName, Arc<Member>> = now.collect();
        let before = std::mem::replace(&mut self.read, now.clone());
        let own = self.view.members.get(&self.me);
        let own = own.map(|own| gossip_keys::read(own).1).unwrap_or_default();
        let mut changes = PeerChanges {
            links: self.own_addresses(&former) != self.own_addresses(&self.view),
            owners: own.forwarder != self.own.forwarder || own.detours != self.own.detours,
            ..PeerChanges::default()
        };
        self.own = own;
        for (node, member) in &now {
            let known = before.get(node);
            if !known.is_some_and(|known| Arc::ptr_eq(known, member)) {
                let known = known.map(|known| &known.state);
                let addresses = known.map(gossip_keys::read_addresses);
                changes.links |= addresses != Some(gossip_keys::read_addresses(&member.state));
                self.read_claims(node, known, &member.state, &mut changes);
                self.read_member(node, member, &mut changes);
            }
        }
        for (node, member) in before {
            if !now.contains_key(&node) {
                self.read_claims(&node, Some(&member.state), &Keys::new(), &mut changes);
                self.members.remove(&node);
                self.peers.remove(&node);
                changes.nodes = true;
                changes.links = true;
                changes.owners = true;
            }
        }
        changes
    }

    /// A speaker that gossip has not shown answers on this link. That speaker counts as dead in gossip,
    /// with every link on which it was found.
    pub fn found(&mut self, node: &NodeName, link: &LanLink) -> PeerChanges {
        let mut changes = PeerChanges::default();
        if self.read.contains_key(node) {
            return changes;
        }
        let known = self.peers.get(node).map(|peer| peer.links.clone());
        let mut links = known.unwrap_or_default();
        links.retain(|known| known.mac != link.mac);
        links.push(link.clone());
        let (key, links) = gossip_keys::links(&links);
        let member = Member {
            node: node.clone(),
            generation: 0,
            addr: (Ipv4Addr::UNSPECIFIED, 0).into(),
            alive: false,
            deaf: false,
            silent_since: None,
            state: links.map(|links| (key, links)).into_iter().collect(),
        };
        self.read_member(node, &member, &mut changes);
        changes
    }

    /// The speakers of these nodes are being restarted: until the next one there is ready,
    /// each member counts as alive and as owner of its IPs.
    pub fn set_restarting(&mut self, nodes: BTreeSet<NodeName>) -> PeerChanges {
        if nodes == self.restarting {
            return PeerChanges::default();
        }
        self.members.set_restarting(nodes.clone());
        self.restarting = nodes;
        let changes = self.update(Arc::clone(&self.view));
        PeerChanges {
            // Whom to watch, and who helps.
            nodes: true,
            owners: true,
            ..changes
        }
    }

    /// The nodes whose speaker is restarting or late.
    #[must_use]
    pub fn restarting(&self) -> &BTreeSet<NodeName> {
        &self.restarting
    }

    /// The nodes whose speaker is being restarted according to live members.
    pub fn reported_restarts(&self) -> impl Iterator<Item = &NodeName> {
        self.reporting().flat_map(|peer| peer.restarting.keys())
    }

    /// A node's last ready speaker, if that speaker announced a restart and the members that reported
    /// the restart have ended since.
    #[must_use]
    pub fn orphaned_restart(&self, node: &NodeName) -> Option<&Arc<Member>> {
        let mut last = self.view.members.get(node)?;
        if gossip_keys::stage(last) == Stage::Starting {
            last = self.former(node)?;
        }
        let (report, _) = gossip_keys::restarting_other(node, None);
        let ended = self.view.members.values().filter(|member| !member.alive);
        let mut ended = ended.chain(&self.view.former);
        let is_restarting = gossip_keys::stage(last) == Stage::Restarting;
        let is_orphaned = is_restarting && ended.any(|member| member.state.contains_key(&report));
        is_orphaned.then_some(last)
    }

    /// The nodes that do not answer on the LAN according to live members.
    pub fn reported_failures(&self) -> impl Iterator<Item = &NodeName> {
        self.reporting().flat_map(|peer| &peer.failed)
    }

    /// The members that report about other nodes, without the members that only count as alive during a
    /// restart. The agent calls this in every turn, so members without reports are filtered out first.
    pub fn reporting(&self) -> impl Iterator<Item = &Peer> {
        let speaks = |node: &NodeName| {
            let both = self.view.members.get(node).zip(self.read.get(node));
            both.is_some_and(|(member, read)| member.alive && member.generation == read.generation)
        };
        let reports = |peer: &Peer| {
            !(peer.restarting.is_empty()
                && peer.failed.is_empty()
                && peer.unhelped.is_empty()
                && peer.late.is_empty())
        };
        let peers = self.peers.iter();
        let reporting = peers.filter(move |(node, peer)| reports(peer) && speaks(node));
        reporting.map(|(_, peer)| peer)
    }

    /// The claims of this node's previous speaker, if the peers have preserved them; none until gossip
    /// has delivered all claims.
    #[must_use]
    pub fn kept_claims(&self) -> Option<BTreeMap<IpAddr, Epoch>> {
        let reports = self.reporting();
        let reports = reports.filter_map(|peer| peer.restarting.get(&self.me));
        let Some(revision) = reports.max() else {
            return Some(BTreeMap::new());
        };
        let former = self.former(&self.me)?;
        if gossip_keys::read(former).1.revision < *revision {
            return None;
        }
        let blocks = gossip_keys::claim_keys(&former.state);
        Some(
            blocks
                .flat_map(|(block, value)| gossip_keys::read_claims(block, value))
                .collect(),
        )
    }

    /// Whether a live member answers for this node's IPs from now on.
    #[must_use]
    pub fn help_me(&self) -> bool {
        self.reported_restarts().any(|node| *node == self.me)
    }

    /// A node's last ready speaker before its present speaker.
    #[must_use]
    pub fn former(&self, node: &str) -> Option<&Arc<Member>> {
        let earlier = self.view.former.iter().rev();
        let mut earlier = earlier.filter(|member| member.node == node);
        earlier.find(|member| gossip_keys::stage(member) != Stage::Starting)
    }

    /// The member as the election sees it: while a speaker restarts, its last running state counts.
    fn effective_state(&self, member: &Arc<Member>) -> Arc<Member> {
        let starting = gossip_keys::stage(member) == Stage::Starting;
        if !self.restarting.contains(&member.node) || (member.alive && !starting) {
            return Arc::clone(member);
        }
        let last = if starting {
            self.former(&member.node).unwrap_or(member)
        } else {
            member
        };
        let same = |other: &&Arc<Member>| {
            other.alive && other.generation == last.generation && other.state == last.state
        };
        if let Some(known) = self.read.get(&member.node).filter(same) {
            return Arc::clone(known);
        }
        Arc::new(Member {
            alive: true,
            deaf: false,
            silent_since: None,
            ..Member::clone(last)
        })
    }

    #[must_use]
    pub fn view(&self) -> &View {
        &self.view
    }

    /// What the election needs of the peers.
    #[must_use]
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// Every peer, with the state that the election does not need.
    pub fn iter(&self) -> impl Iterator<Item = (&NodeName, &Peer)> {
        self.peers.iter()
    }

    #[must_use]
    pub fn get(&self, node: &str) -> Option<&Peer> {
        self.peers.get(node)
    }

    /// The addresses of all nodes: a dead one may return with them at any time.
    pub fn addresses(&self) -> impl Iterator<Item = (&NodeName, IpNet)> {
        let others = self.read.iter().flat_map(|(node, member)| {
            let links = gossip_keys::read_all_links(&member.state).into_iter();
            let on_links = links.flat_map(|link| link.subnets);
            let all = on_links.chain(gossip_keys::read_addresses(&member.state));
            all.map(move |address| (node, address))
        });
        let me = &self.me;
        let own = self.own_addresses(&self.view);
        others.chain(own.into_iter().map(move |address| (me, address)))
    }

    fn own_addresses(&self, view: &View) -> Vec<IpNet> {
        let own = view.members.get(&self.me);
        let own = own.map(|own| gossip_keys::read_addresses(&own.state));
        own.unwrap_or_default()
    }

    /// The gossip addresses of the live members, this node included.
    #[must_use]
    pub fn live_addresses(&self) -> BTreeSet<SocketAddr> {
        let alive = self.view.members.values().filter(|member| member.alive);
        alive.map(|member| member.addr).collect()
    }

    /// Also includes the addresses of members that have been silent for less than `time`.
    #[must_use]
    pub fn addresses_heard(&self, time: Duration, now: Instant) -> BTreeSet<SocketAddr> {
        let lately = |since: Instant| now < since + time;
        let members = self.view.members.values();
        let heard =
            members.filter(|member| member.alive || member.silent_since.is_some_and(lately));
        heard.map(|member| member.addr).collect()
    }

    /// The IPs that a member claims.
    pub fn claimed_by(&self, node: &str) -> impl Iterator<Item = IpAddr> {
        let state = self.read.get(node).map(|member| &member.state);
        let blocks = state.into_iter().flat_map(gossip_keys::claim_keys);
        let claims = blocks.flat_map(|(block, value)| gossip_keys::read_claims(block, value));
        claims.map(|(ip, _)| ip)
    }

    fn read_claims(
        &mut self,
        node: &NodeName,
        before: Option<&Keys>,
        now: &Keys,
        changes: &mut PeerChanges,
    ) {
        let owned = self.members.owned(node);
        for (key, value) in gossip_keys::claim_keys(now) {
            let known = before.and_then(|before| before.get(key));
            if known.map(String::as_str) != Some(value) {
                let known = known.map(String::as_str).unwrap_or_default();
                self.replace(node, key, known, value, changes);
            }
        }
        for (key, value) in before.into_iter().flat_map(gossip_keys::claim_keys) {
            if !now.contains_key(key) {
                self.replace(node, key, value, "", changes);
            }
        }
        changes.owners |= (owned == 0) != (self.members.owned(node) == 0);
    }

    /// The claims in one block changed from one value to another.
    fn replace(
        &mut self,
        node: &NodeName,
        key: &str,
        before: &str,
        now: &str,
        changes: &mut PeerChanges,
    ) {
        let before = gossip_keys::read_claims(key, before);
        let now = gossip_keys::read_claims(key, now);
        for ip in before.keys().filter(|ip| !now.contains_key(*ip)) {
            self.members.claim(*ip, node, None);
            changes.ips.insert(*ip);
        }
        for (ip, epoch) in now
            .iter()
            .filter(|(ip, epoch)| before.get(*ip) != Some(*epoch))
        {
            self.members.claim(*ip, node, Some(*epoch));
            changes.ips.insert(*ip);
        }
    }

    fn read_member(&mut self, node: &NodeName, member: &Member, changes: &mut PeerChanges) {
        let (state, peer) = gossip_keys::read(member);
        let known = self.members.get(node);
        let was_alive = known.is_some_and(|known| known.alive);
        match known {
            None => changes.nodes = true,
            Some(known) if *known == state => {}
            Some(known) => changes.add(known, &state),
        }
        let before = self.peers.get(node);
        let same_links = before.is_some_and(|before| before.links == peer.links);
        changes.links |= !same_links || was_alive != state.alive;
        let reports = before.is_none_or(|before| before.failed != peer.failed);
        let promises = before.is_none_or(|before| before.mute_after != peer.mute_after);
        let detours = before.is_some_and(|before| before.detours != peer.detours);
        changes.owners |= reports || promises || detours;
        changes.nodes |= before.is_some_and(|before| before.forwarder != peer.forwarder);
        // A failed peer cannot answer for a restarting speaker.
        changes.nodes |= reports && !self.restarting.is_empty();
        self.members.set(node, state);
        self.peers.insert(node.clone(), peer);
    }
}

#[cfg(test)]
mod tests;
