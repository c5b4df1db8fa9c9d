//! One record for each peer that is not simply up. The records follow the table in [`life`], and hold the speaker's only
//! clock of the grace time. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use super::life::{self, Addresses, Cause, Life, Pods};
use super::signs::{Gap, Sensors, Signs, Speaker, Start};
use super::timers::{LATE_LIMIT, detect_time};
use crate::layer2::links::LanLink;
use crate::layer2::peers::{Evidence, Peers};

/// A node that was cut off hears its peers again one by one, within this time.
const REJOIN: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct Lives {
    grace: Duration,
    records: BTreeMap<NodeName, Record>,
    /// With most nodes silent, the network or this node is the likelier cause.
    is_majority: bool,
    /// The default router votes with the silent nodes.
    is_router_silent: bool,
}

#[derive(Debug)]
struct Record {
    life: Life,
    /// The speaker that the peer had when it was last present.
    start: Start,
    /// The node's own addresses.
    addresses: Vec<IpAddr>,
    /// When the kernel was last unreachable.
    away_at: Option<Instant>,
    /// The absence began with an announced shutdown.
    is_shut_down: bool,
    /// What the signs last said about the Node.
    is_given_up: bool,
    lacks_kubelet: bool,
}

/// A peer has entered another state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LifeChange {
    pub peer: NodeName,
    pub life: Life,
    pub cause: Cause,
}

impl Lives {
    #[must_use]
    pub const fn new(grace: Duration) -> Self {
        Self {
            grace,
            records: BTreeMap::new(),
            is_majority: false,
            is_router_silent: false,
        }
    }

    /// Follows the sensors of node `me`.
    pub fn update(&mut self, me: &str, sensors: &Sensors<'_>, now: Instant) -> Vec<LifeChange> {
        self.is_router_silent = sensors.silence.may_be_cut_off;
        let members = sensors.peers.members();
        let dead = members.iter().filter(|(_, member)| !member.alive);
        let retrying = sensors
            .table
            .sessions()
            .filter(|(_, session)| session.is_retrying());
        let suspects = (dead.map(|(node, _)| node))
            .chain(sensors.silence.to_detour().map(|(node, _)| node))
            .chain(sensors.lan.reachability.keys())
            .chain(sensors.shutdowns.all())
            .chain(sensors.peers.restarting())
            .chain(sensors.peers.reporting().flat_map(|peer| &peer.late))
            .chain(retrying.map(|(node, _)| node));
        let signs = |node: &str| {
            if node == me {
                Some(sensors.about_self(me))
            } else {
                sensors.about(node, now)
            }
        };
        let nodes = members.iter().count() + 1;
        let changes = self.judge(
            suspects,
            nodes,
            signs,
            |node| addresses(node, sensors.peers),
            now,
        );
        self.follow_kubelets(|node| sensors.shutdowns.lacks_kubelet(node));
        changes
    }

    /// Unlike the signs, a kubelet is also known for a peer that gossip has forgotten.
    pub fn follow_kubelets(&mut self, lacks_kubelet: impl Fn(&str) -> bool) {
        for (node, record) in &mut self.records {
            record.lacks_kubelet = lacks_kubelet(node);
        }
    }

