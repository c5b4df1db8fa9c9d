//! Status objects of MetalLB's group, read by the types of `ferrolb-api`: the
//! `ServiceL2Status` of each speaker and the status of each `IPAddressPool`. Pure.

use std::collections::BTreeSet;

use ferrolb_api::pool::IPAddressPool;
use ferrolb_api::report;
use ferrolb_core::announcement::{NODE_LABEL, facts_name, is_interface, networks_name};
use ferrolb_core::change::Change;
use ferrolb_core::ineligible::Unannounced;
use ferrolb_core::key::{NodeName, ObjectKey};
use ipnet::IpNet;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};

use crate::history::Testimony;
use ferrolb_allocation::reconcile::{Announcement, PoolObject};

/// The kind of pools as objects.
#[must_use]
pub(super) fn address_pools() -> ApiResource {
    ApiResource::erase::<IPAddressPool>(&())
}

/// About the bytes that a report takes in memory, and an entry in it, beside their texts.
const REPORT: usize = 512;
const ENTRY: usize = 64;

/// In how many places the names of a report and of its Service are.
const COPIES: usize = 4;

/// A node, and the addresses of its interfaces with their networks.
type NodeNetworks = (NodeName, Vec<IpNet>);

/// What a speaker reports in one object.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Report {
    Service(Announcement),
    /// About the speaker's own node, with the name of the object.
    Node(String, NodeNetworks),
    Facts(Testimony),
}

impl Report {
    /// The approximate memory use in bytes.
    pub(super) fn size(&self) -> usize {
        let report = match self {
            Self::Service(report) => report,
            Self::Node(_, (_, networks)) => return REPORT + ENTRY * networks.len(),
            Self::Facts(testimony) => return REPORT * (1 + testimony.facts.len()),
        };
        let ObjectKey { namespace, name } = &report.service;
        let key = report.name.len() + namespace.len() + name.len();
        let reasons = report.unannounced.values();
        let groups: usize = reasons.clone().map(|why| why.nodes.len()).sum();
        let ips = report.announces.len() + report.conflicts.len() + report.unannounced.len();
        let names = reasons.flat_map(Unannounced::names);
        let names = names.chain(report.interfaces.iter().map(String::as_str));
        let names: usize = names.map(|name| ENTRY + name.len()).sum();
        REPORT + COPIES * key + ENTRY * (ips + groups) + names
    }
}

/// The key of a report, with the node in place of the common namespace. A report's name begins with its
/// node (`config/rbac/admission.yaml`).
pub(super) fn by_node(key: ObjectKey) -> ObjectKey {
    let node = key.name.rsplit_once('-').map(|(node, _)| node);
    ObjectKey {
        namespace: node.unwrap_or_default().into(),
        ..key
    }
}

/// The longest node name that fits into a label. A longer name is hashed.
const LONGEST_LABEL: usize = 63;

/// Reads a speaker's report. Ignores MetalLB's objects, and objects whose label and status name
/// different nodes. The admission policy binds the label to the node that wrote the object.
pub(super) fn report(object: DynamicObject) -> Option<Report> {
    let (content, node) = report::Report::read(&object);
    let name = object.name_any();
    let label = object.labels().get(NODE_LABEL);
    let is_other = |node: &String| node.len() <= LONGEST_LABEL && label != Some(node);
    if node.as_ref().is_some_and(is_other) {
        return None;
    }
    // Networks stay known after their report is gone, and a speaker corrects only this report.
    if label.is_some_and(|label| name == networks_name(label)) {
        return Some(Report::Node(
            name,
            (node?, Vec::from_iter(content.networks)),
        ));
    }
    if label.is_some_and(|label| name == facts_name(label)) {
        return Some(Report::Facts(Testimony {
            name,
            witness: node?,
            facts: content.facts,
        }));
    }
    let content = Some(content).filter(report::Report::has_ips)?;
    let interfaces = content.interfaces.into_iter();
    Some(Report::Service(Announcement {
        name: name.into(),
        uid: object.uid().unwrap_or_default(),
        version: object.resource_version().unwrap_or_default(),
        service: content.service?,
        node,
        interfaces: interfaces.filter(|name| is_interface(name)).collect(),
        announces: content.announces.into_iter().collect(),
        conflicts: content.conflicts,
        unannounced: content.unannounced,
    }))
}

