//! Requests with a time limit. A failed request leaves a gap, which becomes a footnote.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use anyhow::{Result, anyhow};
use ferrolb_core::text::Chain;
use k8s_openapi::jiff::Timestamp;
use k8s_openapi::jiff::fmt::rfc2822::DateTimeParser;
use kube::api::ListParams;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::watch;

use super::connect::Session;

/// A collection in the API, with selectors.
#[derive(Clone, Copy, Default)]
pub(crate) struct Query<'a> {
    api: &'a str,
    plural: &'a str,
    namespace: Option<&'a str>,
    labels: &'a str,
    fields: &'a str,
}

impl<'a> Query<'a> {
    pub(crate) fn new(api: &'a str, plural: &'a str) -> Self {
        Self {
            api,
            plural,
            ..Self::default()
        }
    }

    pub(crate) fn core(plural: &'a str) -> Self {
        Self::new("v1", plural)
    }

    pub(crate) fn load_balancers() -> Self {
        Self::core("services").fields("spec.type=LoadBalancer")
    }

    pub(crate) fn within(self, namespace: &'a str) -> Self {
        Self {
            namespace: Some(namespace),
            ..self
        }
    }

    pub(crate) fn labels(self, labels: &'a str) -> Self {
        Self { labels, ..self }
    }

    pub(crate) fn fields(self, fields: &'a str) -> Self {
        Self { fields, ..self }
    }

    pub(crate) fn path(&self) -> String {
        let root = if self.api == "v1" { "api" } else { "apis" };
        let scope = self
            .namespace
            .map(|namespace| format!("namespaces/{namespace}/"))
            .unwrap_or_default();
        format!("/{root}/{}/{scope}{}", self.api, self.plural)
    }

    fn scope(&self) -> String {
        self.namespace
            .map(|namespace| format!(" in namespace {namespace}"))
            .unwrap_or_default()
    }
}

#[derive(Deserialize)]
struct List<T> {
    items: Option<Vec<T>>,
}

pub(crate) struct Reader<'a> {
    pub(crate) session: &'a Session,
    gaps: Mutex<BTreeSet<String>>,
    /// The nodes whose pods are not worth a long wait.
    failed: watch::Sender<BTreeSet<String>>,
}

/// The HTTP status with which the API server has refused a request.
pub(crate) fn status_of(error: &anyhow::Error) -> Option<u16> {
    use kube::client::UpgradeConnectionError::ProtocolSwitch;
    match error.downcast_ref()? {
        kube::Error::Api(status) => Some(status.code),
        kube::Error::UpgradeConnection(ProtocolSwitch(code)) => Some(code.as_u16()),
        _ => None,
    }
}

/// Why a request failed, without the client library's wrapping.
pub(crate) fn cause(error: &anyhow::Error) -> String {
    match (status_of(error), error.downcast_ref()) {
        (Some(403), _) => "forbidden".to_owned(),
        (_, Some(kube::Error::Api(status))) => status.message.clone(),
        (_, Some(kube::Error::Service(_))) => error.root_cause().to_string(),
        _ => Chain(error.as_ref()).to_string(),
    }
}

impl<'a> Reader<'a> {
    pub(crate) fn new(session: &'a Session) -> Self {
        Self {
            session,
            gaps: Mutex::default(),
            failed: watch::Sender::default(),
        }
    }

