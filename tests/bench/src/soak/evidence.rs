//! What has happened to the nodes and pods of a soak, apart from what its clients say. Pure.

use std::net::{IpAddr, Ipv4Addr};

use super::events::{Event, OnCluster, OnNode, STAGGER, Step, Workload};

/// The seconds by which the evidence may follow a symptom.
pub(super) const LAG: f64 = 2.0;
/// The seconds between two looks at whether a pod serves.
const RESOLUTION: f64 = 0.2;

/// The load balancer of a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Setup {
    #[default]
    Forwarding,
    /// FerroLB as beside Cilium, where it writes no rules.
    NoForwarding,
    MetalLB,
}

/// A step, with the clients' clock. It ends where the next step begins.
#[derive(Debug, Clone)]
pub(super) struct Span {
    pub(super) step: Step,
    pub(super) began: f64,
    pub(super) ended: f64,
}

/// A workload's running pod, as the API server shows it.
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
    /// Also while FerroLB has marked the pod, because our own word proves nothing.
    Ready,
    Unready,
    Terminating,
}

#[derive(Debug, Default)]
pub(super) struct Evidence {
    pub(super) setup: Setup,
    pub(super) spans: Vec<Span>,
    /// All pods after each change.
    pub(super) pods: Vec<(f64, Vec<Pod>)>,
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
    /// The events of the steps that had not ended by `since`.
    pub(super) fn events(&self, since: f64) -> impl Iterator<Item = Event> {
        let spans = self.spans.iter().filter(move |span| span.ended > since);
        spans.flat_map(|span| span.step.0.iter().copied())
    }

    /// Whether the addresses have left their Services in those steps.
    pub(super) fn has_renumbered(&self, since: f64) -> bool {
        (self.events(since)).any(|event| event == Event::Cluster(OnCluster::Renumber))
    }

    /// Whether the node of `address` has had such an event in those steps.
    pub(super) fn has_met(
        &self,
        address: IpAddr,
        since: f64,
        is_meant: fn(OnNode) -> bool,
    ) -> bool {
        self.events(since).any(|event| {
            matches!(event, Event::Node(kind, node) if is_meant(kind) && Some(node) == node_of(address))
        })
    }

    /// Whether the node of `address` has booted, or its speaker has crashed, in the step that ran at `time`.
    pub(super) fn lacked_speaker(&self, address: IpAddr, time: f64) -> bool {
        let span = self.spans.iter().find(|span| span.ended > time);
        span.iter().flat_map(|span| &span.step.0).any(|event| {
            matches!(*event, Event::Node(kind, node)
                if (kind.boots() || kind == OnNode::Crash) && Some(node) == node_of(address))
        })
    }

    /// Whether the workload's pod at this address was terminating or gone at some moment of this time.
    pub(super) fn has_stopped(
        &self,
        workload: Workload,
        address: IpAddr,
        since: f64,
        until: f64,
    ) -> bool {
        !self.lists(since, until).all(|pods| {
            pods.iter().any(|pod| {
                pod.workload == workload
                    && pod.address == address
                    && pod.state != PodState::Terminating
            })
        })
    }

    /// The seconds in which no pod of `host` could serve.
    pub(super) fn away(&self, host: &str, since: f64, until: f64) -> f64 {
        let times = (0_u32..).map(|look| since + RESOLUTION * f64::from(look));
        let times = times.take_while(|time| *time < until);
        let away = times.filter(|time| !self.is_served(host, *time));
        away.map(|_| RESOLUTION).sum()
    }

    /// Whether a pod of `host` terminates. Nobody knows of its exit until its kubelet has reported that.
    pub(super) fn is_ending(&self, host: &str, time: f64) -> bool {
        let mut pods = self.lists(time, time).flatten();
        pods.any(|pod| pod.name.starts_with(host) && pod.state == PodState::Terminating)
    }

    fn is_served(&self, host: &str, time: f64) -> bool {
        let mut pods = self.lists(time, time).flatten();
        pods.any(|pod| pod.name.starts_with(host) && self.serves(pod, time))
    }

    /// The lists of pods that were true at some moment of this time.
    fn lists(&self, since: f64, until: f64) -> impl Iterator<Item = &[Pod]> {
        let [first, end] =
            [since, until].map(|time| self.pods.partition_point(|(at, _)| *at <= time));
        self.pods[first.saturating_sub(1)..end]
            .iter()
            .map(|(_, pods)| &pods[..])
    }

    /// Kubernetes shows a pod as ready for long after its node has gone.
    fn serves(&self, pod: &Pod, time: f64) -> bool {
        let is_stopped = self.faults().any(|(at, kind, node)| {
            let lasts = kind
                .pause()
                .map_or(kind.boots() && pod.started < at, |seconds| {
                    time < at + f64::from(seconds)
                });
            Some(node) == node_of(pod.address.into()) && at <= time && lasts
        });
        pod.state == PodState::Ready && !is_stopped
    }

    /// Each event of a node, with its start.
    fn faults(&self) -> impl Iterator<Item = (f64, OnNode, u8)> {
        self.spans.iter().flat_map(|span| {
            let events = span.step.0.iter().zip(0_u8..);
            events.filter_map(move |(event, index)| match *event {
                Event::Node(kind, node) => {
                    Some((span.began + f64::from(index * STAGGER), kind, node))
                }
                _ => None,
            })
        })
    }
}
