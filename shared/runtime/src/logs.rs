//! Sets up tracing for a program; called once, first thing in `main`.

use std::io::IsTerminal;

use thiserror::Error;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::util::TryInitError;

use crate::args::{CommonArgs, LogFormat};

/// Why logging could not be set up.
#[derive(Debug, Error)]
pub enum LogError {
    /// `--log` is not a list of filter directives.
    #[error("--log {filter:?} is neither a level nor a list of filter directives")]
    Filter {
        filter: String,
        /// What is wrong with it.
        #[source]
        source: tracing_subscriber::filter::ParseError,
    },
    /// Another subscriber is installed already.
    #[error("logging is already initialized")]
    Installed(#[source] TryInitError),
}

/// Installs the process-wide subscriber that writes to standard error.
///
/// # Errors
/// When `--log` cannot be parsed, or logging was set up before.
pub fn init(args: &CommonArgs) -> Result<(), LogError> {
    init_with(&args.log, args.log_format)
}

/// Installs the subscriber for a program that lacks the common flags.
///
/// # Errors
/// When `filter` cannot be parsed, or logging was set up before.
pub fn init_with(filter: &str, format: LogFormat) -> Result<(), LogError> {
    use tracing_subscriber::util::SubscriberInitExt;

    let filter = EnvFilter::try_new(filter).map_err(|source| LogError::Filter {
        filter: filter.to_owned(),
        source,
    })?;
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal());
    match format {
        LogFormat::Plain => builder.finish().try_init(),
        LogFormat::Json => builder.json().flatten_event(true).finish().try_init(),
    }
    .map_err(LogError::Installed)
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};

    use super::{CommonArgs, init};

    #[test]
    fn errors_of_the_netlink_decoder_are_logged() {
        let matches = CommonArgs::augment_args(Command::new("test"))
            .get_matches_from(["test", "--log=error"]);
        init(&CommonArgs::from_arg_matches(&matches).unwrap()).unwrap();
        assert!(log::log_enabled!(target: "netlink_proto::codecs", log::Level::Error));
    }
}
