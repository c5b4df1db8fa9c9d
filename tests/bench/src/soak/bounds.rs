//! For how long a client's new requests may fail in one step. Pure.

use super::events::Workload::Shop;
use super::events::{Event, OnNode};
use super::evidence::{Evidence, LAG, Span};
use super::excuses::Site;

/// What a single pod may cost beyond the time in which it was away.
const BEYOND_ABSENCE: f64 = 2.0;
/// A drain changes many slices at once. Kubernetes writes twenty a second, and kube-proxy falls behind too.
const DRAIN: f64 = 4.0;
/// Without detours and substitutes, requests fail until the marks and the proxies have caught up.
const WITHOUT_FORWARDING: f64 = 4.0;

/// The seconds that an event may cost a Service with replicas.
fn of_event(event: Event) -> f64 {
    match event {
        Event::Node(kind, _) if kind.boots() || kind.pause().is_some() => 3.0,
        Event::Node(OnNode::Drain, _) => DRAIN,
        Event::Node(..) | Event::Rollout(_) | Event::Scale(_) | Event::Cluster(_) => 1.0,
    }
}

/// A single pod behind the proxy depends on the proxy's replicas too.
pub(super) fn seconds(site: Site, span: &Span, evidence: &Evidence) -> f64 {
    let mut seconds = 0.0;
    if !site.workload.front().is_single() {
        for &event in &span.step.0 {
            // The shop has no `preStop` hook, and the proxy gets no substitute for a terminating pod.
            let ends_pods = matches!(event, Event::Rollout(Shop) | Event::Scale(Shop));
            let is_unaided = evidence.lacks_forwarding || (ends_pods && site.workload == Shop);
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
        DRAIN
    } else {
        BEYOND_ABSENCE
    }
}

/// The further seconds that the limit on reused pod addresses explains. Only replicas have substitutes.
pub(super) fn of_reused_addresses(site: Site, span: &Span, evidence: &Evidence) -> f64 {
    if evidence.lacks_forwarding || site.workload.is_single() {
        return 0.0;
    }
    evidence.without_substitute(site.workload, span.began, span.ended)
}
