//! `kubectl proxy` as a relay, for certificates that Go accepts and rustls does not.
//!
//! The relay acts with the user's credentials. It therefore opens no TCP port, only a Unix socket in
//! a folder that no other user can enter.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use anyhow::{Context, Result, bail};
use hyper::Uri;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioIo};
use kube::Client;
use kube::client::middleware::BaseUriLayer;
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::process::Command;
use tower::{Layer, service_fn};

use super::kubectl;
use crate::args::Connection;

const SUPERVISOR: &str = include_str!("supervise.sh");

/// The relay runs until the client is dropped.
pub(super) async fn start(flags: &Connection) -> Result<Client> {
    let folder = tempfile::Builder::new()
        .prefix("ferrolb-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir()?;
    let socket = folder.path().join("api");
    let mut supervisor = Command::new("/bin/sh")
        .args(["-c", SUPERVISOR, "supervise.sh"])
        .arg(folder.path())
        .arg(kubectl::program())
        .args(["proxy", "--append-server-path", "--unix-socket"])
        .arg(&socket)
        .args(kubectl::arguments(flags))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        // A drill still needs the API server after Ctrl-C.
        .process_group(0)
        .spawn()?;
    // kubectl prints a line once it listens.
    let output = supervisor
        .stdout
        .as_mut()
        .context("kubectl has no output")?;
    if output.read_u8().await.is_err() {
        bail!(
            "{}",
            std::fs::read_to_string(folder.path().join("errors"))?.trim()
        );
    }
    let running = std::sync::Arc::new((supervisor, folder));
    let connector = service_fn(move |_: Uri| {
        let _running = &running;
        let socket = socket.clone();
        Box::pin(async move { UnixStream::connect(socket).await.map(TokioIo::new) })
    });
    let http = legacy::Client::builder(TokioExecutor::new()).build(connector);
    Ok(Client::new(
        BaseUriLayer::new(Uri::from_static("http://localhost")).layer(http),
        "",
    ))
}
