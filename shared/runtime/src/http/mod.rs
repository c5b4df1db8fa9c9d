//! The HTTP listeners of the programs: a public listener, and a listener for the kubelet.
//!
//! `/livez` returns 200 while the process and its runtime respond. `/readyz` returns 200 once every
//! condition in [`Readiness`] is met, and otherwise 503 with the missing conditions. `/metrics` and
//! `/state` are rendered at most once per `cache` lifetime. `/state` and some metrics name Services of
//! all tenants, so `access` restricts their readers.
//!
//! Every host that reaches the node can exhaust the connections of `--http-listen`. If the kubelet's
//! probes used that listener, the kubelet would then kill the program. So the probes have their own
//! listener on loopback. The speaker is on the host network, so the kubelet uses an `httpGet` with
//! `host: 127.0.0.1`, which starts no process. The controller has its own network namespace, so the
//! kubelet uses `exec`, and the program requests the page itself (`--probe`, [`probe`]).

pub mod access;
mod cache;
pub mod client;
mod connections;
mod excerpt;
pub mod probe;
mod server;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use futures::future::BoxFuture;
use kube::Client;
use thiserror::Error;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::args::CommonArgs;
use crate::listen::listen;
use crate::metrics::{Metrics, MetricsError};
use crate::ready::Readiness;
use crate::tasks::Tasks;
use access::Access;
use cache::Cached;
pub use connections::Dropped;
use excerpt::Excerpts;
use server::{Peer, Server};

/// Connections open at once to the public listener, which a few scrapers and
/// people share.
const PUBLIC_CONNECTIONS: usize = 64;
/// The most open connections of the probes' listener.
const PROBE_CONNECTIONS: usize = 16;
/// How old `/state` may be. The engine renders it, so not more often than this.
const STATE_LIFETIME: Duration = Duration::from_secs(1);
/// How old `/metrics` may be.
const METRICS_LIFETIME: Duration = Duration::from_millis(100);

const JSON: &str = "application/json";
const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Why a listener does not run.
#[derive(Debug, Error)]
pub enum HttpError {
    /// The address cannot be listened on.
    #[error("cannot listen on {address} ({flag})")]
    Listen {
        /// The flag that chooses the address.
        flag: &'static str,
        address: SocketAddr,
        source: std::io::Error,
    },
    /// The listeners' own metric cannot be registered.
    #[error("cannot register a metric of the HTTP listeners")]
    Metrics(#[from] MetricsError),
}

/// Makes the JSON text of a page, or of its excerpt about some addresses; `None` while it cannot.
pub type Render =
    Arc<dyn Fn(Option<BTreeSet<IpAddr>>) -> BoxFuture<'static, Option<String>> + Send + Sync>;

pub struct Pages {
    /// The program's name, whose metrics begin with it.
    pub program: &'static str,
    pub metrics: Metrics,
    pub readiness: Readiness,
    pub state: Render,
    /// Whom to ask who may read it.
    pub client: Client,
}

/// Opens both listeners and serves them until cancelled.
///
/// # Errors
/// When an address is taken or not allowed.
pub fn start(
    args: &CommonArgs,
    pages: Pages,
    cancel: &CancellationToken,
    tasks: &mut Tasks,
) -> Result<(), HttpError> {
    let (public, probes) = servers(args, pages)?;
    tasks.spawn_infallible("http", public.run(cancel.clone()));
    tasks.spawn_infallible("probes", probes.run(cancel.clone()));
    Ok(())
}

/// The public server and the probes' server.
fn servers(args: &CommonArgs, pages: Pages) -> Result<(Server, Server), HttpError> {
    let public = bind("--http-listen", args.http_listen)?;
    let probes = bind("--probe-listen", args.probe_listen)?;
    let dropped = register(pages.program, &pages.metrics)?;
    let health = health(pages.readiness);
    let access = Arc::new(Access::new(pages.client));
    let metrics = Page {
        path: "/metrics",
        content_type: PROMETHEUS_TEXT,
        text: text(pages.metrics.clone(), Metrics::render),
        public_text: (!args.restrict_metrics).then(|| text(pages.metrics, Metrics::render_public)),
        excerpts: None,
        access: Arc::clone(&access),
    };
    let state = Page {
        path: "/state",
        content_type: JSON,
        excerpts: Some(Excerpts::new(Arc::clone(&pages.state))),
        text: Cached::new(pages.state, STATE_LIFETIME),
        public_text: None,
        access,
    };
    let public = Server {
        listener: public,
        router: health.clone().merge(metrics.route()).merge(state.route()),
        limit: PUBLIC_CONNECTIONS,
        dropped: Arc::clone(&dropped),
    };
    let probes = Server {
        listener: probes,
        router: health,
        limit: PROBE_CONNECTIONS,
        dropped,
    };
    Ok((public, probes))
}

/// Opens a listener, so that a taken port is an error at start and not later.
fn bind(flag: &'static str, address: SocketAddr) -> Result<TcpListener, HttpError> {
    listen(address).map_err(|source| HttpError::Listen {
        flag,
        address,
        source,
    })
}

/// Registers the listeners' own metric; [`start`] does it too.
///
/// # Errors
/// When the name is taken.
pub fn register(program: &str, metrics: &Metrics) -> Result<Arc<Dropped>, MetricsError> {
    let [limit, timeout] = metrics.series(
        &format!(
            "{}_http_connections_dropped_total",
            program.replace('-', "_")
        ),
        "HTTP connections closed before they were done: \
         limit (too many were open) or timeout (the client was too slow)",
        "reason",
        ["limit", "timeout"],
    )?;
    Ok(Arc::new(Dropped { limit, timeout }))
}

fn health(readiness: Readiness) -> Router {
    Router::new()
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(render_readiness))
        .with_state(readiness)
}

