//! Makes the client from the kubeconfig and kubectl's flags.
//!
//! The plugin connects by itself, and runs kubectl for what kube cannot do: renewing an OIDC login
//! (`oidc`), certificates that rustls refuses (`relay`), and files that kube cannot parse.

mod kubeconfig;
mod kubectl;
mod oidc;
mod proxy;
#[cfg(unix)]
mod relay;
mod transport;

use std::time::Duration;

use anyhow::{Context as _, Result};
use kube::Client;

use super::page_cache::PageCache;
use crate::args::Connection;

const API_TIMEOUT: Duration = Duration::from_secs(15);
/// A pod on a failed node never replies, and that is when the plugin is needed most.
const POD_TIMEOUT: Duration = Duration::from_secs(3);

/// A client, and the settings of all its requests.
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) server: String,
    pub(crate) timeout: Duration,
    pub(crate) pod_timeout: Duration,
    pub(crate) ferrolb_namespace: Option<String>,
    /// Whether `--as` or the kubeconfig names a user to impersonate.
    pub(crate) is_impersonating: bool,
    /// The speakers' `/state` without addresses.
    pub(crate) summaries: PageCache,
}

pub(crate) async fn connect(flags: &Connection) -> Result<Session> {
    let config = kubeconfig::load(flags)
        .await
        .context("cannot use the kubeconfig")?;
    let timeout = |default| match flags.request_timeout {
        Some(Duration::ZERO) => Duration::MAX,
        chosen => chosen.unwrap_or(default),
    };
    Ok(Session {
        server: config.cluster_url.to_string(),
        is_impersonating: config.auth_info.impersonate.is_some(),
        client: transport::client(config, flags).context("cannot use the credentials")?,
        timeout: timeout(API_TIMEOUT),
        pod_timeout: timeout(POD_TIMEOUT),
        ferrolb_namespace: flags.ferrolb_namespace.clone(),
        summaries: PageCache::default(),
    })
}
