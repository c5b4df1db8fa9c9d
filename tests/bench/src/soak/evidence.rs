//! What has happened to the nodes, pods and addresses of a soak, apart from what its clients say. Pure.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use super::events::{Event, OnNode, STAGGER, Step, Workload};

/// The seconds by which the evidence may follow a symptom.
pub(super) const LAG: f64 = 2.0;
/// The seconds by which Traefik may lag behind a pod's status: one for the slice, and two for Traefik's own throttle.
pub(super) const PROXY_LAG: f64 = 3.0;
/// The seconds between two looks at whether a pod serves.
const RESOLUTION: f64 = 0.2;

/// A step, with the clients' clock. It ends where the next step begins.
#[derive(Debug, Clone)]
pub(super) struct Span {
    pub(super) step: Step,
    pub(super) began: f64,
    pub(super) ended: f64,
}

/// A pod with an address, as the API server shows it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Pod {
    /// None for the cluster's own pods.
    pub(super) workload: Option<Workload>,
    pub(super) name: String,
    pub(super) address: Ipv4Addr,
    /// When its container started.
    pub(super) started: f64,
    pub(super) state: PodState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PodState {
    Ready,
    /// By the word of Kubernetes.
    Unready,
    /// Not ready by FerroLB's mark.
    Marked,
    Terminating,
}

#[derive(Debug, Default)]
pub(super) struct Evidence {
    pub(super) spans: Vec<Span>,
    /// All pods after each change.
    pub(super) pods: Vec<(f64, Vec<Pod>)>,
    /// When the laptop followed an address to another node.
    pub(super) moves: Vec<(f64, IpAddr)>,
    /// When the owner of an address had a conntrack entry for the client with one port, and for which pod address.
    pub(super) pins: Vec<(f64, IpAddr, IpAddr)>,
    pub(super) lacks_forwarding: bool,
}

/// With flannel, a node masquerades to an address of its own pod range.
pub(super) fn node_of(address: IpAddr) -> Option<u8> {
    match address {
        IpAddr::V4(address) => {
            matches!(address.octets(), [10, 78, ..]).then(|| address.octets()[2])
        }
        IpAddr::V6(address) => (address.segments()[0] == 0xfd78).then(|| address.octets()[3]),
    }
}

fn seconds_with(since: f64, until: f64, holds: impl Fn(f64) -> bool) -> f64 {
    let times = (0_u32..).map(|look| since + RESOLUTION * f64::from(look));
    let times = times
        .take_while(|time| *time < until)
        .filter(|time| holds(*time));
    times.map(|_| RESOLUTION).sum()
}

impl Evidence {
    /// Whether `node` has had such an event in a step that had not ended by `since`.
    pub(super) fn has_met(
        &self,
        node: Option<u8>,
        since: f64,
        is_meant: impl Fn(OnNode) -> bool,
    ) -> bool {
        self.faults()
            .any(|(span, _, kind, on)| span.ended > since && Some(on) == node && is_meant(kind))
    }

    /// The lists of pods that were true at some moment of this time.
    pub(super) fn lists(&self, since: f64, until: f64) -> impl Iterator<Item = &[Pod]> + Clone {
        let [first, end] =
            [since, until].map(|time| self.pods.partition_point(|(at, _)| *at <= time));
        self.pods[first.saturating_sub(1)..end]
            .iter()
            .map(|(_, pods)| &pods[..])
    }

    /// Each state of the workload's pod at this address; none while there is no such pod.
    pub(super) fn states(
        &self,
        workload: Workload,
        address: IpAddr,
        since: f64,
        until: f64,
    ) -> impl Iterator<Item = Option<PodState>> + Clone {
        self.lists(since, until).map(move |pods| {
            let mut pods = pods.iter();
            pods.find(|pod| pod.workload == Some(workload) && pod.address == address)
                .map(|pod| pod.state)
        })
    }

    /// Whether another application has had this address before the workload's last pod there.
    pub(super) fn was_reused(&self, workload: Workload, address: IpAddr, until: f64) -> bool {
        let starts = |is_own: bool| {
            let pods = self.lists(f64::NEG_INFINITY, until).flatten();
            pods.filter(move |pod| {
                pod.address == address && (pod.workload == Some(workload)) == is_own
            })
            .map(|pod| pod.started)
        };
        let own = starts(true).reduce(f64::max);
        starts(false).any(|other| Some(other) < own)
    }

    /// The seconds in which no pod of `host` could serve.
    pub(super) fn away(&self, host: &str, since: f64, until: f64) -> f64 {
        seconds_with(since, until, |time| !self.is_served(host, time))
    }

    /// The seconds in which a proxy could still dial a former pod of the workload at a reused address.
    pub(super) fn without_substitute(&self, workload: Workload, since: f64, until: f64) -> f64 {
        let pods = self.lists(since, until).flatten();
        let mut addresses = BTreeSet::from_iter(pods.map(|pod| pod.address));
        addresses.retain(|address| self.was_reused(workload, (*address).into(), until));
        seconds_with(since, until, |time| {
            self.lists(time - PROXY_LAG, time).flatten().any(|listed| {
                let mut now = self.lists(time, time).flatten();
                listed.workload == Some(workload)
                    && listed.state == PodState::Ready
                    && addresses.contains(&listed.address)
                    && !now.any(|pod| {
                        (&pod.name, pod.address) == (&listed.name, listed.address)
                            && self.serves(pod, time)
                    })
            })
        })
    }

    pub(super) fn is_served(&self, host: &str, time: f64) -> bool {
        let mut pods = self.lists(time, time).flatten();
        pods.any(|pod| pod.name.starts_with(host) && self.serves(pod, time))
    }

    /// Whether the client with one port was pinned to a pod address at which no pod of `host` served.
    pub(super) fn was_pinned(&self, host: &str, entrance: IpAddr, since: f64) -> bool {
        self.pins.iter().any(|&(at, ip, pinned)| {
            let mut pods = self.lists(at, at).flatten();
            let is_live = |pod: &Pod| {
                pod.address == pinned && pod.name.starts_with(host) && self.serves(pod, at)
            };
            at >= since && ip == entrance && self.is_served(host, at) && !pods.any(is_live)
        })
    }

    /// Kubernetes shows a pod as ready for long after its node has gone, and FerroLB's own mark proves nothing.
    fn serves(&self, pod: &Pod, time: f64) -> bool {
        let is_stopped = self.faults().any(|(_, at, kind, node)| {
            let lasts = kind
                .pause()
                .map_or(kind.boots() && pod.started < at, |seconds| {
                    time < at + f64::from(seconds)
                });
            Some(node) == node_of(pod.address.into()) && at <= time && lasts
        });
        matches!(pod.state, PodState::Ready | PodState::Marked) && !is_stopped
    }

    /// Each event of a node, with its step and its start.
    fn faults(&self) -> impl Iterator<Item = (&Span, f64, OnNode, u8)> {
        self.spans.iter().flat_map(|span| {
            span.step
                .0
                .iter()
                .zip(0_u8..)
                .filter_map(move |(event, index)| match *event {
                    Event::Node(kind, node) => {
                        Some((span, span.began + f64::from(index * STAGGER), kind, node))
                    }
                    _ => None,
                })
        })
    }
}
