//! The ID token of a kubeconfig with `auth-provider: oidc`.
//!
//! Many issuers accept a refresh token only once, so the program that uses it must save the next one.
//! The plugin therefore never uses the refresh token: kubectl renews the login, and the plugin reads
//! the kubeconfig again.

use std::sync::Arc;

use anyhow::{Context, Result};
use kube::config::AuthInfo;
use tokio::sync::Mutex;

use super::{kubeconfig, kubectl};
use crate::args::Connection;

pub(super) struct Login(Arc<Mutex<String>>);

/// Empty before the first login.
fn take_id_token(user: &mut AuthInfo) -> Option<String> {
    let mut provider = user
        .auth_provider
        .take_if(|provider| provider.name == "oidc")?;
    Some(provider.config.remove("id-token").unwrap_or_default())
}

impl Login {
    /// Removes the OIDC provider from `user`, so that kube never sees the refresh token.
    pub(super) fn take(user: &mut AuthInfo) -> Option<Self> {
        take_id_token(user).map(|token| Self(Arc::new(Mutex::new(token))))
    }

    /// The current token, which is first renewed if it equals `rejected`.
    pub(super) async fn token(&self, rejected: &str, flags: &Connection) -> Result<String> {
        let mut token = Arc::clone(&self.0).lock_owned().await;
        if *token != rejected {
            return Ok(token.clone());
        }
        let flags = flags.clone();
        // The task keeps the lock even if the request times out, so renewals never overlap.
        let renewal = tokio::spawn(async move {
            kubectl::output(&flags, &["get", "--raw=/version"]).await?;
            let mut user = kubeconfig::load(&flags).await?.auth_info;
            *token = take_id_token(&mut user).context("the kubeconfig has changed")?;
            anyhow::Ok(token.clone())
        });
        renewal.await?.context("cannot renew the OIDC login")
    }
}
