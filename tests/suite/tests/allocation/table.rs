//! The table of cases: their format, and how a case runs on a backend: the pure
//! core or a real API server. The files are the same for both.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

/// One case: a configuration and what happens under it.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Case {
    pub(crate) test: String,
    /// The ConfigMap, as a value or as text; none without it.
    #[serde(default)]
    config: Value,
    /// The `spec` of each `IPAddressPool`.
    #[serde(default)]
    pub(crate) pools: BTreeMap<String, Value>,
    /// The addresses of each Node.
    #[serde(default)]
    nodes: BTreeMap<String, Vec<String>>,
    /// The addresses in each manually written EndpointSlice.
    #[serde(default)]
    endpoints: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    namespaces: BTreeMap<String, BTreeMap<String, String>>,
    steps: Vec<Step>,
}

/// One event, or an expectation at that point.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Step {
    Create(Object),
    Change(Object),
    Delete(String),
    Configure(Value),
    /// Creates or changes `IPAddressPool`s; `null` deletes.
    Pools(BTreeMap<String, Value>),
    Nodes(BTreeMap<String, Vec<String>>),
    /// Creates or changes EndpointSlices.
    Endpoints(BTreeMap<String, Vec<String>>),
    /// Another client writes the addresses of a status.
    Overwrite(Overwrite),
    Label(BTreeMap<String, BTreeMap<String, String>>),
    /// Stops the controller, as before a migration.
    Stop,
    Restart,
    /// Lets so many seconds pass.
    Wait(u64),
    Expect(BTreeMap<String, Expected>),
}

/// A Service, or the fields of one that change; `null` removes.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Object {
    name: String,
    #[serde(default)]
    labels: Value,
    #[serde(default)]
    annotations: Value,
    #[serde(default)]
    finalizers: Value,
    #[serde(default)]
    spec: Value,
}

/// A write by another client.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Overwrite {
    name: String,
    by: String,
    /// What is no IP address is written as host name.
    addresses: Vec<String>,
}

impl Overwrite {
    /// The entries of the status.
    fn ingress(&self) -> Value {
        let entry = |text: &String| match text.parse::<IpAddr>() {
            Ok(ip) => json!({"ip": ip}),
            Err(_) => json!({"hostname": text}),
        };
        self.addresses.iter().map(entry).collect()
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(untagged)]
pub(crate) enum Expected {
    /// Exactly these addresses, and that it has what it requests.
    Has(Vec<String>),
    Reports {
        #[serde(default)]
        has: Vec<String>,
        /// The reason of the condition.
        reason: String,
        #[serde(default)]
        message: Vec<String>,
        /// What its message must not contain.
        #[serde(default)]
        without: Vec<String>,
    },
}

/// The observed state of a Service.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    pub(crate) addresses: Vec<String>,
    /// Status, reason and message of our condition.
    pub(crate) condition: Option<(bool, String, String)>,
}

impl Expected {
    /// What is not as expected.
    pub(crate) fn check(&self, observed: &Observed) -> Result<(), String> {
        let (has, reason, message, without) = match self {
            Self::Has(has) => (has, None, &[][..], &[][..]),
            Self::Reports {
                has,
                reason,
                message,
                without,
            } => (has, Some(reason), &message[..], &without[..]),
        };
        let fits = match (&observed.condition, reason) {
            (Some((_, shown, text)), Some(reason)) => {
                let says = |part: &String| text.contains(part);
                shown == reason && message.iter().all(says) && !without.iter().any(says)
            }
            (Some((fulfilled, _, _)), None) => *fulfilled,
            (None, reason) => reason.is_none() && has.is_empty(),
        };
        if fits && *has == observed.addresses {
            Ok(())
        } else {
            Err(format!("expected {self:?}, found {observed:?}"))
        }
    }
}

/// Where cases run.
pub(crate) trait Backend {
    type Error: Display;
    async fn configure(&mut self, text: String) -> Result<(), Self::Error>;
    async fn pool(&mut self, name: &str, spec: &Value) -> Result<(), Self::Error>;
    async fn node(&mut self, name: &str, addresses: &[String]) -> Result<(), Self::Error>;
    async fn endpoints(
        &mut self,
        place: (&str, &str),
        addresses: &[String],
    ) -> Result<(), Self::Error>;
    async fn label(&mut self, namespace: &str, labels: &Value) -> Result<(), Self::Error>;
    async fn create(&mut self, service: Value) -> Result<(), Self::Error>;
    async fn change(&mut self, place: (&str, &str), patch: Value) -> Result<(), Self::Error>;
    async fn delete(&mut self, place: (&str, &str)) -> Result<(), Self::Error>;
    async fn overwrite(
        &mut self,
        place: (&str, &str),
        by: &str,
        ingress: Value,
    ) -> Result<(), Self::Error>;
    async fn stop(&mut self) -> Result<(), Self::Error>;
    /// Starts the controller, after it has stopped if it runs.
    async fn restart(&mut self) -> Result<(), Self::Error>;
    async fn wait(&mut self, time: Duration);
    async fn expect(&mut self, place: (&str, &str), what: &Expected) -> Result<(), Self::Error>;
}

