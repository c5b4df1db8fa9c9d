//! The contents of this node's status objects. A Service's object has the IPs that the node announces,
//! the IPs in conflict, and the IPs that no node may announce. One more object has the node's own
//! addresses, one the silent nodes, and one the facts for the history. Pure except `publisher` and `writer`, which write the
//! objects, and `mailbox`, which delivers the changes.

pub mod mailbox;
mod object;
mod plan;
pub mod publisher;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::net::IpAddr;

use ferrolb_api::history::Fact;
pub use ferrolb_api::report::Report;
use ferrolb_api::report::ReportKind;
use ferrolb_api::settings::Settings;
use ipnet::IpNet;
use sha2::{Digest, Sha256};

use crate::layer2::election::Epoch;
use crate::report::sharing::Owner;
use ferrolb_core::announcement::{ForeignHost, facts_name, networks_name, silent_nodes_name};
use ferrolb_core::ineligible::Unannounced;
use ferrolb_core::key::ObjectKey;

/// The longest value of a label.
const LONGEST_LABEL: usize = 63;

/// This node's objects that may have to be written, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct L2StatusChanges {
    /// The wanted contents; `None` deletes an object.
    pub own: BTreeMap<String, Option<Report>>,
    /// Deletes all earlier reports of this node, before `own` applies.
    pub none_left: bool,
    /// The first pass over all IPs is complete, so any other object of this node is stale.
    pub complete: bool,
}

impl L2StatusChanges {
    /// Merges later changes into these changes.
    pub fn merge(&mut self, later: Self) {
        if later.none_left {
            *self = later;
            return;
        }
        self.own.extend(later.own);
        self.complete |= later.complete;
    }

    /// The changes of the objects of one kind. A content that belongs to the other kind deletes the
    /// object of this kind.
    fn of_kind(&self, kind: ReportKind) -> Self {
        let own = self.own.iter().map(|(name, content)| {
            let content = content.as_ref().filter(|content| content.kind() == kind);
            (name.clone(), content.cloned())
        });
        Self {
            own: own.collect(),
            ..*self
        }
    }

    /// Whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.own.is_empty() && !self.none_left && !self.complete
    }
}

/// What this node reports about one IP.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IpStatus {
    /// The epoch of the node's claim, if the node answers for the IP.
    pub announces: Option<Epoch>,
    /// The interfaces on which the node answers.
    pub interfaces: BTreeSet<String>,
    /// Another host uses the IP, or tests it.
    pub conflict: Option<ForeignHost>,
    /// No node may announce it, or the node announces it only for other Services.
    pub unannounced: Option<Unannounced>,
}

/// Maps a changed IP to the reports that must change.
#[derive(Debug, Default)]
pub struct Reported {
    services: BTreeMap<IpAddr, Box<[ObjectKey]>>,
}

impl Reported {
    /// The reported IPs that several Services share.
    pub fn shared(&self) -> impl Iterator<Item = IpAddr> {
        self.services
            .iter()
            .filter(|(_, services)| services.len() > 1)
            .map(|(ip, _)| *ip)
    }

    /// The changes of a node's objects after these IPs have changed. `status` returns what to report
    /// about an IP.
    pub fn update(
        &mut self,
        owner: &Owner<'_>,
        ips: &[IpAddr],
        status: impl Fn(IpAddr) -> Option<IpStatus>,
    ) -> L2StatusChanges {
        let mut changes = L2StatusChanges::default();
        let mut services = BTreeSet::new();
        for &ip in ips {
            let is_reported = status(ip).is_some();
            let now = owner.eligibility.services_of(ip).filter(|_| is_reported);
            let now: Box<[ObjectKey]> = now.map(|service| service.key.clone()).collect();
            services.extend(now.iter().cloned());
            let before = if now.is_empty() {
                self.services.remove(&ip)
            } else {
                self.services.insert(ip, now)
            };
            services.extend(before.into_iter().flatten());
        }
        for service in services {
            let view = owner.eligibility.service(&service);
            let ips = view.into_iter().flat_map(|view| &view.ips);
            let of_ip = |ip: &IpAddr| {
                let status = status(*ip)?;
                // The claim stays in the report, so that it replaces the claim of a dead owner.
                let left_out = status.announces.and(view);
                let left_out = left_out.and_then(|view| owner.leaves_out(view, *ip));
                let unannounced = left_out.or(status.unannounced);
                Some((
                    *ip,
                    IpStatus {
                        unannounced,
                        ..status
                    },
                ))
            };
            let content = l2_status(&service, ips.filter_map(of_ip));
            changes.own.insert(name(&service, owner.node), content);
        }
        changes
    }
}

