//! Makes the Kubernetes client from the pod's service account, or from
//! `KUBECONFIG` outside a cluster.

use std::time::Duration;

use hyper::Uri;
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;
use kube::Client;
use kube::client::ConfigExt;
use kube::config::{Config, InferConfigError};
use thiserror::Error;
use tower::timeout::TimeoutLayer;
use tower::{BoxError, ServiceBuilder, ServiceExt};

use super::connector;
use super::failover::{Failover, Recovery};

/// The longest the beginning of an answer is waited for.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// The limit of each connection's buffer, and so of a response's headers. With hyper's default, a connection keeps
/// 400 KiB or more after a long list.
const BUFFER_BYTES: usize = 32 << 10;

/// Why there is no client.
#[derive(Debug, Error)]
pub enum ClientError {
    #[error(
        "found neither a service account (is automountServiceAccountToken off?) nor a kubeconfig: {0}"
    )]
    Config(#[source] Box<InferConfigError>),
    /// The configuration cannot be used.
    #[error("cannot use the Kubernetes client configuration: {0}")]
    Client(#[source] kube::Error),
}

/// A client; it does not connect yet, so the API server may still be down.
///
/// # Errors
/// When no configuration is found, or it names unusable certificates.
pub async fn client(recovery: Recovery) -> Result<Client, ClientError> {
    client_with(config().await?, recovery).map_err(ClientError::Client)
}

/// The server and the credentials of [`client`].
///
/// # Errors
/// When no configuration is found.
pub async fn config() -> Result<Config, ClientError> {
    let config = Config::infer().await;
    config.map_err(|error| ClientError::Config(Box::new(error)))
}

/// A client with this configuration. Unlike kube's own client, it does not wait for an API server
/// that hangs or whose node has died.
///
/// # Errors
/// When the configuration names unusable certificates.
pub fn client_with(config: Config, recovery: Recovery) -> kube::Result<Client> {
    let tcp = tower::service_fn(|server: Uri| {
        connector::race(move || connector::tcp().oneshot(server.clone()))
    });
    let tls = config.rustls_https_connector_with_connector(tcp)?;
    let mut pools = legacy::Client::builder(TokioExecutor::new());
    pools.http1_max_buf_size(BUFFER_BYTES);
    let new_pool = move || pools.build(tls.clone());
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .layer(TimeoutLayer::new(ANSWER_TIMEOUT))
        .service(Failover::new(recovery, new_pool).into_service());
    Ok(Client::new(service, config.default_namespace))
}

#[cfg(test)]
mod tests;