/// The names of the reports about nodes. Each speaker pod owns one such report.
#[derive(Default)]
pub(super) struct Speakers(BTreeSet<String>);

impl Speakers {
    /// Follows a change, and returns the number of speakers if the change concerns that number.
    pub(super) fn count(&mut self, change: &Change<Report, String>) -> Option<usize> {
        let name = |report: &Report| match report {
            Report::Node(name, _) => Some(name.clone()),
            Report::Service(_) | Report::Facts(_) => None,
        };
        match change {
            Change::Apply(report) => drop(self.0.insert(name(report)?)),
            Change::Delete(name) => drop(self.0.take(name)?),
            Change::Reset(all) => self.0 = all.iter().filter_map(name).collect(),
        }
        Some(self.0.len())
    }
}

/// What a change means for the reports with facts.
pub(super) fn testimonies(change: &Change<Report, String>) -> Option<Change<Testimony, String>> {
    let testimony = |report: &Report| match report {
        Report::Facts(testimony) => Some(testimony.clone()),
        Report::Service(_) | Report::Node(..) => None,
    };
    Some(match change {
        Change::Apply(report) => Change::Apply(testimony(report)?),
        Change::Delete(name) => Change::Delete(name.clone()),
        Change::Reset(all) => Change::Reset(all.iter().filter_map(testimony).collect()),
    })
}

/// A change of reports as one of reports about Services, and the networks in it. These stay
/// known until the Node is deleted, not only as long as the speaker runs.
pub(super) fn split(
    change: Change<Report, String>,
) -> (Option<Change<Announcement, String>>, Vec<NodeNetworks>) {
    match change {
        Change::Apply(Report::Service(one)) => (Some(Change::Apply(one)), Vec::new()),
        Change::Apply(Report::Node(_, networks)) => (None, vec![networks]),
        Change::Apply(Report::Facts(_)) => (None, Vec::new()),
        Change::Delete(name) => (Some(Change::Delete(name)), Vec::new()),
        Change::Reset(all) => {
            let mut services = Vec::new();
            let mut nodes = Vec::new();
            for report in all {
                match report {
                    Report::Service(one) => services.push(one),
                    Report::Node(_, networks) => nodes.push(networks),
                    Report::Facts(_) => {}
                }
            }
            (Some(Change::Reset(services)), nodes)
        }
    }
}

/// A pool with its status; none unless that is complete.
pub(super) fn pool(object: &DynamicObject) -> PoolObject {
    let status = object.data.get("status").cloned().unwrap_or_default();
    PoolObject {
        name: object.name_any(),
        uid: object.uid().unwrap_or_default(),
        shown: serde_json::from_value(status).ok(),
    }
}

#[cfg(test)]
mod tests {
    use kube::core::DynamicObject;
    use serde_json::{Value, json};

    use ferrolb_core::change::Change;

    use super::{NODE_LABEL, ObjectKey, Report, by_node, networks_name, pool, report, split};

