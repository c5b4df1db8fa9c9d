//! `--probe`: the program as its own health check. The images contain nothing but
//! the program, so the kubelet's `exec` probes can run nothing else.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::Duration;

use tokio::time::timeout;

use super::client::get;
use crate::args::{CommonArgs, HealthPage};

/// The longest wait for the running program.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Probes the running program if `--probe` is set: prints its response, which
/// the kubelet puts into an Event, and returns how to exit.
pub async fn run(args: &CommonArgs) -> Option<ExitCode> {
    let (text, healthy) = probe(args.probe_listen, args.probe?).await;
    // The exit code counts, not who reads the text.
    let _ = io::stdout().write_all(text.as_bytes());
    Some(if healthy {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// The text of the page, and whether its status is 200.
pub(super) async fn probe(address: SocketAddr, page: HealthPage) -> (String, bool) {
    let path = match page {
        HealthPage::Livez => "/livez",
        HealthPage::Readyz => "/readyz",
    };
    let response = timeout(TIMEOUT, get(&[address], path)).await;
    match response.map_err(io::Error::from).flatten() {
        Ok(response) => (response.body().clone(), response.status() == 200),
        Err(error) => {
            let text = format!("cannot request {path} from {address}: {error}\n");
            (text, false)
        }
    }
}
