//! Reads `/state` and `/metrics` through a port-forward. The programs show `/state` to loopback
//! without a token; the API server's proxy can neither use loopback nor pass a token on.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use axum::body::{Body, Bytes, to_bytes};
use ferrolb_api::views::{ControllerState, SpeakerState};
use futures::future::join;
use futures::{StreamExt, stream};
use hyper_util::rt::TokioIo;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::Portforwarder;
use serde::de::DeserializeOwned;

use super::reader::{Reader, status_of};
use crate::model::install::{Component, Install, http_port, node_of, phase};
use crate::model::objects::{name, namespace};
use crate::model::{Snapshot, drop_failed_candidates};

pub(crate) const PARALLEL_PODS: usize = 32;
/// How many speakers are asked about what all of them know: the owners of both IP families, and one spare.
pub(super) const WITNESSES: usize = 3;
/// A pod on a node that seems to have failed still gets this long, in case its accuser is wrong.
const LAST_CHANCE: Duration = Duration::from_millis(400);
const MAX_PAGE: usize = 64 << 20;

/// Ends the library's background task, also after a timeout.
struct Forward(Portforwarder);

impl Drop for Forward {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The path of `/state` with only these addresses.
pub(crate) fn excerpt(ips: impl IntoIterator<Item = IpAddr>) -> String {
    let ips: Vec<_> = ips.into_iter().map(|ip| ip.to_string()).collect();
    format!("/state?ips={}", ips.join(","))
}

async fn fetch(reader: &Reader<'_>, pod: &Pod, path: &str) -> Result<Bytes> {
    ensure!(phase(pod) == Some("Running"), "the pod does not run");
    let port = http_port(pod).context("the pod has no port named http")?;
    let api: Api<Pod> = Api::namespaced(reader.session.client.clone(), namespace(pod));
    let mut forward = Forward(api.portforward(name(pod), &[port]).await?);
    let stream = forward
        .0
        .take_stream(port)
        .context("the port-forward has no stream")?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    let request = hyper::Request::get(path)
        .header("host", "localhost")
        .body(Body::empty())?;
    let response = sender
        .send_request(request)
        .await
        .with_context(|| format!("no reply from port {port} on the pod's loopback"))?;
    ensure!(response.status().is_success(), "{}", response.status());
    Ok(to_bytes(Body::new(response.into_body()), MAX_PAGE).await?)
}

pub(crate) async fn page(reader: &Reader<'_>, pod: &Pod, path: &str) -> Option<Bytes> {
    let cache = &reader.session.summaries;
    let limit = reader.session.pod_timeout;
    let is_summary = path == excerpt([]) && Component::Speaker.owns(&pod.metadata);
    if is_summary && let Some(page) = cache.get(pod) {
        return Some(page);
    }
    let hopeless = join(
        tokio::time::sleep(LAST_CHANCE),
        reader.failure_of(node_of(pod)),
    );
    let reply = tokio::select! {
        reply = tokio::time::timeout(limit, Box::pin(fetch(reader, pod, path))) => {
            reply.unwrap_or_else(|_| Err(anyhow!("no reply within {limit:?}")))
        }
        _ = hopeless => Err(anyhow!("no reply, and its node is unreachable or not Ready")),
    };
    if is_summary && let Ok(page) = &reply {
        cache.insert(pod, page.clone());
    }
    let action = match reply.as_ref().err().and_then(status_of) {
        Some(403) => format!("create pods/portforward in namespace {}", namespace(pod)),
        _ => format!("reach pod {} on {}", name(pod), node_of(pod)),
    };
    reader.or_gap(&action, reply)
}

async fn state<T: DeserializeOwned>(reader: &Reader<'_>, pod: &Pod, path: &str) -> Option<T> {
    let parsed = serde_json::from_slice(&page(reader, pod, path).await?);
    reader.or_gap(
        &format!("parse /state of pod {}", name(pod)),
        parsed.map_err(Into::into),
    )
}

/// Only the speakers know whether a gateway answers.
pub(crate) async fn ask_about_gateways(reader: &Reader<'_>, snapshot: &mut Snapshot) {
    let mut pools = snapshot
        .config()
        .into_iter()
        .flat_map(|config| &config.pools);
    if pools.any(|pool| !pool.gateways.is_empty()) {
        let all = snapshot.install.pods(Component::Speaker).collect();
        snapshot.speakers = speakers(reader, all, &excerpt([])).await;
    }
}

/// Asks the speakers that have a choice of links where they announce one address of each pool and family. An excerpt
/// has room for 16 addresses.
pub(crate) async fn ask_about_pools(reader: &Reader<'_>, snapshot: &mut Snapshot) {
    let has_choice = |pod: &&Pod| {
        let speaker = snapshot.speakers.get(node_of(pod));
        speaker.is_some_and(|speaker| {
            speaker
                .links
                .iter()
                .any(|link| !link.default_routes.is_empty())
        })
    };
    let asked = snapshot.install.pods(Component::Speaker).filter(has_choice);
    let ips = snapshot.services_by_ip().into_keys();
    let samples = BTreeMap::from_iter(
        ips.filter_map(|ip| Some(((&snapshot.pool_of(ip)?.name, ip.is_ipv6()), ip))),
    );
    let path = excerpt(samples.into_values().take(16));
    for (node, state) in speakers(reader, asked.collect(), &path).await {
        let known = snapshot.speakers.entry(node);
        known.and_modify(|known| known.ips.extend(state.ips));
    }
}

pub(crate) async fn speakers(
    reader: &Reader<'_>,
    pods: Vec<&Pod>,
    path: &str,
) -> BTreeMap<String, SpeakerState> {
    let requests: Vec<_> = pods
        .into_iter()
        .map(|pod| state::<SpeakerState>(reader, pod, path))
        .collect();
    let states: Vec<_> = stream::iter(requests)
        .buffer_unordered(PARALLEL_PODS)
        .inspect(|state| {
            reader.note_failed(state.iter().flat_map(SpeakerState::unreachable_members))
        })
        .collect()
        .await;
    let states = states.into_iter().flatten().map(|mut state| {
        if state.held.is_empty() {
            reader.gap(format!(
                "the speaker on {} is older than this plugin, and reports no details",
                state.node
            ));
            state.ips.clear();
        }
        drop_failed_candidates(&mut state);
        (state.node.clone(), state)
    });
    states.collect()
}

pub(crate) async fn controller(
    reader: &Reader<'_>,
    install: &Install,
    ip: Option<IpAddr>,
) -> Option<ControllerState> {
    install.pods.as_ref().and(install.lease.as_ref())?;
    let state: Option<ControllerState> = match install.leader() {
        Some(pod) => Some(state(reader, pod, &excerpt(ip)).await?),
        None => None,
    };
    reader.or_gap(
        "read the usage of the pools",
        state
            .filter(|state| state.active)
            .context("no controller is active"),
    )
}
