//! The events of a soak, their names, and their seeded order. Pure.

use std::fmt;
use std::str::FromStr;

use clap::ValueEnum;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

/// The seconds between the starts of a step's events.
pub(super) const STAGGER: u8 = 2;
/// The seconds for which a speaker's watches lag.
pub(super) const WATCH_LAG: u8 = 20;
/// The seconds for which an edit of the pools stands before it is undone.
pub(super) const EDIT_TIME: u8 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Workload {
    Traefik,
    Shop,
    Wiki,
    Cart,
    Db,
    Media,
    Broker,
    Game,
    Dns,
    Mail,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum OnNode {
    Drain,
    Reboot,
    Shutdown,
    PowerCut,
    /// A power cut that lasts until the Node is not Ready.
    Outage,
    /// Within the grace time.
    Pause,
    LongPause,
    /// The NIC of the cluster's network loses its cable for as long, and the second NIC stays.
    Unplug,
    /// The speaker stands still.
    Stall,
    /// A pod takes all the CPU time that it can get.
    Busy,
    /// The forwarder stands still until the kubelet restarts it.
    Hang,
    /// The speaker cannot reach the API server, but the pods can.
    Lag,
    Kubelet,
    ApiServer,
    /// The speaker gets SIGKILL.
    Crash,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum OnCluster {
    EditServices,
    EditPools,
    /// The pool moves to another range, and back.
    Renumber,
    Rollback,
    Upgrade,
    Rest,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    Rollout(Workload),
    Scale(Workload),
    Node(OnNode, u8),
    Cluster(OnCluster),
}

/// Events that happen together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Step(pub(super) Vec<Event>);

pub(super) fn name(value: impl ValueEnum) -> String {
    value
        .to_possible_value()
        .unwrap_or_default()
        .get_name()
        .to_owned()
}

impl OnNode {
    /// The seconds for which the node is unreachable, and then goes on.
    pub(super) fn pause(self) -> Option<u8> {
        match self {
            Self::Pause => Some(3),
            Self::LongPause | Self::Unplug => Some(12),
            _ => None,
        }
    }

    pub(super) fn outlasts_grace(self) -> bool {
        matches!(self, Self::LongPause | Self::Unplug)
    }

    pub(super) fn boots(self) -> bool {
        matches!(
            self,
            Self::Reboot | Self::Shutdown | Self::PowerCut | Self::Outage
        )
    }
}

impl Event {
    pub(super) fn kind(self) -> String {
        match self {
            Self::Rollout(_) => "rollout".to_owned(),
            Self::Scale(_) => "scale".to_owned(),
            Self::Node(kind, _) => name(kind),
            Self::Cluster(kind) => name(kind),
        }
    }

    /// MetalLB has no forwarder, and does not give the former addresses back.
    pub(super) fn is_compared(self) -> bool {
        !matches!(
            self,
            Self::Node(OnNode::Hang, _) | Self::Cluster(OnCluster::Renumber)
        )
    }

    fn name(self) -> String {
        match self {
            Self::Rollout(workload) | Self::Scale(workload) => {
                format!("{}:{}", self.kind(), name(workload))
            }
            Self::Node(_, node) => format!("{}:{node}", self.kind()),
            Self::Cluster(_) => self.kind(),
        }
    }

    fn of_workloads() -> Vec<Self> {
        let rollouts = Workload::value_variants()
            .iter()
            .copied()
            .map(Self::Rollout);
        rollouts
            .chain([Workload::Shop, Workload::Traefik].map(Self::Scale))
            .collect()
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.0.iter().map(|event| event.name())).join("+"))
    }
}

impl FromStr for Step {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut all = Event::of_workloads();
        all.extend(
            OnCluster::value_variants()
                .iter()
                .copied()
                .map(Event::Cluster),
        );
        for &kind in OnNode::value_variants() {
            all.extend((1..=3).map(|node| Event::Node(kind, node)));
        }
        let names = Vec::from_iter(all.iter().map(|event| event.name())).join(", ");
        let find = |name| {
            let found = all.iter().copied().find(|event| event.name() == name);
            found.ok_or_else(|| format!("{name:?} is no event; choose from {names}"))
        };
        text.split('+')
            .map(find)
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

/// An endless series. A restart would hide a leak, so the releases change only at the start, and node 1 never boots
/// or loses its speaker or forwarder.
pub(super) fn schedule(seed: u64) -> impl Iterator<Item = Step> {
    let mut random = XorShiftRng::seed_from_u64(seed);
    let mut first = round(&mut random);
    let releases = [OnCluster::Rollback, OnCluster::Upgrade];
    first.splice(
        3..3,
        releases.map(|change| Step(vec![Event::Cluster(change)])),
    );
    first
        .into_iter()
        .chain(std::iter::repeat_with(move || round(&mut random)).flatten())
}

/// Each kind of event once. About half of the events of nodes and of the configuration meet a workload's event.
fn round(random: &mut XorShiftRng) -> Vec<Step> {
    let edits = [
        OnCluster::EditServices,
        OnCluster::EditPools,
        OnCluster::Renumber,
    ];
    let mut others = Vec::from(edits.map(Event::Cluster));
    for &kind in OnNode::value_variants() {
        let first = if kind.boots() || matches!(kind, OnNode::Crash | OnNode::Hang) {
            2
        } else {
            1
        };
        others.push(Event::Node(kind, random.random_range(first..=3)));
    }
    let workloads = Event::of_workloads();
    let mut steps = Vec::from_iter(workloads.iter().map(|event| Step(vec![*event])));
    for event in others {
        let beside = workloads.get(random.random_range(0..workloads.len() * 2));
        steps.push(Step([event].into_iter().chain(beside.copied()).collect()));
    }
    steps.shuffle(random);
    steps
}