    /// Judges the `suspects` and the peers with a record. Gossip knows `nodes` nodes, including this one.
    pub fn judge<'a>(
        &mut self,
        suspects: impl Iterator<Item = &'a NodeName>,
        mut nodes: usize,
        signs: impl Fn(&str) -> Option<Signs>,
        addresses: impl Fn(&str) -> Vec<IpAddr>,
        now: Instant,
    ) -> Vec<LifeChange> {
        let names = BTreeSet::from_iter(suspects.cloned().chain(self.records.keys().cloned()));
        // Count the silent nodes. A node that left in order is no sign of a broken network.
        let mut silent = 0;
        for peer in names.iter().filter_map(|node| signs(node)) {
            match (peer.silence, peer.speaker) {
                (Some(_), Speaker::Stopped) => nodes -= 1,
                (Some(_), _) => silent += 1,
                (None, _) => {}
            }
        }
        let was_majority = std::mem::replace(&mut self.is_majority, silent * 2 > nodes);
        // While we may be cut off ourselves, no grace time runs out.
        let (is_cut_off, grace) = match (was_majority || self.is_majority, self.is_router_silent) {
            (true, _) => (true, self.grace.max(REJOIN)),
            (false, true) => (true, self.grace.max(Duration::from_millis(1))),
            (false, false) => (false, self.grace),
        };
        let mut changes = Vec::new();
        for node in names {
            let signs = signs(&node);
            let mut record = self.records.remove(&node).unwrap_or_else(|| Record {
                life: Life::Up,
                start: Start::default(),
                addresses: addresses(&node),
                away_at: None,
                is_shut_down: false,
                is_given_up: false,
                lacks_kubelet: false,
            });
            if is_cut_off && let Life::Away { grace_ends, .. } = &mut record.life {
                *grace_ends = now + grace;
            }
            if let Some(cause) = record.follow(signs.as_ref(), grace, now) {
                changes.push(LifeChange {
                    peer: node.clone(),
                    life: record.life,
                    cause,
                });
            }
            if record.life != Life::Up {
                self.records.insert(node, record);
            }
        }
        changes
    }

    #[must_use]
    pub const fn is_majority(&self) -> bool {
        self.is_majority
    }

    #[must_use]
    pub fn of(&self, node: &str) -> Life {
        self.records
            .get(node)
            .map_or(Life::Up, |record| record.life)
    }

    /// The nodes that are not simply up.
    pub fn all(&self) -> impl Iterator<Item = (&NodeName, Life)> {
        self.records
            .iter()
            .map(|(node, record)| (node, record.life))
    }

    /// After a pause, a kernel replies sooner than its speaker, which then gets as long as a late speaker.
    #[must_use]
    pub fn addresses_of(&self, node: &str, now: Instant) -> Addresses {
        let away_at = self.records.get(node).and_then(|record| record.away_at);
        match self.of(node).addresses() {
            Addresses::Move if away_at.is_some_and(|at| now < at + LATE_LIMIT) => {
                Addresses::WaitForPods
            }
            addresses => addresses,
        }
    }

    #[must_use]
    pub fn late(&self) -> BTreeMap<NodeName, Evidence> {
        let late = self
            .records
            .iter()
            .filter_map(|(node, record)| match record.life {
                Life::Late(evidence) => Some((node.clone(), evidence)),
                _ => None,
            });
        late.collect()
    }

    /// Whether more than silence says that an absent node will not simply go on.
    #[must_use]
    pub fn is_written_off(&self, node: &str) -> bool {
        self.records
            .get(node)
            .is_some_and(|record| record.is_shut_down || record.is_given_up)
    }

    /// Whether an absent node is known to run no kubelet.
    #[must_use]
    pub fn lacks_kubelet(&self, node: &str) -> bool {
        self.records
            .get(node)
            .is_some_and(|record| record.lacks_kubelet)
    }

    /// The whole seconds for which the marks of the `silent` nodes' pods must wait. A report has already waited for
    /// the node's detect time.
    #[must_use]
    pub fn grace_for_marks(&self, silent: &BTreeSet<NodeName>, peers: &Peers) -> u64 {
        let silent = silent.iter().filter_map(|node| peers.get(node));
        let rest = silent.map(|peer| {
            self.grace
                .as_secs()
                .saturating_sub(detect_time(peer.mute_after).as_secs())
        });
        rest.max().unwrap_or_default()
    }

    /// The nodes with lost pods, each with its own addresses.
    pub fn with_lost_pods(
        &self,
        now: Instant,
    ) -> impl Iterator<Item = (&NodeName, Pods, &[IpAddr])> {
        let records = self.records.iter();
        records.filter_map(move |(node, record)| {
            Some((node, record.life.pods(now)?, &*record.addresses))
        })
    }
}

impl Record {
    /// Returns the cause if the peer has entered another state.
    fn follow(&mut self, signs: Option<&Signs>, grace: Duration, now: Instant) -> Option<Cause> {
        let addresses = self.life.addresses();
        if let Some(signs) = signs {
            self.start = if addresses == Addresses::Stay {
                signs.start
            } else {
                self.start
            };
            self.is_given_up = signs.is_given_up;
        }
        self.away_at = (addresses == Addresses::WaitForPods)
            .then_some(now)
            .or(self.away_at);
        self.is_shut_down = matches!(self.life, Life::Leaving { .. })
            || (self.is_shut_down && addresses != Addresses::Stay);
        let gap = signs.map_or(Gap::Unknown, |signs| self.start.gap_to(signs.start));
        let (life, cause) = life::next(self.life, signs, gap, grace, now)?;
        let before = std::mem::replace(&mut self.life, life);
        (before.label() != life.label()).then_some(cause)
    }
}

fn addresses(node: &str, peers: &Peers) -> Vec<IpAddr> {
    let links = peers.get(node).into_iter().flat_map(|peer| &peer.links);
    let on_links = links.flat_map(LanLink::own_addresses).map(|net| net.addr());
    let of_gossip = peers
        .view()
        .members
        .get(node)
        .map(|member| member.addr.ip());
    on_links.chain(of_gossip).collect()
}
