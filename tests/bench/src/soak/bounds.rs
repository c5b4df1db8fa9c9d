//! For how long a client's new requests may fail in one step. Pure.

use super::events::Workload::{Mail, Shop};
use super::events::{EDIT_TIME, Event, OnCluster, OnNode, WATCH_LAG};
use super::evidence::{Evidence, LAG, Setup, Span};
use super::verdict::Site;

/// What a single pod may cost beyond the time in which it was away.
const BEYOND_ABSENCE: f64 = 2.0;
/// A drain or a renumbering changes many objects at once. Kubernetes writes twenty a second, and kube-proxy falls behind.
const MANY_CHANGES: f64 = 4.0;
/// Without detours and substitutes, requests fail until the marks and the proxies have caught up.
const WITHOUT_FORWARDING: f64 = 4.0;
/// After a failure, a phone may wait until the switch's thirty phones have been told.
const CROWD: f64 = 5.0;
/// Without forwarding, a single pod's address can be on another node, whose failure takes this long to detect.
const DETECT_TIME: f64 = 5.0;

/// The seconds that an event may cost a Service with replicas.
fn of_event(event: Event) -> f64 {
    match event {
        _ if is_failure(event) => 3.0,
        Event::Node(OnNode::Drain, _) => MANY_CHANGES,
        Event::Node(..) | Event::Rollout(_) | Event::Scale(_) | Event::Cluster(_) => 1.0,
    }
}

fn is_failure(event: Event) -> bool {
    matches!(event, Event::Node(kind, _) if kind.boots() || kind.pause().is_some())
}

/// The seconds for which an event keeps any load balancer from knowing where an address belongs.
fn blind_time(event: Event, site: Site) -> f64 {
    match event {
        Event::Node(OnNode::Lag, _) => WATCH_LAG.into(),
        Event::Cluster(OnCluster::Renumber) => f64::from(EDIT_TIME) + MANY_CHANGES,
        // The previous release serves a shared address only on a node with all of its pods.
        Event::Cluster(OnCluster::Rollback | OnCluster::Upgrade) if site.workload == Mail => 60.0,
        _ => 0.0,
    }
}

/// A single pod behind the proxy depends on the proxy's replicas too.
pub(super) fn seconds(site: Site, span: &Span, evidence: &Evidence) -> f64 {
    let mut seconds = span.step.0.iter().map(|&kind| blind_time(kind, site)).sum();
    if span.step.0.iter().copied().any(is_failure) {
        let waits = evidence.setup != Setup::Forwarding && site.workload.front().is_single();
        seconds += CROWD * f64::from(site.is_phone) + DETECT_TIME * f64::from(waits);
    }
    if !site.workload.front().is_single() {
        for &event in &span.step.0 {
            // The shop has no `preStop` hook, and the proxy gets no substitute for a terminating pod.
            let ends_pods = matches!(event, Event::Rollout(Shop) | Event::Scale(Shop));
            let is_unaided =
                evidence.setup != Setup::Forwarding || (ends_pods && site.workload == Shop);
            seconds += of_event(event) * if is_unaided { WITHOUT_FORWARDING } else { 1.0 };
        }
    }
    if site.workload.is_single() {
        seconds +=
            evidence.away(site.host, span.began - LAG, span.ended) + beyond_absence(site, span);
    }
    seconds
}

/// Behind the proxy, the seconds of the replicas already cover a drain.
fn beyond_absence(site: Site, span: &Span) -> f64 {
    let is_drain = |event: &Event| matches!(event, Event::Node(OnNode::Drain, _));
    if site.workload.front().is_single() && span.step.0.iter().any(is_drain) {
        MANY_CHANGES
    } else {
        BEYOND_ABSENCE
    }
}
