//! The speaker program; everything is in the library.

use std::ffi::OsStr;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches};
use ferrolb_core::text::Chain;
use ferrolb_runtime::http::probe;
use ferrolb_runtime::{logs, shutdown};
use ferrolb_speaker::args::Args;
use ferrolb_speaker::error::Error;

// The engine and the responder have threads of their own.
#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args = parse_args();
    if let Some(exit) = probe::run(&args.common) {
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

/// Clap has aliases for flags, but not for variables.
fn parse_args() -> Args {
    const FORMER_NAME: &str = "FERROLB_PROBE_FRESH_MS";
    let is_set = |name: &OsStr| std::env::var_os(name).is_some();
    let command = Args::command().mut_arg("initial_probe_ms", |flag| {
        if is_set(FORMER_NAME.as_ref()) && !flag.get_env().is_some_and(is_set) {
            flag.env(FORMER_NAME)
        } else {
            flag
        }
    });
    Args::from_arg_matches(&command.get_matches()).unwrap_or_else(|error| error.exit())
}

async fn run(args: Args) -> Result<(), Error> {
    let leave = shutdown::on_signal().map_err(Error::Signals)?;
    ferrolb_speaker::run(args, leave).await
}
