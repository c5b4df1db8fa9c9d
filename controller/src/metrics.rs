//! The controller's metrics. They show what is, not what is desired: a follower
//! counts no addresses.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use ferrolb_api::reason::Reason;
use ferrolb_core::range::Family;
use ferrolb_runtime::kube::events;
use ferrolb_runtime::metrics::{Metrics, MetricsError};
use prometheus::{IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

use ferrolb_allocation::allocator::Usage;
use ferrolb_allocation::decide::REASONS;

/// How a status write ended; the label `result`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteResult {
    /// The API server has it.
    Done,
    /// The object had changed meanwhile.
    Outdated,
    /// The write failed, or its outcome is unknown.
    Failed,
}

impl WriteResult {
    const ALL: [Self; 3] = [Self::Done, Self::Outdated, Self::Failed];

    fn label(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Outdated => "outdated",
            Self::Failed => "failed",
        }
    }
}

#[derive(Debug)]
pub struct ControllerMetrics {
    /// 1 while this replica holds the lease.
    pub leader: IntGauge,
    /// 1 once a valid configuration has been read.
    pub config_loaded: IntGauge,
    /// Errors in the latest configuration; while this is not 0 the last accepted
    /// one stays active.
    pub config_faults: IntGauge,
    /// Services that wait for an address to be released.
    pub services_waiting: IntGauge,
    /// How often a Service was looked at.
    pub decisions: IntCounter,
    /// Reports of speakers for which there is no memory.
    pub ignored_reports: IntGauge,
    /// Failed nodes and their pods.
    pub failed_nodes: FailedNodeMetrics,
    refused: IntGaugeVec,
    writes: IntCounterVec,
    events: IntCounterVec,
    pools: PoolMetrics,
}

/// Failed nodes and their pods. Every replica has its own verdicts.
#[derive(Debug)]
pub struct FailedNodeMetrics {
    pub nodes: IntGauge,
    marks: IntCounterVec,
    slice_writes: IntCounterVec,
}

impl FailedNodeMetrics {
    fn register(registry: &Metrics) -> Result<Self, MetricsError> {
        Ok(Self {
            nodes: registry.gauge(
                "ferrolb_controller_failed_nodes",
                "Nodes that replied neither to the speakers nor to this replica, until they reply and are Ready",
            )?,
            marks: registry.counters(
                "ferrolb_controller_pod_marks_total",
                "Writes that mark a failed node's pod not ready, by result",
                "result",
                &WriteResult::ALL.map(WriteResult::label),
            )?,
            slice_writes: registry.counters(
                "ferrolb_controller_endpoint_slice_writes_total",
                "Writes that set the endpoints of marked pods not ready, by result",
                "result",
                &WriteResult::ALL.map(WriteResult::label),
            )?,
        })
    }

    /// Counts a write to an EndpointSlice.
    pub fn slice_write_ended(&self, result: WriteResult) {
        self.slice_writes.with_label_values(&[result.label()]).inc();
    }

    /// Counts a write to a pod's status.
    pub fn mark_ended(&self, result: WriteResult) {
        self.marks.with_label_values(&[result.label()]).inc();
    }
}

/// How full the pools are.
#[derive(Debug)]
struct PoolMetrics {
    total: IntGaugeVec,
    used: IntGaugeVec,
    free: IntGaugeVec,
    withheld: IntGaugeVec,
    shown: Mutex<BTreeMap<(String, Family), Usage>>,
}

