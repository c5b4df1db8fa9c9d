//! The neighbour table: one record per peer. Pure.
//!
//! The parts of a record have different lifetimes. A session lasts while the peer is a target, a
//! restart until the peer's next speaker is ready, and a sighting for ten minutes. The record goes
//! with its last part.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use super::method::Fallback;
use super::paths::Paths;
use super::restart::{PortAnswer, RestartWatch};
use super::session::Session;
use super::state::State;
use super::targets::Targets;
use super::timers::{DEFAULT_MUTE_AFTER, DETECT_MULT, LATE_LIMIT, PEER_MEMORY, detect_time};
use crate::gossip::{Member, View};
use crate::layer2::gossip_keys::{self, Stage};

/// Everything that the LAN shows about the other speakers.
#[derive(Debug, Default)]
pub struct Neighbours(BTreeMap<NodeName, Neighbour>);

#[derive(Debug, Default)]
struct Neighbour {
    probing: Probing,
    restart: Option<RestartWatch>,
    /// When we last saw the peer on the LAN while it was dead in gossip.
    last_seen: Option<Instant>,
}

/// Since the speaker's last reply to a hello, its kernel has accepted a connection at the speaker's port.
#[derive(Debug, Clone, Copy)]
pub struct Backlog {
    pub last_reply: Instant,
    /// The hellos have gone unanswered for the default detect time, or for the peer's shorter one.
    pub is_overdue: bool,
    /// The kernel has not fallen silent since.
    pub is_accepting: bool,
}

impl Backlog {
    pub(super) fn may_be_late(self, now: Instant) -> bool {
        self.is_accepting && now < self.last_reply + LATE_LIMIT
    }
}

#[derive(Debug, Default)]
enum Probing {
    #[default]
    Off,
    /// We do not probe the peer now, but remember that it is behind a filter for hellos.
    Suspended(Fallback),
    On(Box<Session>),
}

impl Probing {
    fn session(&self) -> Option<&Session> {
        match self {
            Self::On(session) => Some(session),
            Self::Off | Self::Suspended(_) => None,
        }
    }

    fn session_mut(&mut self) -> Option<&mut Session> {
        match self {
            Self::On(session) => Some(session),
            Self::Off | Self::Suspended(_) => None,
        }
    }

    /// The history of methods that outlives the session.
    fn remembered(&self) -> Option<Fallback> {
        match self {
            Self::Off => None,
            Self::Suspended(fallback) => Some(*fallback),
            Self::On(session) => session.fallback.remembered(),
        }
    }
}

/// Sessions.
impl Neighbours {
    /// The session with a peer, if we probe the peer.
    #[must_use]
    pub fn session(&self, node: &str) -> Option<&Session> {
        self.0.get(node)?.probing.session()
    }

    pub fn sessions(&self) -> impl Iterator<Item = (&NodeName, &Session)> + Clone {
        let all = self.0.iter();
        all.filter_map(|(node, neighbour)| Some((node, neighbour.probing.session()?)))
    }

    pub(super) fn session_mut(&mut self, node: &str) -> Option<&mut Session> {
        self.0.get_mut(node)?.probing.session_mut()
    }

    pub(super) fn sessions_mut(&mut self) -> impl Iterator<Item = (&NodeName, &mut Session)> {
        let all = self.0.iter_mut();
        all.filter_map(|(node, neighbour)| Some((node, neighbour.probing.session_mut()?)))
    }

    /// Starts, updates and ends sessions to match `targets`. `is_member` says which other peers are
    /// worth remembering; `has_paths` whether we probe on several links.
    pub(super) fn set_targets(
        &mut self,
        targets: Targets,
        has_paths: bool,
        is_member: impl Fn(&NodeName) -> bool,
    ) {
        for (node, neighbour) in &mut self.0 {
            if !targets.contains_key(node) {
                let remembered = neighbour.probing.remembered().filter(|_| is_member(node));
                neighbour.probing = remembered.map_or(Probing::Off, Probing::Suspended);
            }
        }
        for (node, target) in targets {
            let probing = &mut self.0.entry(node).or_default().probing;
            if let Some(session) = probing.session_mut() {
                session.retarget(target);
            } else {
                let fallback = probing.remembered().unwrap_or_default();
                *probing = Probing::On(Box::new(Session::new(target, fallback)));
            }
        }
        for (_, session) in self.sessions_mut() {
            if has_paths {
                session.paths.set(&session.target)
            } else {
                session.paths = Paths::default();
            }
        }
    }

