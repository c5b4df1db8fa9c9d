//! The content of a status as an object of the API, and back. Pure.

use ferrolb_api::l2_status::{
    InterfaceInfo, ServiceL2Status, ServiceL2StatusSpec, ServiceL2StatusStatus,
};
use ferrolb_api::report::ReportKind;
use ferrolb_core::announcement::{NODE_LABEL, SERVICE_NAME_LABEL, SERVICE_NAMESPACE_LABEL};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use kube::core::DynamicObject;
use serde_json::json;

use crate::report::l2_status::{Report, label};

/// The node and the pod that write the objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportWriter {
    pub node: String,
    /// Name and uid of the speaker's pod, whose end ends its objects too.
    pub pod: Option<(String, String)>,
}

impl ReportWriter {
    fn pod_uid(&self) -> Option<&str> {
        self.pod.as_ref().map(|(_, uid)| uid.as_str())
    }
}

/// The object without its status.
pub(super) fn object(name: &str, content: &Report, author: &ReportWriter) -> ServiceL2Status {
    let of_service = content.service.iter().flat_map(|service| {
        [
            (SERVICE_NAME_LABEL, service.name.to_string()),
            (SERVICE_NAMESPACE_LABEL, service.namespace.to_string()),
        ]
    });
    let labels = of_service.chain([(NODE_LABEL, label(&author.node))]);
    let labels = labels.map(|(key, value)| (key.to_owned(), value));
    let owner = author.pod.iter().map(|(name, uid)| OwnerReference {
        api_version: "v1".to_owned(),
        kind: "Pod".to_owned(),
        name: name.clone(),
        uid: uid.clone(),
        ..OwnerReference::default()
    });
    let mut object = ServiceL2Status::new(name, ServiceL2StatusSpec {});
    object.metadata.labels = Some(labels.collect());
    object.metadata.annotations = Some(content.annotations());
    object.metadata.owner_references = Some(owner.collect());
    object
}

/// The object with nothing but its status.
pub(super) fn status(name: &str, content: &Report, author: &ReportWriter) -> ServiceL2Status {
    let named = |name: &String| InterfaceInfo {
        name: Some(name.clone()),
    };
    let service = content.service.as_ref();
    let mut object = ServiceL2Status::new(name, ServiceL2StatusSpec {});
    object.status = Some(ServiceL2StatusStatus {
        node: Some(author.node.clone()),
        service_name: service.map(|service| service.name.to_string()),
        service_namespace: service.map(|service| service.namespace.to_string()),
        interfaces: content.interfaces.iter().map(named).collect(),
    });
    object
}

/// A whole `SpeakerReport`. The annotations have `content`, and the status has `fields`.
pub(super) fn speaker_report(
    name: &str,
    content: &Report,
    fields: &Report,
    author: &ReportWriter,
) -> DynamicObject {
    let mut status = json!(fields);
    status["node"] = json!(author.node);
    if let Some(service) = &content.service {
        status["serviceName"] = json!(*service.name);
        status["serviceNamespace"] = json!(*service.namespace);
    }
    DynamicObject {
        metadata: object(name, content, author).metadata,
        data: json!({"spec": {}, "status": status}),
        ..DynamicObject::new(name, &ReportKind::Speaker.resource())
    }
}

/// The content of an object of this author; `None` if the object is not as the
/// author would have written it, so that it has to be written again.
pub(super) fn read(object: DynamicObject, author: &ReportWriter) -> Option<Report> {
    let owners = object.owner_references();
    let owned_by = owners.first().map(|owner| owner.uid.as_str());
    if owners.len() > 1 || owned_by != author.pod_uid() {
        return None;
    }
    let (report, node) = Report::read(&object);
    (node? == author.node).then_some(report)
}

#[cfg(test)]
mod tests {
    use kube::core::DynamicObject;

    use super::{ReportWriter, ServiceL2Status, object, read, status};
    use crate::report::l2_status::Report;
    use ferrolb_core::ineligible::{Ineligible, Unannounced};
    use ferrolb_core::key::ObjectKey;
    use ferrolb_core::mac::Mac;

    fn author(pod: Option<&str>) -> ReportWriter {
        ReportWriter {
            node: "node-1".to_owned(),
            pod: pod.map(|uid| ("speaker-x".to_owned(), uid.to_owned())),
        }
    }

    fn content() -> Report {
        let reasons = [("node-1".to_owned(), Ineligible::NoEndpoint)].into();
        let ip = |last: u8| format!("192.0.2.{last}").parse().unwrap();
        Report {
            grace_seconds: None,
            pods_lack_detours: false,
            facts: [].into(),
            service: Some(ObjectKey::new("default", "web")),
            announces: [(ip(1), 7)].into(),
            conflicts: [(ip(2), Mac([2, 0, 0, 0, 0, 9]).into())].into(),
            unannounced: [(ip(3), Unannounced::new(&reasons))].into(),
            interfaces: ["eth0".to_owned()].into(),
            networks: [].into(),
            settings: None,
            silent_nodes: ["node-2".to_owned(), "node-3".to_owned()].into(),
        }
    }

    /// The object as the API server would store it.
    fn stored(author: &ReportWriter) -> ServiceL2Status {
        ServiceL2Status {
            status: status("l2-x", &content(), author).status,
            ..object("l2-x", &content(), author)
        }
    }

    fn read_back(stored: &ServiceL2Status, by: &ReportWriter) -> Option<Report> {
        let stored = serde_json::to_value(stored).unwrap();
        let object: DynamicObject = serde_json::from_value(stored).unwrap();
        read(object, by)
    }

    #[test]
    fn what_is_written_is_read_back() {
        for author in [author(None), author(Some("u1"))] {
            assert_eq!(read_back(&stored(&author), &author), Some(content()));
        }
    }

    #[test]
    fn an_object_of_another_pod_or_without_status_is_written_again() {
        let before = stored(&author(Some("u1")));
        assert_eq!(read_back(&before, &author(Some("u2"))), None);
        let bare = object("l2-x", &content(), &author(None));
        assert_eq!(read_back(&bare, &author(None)), None);
    }
}