/// A page and who may read it.
struct Page {
    path: &'static str,
    content_type: &'static str,
    text: Cached,
    /// What the readers without access get in place of a refusal.
    public_text: Option<Cached>,
    excerpts: Option<Excerpts>,
    access: Arc<Access>,
}

impl Page {
    fn route(self) -> Router {
        let path = self.path;
        let page = Arc::new(self);
        let answer = async move |Extension(peer): Extension<Peer>, uri: Uri, headers: HeaderMap| {
            page.answer(peer, &uri, &headers).await
        };
        Router::new().route(path, get(answer))
    }

    async fn answer(&self, Peer(peer): Peer, uri: &Uri, headers: &HeaderMap) -> Response {
        let token = headers.get(AUTHORIZATION);
        let token = token.and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
        if let Some(refusal) = self.access.check(peer, token, self.path).await.refusal() {
            return match &self.public_text {
                Some(text) => show(self.content_type, text.get().await),
                None => refusal.into_response(),
            };
        }
        match self
            .excerpts
            .as_ref()
            .zip(uri.query().and_then(excerpt::requested))
        {
            None => show(self.content_type, self.text.get().await),
            Some((excerpts, Ok(ips))) => show(self.content_type, excerpts.get(ips).await),
            Some((_, Err(usage))) => (StatusCode::BAD_REQUEST, usage).into_response(),
        }
    }
}

fn show(content_type: &'static str, text: Option<axum::body::Bytes>) -> Response {
    match text {
        Some(text) => ([(CONTENT_TYPE, content_type)], text).into_response(),
        None => (
            StatusCode::SERVICE_UNAVAILABLE,
            [(CONTENT_TYPE, content_type)],
            if content_type == JSON { "null" } else { "" },
        )
            .into_response(),
    }
}

fn text(metrics: Metrics, render: fn(&Metrics) -> Result<Vec<u8>, MetricsError>) -> Cached {
    let render: Render = Arc::new(move |_| {
        let text = render(&metrics).ok();
        Box::pin(async move { String::from_utf8(text?).ok() })
    });
    Cached::new(render, METRICS_LIFETIME)
}

async fn render_readiness(State(readiness): State<Readiness>) -> impl IntoResponse {
    let pending = readiness.pending();
    if pending.is_empty() {
        (StatusCode::OK, "ok\n".to_owned())
    } else {
        let missing = format!("waiting for: {}\n", pending.join(", "));
        (StatusCode::SERVICE_UNAVAILABLE, missing)
    }
}
