//! A client that talks to one API server, not to the Service in front of all.

use std::net::{IpAddr, SocketAddr};

use hyper::Request;
use kube::client::Body;
use kube::{Client, Config};

use super::client::client_with;
use super::failover::Recovery;

#[derive(Clone)]
pub struct OneServer(Client);

impl OneServer {
    /// Uses the credentials of `config`. The certificate must be valid for the address `certified`, or
    /// without one for the server in `config`.
    ///
    /// # Errors
    /// When the configuration names unusable certificates.
    pub fn new(
        mut config: Config,
        server: SocketAddr,
        certified: Option<IpAddr>,
    ) -> kube::Result<Self> {
        let host = config.cluster_url.host();
        let host = host.map(|host| host.trim_matches(['[', ']']).to_owned());
        let name = certified.map(|ip| ip.to_string());
        config.tls_server_name = name.or(config.tls_server_name).or(host);
        let url = hyper::Uri::builder()
            .scheme("https")
            .authority(server.to_string());
        config.cluster_url = url
            .path_and_query("/")
            .build()
            .map_err(kube::Error::HttpError)?;
        client_with(config, Recovery::default()).map(Self)
    }

    /// Whether `/readyz` passes.
    ///
    /// # Errors
    /// When the connection or the TLS handshake fails.
    pub async fn is_ready(&self) -> kube::Result<bool> {
        let request = Request::get("/readyz").body(Body::empty());
        let response = self
            .0
            .send(request.map_err(kube::Error::HttpError)?)
            .await?;
        let is_ready = response.status().is_success();
        // The connection is reused only after the whole body.
        response.into_body().collect_bytes().await?;
        Ok(is_ready)
    }
}
