//! Tracks what has changed since the last election step and the last report.

use std::net::IpAddr;

use crate::layer2::election::Touched;
use crate::layer2::peers::PeerChanges;

/// What is out of date.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Changes that the election has not seen.
    pub(super) election: Touched,
    /// Changes that have not been reported.
    pub(super) reports: Touched,
    /// The links of a live node have changed.
    pub(super) links: bool,
    /// The peers to probe have to be chosen again.
    pub(super) targets: bool,
}

impl Changes {
    pub(super) fn ip(&mut self, ip: IpAddr) {
        self.election.ips.insert(ip);
        self.reports.ips.insert(ip);
    }

    /// Records a change that affects all IPs.
    pub(super) fn nodes(&mut self) {
        self.election.nodes = true;
        self.reports.nodes = true;
    }

    /// Records a change that affects the `touched` IPs.
    pub(super) fn touched(&mut self, touched: Touched) {
        touched.ips.into_iter().for_each(|ip| self.ip(ip));
        if touched.nodes {
            self.nodes();
        }
    }

    pub(super) fn peers(&mut self, changes: PeerChanges) {
        self.links |= changes.links;
        self.targets |= changes.owners || changes.nodes;
        self.touched(Touched {
            ips: changes.ips,
            nodes: changes.nodes,
        });
    }
}