    /// Drops old sightings, and records that have nothing left.
    pub(super) fn expire(&mut self, now: Instant) {
        self.0.retain(|_, neighbour| {
            neighbour.last_seen.take_if(|at| now >= *at + PEER_MEMORY);
            !matches!(neighbour.probing, Probing::Off)
                || neighbour.restart.is_some()
                || neighbour.last_seen.is_some()
        });
    }
}

/// Peers whose gossip a firewall drops. Gossip forgets them, and we would then treat them as
/// foreign hosts and take their IPs.
impl Neighbours {
    /// A peer that is dead in gossip replied to a hello, or answered for or announced an IP.
    pub fn saw(&mut self, node: &NodeName, at: Instant) {
        self.0.entry(node.clone()).or_default().last_seen = Some(at);
    }

    /// Adds to `view` the dead peers of the view `before` that we still see on the LAN.
    #[must_use]
    pub fn complete(&self, mut view: Arc<View>, before: &View) -> Arc<View> {
        for (node, _) in self
            .0
            .iter()
            .filter(|(_, neighbour)| neighbour.last_seen.is_some())
        {
            if let Some(member) = before.members.get(node).filter(|member| !member.alive)
                && !view.members.contains_key(node)
            {
                let members = &mut Arc::make_mut(&mut view).members;
                members.insert(node.clone(), Arc::clone(member));
            }
        }
        view
    }
}

/// Graceful restarts.
impl Neighbours {
    /// Watches the speakers with these `ports`. A watch that has detected a restart stays until the
    /// peer's next speaker is ready, or gossip forgets the peer.
    pub fn watch_ports(&mut self, ports: &BTreeMap<NodeName, SocketAddr>, view: &View) {
        for (node, neighbour) in &mut self.0 {
            neighbour
                .restart
                .take_if(|watch| watch.is_running() && !ports.contains_key(node));
        }
        for (node, address) in ports {
            if let Some(member) = view.members.get(node)
                && gossip_keys::stage(member) != Stage::Draining
            {
                let watch = &mut self.0.entry(node.clone()).or_default().restart;
                let watch = watch.get_or_insert_with(|| RestartWatch::new(*address, member));
                watch.renew(*address, member);
            }
        }
    }

    /// Takes a new gossip view.
    pub fn view_changed(&mut self, view: &View) {
        for (node, neighbour) in &mut self.0 {
            let member = view.members.get(node);
            neighbour
                .restart
                .take_if(|watch| !member.is_some_and(|member| watch.gossip_changed(member)));
        }
    }

    /// A peer's kernel responded to a port check.
    pub fn port_answered(&mut self, answer: &PortAnswer) {
        if let Some(watch) = self.watch_mut(&answer.node) {
            watch.port_answered(answer);
        }
    }

    /// Takes over a restart whose reporters have exited too; `last` is the start that exited.
    pub fn adopt_restart(&mut self, last: &Member) {
        if let Some(watch) = self.watch_mut(&last.node) {
            watch.adopt(last);
        }
    }

    /// No kubelet will start the peer's next speaker.
    pub fn give_up_restart(&mut self, node: &str, now: Instant) {
        if let Some(watch) = self.watch_mut(node) {
            watch.give_up(now);
        }
    }

