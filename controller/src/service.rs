//! The parts of a Service that decisions need, in our own types.
//!
//! Pure; made from the API's object in `k8s::view`.

mod condition;
mod labels;

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;

pub use condition::{Condition, ConditionStatus, ObservedCondition};
pub use labels::PackedLabels;

/// The most bytes of labels and annotations that are kept of a Service.
pub const MOST_TEXT: usize = 4 << 10;

/// About what a text takes in memory besides.
const ENTRY: usize = 64;

/// One version of a Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceView {
    /// Which Service.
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
    /// `metadata.labels`
    pub labels: PackedLabels,
    /// The addresses that the user requests by field or annotation.
    pub request: Request,
    /// The pool that the user requests, annotation `address-pool`.
    pub pool: Option<String>,
    /// A request in another provider's annotation.
    pub hint: Option<Box<Hint>>,
    /// The hash of the annotation `metallb.io/ip-allocated-from-pool`.
    pub pool_annotation: Option<u64>,
    /// The terms on which it shares an address; `None` if it does not. Annotation
    /// `allow-shared-ip`.
    pub terms: Option<Arc<Terms>>,
    /// Annotations with one of our prefixes that mean nothing, such as misspelt ones.
    pub unknown_annotations: Vec<String>,
    /// `spec.clusterIPs`
    pub cluster_ips: Vec<IpAddr>,
    /// `spec.externalIPs`
    pub external_ips: Vec<IpAddr>,
    /// Our condition `ferrolb.io/Allocated` in its status.
    pub allocated: Option<ObservedCondition>,
    /// Our condition `ferrolb.io/Announced` in its status.
    pub announced: Option<ObservedCondition>,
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

    /// Whether it concerns this controller: it needs addresses, or may have some.
    #[must_use]
    pub fn is_relevant(&self) -> bool {
        self.load_balancer || !self.status.is_empty() || self.has_condition()
    }

    /// Whether the status has a condition of FerroLB.
    #[must_use]
    pub fn has_condition(&self) -> bool {
        self.allocated.is_some() || self.announced.is_some()
    }

    /// The same without the texts that matter only of a Service that concerns this controller.
    #[must_use]
    pub fn without_unused_texts(self) -> Self {
        match self.is_relevant() {
            true => self,
            false => self.without_texts(),
        }
    }

    /// Whether its texts are longer than any Service needs. A tenant decides how long they are.
    #[must_use]
    pub fn is_too_large(&self) -> bool {
        let texts = self.pool.iter().chain(&self.unknown_annotations);
        let texts = texts.map(|text| ENTRY + text.len());
        self.labels.size() + texts.sum::<usize>() > MOST_TEXT
    }

    /// The same without those texts. It keeps the addresses that it has, and the terms on which it
    /// shares them.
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

    /// Whether nodes announce an address, as far as the condition `Announced` tells. It may be
    /// `False` because of another address.
    #[must_use]
    pub fn is_announced(&self, ip: IpAddr) -> bool {
        let shown = self.announced.as_ref();
        shown.is_some_and(|shown| shown.says(ip, &["by"]))
    }

    /// Whether nodes have announced an address since it is in the status, as far as the
    /// condition `Announced` tells. Its clients know it, so it stays whoever claims it.
    #[must_use]
    pub fn was_announced(&self, ip: IpAddr) -> bool {
        let shown = self.announced.as_ref();
        self.is_announced(ip) || shown.is_some_and(|shown| shown.says(ip, &["is", "no", "longer"]))
    }

    /// Whether the Service had this address from another load balancer when FerroLB took over.
    /// An address that replaced FerroLB's own assignment does not count.
    #[must_use]
    pub fn inherits(&self, ip: IpAddr) -> bool {
        let shown = self.allocated.as_ref();
        let is_adopted = |shown: &ObservedCondition| match &*shown.reason {
            "NoConfiguration" => true,
            "OtherProvider" => false,
            _ => shown.names(ip),
        };
        let is_theirs = self.status_writer.is_some() && shown.is_none_or(is_adopted);
        self.status.contains(&ip) && (is_theirs || shown.is_some_and(|shown| shown.excuses(ip)))
    }

    /// Whether clients may know the address, so that no conflict takes the address away.
    #[must_use]
    pub fn is_established(&self, ip: IpAddr) -> bool {
        self.was_announced(ip) || self.inherits(ip)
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
    /// The Service.
    pub key: &'a ObjectKey,
    /// Its terms; `None` if it does not share.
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
    /// Annotation `allow-shared-ip-namespaces`: the hashes of other namespaces it shares with.
    pub namespaces: BTreeSet<u64>,
    /// The addresses that the Service [inherits](ServiceView::inherits).
    pub inherited: Vec<IpAddr>,
}

impl Terms {
    /// Whether the Service shares its address with those of another namespace.
    #[must_use]
    pub fn names(&self, namespace: &str) -> bool {
        self.namespaces.contains(&hash(namespace)) || self.namespaces.contains(&hash("*"))
    }
}

/// A short value in place of a text that is only compared. A tenant decides how long that is, and
/// terms have to stay in memory as long as the address is shared.
#[must_use]
pub fn hash<T: Hash + ?Sized>(value: &T) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// `spec.ports[].protocol`
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// `TCP`, the default.
    Tcp,
    /// `UDP`
    Udp,
    /// `SCTP`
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
    /// None in particular.
    Any,
    /// These, one per family.
    These(Vec<IpAddr>),
    /// A value that cannot be parsed; why.
    Malformed(String),
    /// Unknown, because the Service has more than [`MOST_TEXT`].
    TooLarge,
}

/// A request in another provider's annotation. Such annotations are often left over, so a hint
/// only steers the first assignment: it neither moves a Service nor keeps a Service pending.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    /// The annotation's name.
    pub annotation: &'static str,
    /// The annotation's value.
    pub wish: Wish,
}

/// What a [`Hint`] asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wish {
    /// These addresses, one per family.
    Addresses(Vec<IpAddr>),
    /// The pool whose name has this hash.
    Pool(u64),
    /// Addresses that cannot be parsed.
    Unreadable,
}
