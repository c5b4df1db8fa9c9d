//! Turns ConfigMaps and MetalLB's resources into the input of the controller's reader.

use std::collections::BTreeMap;

use ferrolb_core::config::{self, Faults, Kind, Loaded, Object, Sources, map};
use ferrolb_core::names::GATEWAYS;
use k8s_openapi::ByteString;
use serde::Deserialize;
use serde_json::Value;

use super::manifest::{labels, name, namespace};

/// What administrators have written, whether or not the controller has accepted it.
#[derive(Default)]
pub(crate) struct ConfigObjects {
    /// The ConfigMap that the controller reads; null if there is none.
    pub(crate) map: Value,
    /// MetalLB's resources in all namespaces.
    pub(crate) objects: Vec<(Kind, Value)>,
}

impl ConfigObjects {
    pub(crate) fn has_pool_in(&self, wanted: &str) -> bool {
        self.objects
            .iter()
            .any(|(kind, pool)| *kind == Kind::IpAddressPool && namespace(pool) == wanted)
    }

    /// Reads a ConfigMap together with the resources of one namespace.
    pub(crate) fn load(&self, map: &Value, wanted: &str) -> Result<Loaded, Faults> {
        let text = (!map.is_null())
            .then(|| map_text(map))
            .transpose()
            .map_err(Faults::whole)?;
        let objects = self
            .objects
            .iter()
            .filter(|(_, object)| namespace(object) == wanted);
        config::load(&Sources {
            text,
            objects: objects.map(|(kind, value)| object(*kind, value)).collect(),
        })
    }
}

pub(crate) fn object(kind: Kind, manifest: &Value) -> Object {
    Object {
        kind,
        name: name(manifest).to_owned(),
        labels: labels(manifest),
        gateways: manifest["metadata"]["annotations"][GATEWAYS].clone(),
        spec: manifest["spec"].clone(),
    }
}

/// The configuration in a ConfigMap, or why there is none.
pub(crate) fn map_text(manifest: &Value) -> Result<String, String> {
    let texts = Option::<BTreeMap<String, String>>::deserialize(&manifest["data"])
        .map_err(|_| "each value in `data` must be a string; write `config.yaml: |`")?;
    let files = Option::<BTreeMap<String, ByteString>>::deserialize(&manifest["binaryData"])
        .map_err(|_| "each value in `binaryData` must be in base64")?;
    let texts = texts
        .into_iter()
        .flatten()
        .map(|(key, content)| (key, content.into_bytes()));
    let files = files
        .into_iter()
        .flatten()
        .map(|(key, bytes)| (key, bytes.0));
    map::text(
        texts
            .chain(files)
            .map(|(key, bytes)| (key, map::decode(&bytes)))
            .collect(),
    )
}
