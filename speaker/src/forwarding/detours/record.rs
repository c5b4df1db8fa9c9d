//! What this node remembers about one pod address, beyond the current slices. Pure.
//!
//! A proxy pools its connection to a substitute under the former pod's address. So that connection must end as soon
//! as another pod can have the address, and no later substitute may revive it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_cluster::backends::{Backend, Backends, NodeId};
use ferrolb_core::key::ObjectKey;

use super::listings::Listings;
use crate::forwarding::endpoint_index::EndpointIndex;
use crate::layer2::liveness::life::Pods;

/// How long after the beginning of its termination a pod is avoided.
pub(super) const CATCH_UP_TIME: Duration = Duration::from_secs(10);
/// A pod with more listings gets no substitute, and neither its termination nor its departure is recorded.
const MAX_LISTINGS: usize = 32;

#[derive(Debug)]
pub(super) struct Record {
    pub(super) node: NodeId,
    /// The oldest records make room.
    pub(super) changed: Instant,
    pub(super) pod: Pod,
    /// When all proxies will have learnt that the pod terminates. Its node can fail and return meanwhile.
    pub(super) caught_up: Option<Instant>,
    /// The Services that have listed each port during this termination or outage. A Service that drops the pod
    /// still counts, because its connections remain, and a proxy's watch can lag behind ours.
    pub(super) listings: Listings,
    /// The Services that have listed a lost pod as ready ever since the failure, which proves nothing.
    pub(super) still_ready: BTreeSet<ObjectKey>,
    /// The Services that have dropped the pod, the last one at the time `left`. They matter only for resets.
    pub(super) former: Listings,
    pub(super) left: Instant,
    /// Whether one of those Services gave the pod a DNS name of its own, which a proxy may have cached.
    was_named: bool,
    pooled: Pooled,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pod {
    /// The slices tell the truth about the pod.
    Reported,
    /// The pod's node is absent.
    Lost(Pods),
    /// The pod's node has rebooted. We forget that at this time.
    Gone(Instant),
}

/// The proxies' connections to substitutes. Each substitute has all of these listings.
#[derive(Debug)]
enum Pooled {
    None,
    Valid(Listings),
    /// An idle connection may still be waiting for its reset.
    MustEnd(Listings),
}

impl Record {
    pub(super) fn new(node: NodeId, now: Instant) -> Self {
        Self {
            node,
            changed: now,
            pod: Pod::Reported,
            caught_up: None,
            listings: Listings::default(),
            still_ready: BTreeSet::new(),
            former: Listings::default(),
            left: now,
            was_named: false,
            pooled: Pooled::None,
        }
    }

    pub(super) fn is_lost(&self) -> bool {
        self.pod != Pod::Reported
    }

    /// Whether the grace time is over. The node may still be only paused.
    pub(super) const fn is_dead(&self) -> bool {
        matches!(
            self.pod,
            Pod::Lost(Pods::Dead | Pods::Unproven) | Pod::Gone(_)
        )
    }

    /// Whether the node shuts down. The pod may still serve its connections.
    pub(super) const fn is_stopping(&self) -> bool {
        matches!(
            self.pod,
            Pod::Lost(Pods::Stopping | Pods::Stopped | Pods::Restarting)
        )
    }

    pub(super) fn is_terminating(&self, now: Instant) -> bool {
        Some(now) < self.caught_up
    }

    pub(super) const fn keeps_connections(&self) -> bool {
        matches!(self.pooled, Pooled::Valid(_))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.listings.0.is_empty()
            && self.former.0.is_empty()
            && !self.was_named
            && matches!(self.pooled, Pooled::None)
    }

    /// Drops what belongs to an earlier termination, or to a pod on another node. Only its outage ends a lost pod.
    pub(super) fn move_to(&mut self, node: NodeId, now: Instant) {
        if self.is_lost() {
            return;
        }
        if std::mem::replace(&mut self.node, node) != node {
            self.former = Listings::default();
        }
        if !self.is_terminating(now) {
            self.listings = Listings::default();
        }
    }

    /// Another pod may have the address. On the same node, the pod may only have joined another Service.
    pub(super) fn appear(&mut self, node: NodeId, now: Instant) {
        self.caught_up = None;
        self.was_named &= self.is_lost();
        self.move_to(node, now);
        self.end_connections(now);
    }

    /// Another pod has the lost pod's address, or we no longer follow the lost pod.
    pub(super) fn forget_loss(&mut self, now: Instant) {
        self.pod = Pod::Reported;
        self.appear(self.node, now);
    }

    pub(super) fn terminate(&mut self, ip: IpAddr, index: &EndpointIndex, now: Instant) {
        let fits = index.slices_with(ip).all(|slice| {
            self.listings
                .record(index.service(&slice.service), slice, ip);
            self.listings.count() <= MAX_LISTINGS
        });
        self.caught_up = fits.then_some(now + CATCH_UP_TIME);
        self.changed = now;
    }

    /// A pod that has terminated has closed its connections, but a deletion by force leaves a pod running.
    pub(super) fn leave(
        &mut self,
        slice: &Backends,
        pod: &Backend,
        index: &EndpointIndex,
        now: Instant,
    ) {
        self.former
            .record(index.service(&slice.service), slice, pod.ip);
        if self.former.count() > MAX_LISTINGS {
            self.former = Listings::default();
        }
        self.was_named |= pod.is_named;
        (self.left, self.changed) = (now, now);
    }

    /// Records a substitution, if it is safe. The forwarder cannot tell the connections to a former substitute
    /// from new ones, and would keep the connections that lead to another application.
    pub(super) fn admit(&mut self, now: Instant) -> bool {
        let is_safe = !self.was_named
            && self.listings.count() <= MAX_LISTINGS
            && match &self.pooled {
                Pooled::None => true,
                Pooled::Valid(earlier) | Pooled::MustEnd(earlier) => {
                    self.listings.is_within(earlier)
                }
            };
        if is_safe {
            self.pooled = Pooled::Valid(self.listings.clone());
            self.changed = now;
        }
        is_safe
    }

    pub(super) fn end_connections(&mut self, now: Instant) {
        if let Pooled::Valid(listings) = &mut self.pooled {
            self.pooled = Pooled::MustEnd(std::mem::take(listings));
            self.changed = now;
        }
    }

    /// conntrack has no connection to a substitute.
    pub(super) fn connections_ended(&mut self) {
        if matches!(self.pooled, Pooled::MustEnd(_)) {
            self.pooled = Pooled::None;
        }
    }
}
