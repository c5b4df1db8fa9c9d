//! Runs kubectl with the plugin's connection flags.

use std::ffi::OsString;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

use crate::args::Connection;

pub(super) fn program() -> OsString {
    std::env::var_os("KUBECTL_PATH").unwrap_or_else(|| "kubectl".into())
}

/// The flags that select the server and the login. The plugin's own requests carry the headers for
/// `--token` and for impersonation.
pub(super) fn arguments(flags: &Connection) -> Vec<String> {
    let login = &flags.credentials;
    let kubeconfig = flags
        .kubeconfig
        .as_ref()
        .map(|path| path.display().to_string());
    let insecure = login.insecure_skip_tls_verify.map(|skip| skip.to_string());
    // Without any credentials, kubectl would prompt for a password.
    let token = login.token.as_ref().map(|_| "unused".to_owned());
    let all = [
        ("kubeconfig", &kubeconfig),
        ("context", &flags.context),
        ("cluster", &flags.cluster),
        ("server", &flags.server),
        ("user", &login.user),
        ("token", &token),
        ("client-certificate", &login.client_certificate),
        ("client-key", &login.client_key),
        ("certificate-authority", &login.certificate_authority),
        ("tls-server-name", &login.tls_server_name),
        ("insecure-skip-tls-verify", &insecure),
    ];
    all.iter()
        .filter_map(|(name, value)| Some(format!("--{name}={}", value.as_ref()?)))
        .collect()
}

pub(super) async fn output(flags: &Connection, words: &[&str]) -> Result<Vec<u8>> {
    let mut command = Command::new(program());
    command
        .args(words)
        .args(arguments(flags))
        .stdin(Stdio::null());
    // Ctrl-C must not stop kubectl between renewing a login and saving it.
    #[cfg(unix)]
    command.process_group(0);
    let output = command
        .output()
        .await
        .context("cannot run kubectl; put it on PATH, or set KUBECTL_PATH")?;
    ensure!(
        output.status.success(),
        "kubectl: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(output.stdout)
}
