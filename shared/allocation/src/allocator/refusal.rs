//! Why an address is unavailable, and what would help. Pure.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::{Family, IpRange};
use ferrolb_core::text::{and_more, listed};
use thiserror::Error;

use super::role::Role;
use crate::service::Protocol;

/// Why a certain address is unavailable.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ClaimRefusal {
    /// No pool contains it.
    #[error("no pool contains {0}")]
    Uncovered(IpAddr),
    /// The pool has `avoidBuggyIPs`, and the address ends in .0 or .255.
    #[error("{ip} is excluded from pool {pool} (avoidBuggyIPs)")]
    Avoided { ip: IpAddr, pool: String },
    #[error("{ip} is {role}")]
    Reserved { ip: IpAddr, role: Role },
    /// Another Service has the address, and the two Services may not share.
    #[error("{ip} is held by Service {assignee}{conflict}")]
    InUse {
        ip: IpAddr,
        /// The Service that has it.
        assignee: ObjectKey,
        /// Why it is not shared.
        conflict: Conflict,
    },
    /// The address is not in the requested pool.
    #[error("{ip} is in pool {pool}, not in the requested pool {requested}")]
    OtherPool {
        ip: IpAddr,
        pool: String,
        requested: String,
    },
    /// The address's pool does not serve this Service.
    #[error("{ip} is in pool {pool}: {why}")]
    Barred {
        ip: IpAddr,
        pool: String,
        /// Why the pool does not serve it.
        why: PoolRefusal,
    },
}

/// Why two Services may not share one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Conflict {
    /// One of the Services has no sharing key.
    Unshared,
    Key,
    Port(Protocol, u16),
    /// Only one of the Services has `externalTrafficPolicy: Local`.
    Policy,
    /// With `externalTrafficPolicy: Local` they select different pods.
    Pods,
    /// The Services are in different namespaces, and do not both list the other namespace.
    Namespace,
}

impl fmt::Display for Conflict {
    /// Follows the name of the other Service.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unshared => Ok(()),
            Self::Key => f.write_str(" with another sharing key"),
            Self::Port(protocol, port) => write!(f, " with the same port {protocol} {port}"),
            Self::Policy => f.write_str(" with another externalTrafficPolicy"),
            Self::Pods => f.write_str(", which selects other pods, and externalTrafficPolicy is Local"),
            Self::Namespace => f.write_str(
                " in another namespace; each must list the other's namespace in ferrolb.io/allow-shared-ip-namespaces",
            ),
        }
    }
}

/// Why a pool has no address for a Service.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PoolRefusal {
    /// The pool has `autoAssign: false`, and the Service requests neither the pool nor one of its
    /// addresses.
    #[error("autoAssign is false")]
    NotAutoAssign,
    /// `serviceAllocation` does not select the Service's namespace.
    #[error("namespace {0} is not selected")]
    Namespace(Arc<str>),
    /// `serviceAllocation` does not select the Service's labels.
    #[error("labels of the Service are not selected")]
    Labels,
    /// The pool is a general pool, and a pinned pool forbids the fallback.
    #[error("not used, because pool {0} has fallback: false")]
    NoFallback(String),
    /// The namespace has as many of its addresses as it may.
    #[error("namespace {namespace} already holds {most} {family} addresses (maxPerNamespace)")]
    Quota {
        namespace: Arc<str>,
        family: Family,
        /// How many it may have.
        most: u32,
    },
    /// The pool has no range of a family that the Service needs.
    #[error("has no {0} addresses")]
    Without(Family),
    /// Every address of the family is assigned.
    #[error("no free {0} address")]
    Exhausted(Family),
    /// Every address of the family is assigned or withheld.
    #[error("no free {family} address; {count} withheld{}", list(named, *count))]
    Withheld {
        family: Family,
        /// How many addresses no Service has and none gets.
        count: u128,
        named: Vec<WithheldAddresses>,
    },
    /// Every address of the family is assigned, and one with the Service's sharing
    /// key cannot be shared.
    #[error("no free {family} address, and none can be shared: {refusal}")]
    Unshareable {
        family: Family,
        /// The first address with the same key, and why it cannot be shared.
        refusal: Box<ClaimRefusal>,
    },
}

impl PoolRefusal {
    /// What the user or the administrator can do, as a sentence without its full stop.
    #[must_use]
    pub fn next_step(&self) -> &'static str {
        match self {
            Self::NotAutoAssign => "Request the pool or an address of it",
            Self::Namespace(_) | Self::Labels | Self::NoFallback(_) => {
                "Select the Service in serviceAllocation of a pool"
            }
            Self::Quota { .. } => "Delete a Service of the namespace, or raise maxPerNamespace",
            Self::Without(_)
            | Self::Exhausted(_)
            | Self::Withheld { .. }
            | Self::Unshareable { .. } => "Add addresses to a pool",
        }
    }

    /// Whether an address that another Service releases would help.
    #[must_use]
    pub fn is_shortage(&self) -> bool {
        matches!(
            self,
            Self::Exhausted(_)
                | Self::Withheld { .. }
                | Self::Unshareable { .. }
                | Self::Quota { .. }
        )
    }
}

/// Addresses that no Service gets although a pool contains them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WithheldAddresses {
    pub range: IpRange,
    /// Why; follows "is".
    why: String,
}

impl WithheldAddresses {
    /// The most that one message names.
    pub const NAMED: usize = 5;

    pub(super) fn new(range: IpRange, why: &impl fmt::Display) -> Self {
        let why = why.to_string();
        Self { range, why }
    }
}

impl fmt::Display for WithheldAddresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.range.as_single() {
            Some(ip) => write!(f, "{ip} is {}", self.why),
            None => write!(f, "{} is {}", self.range, self.why),
        }
    }
}

/// The role of an address for a host that is not a speaker.
pub(super) struct Foreign(pub(super) ForeignHost);

impl fmt::Display for Foreign {
    /// Follows "is".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(ForeignHost { mac, tests }) = self;
        let role = if *tests { "tested" } else { "used" };
        write!(f, "{role} by another host ({mac})")
    }
}

fn list(named: &[WithheldAddresses], count: u128) -> String {
    if named.is_empty() {
        return String::new();
    }
    let single = named.iter().all(|some| some.range.as_single().is_some());
    let more = count.saturating_sub(named.len() as u128);
    let list = and_more(listed(named, named.len()), if single { more } else { 0 });
    format!(": {list}")
}

/// A change that can help a waiting Service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Opening {
    /// A free address of the family in the pool.
    Free(String, Family),
    /// Quota of a namespace in a pool.
    Quota(String, Arc<str>, Family),
    /// Something that is assigned under a sharing key.
    Key(String),
    /// The address, which a Service released or holds on other terms. This variant sorts last, so that
    /// the allocator can split it off.
    Address(IpAddr),
}
