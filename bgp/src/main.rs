//! The program `ferrolb-bgp`; everything is in the library.

use std::process::ExitCode;

use clap::Parser;
use ferrolb_bgp::args::Args;
use ferrolb_runtime::http::probe;
use ferrolb_runtime::{logs, shutdown};

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<ExitCode> {
    let args = Args::parse();
    if let Some(exit) = probe::run(&args.common).await {
        return Ok(exit);
    }
    logs::init(&args.common)?;
    let outcome = ferrolb_bgp::run(args).await;
    let outcome = outcome.inspect_err(|error| tracing::error!("ferrolb-bgp failed: {error:#}"));
    shutdown::exit(outcome.is_ok())
}
