//! The facts of the history. Speakers witness them, the controller keeps them in a [`Record`], and the plugin groups them
//! into incidents. Pure.
//!
//! Several speakers report the same outage, and each reports it again whenever its list changes. So facts are merged, and
//! the result depends neither on the order of the reports nor on how often one arrives.

mod record;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::key::NodeName;
use ferrolb_core::text::is_plain;
use serde::{Deserialize, Serialize};

pub use self::record::{KEPT_DAYS, MAX_BYTES, Record};

/// A duration, or a time since 1970, in milliseconds.
pub type Millis = i64;

/// How far the clocks of two witnesses may differ.
pub const SKEW: Millis = 1_000;
/// The most Services that are named in one incident. The others are counted.
pub const MAX_NAMED: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fact {
    pub began: Millis,
    pub end: End,
    /// Present if the same thing has happened several times in a row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeats: Option<Repeats>,
    pub what: What,
}

/// In the order of precision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum End {
    Open,
    /// No witness saw the end, but it was over by this time.
    By(Millis),
    At(Millis),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Repeats {
    pub times: u32,
    /// The sum of the times that have ended.
    pub total: Millis,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum What {
    /// A node was absent.
    Node {
        node: NodeName,
        signs: BTreeSet<Sign>,
    },
    /// Other nodes took a node's addresses. A failover begins with the former owner's last sign of life.
    Moves {
        from: Option<NodeName>,
        cause: MoveCause,
        /// The number of addresses for each new owner.
        to: BTreeMap<NodeName, u32>,
        first: BTreeSet<Moved>,
    },
    /// A Service got no answer at an address.
    Down {
        service: String,
        ip: IpAddr,
        lack: Lack,
    },
    /// So many further addresses got no answer.
    MoreDown { count: u32 },
    /// Services gained, lost or changed addresses.
    Addresses {
        count: u32,
        first: Vec<AddressChange>,
    },
    /// The controller accepted another configuration.
    Config {
        /// The field manager of the latest edit. A deletion has none.
        manager: Option<String>,
        pools: Vec<PoolChange>,
        parts: BTreeSet<ConfigPart>,
    },
    /// A kubelet reported a new boot.
    Boot { node: NodeName },
    /// The history may lack something.
    Gap(Gap),
}

/// Evidence about an absence. Only the signs of all witnesses together tell a pause from a lost link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Sign {
    /// Peers got no reply from the speaker.
    SpeakerSilent,
    /// Peers got no reply from the kernel.
    KernelSilent,
    Shutdown,
    NewBoot,
    /// The node's own speaker did not run.
    Stalled,
    /// The node's own speaker had no link with carrier, or none to the cluster's network.
    LinkDown,
    /// The node's own speaker heard neither its peers nor its router.
    Isolated,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MoveCause {
    Failover,
    HandOver,
    Preferred,
    Rebalance,
    Pods,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Moved {
    pub ip: IpAddr,
    pub service: String,
    pub to: NodeName,
}

/// Why a Service gets no answer. The later variants say more.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Lack {
    /// No node may announce the address.
    Owner,
    /// The Service has no pod at all, as when it is scaled to zero.
    Pod,
    ReadyPod,
    /// All ready pods are on unreachable nodes, of which this one failed last.
    Node(NodeName),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressChange {
    pub service: String,
    pub from: Vec<IpAddr>,
    pub to: Vec<IpAddr>,
}

/// A new pool has no ranges in `from`, and a deleted pool has none in `to`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolChange {
    pub pool: String,
    pub from: Vec<String>,
    pub to: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ConfigPart {
    Pools,
    L2Advertisements,
    Bgp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Gap {
    /// The controller found no record.
    Start,
    /// The controller could not read the record, and began a new one.
    Damaged,
    /// No controller held the Lease.
    NoController,
}

/// What a fact is about. Only facts with the same subject are merged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject<'a> {
    Node(&'a str),
    Moves(Option<&'a str>, MoveCause),
    Down(&'a str, IpAddr),
    MoreDown,
    Addresses,
    Config,
    Boot(&'a str),
    Gap,
}

impl End {
    #[must_use]
    pub const fn time(self) -> Option<Millis> {
        match self {
            Self::Open => None,
            Self::By(time) | Self::At(time) => Some(time),
        }
    }
}

impl What {
    #[must_use]
    pub fn subject(&self) -> Subject<'_> {
        match self {
            Self::Node { node, .. } => Subject::Node(node),
            Self::Moves { from, cause, .. } => Subject::Moves(from.as_deref(), *cause),
            Self::Down { service, ip, .. } => Subject::Down(service, *ip),
            Self::MoreDown { .. } => Subject::MoreDown,
            Self::Addresses { .. } => Subject::Addresses,
            Self::Config { .. } => Subject::Config,
            Self::Boot { node } => Subject::Boot(node),
            Self::Gap(_) => Subject::Gap,
        }
    }

    /// Speakers witness these facts, and the controller knows the others itself.
    const fn is_witnessed(&self) -> bool {
        matches!(
            self,
            Self::Node { .. } | Self::Moves { .. } | Self::Down { .. } | Self::MoreDown { .. }
        )
    }

    /// Adds another account of the same subject.
    pub fn absorb(&mut self, other: &Self) {
        match (self, other) {
            (Self::Node { signs, .. }, Self::Node { signs: more, .. }) => signs.extend(more),
            (
                Self::Moves { to, first, .. },
                Self::Moves {
                    to: counts,
                    first: more,
                    ..
                },
            ) => {
                for (node, count) in counts {
                    let known = to.entry(node.clone()).or_default();
                    *known = (*known).max(*count);
                }
                *first = first.union(more).take(MAX_NAMED).cloned().collect();
            }
            (Self::Down { lack, .. }, Self::Down { lack: other, .. }) if *other > *lack => {
                *lack = other.clone()
            }
            (Self::MoreDown { count }, Self::MoreDown { count: other }) => {
                *count = (*count).max(*other)
            }
            (
                Self::Addresses { count, first },
                Self::Addresses {
                    count: later,
                    first: more,
                },
            ) if *later > *count => {
                (*count, *first) = (*later, more.clone());
            }
            _ => {}
        }
    }
}

impl Fact {
    #[must_use]
    pub const fn new(began: Millis, end: End, what: What) -> Self {
        Self {
            began,
            end,
            repeats: None,
            what,
        }
    }

    /// A fact without a duration.
    #[must_use]
    pub const fn at(time: Millis, what: What) -> Self {
        Self::new(time, End::At(time), what)
    }

    /// For how long it lasted, with all its repeats. None unless a witness saw the end.
    #[must_use]
    pub fn lasted(&self) -> Option<Millis> {
        let End::At(end) = self.end else {
            return None;
        };
        Some(
            self.repeats
                .map_or(end.saturating_sub(self.began), |repeats| repeats.total),
        )
    }

    /// Whether a speaker can have written this fact.
    pub(crate) fn is_testimony(&self) -> bool {
        let has_plain_names = match &self.what {
            What::Node { node, .. } => is_plain(node),
            What::Moves {
                from, to, first, ..
            } => {
                let names = first.iter().flat_map(|moved| [&moved.service, &moved.to]);
                first.len() <= MAX_NAMED
                    && names
                        .chain(from)
                        .chain(to.keys())
                        .all(|name| is_plain(name))
            }
            What::Down { service, lack, .. } => {
                is_plain(service) && !matches!(lack, Lack::Node(node) if !is_plain(node))
            }
            _ => true,
        };
        self.what.is_witnessed()
            && has_plain_names
            && self.began > 0
            && self.end.time().is_none_or(|end| end >= self.began)
    }

    /// Whether `report` is an account of this fact. An open report counts only with its beginning, because its witness may
    /// have died long ago.
    #[must_use]
    pub fn is_told_by(&self, report: &Self) -> bool {
        let overlaps = || {
            let until = report.end.time().unwrap_or(report.began);
            self.began <= until.saturating_add(SKEW)
                && self
                    .end
                    .time()
                    .is_none_or(|end| report.began <= end.saturating_add(SKEW))
        };
        let is_simultaneous = if self.what.is_witnessed() {
            overlaps()
        } else {
            self.began == report.began
        };
        is_simultaneous && self.what.subject() == report.what.subject()
    }

    /// Adds another account. The witness that has counted more repeats knows whether the last one is over.
    fn absorb(&mut self, other: &Self) {
        let times = |fact: &Self| fact.repeats.map(|repeats| repeats.times);
        let (fewer, more) = if times(self) <= times(other) {
            (self.end, other.end)
        } else {
            (other.end, self.end)
        };
        let may_choose = times(self) == times(other) || matches!(more, End::At(_));
        self.end = if may_choose { fewer.max(more) } else { more };
        self.began = self.began.min(other.began);
        self.repeats = self.repeats.max(other.repeats);
        self.what.absorb(&other.what);
    }
}
