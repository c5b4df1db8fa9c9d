//! Makes the client from the kubeconfig and kubectl's flags.

use std::time::Duration;

use anyhow::{Context as _, Result};
use hyper_util::client::legacy::{self, connect::HttpConnector};
use hyper_util::rt::TokioExecutor;
use kube::client::ConfigExt;
use kube::config::{AuthInfo, Cluster, KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use tower::{BoxError, ServiceBuilder};

use crate::args::{Connection, Credentials};

/// The base for `--server` without a kubeconfig.
const BLANK: &str = "{current-context: flags, contexts: [{name: flags, context: {cluster: flags}}], clusters: [{name: flags, cluster: {}}]}";

/// A client, and the settings of all its requests.
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) server: String,
    pub(crate) timeout: Duration,
    pub(crate) ferrolb_namespace: Option<String>,
}

pub(crate) async fn connect(flags: &Connection) -> Result<Session> {
    let mut config = config(flags).await.context("cannot use the kubeconfig")?;
    override_user(&mut config.auth_info, &flags.credentials);
    if let Some(namespace) = &flags.namespace {
        config.default_namespace.clone_from(namespace);
    }
    // Retries would hide the API server's error behind a timeout.
    config.default_retry = false;
    Ok(Session {
        server: config.cluster_url.to_string(),
        client: client(config).context("cannot use the credentials")?,
        timeout: Some(flags.request_timeout)
            .filter(|it| !it.is_zero())
            .unwrap_or(Duration::MAX),
        ferrolb_namespace: flags.ferrolb_namespace.clone(),
    })
}

/// Kube's own client leaves Nagle's algorithm on, so the first request on each TLS connection waits
/// 40 ms for a delayed ACK. The plugin uses that client only for its proxy support.
fn client(config: Config) -> kube::Result<Client> {
    if config.proxy_url.is_some() {
        return Client::try_from(config);
    }
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(config.connect_timeout);
    tcp.set_nodelay(true);
    let tls = config.rustls_https_connector_with_connector(tcp)?;
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(legacy::Client::builder(TokioExecutor::new()).build(tls));
    Ok(Client::new(service, config.default_namespace))
}

async fn config(flags: &Connection) -> Result<Config> {
    let is_chosen = flags.context.is_some() || std::env::var_os("KUBECONFIG").is_some();
    let mut file = match &flags.kubeconfig {
        Some(path) => Kubeconfig::read_from(path)?,
        None => match Kubeconfig::read() {
            Ok(file) => file,
            Err(error) if is_chosen => return Err(error.into()),
            Err(_) if flags.server.is_some() => Kubeconfig::from_yaml(BLANK)?,
            Err(error) => return Ok(Config::incluster().map_err(|_| error)?),
        },
    };
    for cluster in file
        .clusters
        .iter_mut()
        .filter_map(|it| it.cluster.as_mut())
    {
        override_cluster(cluster, flags);
    }
    let options = KubeConfigOptions {
        context: flags.context.clone(),
        cluster: flags.cluster.clone(),
        user: flags.credentials.user.clone(),
    };
    Ok(Config::from_custom_kubeconfig(file, &options).await?)
}

fn set<T: Clone>(field: &mut Option<T>, flag: Option<&T>) {
    *field = flag.cloned().or(field.take());
}

fn override_cluster(cluster: &mut Cluster, flags: &Connection) {
    let tls = &flags.credentials;
    set(&mut cluster.server, flags.server.as_ref());
    set(&mut cluster.tls_server_name, tls.tls_server_name.as_ref());
    set(
        &mut cluster.insecure_skip_tls_verify,
        tls.insecure_skip_tls_verify.as_ref(),
    );
    if let Some(path) = &tls.certificate_authority {
        (
            cluster.certificate_authority,
            cluster.certificate_authority_data,
        ) = (Some(path.clone()), None);
    }
}

fn override_user(user: &mut AuthInfo, flags: &Credentials) {
    if let Some(token) = &flags.token {
        (user.token, user.token_file) = (Some(token.clone().into()), None);
        (user.exec, user.auth_provider) = (None, None);
    }
    if let Some(path) = &flags.client_certificate {
        (user.client_certificate, user.client_certificate_data) = (Some(path.clone()), None);
    }
    if let Some(path) = &flags.client_key {
        (user.client_key, user.client_key_data) = (Some(path.clone()), None);
    }
    set(&mut user.impersonate, flags.as_user.as_ref());
    set(&mut user.impersonate_uid, flags.as_uid.as_ref());
    set(
        &mut user.impersonate_groups,
        Some(&flags.as_group).filter(|it| !it.is_empty()),
    );
}