/// What is reported about a Service with these IPs; none if there is nothing.
fn l2_status(service: &ObjectKey, ips: impl Iterator<Item = (IpAddr, IpStatus)>) -> Option<Report> {
    let mut ips = ips.peekable();
    ips.peek()?;
    let mut status = Report {
        service: Some(service.clone()),
        ..Report::default()
    };
    // In order, so that the status equals the one that is read back.
    let mut announces: BTreeMap<IpAddr, Epoch> = BTreeMap::new();
    let mut interfaces: BTreeSet<String> = BTreeSet::new();
    for (ip, of_ip) in ips {
        announces.extend(of_ip.announces.map(|epoch| (ip, epoch)));
        status
            .conflicts
            .extend(of_ip.conflict.map(|host| (ip, host)));
        status
            .unannounced
            .extend(of_ip.unannounced.map(|why| (ip, why)));
        interfaces.extend(of_ip.interfaces);
    }
    status.announces = announces.into_iter().collect();
    status.interfaces = interfaces.into_iter().collect();
    Some(status)
}

/// The name of a node's object for a Service: the node, so that the API server can
/// refuse names of other nodes (`config/rbac/admission.yaml`), and a hash, because the
/// names together may be longer than an object's name.
#[must_use]
pub fn name(service: &ObjectKey, node: &str) -> String {
    format!("{}-{}", label(node), hash(&format!("{service}/{node}")))
}

/// The report of a node's own addresses and settings. Every running speaker has this report.
#[must_use]
pub fn of_node(node: &str, networks: BTreeSet<IpNet>, settings: &Settings) -> L2StatusChanges {
    let content = Report {
        networks,
        settings: Some(Box::new(settings.clone())),
        ..Report::default()
    };
    L2StatusChanges {
        own: [(networks_name(&label(node)), Some(content))].into(),
        ..L2StatusChanges::default()
    }
}

/// The object in which `node` reports silent nodes. Without any, the object is deleted.
#[must_use]
pub fn of_silent_nodes(node: &str, report: Report) -> L2StatusChanges {
    let content = (!report.silent_nodes.is_empty()).then_some(report);
    L2StatusChanges {
        own: [(silent_nodes_name(&label(node)), content)].into(),
        ..L2StatusChanges::default()
    }
}

/// The object in which `node` reports what it has witnessed.
#[must_use]
pub fn of_facts(node: &str, facts: Box<[Fact]>) -> L2StatusChanges {
    let content = (!facts.is_empty()).then(|| Report {
        facts,
        ..Report::default()
    });
    L2StatusChanges {
        own: [(facts_name(&label(node)), content)].into(),
        ..L2StatusChanges::default()
    }
}

/// A node as the value of a label. Nodes may have longer names than that.
#[must_use]
pub fn label(node: &str) -> String {
    if node.len() <= LONGEST_LABEL {
        return node.to_owned();
    }
    hash(node)
}

/// The first half of a hash, in hexadecimal.
fn hash(text: &str) -> String {
    let digest = Sha256::digest(text);
    digest.iter().take(16).fold(String::new(), |mut hex, byte| {
        // Writing to a String cannot fail.
        let _ = write!(hex, "{byte:02x}");
        hex
    })
}

#[cfg(test)]
mod tests;
