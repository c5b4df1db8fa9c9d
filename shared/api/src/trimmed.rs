//! Trims metadata during parsing. Tenants decide the size of labels, annotations and managed fields, so
//! the parser skips what we do not read, and limits the rest. Pure.

use std::collections::BTreeMap;
use std::fmt;

use ferrolb_core::ingress::STICKY_ANNOTATIONS;
use ferrolb_core::names::{ANNOTATION_PREFIXES, TOO_LARGE};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{
    FieldsV1, ManagedFieldsEntry, ObjectMeta, Time,
};
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, de};
use serde_json::json;

/// The most bytes of labels that an object may have, and of annotations that are read. One with
/// more has only [`TOO_LARGE`]. No object needs so many, and Kubernetes has no limit for labels.
const MOST: usize = 64 << 10;

/// About what a name and its value take in memory beside their texts. Short ones take mostly that.
const ENTRY: usize = 64;

/// How the annotations begin that request something from Cilium, kube-vip or PureLB.
const OTHER_PROVIDERS: [&str; 4] = [
    "lbipam.cilium.io/",
    "io.cilium/lb-ipam-",
    "kube-vip.io/loadbalancerIPs",
    "purelb.io/",
];

/// Reads the parts of `metadata` that FerroLB needs: the annotations for load balancers, and the field
/// manager of a Service's addresses. Skips owners and finalizers.
///
/// # Errors
/// When the text is not an object's metadata.
pub(super) fn metadata<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    let read = Metadata::deserialize(deserializer)?;
    Ok(ObjectMeta {
        name: read.name,
        namespace: read.namespace,
        uid: read.uid,
        resource_version: read.resource_version,
        generation: read.generation,
        creation_timestamp: read.creation_timestamp,
        deletion_timestamp: read.deletion_timestamp,
        labels: read.labels.map(|all| all.0),
        annotations: read.annotations.map(|ours| ours.0),
        managed_fields: read.managed_fields.map(status_writers),
        ..ObjectMeta::default()
    })
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: Option<String>,
    namespace: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    generation: Option<i64>,
    creation_timestamp: Option<Time>,
    deletion_timestamp: Option<Time>,
    labels: Option<Labels>,
    annotations: Option<OurAnnotations>,
    managed_fields: Option<Vec<ManagedFields>>,
}

/// What one client wrote, as far as it matters.
#[derive(Deserialize)]
struct ManagedFields {
    manager: Option<String>,
    time: Option<Time>,
    #[serde(rename = "fieldsV1")]
    fields: Option<Fields>,
}

#[derive(Deserialize)]
struct Fields {
    #[serde(rename = "f:status")]
    status: Option<StatusFields>,
}

#[derive(Deserialize)]
struct StatusFields {
    #[serde(rename = "f:loadBalancer")]
    load_balancer: Option<IgnoredAny>,
}

/// The clients that own `status.loadBalancer`.
fn status_writers(all: Vec<ManagedFields>) -> Vec<ManagedFieldsEntry> {
    let writes_addresses = |entry: &ManagedFields| {
        let status = entry
            .fields
            .as_ref()
            .and_then(|fields| fields.status.as_ref());
        status.is_some_and(|status| status.load_balancer.is_some())
    };
    let writers = all.into_iter().filter(writes_addresses);
    let entries = writers.map(|entry| ManagedFieldsEntry {
        manager: entry.manager,
        time: entry.time,
        fields_v1: Some(FieldsV1(json!({"f:status": {"f:loadBalancer": {}}}))),
        ..ManagedFieldsEntry::default()
    });
    entries.collect()
}

struct Labels(BTreeMap<String, String>);

impl<'de> Deserialize<'de> for Labels {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let all = Limited { reads: |_| true };
        deserializer.deserialize_map(all).map(Self)
    }
}

/// The annotations that FerroLB reads.
struct OurAnnotations(BTreeMap<String, String>);

impl<'de> Deserialize<'de> for OurAnnotations {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let ours = Limited {
            reads: |name| {
                ANNOTATION_PREFIXES
                    .iter()
                    .chain(&OTHER_PROVIDERS)
                    .any(|prefix| name.starts_with(prefix))
                    || STICKY_ANNOTATIONS.contains(&name)
            },
        };
        deserializer.deserialize_map(ours).map(Self)
    }
}

/// Names with values; only [`TOO_LARGE`] if they take more than [`MOST`].
struct Limited {
    /// Whether an entry with this name is read.
    reads: fn(&str) -> bool,
}

impl<'de> Visitor<'de> for Limited {
    type Value = BTreeMap<String, String>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("names with values")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut entries = BTreeMap::new();
        let mut budget = MOST;
        while let Some(name) = map.next_key::<String>()? {
            if budget == 0 || !(self.reads)(&name) {
                map.next_value::<IgnoredAny>()?;
                continue;
            }
            let value: String = map.next_value()?;
            budget = budget.saturating_sub(ENTRY + name.len() + value.len());
            entries.insert(name, value);
        }
        if budget == 0 {
            entries = BTreeMap::from([(TOO_LARGE.to_owned(), String::new())]);
        }
        Ok(entries)
    }

    fn visit_unit<E: de::Error>(self) -> Result<Self::Value, E> {
        Ok(BTreeMap::new())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{TOO_LARGE, metadata};

    #[test]
    fn keeps_only_what_ferrolb_reads() {
        let given = json!({
            "name": "web",
            "namespace": "default",
            "uid": "7",
            "resourceVersion": "9",
            "creationTimestamp": "2026-01-02T03:04:05Z",
            "labels": {"app": "web"},
            "annotations": {"metallb.io/address-pool": "lan", "note": "x".repeat(99)},
            "finalizers": ["example.com/f"],
            "managedFields": [
                {"manager": "kubectl", "fieldsV1": {"f:spec": {}}},
                {"manager": "k3s", "fieldsV1": {"f:status": {"f:loadBalancer": {}}}},
            ],
            "ownerReferences": [{"kind": "Pod"}],
        });
        let read = metadata(given.clone()).unwrap();
        let mut kept = given;
        for unread in ["finalizers", "ownerReferences"] {
            kept.as_object_mut().unwrap().remove(unread);
        }
        kept["managedFields"].as_array_mut().unwrap().remove(0);
        kept["annotations"].as_object_mut().unwrap().remove("note");
        assert_eq!(serde_json::to_value(read).unwrap(), kept);
    }

    #[test]
    fn more_labels_or_annotations_than_an_object_needs_are_not_kept() {
        let kept = |labels: u32, length: usize| {
            let labels = (0..labels).map(|number| (format!("l{number}"), json!("")));
            let labels: serde_json::Map<_, _> = labels.collect();
            let annotations = json!({"metallb.io/address-pool": "x".repeat(length)});
            let read = metadata(json!({"labels": labels, "annotations": annotations})).unwrap();
            let (labels, annotations) = (read.labels.unwrap(), read.annotations.unwrap());
            let marked = [&labels, &annotations].map(|texts| texts.contains_key(TOO_LARGE));
            (marked, labels.len(), annotations.len())
        };
        assert_eq!(kept(500, 50_000), ([false; 2], 500, 1));
        assert_eq!(kept(100_000, 100_000), ([true; 2], 1, 1));
    }
}
