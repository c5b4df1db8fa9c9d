//! Nodes that had no endpoint for an IP until a moment ago. kube-proxy writes its rules about
//! once a second; until then such a node drops what arrives for a Service with policy `Local`.
//! So the nodes that have served the IP for longer go first. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::NodeName;

use super::node::DesiredIp;

/// The newcomers of each IP.
#[derive(Debug, Default)]
pub(super) struct Newcomers {
    /// Since when some node may announce each IP.
    served_since: BTreeMap<IpAddr, Instant>,
    /// Until when each newcomer counts as one. Few IPs have any.
    until: BTreeMap<IpAddr, BTreeMap<NodeName, Instant>>,
    /// When each IP is to be looked at again, in this order.
    due: VecDeque<(Instant, IpAddr)>,
}

impl Newcomers {
    /// Keeps an IP's new nodes in reserve for the time `lag`; the IP changes from `before` to `after`. A
    /// new Service has no newcomers. A node that must serve alone stops being a newcomer, so that
    /// nothing moves when the time is up.
    pub(super) fn keep_in_reserve(
        &mut self,
        ip: IpAddr,
        before: Option<&DesiredIp>,
        after: Option<&mut DesiredIp>,
        lag: Duration,
        now: Instant,
    ) {
        let Some(after) = after.filter(|after| after.serving().next().is_some()) else {
            self.served_since.remove(&ip);
            self.until.remove(&ip);
            return;
        };
        let since = *self.served_since.entry(ip).or_insert(now);
        let mut newcomers = self.until.remove(&ip).unwrap_or_default();
        if now >= since + lag {
            let known = before.map(|known| &known.nodes);
            let reason =
                |node: &NodeName| known.and_then(|nodes| nodes.get(node)?.ineligible.as_ref());
            let new = |node: &&NodeName| reason(node) == Some(&Ineligible::NoEndpoint);
            for node in after.serving().filter(new) {
                newcomers.insert(node.clone(), now + lag);
                self.due.push_back((now + lag, ip));
            }
        }
        newcomers.retain(|_, until| now < *until);
        if after.serving().all(|node| newcomers.contains_key(node)) {
            newcomers.clear();
        }
        for (node, eligibility) in &mut after.nodes {
            eligibility.reserve |= newcomers.contains_key(node);
        }
        if !newcomers.is_empty() {
            self.until.insert(ip, newcomers);
        }
    }

    /// The IPs of which a newcomer may be none any more.
    pub(super) fn take_due(&mut self, now: Instant) -> impl Iterator<Item = IpAddr> {
        let due = self.due.partition_point(|(at, _)| *at <= now);
        self.due.drain(..due).map(|(_, ip)| ip)
    }
}
