//! Why a Service gets no address, or must release one, for its owner. Pure.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_api::reason::Reason;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{ANNOTATION_PREFIXES, LOAD_BALANCER_IPS};
use ferrolb_core::range::Family;
use ferrolb_core::text::{Quoted, is_plain, listed_with};

use crate::allocator::Conflict;
use crate::allocator::{Allocator, ClaimRefusal, PoolRefusal};
use crate::service::MOST_TEXT;

/// Services that are being deleted. Other tenants see their names, so not what keeps them: the
/// finalizers are free text.
pub type Leaving = BTreeSet<ObjectKey>;

/// How long an edited Service waits for its sharing partners to follow.
pub const PARTNER_WAIT: Duration = Duration::from_secs(30);

/// Why a Service does not get what it requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// The field or an annotation cannot be parsed.
    Malformed(String),
    /// The Service has more than [`MOST_TEXT`] bytes of labels and annotations.
    TooLarge,
    /// The requested addresses do not match the Service's IP families.
    RequestedFamilies {
        requested: Vec<IpAddr>,
        /// The families of the Service, primary first.
        needed: Vec<Family>,
    },
    /// Requested addresses are unavailable; the reason of each.
    Requested(Vec<ClaimRefusal>),
    /// The Service no longer fits a sharing partner, and waits for that partner's edit.
    Partner(ClaimRefusal),
    /// The requested pool does not exist.
    UnknownPool {
        requested: String,
        known: Vec<String>,
    },
    /// The Service requires dual stack but has one family only.
    NotDual,
    /// The Service has no IP family yet.
    NoFamily,
    /// No pool can serve the Service; the pools in order, each with its reason.
    NoPool(Vec<(String, PoolRefusal)>),
    /// There is no configuration; why.
    NoConfiguration(String),
    /// Refused, and Services that are being deleted still have addresses that would
    /// help.
    Leaving { refusal: Box<Refusal>, by: Leaving },
}

/// Every reason that [`Refusal::reason`] can return.
pub const REASONS: [Reason; 8] = [
    Reason::InvalidRequest,
    Reason::FamilyMismatch,
    Reason::RequestedAddressUnavailable,
    Reason::UnknownPool,
    Reason::NotDualStack,
    Reason::NoIPFamily,
    Reason::NoAddressAvailable,
    Reason::NoConfiguration,
];

/// The most leaving Services that one message names.
const NAMED: usize = 3;

impl Refusal {
    /// The reason of the condition, and the label of the metric.
    #[must_use]
    pub fn reason(&self) -> Reason {
        match self {
            Self::Malformed(_) | Self::TooLarge => Reason::InvalidRequest,
            Self::RequestedFamilies { .. } => Reason::FamilyMismatch,
            Self::Requested(_) | Self::Partner(_) => Reason::RequestedAddressUnavailable,
            Self::UnknownPool { .. } => Reason::UnknownPool,
            Self::NotDual => Reason::NotDualStack,
            Self::NoFamily => Reason::NoIPFamily,
            Self::NoPool(_) => Reason::NoAddressAvailable,
            Self::NoConfiguration(_) => Reason::NoConfiguration,
            Self::Leaving { refusal, .. } => refusal.reason(),
        }
    }

    /// What the user or the administrator can do, as a further sentence; empty where the text of
    /// the refusal says it.
    #[must_use]
    pub fn next_step(&self) -> String {
        let step = match self {
            Self::Malformed(_) => "Correct the request",
            Self::TooLarge => "Remove some",
            Self::RequestedFamilies { .. } => "Request one address for each family",
            Self::Requested(reasons) if reasons.iter().any(is_on_a_node) => {
                "Request another address, or list this address alone in a pool"
            }
            Self::Requested(reasons) if reasons.iter().any(is_in_another_namespace) => {
                "Annotate both Services"
            }
            Self::Requested(_) => "Request another address, or remove the request",
            Self::Partner(_) => "Make the Services agree, or this Service gives the address up",
            Self::UnknownPool { .. } => {
                "Request one of these pools, or remove the request; an IPAddressPool in another namespace needs --metallb-namespace"
            }
            Self::NotDual => "List both families in spec.ipFamilies, or change ipFamilyPolicy",
            Self::NoFamily => "Check that the API server sets spec.ipFamilies",
            Self::NoPool(pools) => {
                let short = pools.iter().find(|(_, why)| why.is_shortage());
                let nearest = short.or(pools.first());
                nearest.map_or("Add a pool", |(_, why)| why.next_step())
            }
            Self::NoConfiguration(_) | Self::Leaving { .. } => return String::new(),
        };
        format!(". {step}")
    }

