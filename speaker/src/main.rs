//! The speaker program; everything is in the library.

use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser};
use ferrolb_core::text::Chain;
use ferrolb_runtime::http::probe;
use ferrolb_runtime::{logs, shutdown};
use ferrolb_speaker::args::Args;
use ferrolb_speaker::error::Error;

// The engine and the responder have threads of their own.
#[tokio::main(flavor = "current_thread")]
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
        tracing::error!(error = %Chain(error), "the speaker failed");
    }
    shutdown::exit(outcome.is_ok())
}

async fn run(args: Args) -> Result<(), Error> {
    let leave = shutdown::on_signal().map_err(Error::Signals)?;
    ferrolb_speaker::run(args, leave).await
}
