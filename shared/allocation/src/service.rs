//! The parts of a Service that decisions need, in our own types.
//!
//! Pure; made from the API's object in `view`.

mod condition;
mod labels;
mod migration;

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_api::former::Former;
use ferrolb_api::reason::Reason;
use ferrolb_api::tenure::Tenure;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;

pub use condition::{Condition, ConditionStatus, ObservedCondition};
pub use labels::PackedLabels;

/// The most bytes of a Service's labels and annotations that we store.
pub const MOST_TEXT: usize = 4 << 10;

/// The approximate overhead of one string in memory, in bytes.
const ENTRY: usize = 64;

/// One version of a Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceView {
    pub key: ObjectKey,
    /// `metadata.uid`; another Service may come later under the same name.
    pub uid: String,
    /// `metadata.resourceVersion`: a write from this view is refused by the API
    /// server if the Service has changed since.
    pub version: String,
    /// `metadata.creationTimestamp` in seconds since 1970.
    pub created: i64,
    /// Whether `metadata.deletionTimestamp` is set.
    pub deleting: bool,
    /// Whether `spec.type` is `LoadBalancer`.
    pub load_balancer: bool,
    /// `spec.loadBalancerClass`
    pub class: Option<String>,
    /// `spec.ipFamilies`, the primary family first.
    pub families: Vec<Family>,
    /// `spec.ipFamilyPolicy`
    pub policy: FamilyPolicy,
    pub labels: PackedLabels,
    /// The addresses that the user requests by field or annotation.
    pub request: Request,
    /// The pool that the user requests, annotation `address-pool`.
    pub pool: Option<String>,
    /// A request in another provider's annotation.
    pub hint: Option<Box<Hint>>,
    /// The hash of the annotation `metallb.io/ip-allocated-from-pool`.
    pub pool_annotation: Option<u64>,
    /// The sharing terms, if the Service has the annotation `allow-shared-ip`.
    pub terms: Option<Arc<Terms>>,
    /// Annotations with one of our prefixes that mean nothing, such as misspelt ones.
    pub unknown_annotations: Vec<String>,
    pub cluster_ips: Vec<IpAddr>,
    pub external_ips: Vec<IpAddr>,
    /// The families in which `spec.loadBalancerSourceRanges` excludes clients.
    pub restricted: Vec<Family>,
    /// Our condition `ferrolb.io/Allocated` in its status.
    pub allocated: Option<ObservedCondition>,
    /// Our condition `ferrolb.io/Announced` in its status.
    pub announced: Option<ObservedCondition>,
    /// The recorded tenure of each address, in ascending order of addresses.
    pub tenures: Vec<(IpAddr, Tenure)>,
    /// The addresses that the Service has lost, the earliest loss first.
    pub formers: Box<[Former]>,
    /// The IPs of `status.loadBalancer.ingress`, in order.
    pub status: Vec<IpAddr>,
    /// Whether each entry of the status is an IP in `ipMode` VIP, as we write it.
    pub ingress_is_canonical: bool,
    /// The client that last wrote the addresses of the status, if not this program.
    pub status_writer: Option<String>,
}