    pub(super) fn note_failed<'n>(&self, nodes: impl Iterator<Item = &'n String>) {
        self.failed
            .send_modify(|failed| failed.extend(nodes.cloned()));
    }

    /// Waits until another reply shows that a node has failed.
    pub(super) async fn failure_of(&self, node: &str) {
        let mut failed = self.failed.subscribe();
        let _never_closed = failed.wait_for(|failed| failed.contains(node)).await;
    }

    pub(crate) fn gap(&self, text: String) {
        self.gaps
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(text);
    }

    pub(crate) fn gaps(&self) -> Vec<String> {
        self.gaps
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .cloned()
            .collect()
    }

    /// The value, or a gap that says what the plugin could not do.
    pub(crate) fn or_gap<T>(&self, action: &str, result: Result<T>) -> Option<T> {
        result
            .map_err(|error| self.gap(format!("cannot {action}: {}", cause(&error))))
            .ok()
    }

    pub(crate) async fn send(&self, request: hyper::Request<Vec<u8>>) -> Result<String> {
        let Session {
            client, timeout, ..
        } = self.session;
        let reply = tokio::time::timeout(*timeout, Box::pin(client.request_text(request))).await;
        Ok(reply.map_err(|_| anyhow!("no reply within {timeout:?} (--request-timeout)"))??)
    }

    pub(crate) async fn text(&self, path: &str) -> Result<String> {
        self.send(hyper::Request::get(path).body(Vec::new())?).await
    }

    /// The API server's clock, from the header `Date`.
    pub(crate) async fn server_time(&self) -> Option<Timestamp> {
        let request = hyper::Request::get("/version").body(Vec::new().into());
        let reply = Box::pin(self.session.client.send(request.ok()?));
        let reply = tokio::time::timeout(self.session.timeout, reply).await;
        let date = reply.ok()?.ok()?.headers_mut().remove("date")?;
        DateTimeParser::new().parse_timestamp(date).ok()
    }

    /// The object at a path; `None` if there is no such object.
    pub(crate) async fn json<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>> {
        match self.text(path).await {
            Err(error) if status_of(&error) == Some(404) => Ok(None),
            text => Ok(parse(&text?)?),
        }
    }

    /// One object; `Some(None)` if it does not exist.
    pub(crate) async fn get<T: DeserializeOwned>(
        &self,
        query: Query<'_>,
        name: &str,
    ) -> Option<Option<T>> {
        let object = self.json(&format!("{}/{name}", query.path())).await;
        self.or_gap(
            &format!("get {}/{name}{}", query.plural, query.scope()),
            object,
        )
    }

    /// A kind without its CRD has no objects.
    pub(crate) async fn try_list<T: DeserializeOwned>(&self, query: Query<'_>) -> Result<Vec<T>> {
        let selectors = ListParams::default()
            .labels(query.labels)
            .fields(query.fields);
        let request = kube::core::Request::new(query.path()).list(&selectors)?;
        match self.send(request).await {
            Err(error) if status_of(&error) == Some(404) => Ok(Vec::new()),
            text => Ok(parse::<List<T>>(&text?)?.items.unwrap_or_default()),
        }
    }

    pub(crate) async fn list<T: DeserializeOwned>(&self, query: Query<'_>) -> Option<Vec<T>> {
        let items = self.try_list(query).await;
        self.or_gap(&format!("list {}{}", query.plural, query.scope()), items)
    }
}

/// Kubernetes accepts times beyond the range of [`Timestamp`], such as 9999-12-31. Such a time reads as
/// unset, so that one object cannot make a whole list unreadable.
fn parse<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    serde_json::from_str(text).or_else(|_| {
        let mut value = serde_json::from_str(text)?;
        drop_times_out_of_range(&mut value);
        serde_json::from_str(&value.to_string())
    })
}

fn drop_times_out_of_range(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(drop_times_out_of_range),
        Value::Object(fields) => {
            fields.retain(|_, field| !field.as_str().is_some_and(is_time_out_of_range));
            fields.values_mut().for_each(drop_times_out_of_range);
        }
        _ => {}
    }
}

fn is_time_out_of_range(text: &str) -> bool {
    let Some((date, _)) = text.split_once('T') else {
        return false;
    };
    let is_date = date.contains('-') && date.replace('-', "").parse::<u64>().is_ok();
    is_date && text.ends_with('Z') && text.parse::<Timestamp>().is_err()
}
