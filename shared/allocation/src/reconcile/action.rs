//! Inputs and actions of the reconciler, as plain values. Pure.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use ferrolb_api::pool::IPAddressPoolStatus;
use ferrolb_api::tenure::Tenure;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::config::{Config, Faults};
use ferrolb_core::key::ObjectKey;

use crate::allocator::Allocator;
use crate::decide::{ConditionChange, Decision, FormerChanges, Refusal, Released};
use crate::service::{ObservedCondition, ServiceView, hash};

/// The configuration as last read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigState {
    /// Without faults; becomes active.
    Valid(Config),
    /// Rejected; the active one stays.
    Invalid(InvalidConfig),
    /// No source has a configuration; this one was accepted last.
    Absent(Option<Config>),
    /// There is no configuration, perhaps because a source is not read: the cause and the fix.
    Unread(String),
}

/// A configuration that was rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidConfig {
    pub uid: String,
    pub faults: Faults,
    /// The last accepted configuration, which stays active.
    pub in_force: Option<Config>,
}

/// A request to the engine, which does the I/O.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Write(StatusWrite),
    /// Report to the owner of a Service, as an Event.
    NotifyService(ServiceNotice),
    /// Report that the configuration was rejected, as an Event.
    NotifyConfig(InvalidConfig),
    /// Report other load balancers: the running ones, and the named ones with the number of Services
    /// whose addresses each wrote last.
    NotifyOtherProviders(BTreeMap<&'static str, usize>),
    /// Report how full a pool is, as an Event.
    NotifyPool(PoolNotice),
    /// Report a mistake that `ferrolb-bgp` has found, as an Event of its Node.
    NotifyNode {
        /// The name of the Node.
        node: String,
        /// The reason of the Event.
        reason: &'static str,
        /// The message of the Event.
        note: String,
    },
    /// Do a write that can wait, and call
    /// [`Reconciler::background_ended`](super::Reconciler::background_ended) afterwards.
    Background(BackgroundWrite),
    /// Call [`Reconciler::reconcile`](super::Reconciler::reconcile) after a pause that
    /// grows with the number of failures.
    Retry {
        key: ObjectKey,
        /// How many writes in a row have failed; from 1.
        failures: u32,
    },
}

/// A write that no Service waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackgroundWrite {
    /// Write the status of an `IPAddressPool`.
    PoolStatus {
        name: String,
        uid: String,
        counts: IPAddressPoolStatus,
    },
    /// Delete a report that its speaker left behind, unless it has
    /// changed since.
    DeleteOrphan {
        /// Kind and name, as `ReportKind::id` joins them.
        name: String,
        uid: String,
        /// `metadata.resourceVersion`
        version: String,
    },
}

/// A warning about a pool that fills up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolNotice {
    pub pool: String,
    /// `metadata.uid` of its `IPAddressPool`; `None` if it is in the ConfigMap.
    pub uid: Option<String>,
    pub reason: &'static str,
    pub note: String,
}

/// A status to be written, valid only for the version it was decided from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusWrite {
    pub key: ObjectKey,
    pub uid: String,
    /// The `metadata.resourceVersion` from which this write was decided.
    pub version: String,
    /// The addresses to show; an empty list clears them, and `None` leaves them unchanged.
    pub addresses: Option<Vec<IpAddr>>,
    /// The change of our condition `ferrolb.io/Allocated`.
    pub allocated: ConditionChange,
    /// The condition as read. Its transition time stays unless its status changes.
    pub observed_allocated: Option<ObservedCondition>,
    /// The change of our condition `ferrolb.io/Announced`.
    pub announced: ConditionChange,
    /// The condition as read.
    pub observed_announced: Option<ObservedCondition>,
    /// The records that change; `None` removes the record of an address.
    pub tenures: BTreeMap<IpAddr, Option<Tenure>>,
    pub formers: FormerChanges,
    /// The change of the annotation that names the pool.
    pub pool: PoolAnnotation,
}

/// What to do with the annotation `metallb.io/ip-allocated-from-pool`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PoolAnnotation {
    Keep,
    Remove,
    Set(String),
}

impl PoolAnnotation {
    /// The change that goes with a decision about a Service that FerroLB serves or has served.
    pub(super) fn of(view: &ServiceView, decision: &Decision, allocator: &Allocator) -> Self {
        let Some(ip) = decision.write.as_ref().unwrap_or(&view.status).first() else {
            return view.pool_annotation.map_or(Self::Keep, |_| Self::Remove);
        };
        let pool = allocator
            .pool_of(*ip)
            .map(|pool| &allocator.pool(pool).name);
        let other = pool.filter(|name| view.pool_annotation != Some(hash(name)));
        other.cloned().map_or(Self::Keep, Self::Set)
    }
}

/// How a status write ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteOutcome {
    Done(Box<ServiceView>),
    /// The Service has changed since that version; the watch will show it.
    Outdated,
    /// The write failed, or its outcome is unknown.
    Failed,
}

/// A message to the owner of a Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceNotice {
    pub key: ObjectKey,
    pub uid: String,
    pub notice: Notice,
}

/// What happened to a Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// The status now shows addresses; the text names the addresses and their pools.
    Assigned(String),
    /// The Service does not get what it requests.
    Refused(Refusal),
    StillRefused(String),
    /// The Service has addresses, but the user should change something.
    Caveat(String),
    /// The Service's addresses are reachable without a speaker's announcement.
    Announced(String),
    /// The condition `Announced` is not true.
    NotAnnounced(String),
    /// FerroLB has served the Service, and serves another class now.
    Abandoned,
    /// The Service must release an address.
    Released(Released),
    /// Another host uses or tests the address that it requests.
    Conflict {
        /// The address, which it keeps.
        ip: IpAddr,
        host: ForeignHost,
    },
    /// Another controller writes the Service's addresses too. The text names that controller and the fix.
    OtherProvider(String),
    /// The Service has no address, and a class that this controller does not serve.
    OtherClass {
        /// `spec.loadBalancerClass`
        requested: Option<String>,
        served: Option<String>,
    },
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Abandoned => f.write_str("FerroLB no longer serves this Service or announces its addresses. Check --load-balancer-class; --default-class also serves Services without a class"),
            Self::Announced(text) => write!(f, "Announced {text}"),
            Self::Assigned(text) | Self::StillRefused(text) | Self::Caveat(text) | Self::NotAnnounced(text) => f.write_str(text),
            Self::Refused(refusal) => write!(f, "{refusal}{}", refusal.next_step()),
            Self::Released(released) => released.fmt(f),
            Self::Conflict { ip, host } => write!(
                f,
                "Not announcing {ip}: another host ({}) {} on the LAN. The Service keeps the address, which is requested or known to clients; remove the address from that host or request another one",
                host.mac,
                host.does()
            ),
            Self::OtherProvider(text) => f.write_str(text),
            Self::OtherClass { requested, served } => {
                let class = |class: &Option<String>| match class {
                    Some(class) => format!("spec.loadBalancerClass {class}"),
                    None => "no spec.loadBalancerClass".to_owned(),
                };
                write!(
                    f,
                    "No address yet: the Service has {}, and FerroLB serves Services with {}. Unless another controller serves the Service, recreate the Service with that class",
                    class(requested),
                    class(served)
                )
            }
        }
    }
}
