//! Sends each request with the user's credentials: directly, or through kubectl if TLS fails.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use axum::body::Bytes;
use hyper::header::{AUTHORIZATION, RETRY_AFTER};
use hyper::{Request, Response, StatusCode};
use hyper_util::client::legacy::{self, connect::HttpConnector};
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt};
use kube::config::AuthInfo;
use kube::{Client, Config};
use tokio::sync::OnceCell;
use tokio::time::sleep;
use tower::{BoxError, Layer, ServiceBuilder};

use super::oidc::Login;
#[cfg(unix)]
use super::relay::start as start_relay;
use crate::args::Connection;

/// How often a request is repeated if the API server asks for that, as with kubectl.
const RETRIES: usize = 10;

struct Transport {
    flags: Connection,
    oidc: Option<Login>,
    /// An error if rustls refuses the client's certificate or key.
    direct: kube::Result<Client>,
    relay: OnceCell<Client>,
}

pub(super) fn client(mut config: Config, flags: &Connection) -> Result<Client> {
    let oidc = Login::take(&mut config.auth_info);
    let token = config.auth_layer()?;
    let impersonation = config.extra_headers_layer()?;
    let user = config.auth_info;
    let namespace = config.default_namespace.clone();
    config.auth_info = AuthInfo {
        client_certificate: user.client_certificate,
        client_certificate_data: user.client_certificate_data,
        client_key: user.client_key,
        client_key_data: user.client_key_data,
        // Kube would run the exec plugin again to ask for a certificate.
        exec: user.exec.filter(|_| token.is_none()),
        ..AuthInfo::default()
    };
    let transport = Arc::new(Transport {
        flags: flags.clone(),
        oidc,
        direct: direct(config),
        relay: OnceCell::new(),
    });
    let service = ServiceBuilder::new()
        .option_layer(token)
        .layer(impersonation)
        .service_fn(move |request| {
            let transport = Arc::clone(&transport);
            async move { transport.send(request).await.map_err(flatten) }
        });
    Ok(Client::new(service, namespace))
}

/// Keeps kube's errors as they are. Any other error becomes one message with all its causes.
fn flatten(error: anyhow::Error) -> BoxError {
    match error.downcast::<kube::Error>() {
        Ok(error) => error.into(),
        Err(error) => format!("{error:#}").into(),
    }
}

/// Kube's own client leaves Nagle's algorithm on, so the first request on each TLS connection waits
/// 40 ms for a delayed ACK. The plugin uses that client only for its proxy support.
fn direct(config: Config) -> kube::Result<Client> {
    if config.proxy_url.is_some() {
        return Client::try_from(config);
    }
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(config.connect_timeout);
    tcp.set_nodelay(true);
    let tls = config.rustls_https_connector_with_connector(tcp)?;
    let http = legacy::Client::builder(TokioExecutor::new()).build(tls);
    Ok(Client::new(
        config.base_uri_layer().layer(http),
        config.default_namespace,
    ))
}

impl Transport {
    async fn send(&self, request: Request<Body>) -> Result<Response<Body>> {
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, body.collect_bytes().await?);
        for _ in 0..RETRIES {
            let response = self.authenticate(request.clone()).await?;
            match retry_after(&response) {
                Some(pause) => sleep(pause).await,
                None => return Ok(response),
            }
        }
        self.authenticate(request).await
    }

    async fn authenticate(&self, request: Request<Bytes>) -> Result<Response<Body>> {
        let Some(login) = &self.oidc else {
            return self.route(request).await;
        };
        let token = login.token("", &self.flags).await?;
        let response = self.route(with_token(request.clone(), &token)?).await?;
        if response.status() != StatusCode::UNAUTHORIZED {
            return Ok(response);
        }
        let renewed = login.token(&token, &self.flags).await?;
        self.route(with_token(request, &renewed)?).await
    }

    async fn route(&self, request: Request<Bytes>) -> Result<Response<Body>> {
        let send = |client: Client| {
            let request = request.clone().map(Body::from);
            async move { client.send(request).await }
        };
        let refusal = match (self.relay.get(), &self.direct) {
            (Some(relay), _) => return Ok(send(relay.clone()).await?),
            (None, Err(error)) => error.to_string(),
            (None, Ok(direct)) => match send(direct.clone()).await {
                Err(error) if is_tls_failure(&error) => anyhow!(error).root_cause().to_string(),
                response => return Ok(response?),
            },
        };
        let relay = self
            .relay
            .get_or_try_init(|| start_relay(&self.flags))
            .await;
        let relay = relay.map_err(|error| {
            anyhow!("{refusal}; `kubectl proxy` cannot connect either: {error}")
        })?;
        Ok(send(relay.clone()).await?)
    }
}

/// An API server asks for a pause while it is overloaded, or fills the cache of a new CRD.
fn retry_after(response: &Response<Body>) -> Option<Duration> {
    let status = response.status();
    let seconds = response
        .headers()
        .get(RETRY_AFTER)?
        .to_str()
        .ok()?
        .parse()
        .ok()?;
    (status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error())
        .then(|| Duration::from_secs(seconds))
}

fn with_token(mut request: Request<Bytes>, token: &str) -> Result<Request<Bytes>> {
    request
        .headers_mut()
        .insert(AUTHORIZATION, format!("Bearer {token}").try_into()?);
    Ok(request)
}

/// Rustls reports a failed handshake as `InvalidData`, nested in other errors.
fn is_tls_failure(error: &(dyn Error + 'static)) -> bool {
    match error.downcast_ref::<io::Error>() {
        Some(error) if error.kind() == io::ErrorKind::InvalidData => true,
        Some(error) => error.get_ref().is_some_and(|inner| is_tls_failure(inner)),
        None => error.source().is_some_and(is_tls_failure),
    }
}

#[cfg(not(unix))]
async fn start_relay(_: &Connection) -> Result<Client> {
    Err(anyhow!("the plugin needs a Unix socket for that"))
}