    /// Runs the restart timers, which expire after `limit`. Returns the peers that are restarting by
    /// our own evidence. `reported` are the restarts that other peers report, and `has_exited` says
    /// where the kubelet reports an exit.
    pub fn poll_restarts(
        &mut self,
        reported: &BTreeSet<&NodeName>,
        has_exited: impl Fn(&str) -> bool,
        limit: Duration,
        now: Instant,
    ) -> BTreeSet<NodeName> {
        let mut restarting = BTreeSet::new();
        for (node, watch) in self.watches_mut() {
            watch.set_reported(reported.contains(node), now);
            if !watch.is_running() && has_exited(node) {
                watch.confirm();
            }
            watch.poll(limit, now);
            restarting.extend(watch.is_restarting(now).then(|| node.clone()));
        }
        restarting
    }

    /// Whether a peer's restart has failed by our own evidence, whatever other peers report.
    #[must_use]
    pub fn has_restart_failed(&self, node: &str) -> bool {
        let watch = self
            .0
            .get(node)
            .and_then(|neighbour| neighbour.restart.as_ref());
        watch.is_some_and(RestartWatch::has_failed)
    }

    pub fn due_port_checks(&mut self, now: Instant) -> Vec<(NodeName, SocketAddr)> {
        let due = self.0.iter_mut().filter_map(|(node, neighbour)| {
            let watch = neighbour.restart.as_mut()?;
            let session = neighbour.probing.session();
            watch.dismiss_if_forged(session.and_then(|session| session.last_reply), now);
            let address = watch.check(session.is_some_and(Session::is_retrying), now)?;
            Some((node.clone(), address))
        });
        due.collect()
    }

    pub(super) fn next_port_check(&self) -> Option<Instant> {
        let watches = self
            .0
            .values()
            .filter_map(|neighbour| neighbour.restart.as_ref());
        watches.filter_map(RestartWatch::next_timeout).min()
    }

    /// Only plain hellos count, because a switch can answer ARP for a speaker that hangs for good.
    pub(super) fn backlog(&self, node: &str, now: Instant) -> Option<Backlog> {
        let session = self
            .session(node)
            .filter(|session| session.target.role.is_judged())?;
        let last_reply = session.fallback.last_hello_reply?;
        let is_missed = session
            .misses
            .reached(DETECT_MULT, detect_time(DEFAULT_MUTE_AFTER), now);
        Some(Backlog {
            last_reply,
            is_overdue: is_missed || session.status.state == State::Down,
            is_accepting: self
                .0
                .get(node)?
                .restart
                .as_ref()?
                .accepts_after(last_reply, now)?,
        })
    }

    /// A peer is down in gossip and on the LAN.
    pub(super) fn peer_died(&mut self, node: &str, now: Instant) {
        let may_be_late = self
            .backlog(node, now)
            .is_some_and(|backlog| backlog.may_be_late(now));
        if let Some(neighbour) = self.0.get_mut(node).filter(|_| !may_be_late) {
            neighbour.restart.take_if(|watch| watch.ends_with_peer(now));
        }
    }

    pub(super) fn watch_mut(&mut self, node: &str) -> Option<&mut RestartWatch> {
        self.0.get_mut(node)?.restart.as_mut()
    }

    pub(super) fn watches_mut(&mut self) -> impl Iterator<Item = (&NodeName, &mut RestartWatch)> {
        let all = self.0.iter_mut();
        all.filter_map(|(node, neighbour)| Some((node, neighbour.restart.as_mut()?)))
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn peer_seen_on_the_lan_outlives_its_gossip_entry_for_ten_minutes() {
        let (now, node) = (Instant::now(), "b".to_owned());
        let member = Member {
            node: node.clone(),
            generation: 1,
            addr: (Ipv4Addr::LOCALHOST, 9618).into(),
            alive: false,
            deaf: false,
            silent_since: Some(now),
            state: BTreeMap::new(),
        };
        let before = View {
            members: BTreeMap::from([(node.clone(), Arc::new(member))]),
            ..View::default()
        };
        let is_kept = |table: &Neighbours| *table.complete(Arc::default(), &before) == before;
        let mut table = Neighbours::default();
        assert!(!is_kept(&table));
        table.saw(&node, now);
        table.expire(now + PEER_MEMORY / 2);
        assert!(is_kept(&table));
        table.expire(now + PEER_MEMORY);
        assert!(!is_kept(&table) && table.0.is_empty());
    }
}
