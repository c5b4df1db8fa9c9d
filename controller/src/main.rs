//! The controller program; everything is in the library.

use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser};
use ferrolb_controller::args::Args;
use ferrolb_controller::error::Error;
use ferrolb_core::text::Chain;
use ferrolb_runtime::http::probe;
use ferrolb_runtime::{kube, logs, shutdown};

#[tokio::main]
async fn main() -> ExitCode {
    let args = Args::parse();
    if let Some(exit) = probe::run(&args.common).await {
        return exit;
    }
    if let Err(error) = logs::init(&args.common) {
        Args::command()
            .error(ErrorKind::ValueValidation, error)
            .exit();
    }
    let outcome = run(args).await;
    if let Err(error) = &outcome {
        tracing::error!(error = %Chain(error), "the controller failed");
    }
    shutdown::exit(outcome.is_ok())
}

async fn run(args: Args) -> Result<(), Error> {
    let cancel = shutdown::on_signal().map_err(Error::Signals)?;
    let recovery = kube::Recovery::default();
    let client = kube::client(recovery.clone()).await?;
    ferrolb_controller::run(args, client, recovery, cancel).await
}
