//! The actions that the election returns.

use std::net::IpAddr;
use std::time::Instant;

use super::members::Epoch;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

/// Why this node took an IP; labels the takeover metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// No node had claimed the IP before.
    Fresh,
    /// The owner has failed.
    Failover,
    /// The owner is alive and gives the IP up.
    HandOver,
    /// This node is preferred for the IP.
    Preferred,
    /// The owner had more than its share.
    Rebalance,
    /// This node has a ready pod, and the owner has none.
    Pods,
}

impl Cause {
    pub const ALL: [Self; 6] = [
        Self::Fresh,
        Self::Failover,
        Self::HandOver,
        Self::Preferred,
        Self::Rebalance,
        Self::Pods,
    ];

    /// The cause as a metric label.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Fresh => "fresh",
            Self::Failover => "failover",
            Self::HandOver => "hand_over",
            Self::Preferred => "preferred",
            Self::Rebalance => "rebalance",
            Self::Pods => "pods",
        }
    }
}

/// What the agent has to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Probe the IP repeatedly from `from` until `until`.
    Probe {
        ip: IpAddr,
        from: Instant,
        /// When the election decides.
        until: Instant,
    },
    /// Publish the claim, start to answer and to announce.
    TakeOver {
        ip: IpAddr,
        /// The epoch of the claim.
        epoch: Epoch,
        cause: Cause,
        /// The previous owner, if known.
        from: Option<NodeName>,
    },
    /// Answer again for an IP that the previous speaker on this node owned. Neighbours need no
    /// announcement.
    Resume {
        ip: IpAddr,
        /// The epoch of the claim, as it was.
        epoch: Epoch,
    },
    /// Announce again: the claim is no longer disputed, or is defended.
    Announce { ip: IpAddr },
    /// Stop answering and delete the claim.
    Withdraw {
        ip: IpAddr,
        /// The new owner, if known.
        to: Option<NodeName>,
    },
    /// A host that is not a speaker uses the IP.
    Conflict { ip: IpAddr, mac: Mac },
    /// A host that is not a speaker probes whether the IP is free, and may take it.
    Tested { ip: IpAddr, mac: Mac },
}
