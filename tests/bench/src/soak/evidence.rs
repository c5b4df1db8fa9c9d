//! What has happened to the nodes, pods and addresses of a soak, apart from what its clients say. Pure.

use std::net::{IpAddr, Ipv4Addr};

use super::events::{Event, OnNode, STAGGER, Step, Workload};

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
    pub(super) workload: Workload,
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
            pods.find(|pod| pod.workload == workload && pod.address == address)
                .map(|pod| pod.state)
        })
    }

    /// Whether another application has had this address before.
    pub(super) fn was_reused(&self, workload: Workload, address: IpAddr, until: f64) -> bool {
        let mut pods = self.lists(0.0, until).flatten();
        pods.any(|pod| pod.address == address && pod.workload != workload)
    }

    /// The seconds in which no pod of `host` could serve.
    pub(super) fn away(&self, host: &str, since: f64, until: f64) -> f64 {
        let times = (0_u32..).map(|look| since + RESOLUTION * f64::from(look));
        let away = times
            .take_while(|time| *time < until)
            .filter(|time| !self.is_served(host, *time));
        away.map(|_| RESOLUTION).sum()
    }

    /// Kubernetes shows a pod as ready for long after its node has gone, and FerroLB's own mark proves nothing.
    pub(super) fn is_served(&self, host: &str, time: f64) -> bool {
        let is_stopped = |pod: &Pod| {
            self.faults().any(|(_, at, kind, node)| {
                let lasts = kind
                    .pause()
                    .map_or(kind.boots() && pod.started < at, |seconds| {
                        time < at + f64::from(seconds)
                    });
                Some(node) == node_of(pod.address.into()) && at <= time && lasts
            })
        };
        self.lists(time, time).flatten().any(|pod| {
            pod.name.starts_with(host)
                && matches!(pod.state, PodState::Ready | PodState::Marked)
                && !is_stopped(pod)
        })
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