    /// Adds the terminating Services that hold a suitable address.
    pub(super) fn because_of(self, leaving: &Leaving, allocator: &Allocator) -> Self {
        let is_obstacle = |key: &&ObjectKey| match &self {
            Self::Requested(reasons) => reasons.iter().any(
                |reason| matches!(reason, ClaimRefusal::InUse { assignee, .. } if assignee == *key),
            ),
            Self::NoPool(pools) => pools.iter().any(|(pool, why)| {
                let assigned_ips = allocator.addresses_of(key).into_iter();
                let mut pools = assigned_ips.filter_map(|ip| allocator.pool_of(ip));
                why.is_shortage() && pools.any(|index| allocator.pool(index).name == *pool)
            }),
            _ => false,
        };
        let by: Leaving = leaving
            .iter()
            .filter(is_obstacle)
            .take(NAMED)
            .cloned()
            .collect();
        if by.is_empty() {
            self
        } else {
            Self::Leaving {
                refusal: Box::new(self),
                by,
            }
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed(problem) => {
                write!(f, "Cannot parse the requested address: {problem}")
            }
            Self::TooLarge => write!(
                f,
                "Labels and annotations for FerroLB take more than {MOST_TEXT} bytes"
            ),
            Self::RequestedFamilies { requested, needed } => write!(
                f,
                "Requested {} does not match the IP families of the Service ({}); \
                 annotation {}{LOAD_BALANCER_IPS} takes one address for each",
                list(requested),
                list(needed),
                ANNOTATION_PREFIXES[0],
            ),
            Self::Requested(reasons) => {
                write!(f, "Cannot assign the requested address: {}", list(reasons))
            }
            Self::Partner(reason) => {
                let seconds = PARTNER_WAIT.as_secs();
                write!(
                    f,
                    "Waiting up to {seconds} s for a sharing partner: {reason}"
                )
            }
            Self::UnknownPool { requested, known } => write!(
                f,
                "Requested pool {} does not exist; available pools: {}",
                name(requested),
                shortened(known.iter().map(String::as_str), ", ")
            ),
            Self::NotDual => {
                f.write_str("The Service requires dual stack but has only one IP family")
            }
            Self::NoFamily => f.write_str("The Service has no IP family yet"),
            Self::NoPool(pools) if pools.is_empty() => {
                f.write_str("No address available: no pools are configured")
            }
            Self::NoPool(pools) => write_pools(f, pools),
            Self::NoConfiguration(why) => write!(f, "No address available: {why}"),
            Self::Leaving { refusal, by } => {
                refusal.fmt(f)?;
                by.iter().try_for_each(|key| {
                    write!(f, "; Service {key} is being deleted and keeps its address until its finalizers are removed")
                })
            }
        }
    }
}

/// Says why each pool has no address.
fn write_pools(f: &mut fmt::Formatter<'_>, pools: &[(String, PoolRefusal)]) -> fmt::Result {
    let reasons = pools
        .iter()
        .map(|(pool, why)| format!("pool {pool}: {why}"));
    write!(f, "No address available: {}", shortened(reasons, "; "))?;
    let lacks = |family| {
        pools
            .iter()
            .any(|(_, why)| *why == PoolRefusal::Without(family))
    };
    if lacks(Family::V4) && lacks(Family::V6) {
        f.write_str("; one pool must have both families")
    } else {
        Ok(())
    }
}

fn is_in_another_namespace(refusal: &ClaimRefusal) -> bool {
    matches!(
        refusal,
        ClaimRefusal::InUse {
            conflict: Conflict::Namespace,
            ..
        }
    )
}

fn is_on_a_node(refusal: &ClaimRefusal) -> bool {
    matches!(refusal, ClaimRefusal::Reserved { role, .. } if role.is_answered())
}

/// A preference for two families of which one is unavailable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing {
    pub families: Vec<Family>,
    /// The pool of the other address.
    pub pool: String,
    /// Why it cannot provide both.
    pub why: PoolRefusal,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            families,
            pool,
            why,
        } = self;
        write!(f, "no {} address: pool {pool}: {why}", list(families))
    }
}

/// An address that a Service must release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Released {
    pub ip: IpAddr,
    pub why: ReleaseReason,
}

/// Why an address must leave a status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReleaseReason {
    /// No pool contains it (any more).
    Uncovered,
    /// Another Service has the address, or the pool excludes the address.
    Claim(ClaimRefusal),
    /// The named pool does not serve the Service, or no longer does.
    Barred(String, PoolRefusal),
    /// Another host uses or tests it on the LAN.
    ForeignHost(ForeignHost),
    /// The Service does not have this family (any more).
    Family(Family),
    /// The Service has another address of this family.
    Surplus(Family),
    /// The Service makes way, so that it and others get the addresses that they request.
    Swap,
    /// The Service gets this former address back.
    Returns(IpAddr),
}

impl ReleaseReason {
    /// Whether something else uses the address.
    #[must_use]
    pub fn is_conflict(&self) -> bool {
        matches!(
            self,
            Self::ForeignHost(_) | Self::Claim(ClaimRefusal::Reserved { .. })
        )
    }
}

impl fmt::Display for Released {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ip = self.ip;
        match &self.why {
            ReleaseReason::Uncovered => write!(f, "Released {ip}: no pool contains it"),
            ReleaseReason::Claim(reason) => write!(f, "Released {ip}: {reason}"),
            ReleaseReason::Barred(pool, why) => {
                write!(f, "Released {ip}: pool {pool}: {why}")
            }
            ReleaseReason::ForeignHost(host) => {
                let mac = host.mac;
                let does = host.does();
                write!(f, "Released {ip}: another host ({mac}) {does} on the LAN")
            }
            ReleaseReason::Family(family) => {
                write!(f, "Released {ip}: the Service has no IP family {family}")
            }
            ReleaseReason::Swap => write!(
                f,
                "Released {ip}: Services swap their addresses, as they request"
            ),
            ReleaseReason::Returns(former) => {
                write!(f, "Released {ip}: the Service returns to {former}")
            }
            ReleaseReason::Surplus(family) => {
                write!(f, "Released {ip}: the Service has another {family} address")
            }
        }
    }
}

/// The most entries listed in one message, so that a condition stays short enough
/// for the API server.
const LISTED: usize = 20;

/// A valid name unchanged, and any other text quoted and shortened: a tenant may write 256 KiB there.
fn name(text: &str) -> String {
    if is_plain(text) {
        text.to_owned()
    } else {
        Quoted(text).to_string()
    }
}

/// The first entries, and the number of the others.
pub(super) fn shortened(texts: impl Iterator<Item = impl fmt::Display>, separator: &str) -> String {
    listed_with(separator, texts, LISTED)
}

pub(crate) fn list<T: ToString>(values: &[T]) -> String {
    values
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(", ")
}
