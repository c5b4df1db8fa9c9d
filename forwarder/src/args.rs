//! The forwarder's flags, each with an environment fallback.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Parser;
use ferrolb_runtime::args::LogFormat;
use ferrolb_runtime::version;

/// Writes the nftables rules that pass packets between nodes, as the speaker in its pod directs.
#[derive(Debug, Parser)]
#[command(name = "ferrolb-forwarder", version = version::text())]
pub struct Args {
    /// Path of the Unix socket on which the forwarder listens for the speaker.
    #[arg(long, env = "FERROLB_FORWARDER_SOCKET")]
    pub forwarder_socket: PathBuf,

    /// Address and port of the listener for the kubelet's liveness probe.
    #[arg(long, env = "FERROLB_PROBE_LISTEN")]
    pub probe_listen: Option<SocketAddr>,

    /// Log filter: a level, or directives such as `info,ferrolb_forwarder=debug`.
    #[arg(long, env = "FERROLB_LOG", default_value = "info")]
    pub log: String,

    /// Log output format.
    #[arg(long, env = "FERROLB_LOG_FORMAT", value_enum, default_value_t = LogFormat::Plain)]
    pub log_format: LogFormat,
}
