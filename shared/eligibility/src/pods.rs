//! Which pods an EndpointSlice lists, in a few bytes. Pure.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;

/// A set of pods. Only a single pod has an identity, so the size is constant.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PodSet {
    #[default]
    Empty,
    /// Hashes of the pod and of its address. A pod with another address, as after a reboot, counts as a new pod.
    One([u8; 4], [u8; 2]),
    Several,
}

impl PodSet {
    fn of(pod: impl Hash, address: Option<IpAddr>) -> Self {
        let mut hasher = DefaultHasher::new();
        pod.hash(&mut hasher);
        let [pod @ .., _, _, _, _] = hasher.finish().to_le_bytes();
        address.hash(&mut hasher);
        let [a, b, ..] = hasher.finish().to_le_bytes();
        Self::One(pod, [a, b])
    }

    /// Whether both sets are one pod, at any address.
    #[must_use]
    pub fn is_same_pod(self, other: Self) -> bool {
        matches!((self, other), (Self::One(a, _), Self::One(b, _)) if a == b)
    }

    fn union(self, other: Self) -> Self {
        match (self, other) {
            (Self::Empty, set) | (set, Self::Empty) => set,
            _ if self == other => self,
            _ => Self::Several,
        }
    }
}

/// The pods of one or more EndpointSlices.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pods {
    /// All pods. Even a pod that does not serve can have TCP connections.
    pub listed: PodSet,
    /// The pods that are ready, or terminating and still serving. kube-proxy ends the UDP sessions of other pods.
    pub serving: PodSet,
    /// The pods that are neither ready nor terminating.
    pub unready: PodSet,
    /// The lowest address. The pods of one workload are all on the host network, or none is.
    pub address: Option<IpAddr>,
}

impl Pods {
    /// The sets of one `pod`.
    #[must_use]
    pub fn of(
        pod: impl Hash,
        address: Option<IpAddr>,
        is_serving: bool,
        is_terminating: bool,
    ) -> Self {
        let pod = PodSet::of(pod, address);
        let only_if = |condition| if condition { pod } else { PodSet::Empty };
        Self {
            address,
            listed: pod,
            serving: only_if(is_serving),
            unready: only_if(!is_serving && !is_terminating),
        }
    }

    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self {
            address: self.address.into_iter().chain(other.address).min(),
            listed: self.listed.union(other.listed),
            serving: self.serving.union(other.serving),
            unready: self.unready.union(other.unready),
        }
    }
}