/// Runs a case; an error names the step.
pub(crate) async fn run<S: Backend>(backend: &mut S, case: &Case) -> Result<(), String> {
    let first = [
        Step::Label(case.namespaces.clone()),
        Step::Nodes(case.nodes.clone()),
        Step::Endpoints(case.endpoints.clone()),
        Step::Pools(case.pools.clone()),
    ];
    let config = Some(&case.config).filter(|config| !config.is_null());
    let config = config.map(|config| Step::Configure(config.clone()));
    for step in first.into_iter().chain(config).chain([Step::Restart]) {
        apply(backend, &step)
            .await
            .map_err(|error| error.to_string())?;
    }
    for (number, step) in case.steps.iter().enumerate() {
        apply(backend, step)
            .await
            .map_err(|error| format!("step {number}: {error}"))?;
    }
    Ok(())
}

async fn apply<S: Backend>(backend: &mut S, step: &Step) -> Result<(), S::Error> {
    match step {
        Step::Create(object) => backend.create(service(object)).await,
        Step::Change(object) => backend.change(place(&object.name), patch(object)).await,
        Step::Delete(name) => backend.delete(place(name)).await,
        Step::Configure(Value::String(text)) => backend.configure(text.clone()).await,
        Step::Configure(config) => backend.configure(config.to_string()).await,
        Step::Pools(pools) => {
            for (name, spec) in pools {
                backend.pool(name, spec).await?;
            }
            Ok(())
        }
        Step::Nodes(nodes) => {
            for (name, addresses) in nodes {
                backend.node(name, addresses).await?;
            }
            Ok(())
        }
        Step::Endpoints(slices) => {
            for (name, addresses) in slices {
                backend.endpoints(place(name), addresses).await?;
            }
            Ok(())
        }
        Step::Overwrite(write) => {
            let place = place(&write.name);
            backend.overwrite(place, &write.by, write.ingress()).await
        }
        Step::Label(namespaces) => label(backend, namespaces).await,
        Step::Stop => backend.stop().await,
        Step::Restart => backend.restart().await,
        Step::Wait(seconds) => {
            backend.wait(Duration::from_secs(*seconds)).await;
            Ok(())
        }
        Step::Expect(all) => {
            for (name, expected) in all {
                backend.expect(place(name), expected).await?;
            }
            Ok(())
        }
    }
}

async fn label<S: Backend>(
    backend: &mut S,
    namespaces: &BTreeMap<String, BTreeMap<String, String>>,
) -> Result<(), S::Error> {
    for (namespace, labels) in namespaces {
        backend.label(namespace, &json!(labels)).await?;
    }
    Ok(())
}

/// `NAMESPACE/NAME`, or a name in `default`.
fn place(name: &str) -> (&str, &str) {
    name.split_once('/').unwrap_or(("default", name))
}

fn service(object: &Object) -> Value {
    let (namespace, name) = place(&object.name);
    let mut service = json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"type": "LoadBalancer", "ports": [{"port": 80}], "selector": {"app": "web"}},
    });
    merge(&mut service, patch(object));
    service
}

fn patch(object: &Object) -> Value {
    let mut patch = json!({"metadata": {}});
    let metadata = [
        ("labels", &object.labels),
        ("annotations", &object.annotations),
        ("finalizers", &object.finalizers),
    ];
    for (field, value) in metadata.into_iter().filter(|(_, value)| !value.is_null()) {
        patch["metadata"][field] = value.clone();
    }
    if !object.spec.is_null() {
        patch["spec"] = object.spec.clone();
    }
    patch
}

/// A JSON merge patch.
pub(crate) fn merge(into: &mut Value, patch: Value) {
    let Value::Object(fields) = patch else {
        *into = patch;
        return;
    };
    if !into.is_object() {
        *into = json!({});
    }
    for (name, value) in fields {
        if value.is_null() {
            into.as_object_mut().map(|object| object.remove(&name));
        } else {
            merge(&mut into[name], value);
        }
    }
}

/// All cases of all files, each with the file's name.
pub(crate) fn load() -> Result<Vec<(String, Case)>, String> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/allocation/cases");
    let mut cases = Vec::new();
    for entry in std::fs::read_dir(&dir).map_err(|error| format!("{}: {error}", dir.display()))? {
        let path = entry.map_err(|error| error.to_string())?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let text = std::fs::read_to_string(&path).map_err(|error| format!("{name}: {error}"))?;
        let value: Value =
            serde_saphyr::from_str(&text).map_err(|error| format!("{name}: {error}"))?;
        let file: Vec<Case> =
            serde_json::from_value(value).map_err(|error| format!("{name}: {error}"))?;
        cases.extend(
            file.into_iter()
                .map(|case| (name.clone().into_owned(), case)),
        );
    }
    cases.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(cases)
}