impl ServiceView {
    /// The Service as claimant of an address.
    #[must_use]
    pub fn claimant(&self) -> Claimant<'_> {
        Claimant {
            key: &self.key,
            terms: self.terms.as_ref(),
        }
    }

    /// Whether the address is an external IP to which kube-proxy would not apply the source ranges.
    #[must_use]
    pub fn bypasses_source_ranges(&self, ip: IpAddr) -> bool {
        self.external_ips.contains(&ip) && self.restricted.contains(&Family::of(ip))
    }

    /// Whether the Service needs addresses, or may have some.
    #[must_use]
    pub fn is_relevant(&self) -> bool {
        self.load_balancer || !self.status.is_empty() || self.has_condition()
    }

    /// Whether the status has a condition of FerroLB.
    #[must_use]
    pub fn has_condition(&self) -> bool {
        self.allocated.is_some()
            || self.announced.is_some()
            || !self.tenures.is_empty()
            || !self.formers.is_empty()
    }

    /// Drops the labels and annotations of a Service that is not relevant.
    #[must_use]
    pub fn without_unused_texts(self) -> Self {
        if self.is_relevant() {
            self
        } else {
            self.without_texts()
        }
    }

    /// Whether labels and annotations exceed [`MOST_TEXT`].
    #[must_use]
    pub fn is_too_large(&self) -> bool {
        let texts = self.pool.iter().chain(&self.unknown_annotations);
        let texts = texts.map(|text| ENTRY + text.len());
        self.labels.size() + texts.sum::<usize>() > MOST_TEXT
    }

    /// Drops oversized labels and annotations. The Service keeps its addresses and sharing terms.
    #[must_use]
    pub fn reduced(self) -> Self {
        Self {
            request: Request::TooLarge,
            terms: self.terms.clone(),
            ..self.without_texts()
        }
    }

    fn without_texts(self) -> Self {
        Self {
            labels: PackedLabels::default(),
            request: Request::Any,
            pool: None,
            terms: None,
            unknown_annotations: Vec::new(),
            ..self
        }
    }

    /// Whether its status has any entry; some providers write a host name instead of an
    /// address.
    #[must_use]
    pub fn has_ingress(&self) -> bool {
        !self.status.is_empty() || !self.ingress_is_canonical
    }

    fn recorded(&self, ip: IpAddr) -> Option<Tenure> {
        let record = self.tenures.iter().find(|(recorded, _)| *recorded == ip);
        record.map(|(_, tenure)| *tenure)
    }

    /// The Service's tenure of an address. Another provider's address is inherited, unless the
    /// address has replaced a decision of FerroLB.
    #[must_use]
    pub fn tenure(&self, ip: IpAddr) -> Tenure {
        let is_requested = matches!(&self.request, Request::These(ips) if ips.contains(&ip));
        let is_undecided = self
            .allocated
            .as_ref()
            .is_none_or(|shown| match shown.reason {
                Some(Reason::NoConfiguration) => true,
                Some(Reason::RequestedAddressUnavailable) => is_requested,
                _ => false,
            });
        if is_undecided && self.status_writer.is_some() && self.status.contains(&ip) {
            return Tenure::Inherited;
        }
        let migrated = migration::applies(self).then(|| migration::tenure(self, ip));
        self.recorded(ip).max(migrated).unwrap_or(Tenure::Tentative)
    }

    /// Whether clients may know the address, so that no conflict takes the address away.
    #[must_use]
    pub fn is_established(&self, ip: IpAddr) -> bool {
        self.tenure(ip) >= Tenure::Established
    }

    /// The condition `Announced`, if that condition gives the nodes' reports about these addresses.
    #[must_use]
    pub fn announcement_of(&self, addresses: &[IpAddr]) -> Option<&ObservedCondition> {
        let shown = self.announced.as_ref()?;
        let subjects = if migration::applies(self) {
            migration::announced_addresses(self)
        } else {
            self.tenures.iter().map(|(ip, _)| *ip).collect()
        };
        let are_same = BTreeSet::from_iter(&subjects) == BTreeSet::from_iter(addresses);
        (are_same && shown.reason != Some(Reason::NoConfiguration)).then_some(shown)
    }

    #[must_use]
    pub fn precedence(&self) -> Precedence {
        let hint = self.hint.as_ref().map(|hint| &hint.value);
        match (&self.request, hint, &self.pool) {
            (Request::These(_), ..) => Precedence::Address,
            (_, Some(HintValue::Addresses(_) | HintValue::ExternalIps), _) => {
                Precedence::HintedAddress
            }
            (_, _, Some(_)) | (_, Some(HintValue::Pool(_)), _) => Precedence::Pool,
            _ => Precedence::Automatic,
        }
    }

    /// Orders Services by age; the older one goes first.
    #[must_use]
    pub fn seniority(&self) -> (i64, &ObjectKey) {
        (self.created, &self.key)
    }

    /// `metadata.resourceVersion` as a number. The API server promises from
    /// Kubernetes 1.35 on that versions of one kind compare as numbers, and
    /// with etcd behind it has always done so.
    #[must_use]
    pub fn version_number(&self) -> Option<u64> {
        self.version.parse().ok()
    }
}

/// A Service that claims an address, and the terms on which it shares one.
#[derive(Debug, Clone, Copy)]
pub struct Claimant<'a> {
    pub key: &'a ObjectKey,
    /// `None` if the Service does not share.
    pub terms: Option<&'a Arc<Terms>>,
}

/// The terms on which a Service shares its address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Terms {
    /// Annotation `allow-shared-ip`; not empty.
    pub key: String,
    /// `spec.ports[]`: protocol and port.
    pub ports: BTreeSet<(Protocol, u16)>,
    /// The hash of `spec.selector` with `externalTrafficPolicy: Local`. Nodes without these
    /// pods must not attract the traffic.
    pub local: Option<u64>,
    /// Annotation `allow-shared-ip-other-pods`: the user keeps the partners' pods on a common node.
    pub accepts_other_pods: bool,
    /// Annotation `allow-shared-ip-namespaces`: the hashes of other namespaces it shares with.
    pub namespaces: BTreeSet<u64>,
    /// The addresses with the tenure [`Tenure::Inherited`].
    pub inherited: Vec<IpAddr>,
}

impl Terms {
    /// Whether the Service shares its address with Services of this namespace.
    #[must_use]
    pub fn names(&self, namespace: &str) -> bool {
        self.namespaces.contains(&hash(namespace)) || self.namespaces.contains(&hash("*"))
    }
}

/// Hashes a text that is only compared, so that a tenant's long text does not stay in memory.
#[must_use]
pub fn hash<T: Hash + ?Sized>(value: &T) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// `TCP`, the default.
    Tcp,
    Udp,
    Sctp,
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
            Self::Sctp => "SCTP",
        })
    }
}

/// `spec.ipFamilyPolicy`: whether one family is enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FamilyPolicy {
    /// `SingleStack`, the default: the primary family only.
    Single,
    /// `PreferDualStack`: both if possible, else one.
    PreferDual,
    /// `RequireDualStack`: both or none.
    RequireDual,
}

/// The addresses that a user requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    Any,
    These(Vec<IpAddr>),
    /// A value that cannot be parsed; why.
    Malformed(String),
    /// Unknown, because the Service has more than [`MOST_TEXT`].
    TooLarge,
}

/// What a Service asks for. The Service with the narrowest choice is served first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Precedence {
    Address,
    HintedAddress,
    Pool,
    Automatic,
}

/// A request in another provider's annotation, or in `spec.externalIPs`. Both are often left over, so a
/// hint only steers the first assignment: it neither moves a Service nor keeps a Service pending.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    /// The name of the annotation or the field.
    pub source: &'static str,
    /// What its value asks for.
    pub value: HintValue,
}

/// What a [`Hint`] asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HintValue {
    /// One address per family.
    Addresses(Vec<IpAddr>),
    /// The pool whose name has this hash.
    Pool(u64),
    /// The Service's external IPs that are in a pool. Gateway controllers write a Gateway's addresses there.
    ExternalIps,
    /// Addresses that cannot be parsed.
    Unreadable,
}
