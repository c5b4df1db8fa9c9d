//! Reads the sources of the configuration: ConfigMaps, and MetalLB's resources.

use ferrolb_core::config::{Kind, Object};
use ferrolb_core::names::{GATEWAYS, MADE_FROM};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use kube::core::DynamicObject;
use serde_json::Value;

use crate::config::{ConfigMapView, ConfigObject, decode};

#[must_use]
pub fn map(object: &ConfigMap) -> ConfigMapView {
    let texts = object.data.iter().flatten();
    let texts = texts.map(|(key, text)| (key.clone(), decode(text.as_bytes())));
    // kubectl puts a file there if the file is not valid UTF-8.
    let files = object.binary_data.iter().flatten();
    let files = files.map(|(key, bytes)| (key.clone(), decode(&bytes.0)));
    ConfigMapView {
        uid: object.uid().unwrap_or_default(),
        version: object.resource_version(),
        made_from: object.annotations().get(MADE_FROM).cloned(),
        data: texts.chain(files).collect(),
    }
}

#[must_use]
pub fn object(kind: Kind, object: DynamicObject) -> ConfigObject {
    ConfigObject {
        namespace: object.namespace().unwrap_or_default(),
        uid: object.uid().unwrap_or_default(),
        generation: object.metadata.generation.unwrap_or_default(),
        object: Object {
            kind,
            name: object.name_any(),
            gateways: object.annotations().get(GATEWAYS).cloned().into(),
            labels: object.metadata.labels.unwrap_or_default(),
            spec: object.data.get("spec").cloned().unwrap_or(Value::Null),
        },
    }
}
