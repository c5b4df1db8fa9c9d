//! What speakers report, and the two kinds of objects that carry the reports. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::announcement::{self as text, ForeignHost};
use ferrolb_core::ineligible::Unannounced;
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::text::is_plain;
use ipnet::IpNet;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde::{Deserialize, Serialize};

use crate::history::Fact;
use crate::l2_status::{ServiceL2Status, ServiceL2StatusStatus};
use crate::settings::Settings;

/// The most interfaces that are read from one report. The CRD limits the other fields.
const MAX_INTERFACES: usize = 64;

/// One node's report about one Service, or about nodes. Serializes to the fields that the status
/// of a `SpeakerReport` adds to the status of a `ServiceL2Status`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Report {
    /// `None` in a report about nodes.
    #[serde(skip)]
    pub service: Option<ObjectKey>,
    /// The IPs that the node announces, in order, with the epoch of each claim. A map would take
    /// 300 bytes per Service.
    #[serde(skip)]
    pub announces: Box<[(IpAddr, u64)]>,
    /// The interfaces on which the node answers, in order.
    #[serde(skip)]
    pub interfaces: Box<[String]>,
    /// The IPs that another host uses or is probing.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub conflicts: BTreeMap<IpAddr, ForeignHost>,
    /// The IPs that no node may announce.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unannounced: BTreeMap<IpAddr, Unannounced>,
    /// The node's own addresses, with their prefix lengths.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub networks: BTreeSet<IpNet>,
    /// The other nodes whose kernel replies to no probe.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub silent_nodes: BTreeSet<NodeName>,
    /// For how long the marks of those nodes' pods must wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<u64>,
    /// This node's pods get no lasting detours around those nodes, so the marks should cover all Services.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pods_lack_detours: bool,
    /// The speaker's settings, in the report with the networks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<Box<Settings>>,
    /// What the speaker has witnessed lately, for the history.
    #[serde(skip_serializing_if = "<[Fact]>::is_empty")]
    pub facts: Box<[Fact]>,
}

impl Report {
    /// The kind of object that carries this report.
    #[must_use]
    pub fn kind(&self) -> ReportKind {
        if self.announces.is_empty() {
            ReportKind::Speaker
        } else {
            ReportKind::L2Status
        }
    }

    /// Whether the report says anything about an IP of a Service.
    #[must_use]
    pub fn has_ips(&self) -> bool {
        !(self.announces.is_empty() && self.conflicts.is_empty() && self.unannounced.is_empty())
    }

    /// Reads an object of either kind and of any release. Also returns the reporting node, once the
    /// object has a status. Tenants see names from a report, so impossible names are dropped.
    #[must_use]
    pub fn read(object: &DynamicObject) -> (Self, Option<NodeName>) {
        let status = &object.data["status"];
        let mut report = match Self::deserialize(status) {
            Ok(fields) if fields != Self::default() => fields,
            _ => Self::from_annotations(object.annotations()),
        };
        report.silent_nodes.retain(|node| is_plain(node));
        report.facts = report
            .facts
            .into_iter()
            .filter(Fact::is_testimony)
            .collect();
        report
            .unannounced
            .retain(|_, why| why.names().all(is_plain));
        let label = |name| object.labels().get(name).map(String::as_str);
        let service = label(text::SERVICE_NAMESPACE_LABEL).zip(label(text::SERVICE_NAME_LABEL));
        report.service = service.map(|(namespace, name)| ObjectKey::new(namespace, name));
        let status = ServiceL2StatusStatus::deserialize(status).unwrap_or_default();
        let interfaces = status.interfaces.into_iter().take(MAX_INTERFACES);
        report.interfaces = interfaces.filter_map(|interface| interface.name).collect();
        (report, status.node.filter(|node| is_plain(node)))
    }

    fn from_annotations(annotations: &BTreeMap<String, String>) -> Self {
        let value = |name| annotations.get(name).map_or("", String::as_str);
        Self {
            announces: Box::from_iter(text::read_announces(value(text::ANNOUNCES))),
            conflicts: text::read_conflicts(value(text::CONFLICTS)),
            unannounced: text::read_unannounced(value(text::UNANNOUNCED)),
            networks: BTreeSet::from_iter(text::read_networks(value(text::NETWORKS))),
            silent_nodes: text::read_silent_nodes(value(text::SILENT_NODES)),
            ..Self::default()
        }
    }

    /// The report as annotations, without the settings, the grace time and the facts.
    #[must_use]
    pub fn annotations(&self) -> BTreeMap<String, String> {
        let announces = self.announces.iter().copied().collect();
        let silent: Vec<_> = self.silent_nodes.iter().map(String::as_str).collect();
        let all = [
            (text::ANNOUNCES, text::write(&announces)),
            (text::CONFLICTS, text::write(&self.conflicts)),
            (
                text::UNANNOUNCED,
                text::write_unannounced(&self.unannounced),
            ),
            (text::NETWORKS, text::write_networks(&self.networks)),
            (text::SILENT_NODES, silent.join(",")),
        ];
        let used = all
            .into_iter()
            .filter(|(_, value)| !matches!(&**value, "" | "{}"));
        used.map(|(name, value)| (name.to_owned(), value)).collect()
    }
}

/// Tools built for MetalLB take every `ServiceL2Status` for an announced Service, so all other
/// reports have a kind of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportKind {
    /// `ServiceL2Status`: the node announces an address of the Service.
    L2Status,
    /// `SpeakerReport`: why a Service is not announced, the node's addresses, or silent nodes.
    /// Its status is not a subresource, so one request writes a report.
    Speaker,
}

/// Keeps the two kinds apart in an [id](ReportKind::id).
const PREFIX: &str = "speakerreport/";

impl ReportKind {
    /// Where the API server serves the kind.
    #[must_use]
    pub fn resource(self) -> ApiResource {
        match self {
            Self::L2Status => ApiResource::erase::<ServiceL2Status>(&()),
            Self::Speaker => {
                ApiResource::from_gvk(&GroupVersionKind::gvk("ferrolb.io", "v1", "SpeakerReport"))
            }
        }
    }

    /// The name of a watch of this kind, for logs and metrics.
    #[must_use]
    pub fn watch_name(self) -> &'static str {
        match self {
            Self::L2Status => "ServiceL2Statuses",
            Self::Speaker => "SpeakerReports",
        }
    }

    /// Identifies an object among the objects of both kinds.
    #[must_use]
    pub fn id(self, name: &str) -> String {
        match self {
            Self::L2Status => name.to_owned(),
            Self::Speaker => format!("{PREFIX}{name}"),
        }
    }

    /// The kind and the name in an id.
    #[must_use]
    pub fn split(id: &str) -> (Self, &str) {
        id.strip_prefix(PREFIX)
            .map_or((Self::L2Status, id), |name| (Self::Speaker, name))
    }
}
