//! Kubernetes objects from manifests, in a form that does not depend on the tool that rendered them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::Value;

/// What differs between an installation by helm and one by kubectl.
const OF_HELM: [&str; 4] = [
    "app.kubernetes.io/instance",
    "app.kubernetes.io/managed-by",
    "helm.sh/chart",
    "helm.sh/resource-policy",
];

/// Objects by kind, namespace and name.
#[derive(Debug, PartialEq)]
pub(crate) struct Objects(BTreeMap<String, Value>);

pub(crate) fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

impl Objects {
    /// The objects of a file of manifests.
    pub(crate) fn of(text: &str) -> Self {
        let documents: Vec<Value> = serde_saphyr::from_multiple(text).expect("YAML");
        let objects =
            documents
                .into_iter()
                .flat_map(|mut document| match document.get_mut("items") {
                    Some(Value::Array(items)) => std::mem::take(items),
                    _ => vec![document],
                });
        let objects = objects.filter(|object| !object.is_null());
        let named = objects.map(|mut object| {
            clean(&mut object["metadata"]);
            let template = object.pointer_mut("/spec/template/metadata");
            template.into_iter().for_each(clean);
            (name(&object), object)
        });
        Self(named.collect())
    }

    pub(crate) fn without(mut self, kind: &str) -> Self {
        self.0.retain(|_, object| object["kind"] != kind);
        self
    }

    /// What the chart has in place of these objects of kustomize: no namespace, but the CRDs.
    pub(crate) fn like_the_chart(mut self) -> Self {
        self.0
            .extend(Self::of(&crate::tools::kustomize("config/crd")).0);
        self.without("Namespace")
    }

    /// Kind, namespace and name of each.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub(crate) fn get(&self, name: &str) -> &Value {
        self.0
            .get(name)
            .unwrap_or_else(|| panic!("no {name} among {:?}", self.0.keys()))
    }

    /// The first difference of each object that is not the same in both.
    pub(crate) fn difference(&self, other: &Self) -> Vec<String> {
        let mut names: Vec<_> = self.0.keys().chain(other.0.keys()).collect();
        names.sort();
        names.dedup();
        let nothing = Value::Null;
        let differences = names.into_iter().filter_map(|name| {
            let [one, two] = [self, other].map(|all| all.0.get(name).unwrap_or(&nothing));
            first_difference(one, two).map(|at| format!("{name}{at}"))
        });
        differences.collect()
    }
}

fn name(object: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let metadata = &object["metadata"];
    let namespace = match metadata["namespace"].as_str() {
        Some(namespace) => format!("{namespace}/"),
        None => String::new(),
    };
    let (kind, name) = (text(&object["kind"]), text(&metadata["name"]));
    format!("{kind} {namespace}{name}")
}

/// Removes what helm adds.
fn clean(metadata: &mut Value) {
    for field in ["labels", "annotations"] {
        if let Some(entries) = metadata[field].as_object_mut() {
            entries.retain(|key, _| !OF_HELM.contains(&key.as_str()));
        }
        if metadata[field]
            .as_object()
            .is_none_or(serde_json::Map::is_empty)
            && let Some(metadata) = metadata.as_object_mut()
        {
            metadata.remove(field);
        }
    }
}

/// The path of the first difference and both values.
fn first_difference(one: &Value, two: &Value) -> Option<String> {
    match (one, two) {
        (Value::Object(a), Value::Object(b)) => {
            let mut keys: Vec<_> = a.keys().chain(b.keys()).collect();
            keys.sort();
            keys.into_iter().find_map(|key| {
                let deeper = first_difference(&one[key], &two[key])?;
                Some(format!(".{key}{deeper}"))
            })
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            let mut pairs = a.iter().zip(b).enumerate();
            pairs.find_map(|(index, (a, b))| Some(format!("[{index}]{}", first_difference(a, b)?)))
        }
        _ => (one != two).then(|| format!(": {one} / {two}")),
    }
}