impl ControllerMetrics {
    /// # Errors
    /// When a metric's name is taken.
    pub fn register(registry: &Metrics) -> Result<Self, MetricsError> {
        let refused = registry.gauges(
            "ferrolb_controller_services_refused",
            "Services whose address request is not met, by reason",
            &["reason"],
        )?;
        for reason in REASONS {
            refused.with_label_values(&[reason.as_str()]).set(0);
        }
        Ok(Self {
            leader: registry.gauge(
                "ferrolb_controller_leader",
                "1 while this replica holds the Lease",
            )?,
            config_loaded: registry.gauge(
                "ferrolb_controller_config_loaded",
                "1 once a valid configuration has been read",
            )?,
            config_faults: registry.gauge(
                "ferrolb_controller_config_faults",
                "Errors in the latest configuration; above 0, the previous configuration stays active",
            )?,
            services_waiting: registry.gauge(
                "ferrolb_controller_services_waiting",
                "Services that wait for an address to be released",
            )?,
            decisions: registry.counter(
                "ferrolb_controller_decisions_total",
                "Times the controller evaluated a Service; grows with changes, not with the number of Services",
            )?,
            ignored_reports: registry.gauge(
                "ferrolb_controller_ignored_reports",
                "Speaker reports that the controller ignores because they exceed its memory budget",
            )?,
            failed_nodes: FailedNodeMetrics::register(registry)?,
            refused,
            writes: registry.counters(
                "ferrolb_controller_status_writes_total",
                "Service status writes, by result",
                "result",
                &WriteResult::ALL.map(WriteResult::label),
            )?,
            events: registry.counters(
                "ferrolb_controller_events_total",
                "Kubernetes Events, by result",
                "result",
                &events::Outcome::ALL.map(events::Outcome::label),
            )?,
            pools: PoolMetrics::register(registry)?,
        })
    }

    pub fn write_ended(&self, result: WriteResult) {
        self.writes.with_label_values(&[result.label()]).inc();
    }

    pub fn event_ended(&self, outcome: events::Outcome) {
        self.events.with_label_values(&[outcome.label()]).inc();
    }

    /// Shows how many Services are refused for which reason.
    pub fn refused(&self, counts: &BTreeMap<Reason, usize>) {
        for reason in REASONS {
            let count = counts.get(&reason).copied().unwrap_or_default();
            let count = i64::try_from(count).unwrap_or(i64::MAX);
            self.refused
                .with_label_values(&[reason.as_str()])
                .set(count);
        }
    }

    /// Sets how full the pools are.
    pub fn pools<'a>(&self, usage: impl Iterator<Item = (&'a str, Usage)>) {
        self.pools.set(usage);
    }
}

impl PoolMetrics {
    fn register(registry: &Metrics) -> Result<Self, MetricsError> {
        let pool = |name, help| registry.gauges(name, help, &["pool", "family"]);
        Ok(Self {
            total: pool("ferrolb_controller_pool_addresses", "Addresses in a pool")?,
            used: pool(
                "ferrolb_controller_pool_addresses_used",
                "Addresses of a pool that Services hold",
            )?,
            free: pool(
                "ferrolb_controller_pool_addresses_free",
                "Addresses of a pool that are free",
            )?,
            withheld: pool(
                "ferrolb_controller_pool_addresses_withheld",
                "Addresses of a pool that are not assigned because they are in use elsewhere",
            )?,
            shown: Mutex::default(),
        })
    }

    /// Sets them; series of pools that no longer exist are removed.
    fn set<'a>(&self, usage: impl Iterator<Item = (&'a str, Usage)>) {
        let now: BTreeMap<_, _> = usage
            .map(|(pool, usage)| ((pool.to_owned(), usage.family), usage))
            .collect();
        let mut shown = self.shown.lock().unwrap_or_else(PoisonError::into_inner);
        for (pool, family) in shown.keys().filter(|place| !now.contains_key(*place)) {
            let labels = [pool.as_str(), family_label(*family)];
            // Nothing to do if a series was never set.
            let _absent = self.total.remove_label_values(&labels);
            let _absent = self.used.remove_label_values(&labels);
            let _absent = self.free.remove_label_values(&labels);
            let _absent = self.withheld.remove_label_values(&labels);
        }
        for ((pool, family), usage) in &now {
            let labels = [pool.as_str(), family_label(*family)];
            self.total
                .with_label_values(&labels)
                .set(clamped(usage.total));
            self.used
                .with_label_values(&labels)
                .set(clamped(usage.used));
            self.free
                .with_label_values(&labels)
                .set(clamped(usage.free()));
            self.withheld
                .with_label_values(&labels)
                .set(clamped(usage.withheld));
        }
        *shown = now;
    }
}

fn family_label(family: Family) -> &'static str {
    match family {
        Family::V4 => "ipv4",
        Family::V6 => "ipv6",
    }
}

/// A count as far as a gauge can show it.
fn clamped(count: u128) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