    fn object(annotations: Value, status: Value) -> DynamicObject {
        let object = json!({
            "apiVersion": "metallb.io/v1beta1", "kind": "ServiceL2Status", "spec": {},
            "metadata": {
                "name": "l2-1", "uid": "u", "resourceVersion": "7", "annotations": annotations,
                "labels": {
                    "metallb.io/node": "n", "metallb.io/service-name": "web",
                    "metallb.io/service-namespace": "shop",
                },
            },
            "status": status,
        });
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn reads_what_a_speaker_says() {
        let annotations = json!({
            "ferrolb.io/announces": "10.0.0.1=7",
            "ferrolb.io/conflicts": "10.0.0.2=02:00:00:00:00:01",
        });
        let status = json!({"node": "n", "interfaces": [{"name": "eth0"}, {"name": "eth1"}]});
        let Some(Report::Service(read)) = report(object(annotations, status)) else {
            panic!("it is about a Service");
        };
        assert_eq!(
            (&*read.name, &*read.uid, &*read.version),
            ("l2-1", "u", "7")
        );
        assert_eq!(read.service.to_string(), "shop/web");
        assert_eq!(read.node.as_deref(), Some("n"));
        assert_eq!(read.interfaces, ["eth0", "eth1"]);
        assert_eq!(read.announces[&"10.0.0.1".parse().unwrap()], 7);
        assert_eq!(
            read.conflicts[&"10.0.0.2".parse().unwrap()].to_string(),
            "02:00:00:00:00:01"
        );
    }

    #[test]
    fn a_report_carries_no_free_text() {
        let annotations = json!({
            "ferrolb.io/announces": "10.0.0.1=7",
            "ferrolb.io/conflicts": "10.0.0.2=call 555-0100",
        });
        let interfaces = json!([{"name": "eth0"}, {"name": "call 555-0100"}]);
        let read = |node: &str| {
            let status = json!({"node": node, "interfaces": interfaces});
            let mut object = object(annotations.clone(), status);
            let labels = object.metadata.labels.as_mut().unwrap();
            labels.insert(NODE_LABEL.to_owned(), node.to_owned());
            match report(object) {
                Some(Report::Service(read)) => read,
                other => panic!("{other:?} is not about a Service"),
            }
        };
        assert_eq!(read("n").interfaces, ["eth0"]);
        assert!(read("n").conflicts.is_empty());
        assert_eq!(read("see http://evil.example").node, None);
    }

    #[test]
    fn a_report_takes_the_room_of_its_node_and_as_much_as_is_in_it() {
        let hash = "0123456789abcdef0123456789abcdef";
        let by = by_node(ObjectKey::new("ferrolb-system", format!("node-1-{hash}")));
        assert_eq!(&*by.namespace, "node-1");
        assert!(by.name.ends_with(hash));
        let size = |names: usize| {
            let group = json!({"reason": "NoLink", "count": 1, "nodes": vec!["a"; names]});
            let why = json!({"10.0.0.1": {"reason": "NoLink", "nodes": [group]}});
            let annotations = json!({"ferrolb.io/unannounced": why.to_string()});
            let read = report(object(annotations, json!({"node": "n"})));
            read.unwrap().size()
        };
        assert!(size(1) < 1_000);
        assert!(size(5_000) > 5_000 * size_of::<String>());
    }

    #[test]
    fn an_object_that_names_two_nodes_is_not_ours() {
        let annotations = json!({"ferrolb.io/announces": "10.0.0.1=7"});
        assert_eq!(report(object(annotations, json!({"node": "other"}))), None);
    }

    #[test]
    fn an_object_without_our_annotations_is_not_ours() {
        let metallbs = object(json!({}), json!({"node": "n"}));
        assert_eq!(report(metallbs), None);
    }

    #[test]
    fn networks_are_taken_from_the_object_about_the_node() {
        let networks = json!({"ferrolb.io/networks": "10.0.0.5/26,fd77::5/64"});
        let named = |name: String| {
            let mut object = object(networks.clone(), json!({"node": "n"}));
            object.metadata.name = Some(name);
            report(object)
        };
        let of_node = || named(networks_name("n")).unwrap();
        assert_eq!(
            named(format!("n-{:032}", 1)),
            None,
            "there is one for each node"
        );
        let of_service = || {
            let announces = json!({"ferrolb.io/announces": "10.0.0.1=7"});
            report(object(announces, json!({"node": "n"}))).unwrap()
        };
        let expected = vec![(
            "n".to_owned(),
            ["10.0.0.5/26", "fd77::5/64"]
                .map(|net| net.parse().unwrap())
                .to_vec(),
        )];
        let (services, nodes) = split(Change::Apply(of_node()));
        assert_eq!((services, &nodes), (None, &expected));
        let (services, nodes) = split(Change::Reset(vec![of_node(), of_service()]));
        assert!(matches!(services, Some(Change::Reset(all)) if all.len() == 1));
        assert_eq!(nodes, expected);
        assert_eq!(split(Change::Delete("node-x".to_owned())).1, []);
    }

    #[test]
    fn a_pool_without_a_complete_status_shows_none() {
        let complete = json!({
            "assignedIPv4": 1, "assignedIPv6": 0, "availableIPv4": 2, "availableIPv6": i64::MAX,
        });
        let shown = pool(&object(json!({}), complete)).shown.unwrap();
        assert_eq!((shown.assigned_ipv4, shown.available_ipv6), (1, i64::MAX));
        let partial = pool(&object(json!({}), json!({"assignedIPv4": 1})));
        assert_eq!(partial.shown, None);
    }
}
