//! Imitates default-deny NetworkPolicies on the sites and their proxies: the lab's network plugin has none.

use anyhow::Result;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{plan, policies};

use super::site::NAMESPACES;

/// Runs `work` while those pods can only open and accept connections on the ports that they need: DNS, the
/// proxy, the sites and the API server.
pub(super) fn enforced<T>(lab: &Lab, work: impl FnOnce() -> Result<T>) -> Result<T> {
    policies::enforced(lab, &NAMESPACES, &[53, 8000, 8080, plan::API_PORT], work)?
}
