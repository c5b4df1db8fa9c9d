//! The recent history of one IP's pods, which tells when a move of the IP harms no client. Pure.

use std::time::{Duration, Instant};

use ferrolb_core::stay::Stay;
use ferrolb_eligibility::{Placement, PodSet, Sessions};

/// For how long a new pod counts as having no connections. All speakers learn of the pod within this time.
const UNUSED: Duration = Duration::from_millis(500);
/// A move gives a pod's UDP sessions another source address. We accept that this soon after all sessions have had to
/// start again anyway. It is enough for the former pod's exit, and for a speaker's start after a boot.
const SESSIONS_RESTART: Duration = Duration::from_secs(10);
/// A second failover within this time shows that the pods' node is unstable.
const FAILOVER_MEMORY: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(super) struct Workload {
    pub(super) placement: Placement,
    /// When a pod began to serve beside at most one other, and which pods had served until then.
    arrival: Option<Instant>,
    former: PodSet,
    tenure: Tenure,
    /// The last verdict while we own the IP; none if the IP should move.
    pub(super) stay: Option<Stay>,
}

/// How we have last come to own the IP.
#[derive(Debug, Clone, Copy)]
enum Tenure {
    /// From the previous speaker on this node, if at all. The IP stays, so that an upgrade moves nothing.
    Inherited,
    /// The same, but the pods have changed since.
    Released,
    Planned(Instant),
    Failover(Instant),
    RepeatedFailover(Instant),
}

/// When the IP may move to its pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Window {
    Closed(Stay),
    OpensAt(Instant),
    OpenUntil(Instant),
    Open,
}

impl Workload {
    pub(super) const fn new(placement: Placement) -> Self {
        Self {
            placement,
            arrival: None,
            former: PodSet::Empty,
            tenure: Tenure::Inherited,
            stay: None,
        }
    }

    /// Returns whether the placement has changed.
    pub(super) fn update(&mut self, placement: Placement, now: Instant) -> bool {
        if self.placement == placement {
            return false;
        }
        match (self.placement.pods.serving, placement.pods.serving) {
            (before, after) if before == after => {}
            (PodSet::Empty, _) => self.arrival = Some(now),
            // A rolling update has ended.
            (PodSet::Several, after @ PodSet::One(_)) if after != self.former => {}
            (PodSet::Several, _) => (self.arrival, self.former) = (None, PodSet::Several),
            (before, _) => (self.arrival, self.former) = (Some(now), before),
        }
        if matches!(self.tenure, Tenure::Inherited) {
            self.tenure = Tenure::Released;
        }
        self.placement = placement;
        true
    }

    /// We have taken the IP.
    pub(super) fn taken(&mut self, is_failover: bool, now: Instant) {
        self.tenure = match self.tenure {
            _ if !is_failover => Tenure::Planned(now),
            Tenure::Failover(at) | Tenure::RepeatedFailover(at) if now < at + FAILOVER_MEMORY => {
                Tenure::RepeatedFailover(now)
            }
            _ => Tenure::Failover(now),
        };
    }

    /// With `keeps_tcp`, the next owner would pass our connections to us. An unstable node waits for `damping`.
    pub(super) fn window(&self, keeps_tcp: bool, damping: Duration, now: Instant) -> Window {
        let pods = self.placement.pods;
        let is_single = matches!(pods.serving, PodSet::One(_));
        let until = |start: Option<Instant>, length| {
            let end = start.map(|start| start + length);
            end.filter(|end| is_single && now < *end)
        };
        let is_new =
            pods.listed == pods.serving && ![pods.serving, PodSet::Several].contains(&self.former);
        if let Some(end) = until(self.arrival, UNUSED).filter(|_| is_new) {
            return Window::OpenUntil(end);
        }
        // Replicas that crash or start in turn would pull the IP back and forth.
        let is_unsteady = pods.unready != PodSet::Empty;
        let taken = match self.tenure {
            _ if is_unsteady => return Window::Closed(Stay::UnreadyPod),
            _ if !keeps_tcp => return Window::Closed(Stay::Connections),
            Tenure::Inherited => return Window::Closed(Stay::Inherited),
            Tenure::RepeatedFailover(at) if now < at + damping && self.arrival < Some(at) => {
                return Window::OpensAt(at + damping);
            }
            Tenure::Released => None,
            Tenure::Planned(at) | Tenure::Failover(at) | Tenure::RepeatedFailover(at) => Some(at),
        };
        match self.placement.sessions {
            Sessions::None => Window::Open,
            Sessions::Affinity if is_single => Window::Open,
            Sessions::Affinity => Window::Closed(Stay::Sessions),
            Sessions::Udp => until(self.arrival.max(taken), SESSIONS_RESTART)
                .map_or(Window::Closed(Stay::Sessions), Window::OpenUntil),
        }
    }
}
