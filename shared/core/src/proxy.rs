//! Judges kube-proxy by its health port. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::key::NodeName;

/// What one node's health port shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProxyHealth {
    /// kube-proxy has written its rules, and keeps them up to date.
    Healthy,
    /// kube-proxy reports an error, hangs, or has written no rules yet.
    Unhealthy,
    /// kube-proxy does not run, or the cluster uses another proxy.
    Absent,
}

impl ProxyHealth {
    /// Every value.
    pub const ALL: [Self; 3] = [Self::Healthy, Self::Unhealthy, Self::Absent];

    /// The name in gossip and in the log.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Unhealthy => "unhealthy",
            Self::Absent => "absent",
        }
    }

    /// Reads the HTTP response to `/livez` or `/healthz`.
    #[must_use]
    pub fn of_response(status: u16, body: &str) -> Self {
        let body: Value = serde_json::from_str(body).unwrap_or_default();
        // Before its first sync, kube-proxy answers 200 with Go's zero time.
        let updated = body.get("lastUpdated").and_then(Value::as_str);
        match (status, updated) {
            (_, None) => Self::Absent,
            (200, Some(time)) if !time.starts_with("0001-") => Self::Healthy,
            _ => Self::Unhealthy,
        }
    }
}

/// The nodes whose proxy does not work. An absent kube-proxy counts only if at least half of the
/// nodes run kube-proxy.
#[must_use]
pub fn failing(nodes: &BTreeMap<&NodeName, ProxyHealth>) -> BTreeSet<NodeName> {
    let absent = nodes
        .values()
        .filter(|health| **health == ProxyHealth::Absent);
    let is_expected = absent.count() * 2 <= nodes.len();
    let failing = nodes.iter().filter(|(_, health)| match health {
        ProxyHealth::Healthy => false,
        ProxyHealth::Unhealthy => true,
        ProxyHealth::Absent => is_expected,
    });
    failing.map(|(node, _)| (*node).clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::ProxyHealth::{self, Absent, Healthy, Unhealthy};
    use super::failing;

    #[test]
    fn kube_proxy_is_healthy_after_its_first_sync() {
        for (status, body, expected) in [
            (200, r#"{"lastUpdated":"2026-01-02T03:04:05Z"}"#, Healthy),
            (200, r#"{"lastUpdated":"0001-01-01T00:00:00Z"}"#, Unhealthy),
            (503, r#"{"lastUpdated":"2026-01-02T03:04:05Z"}"#, Unhealthy),
            (404, "404 page not found", Absent),
        ] {
            assert_eq!(ProxyHealth::of_response(status, body), expected, "{body}");
        }
    }

    #[test]
    fn a_missing_health_port_counts_only_where_other_nodes_have_one() {
        let names = ["a", "b", "c"].map(str::to_owned);
        let of = |health: &[ProxyHealth]| {
            String::from_iter(failing(&names.iter().zip(health.iter().copied()).collect()))
        };
        assert_eq!(of(&[Absent, Absent, Absent]), "");
        assert_eq!(of(&[Healthy, Absent, Absent]), "");
        assert_eq!(of(&[Healthy, Absent]), "b");
        assert_eq!(of(&[Unhealthy]), "a");
    }
}
