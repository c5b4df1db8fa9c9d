//! Flags that controller, speaker and `ferrolb-bgp` share. Each flag also has an environment variable.

use std::net::SocketAddr;

use clap::{Args, ValueEnum};
use ferrolb_core::class::{Classes, Installation};

/// Flags common to the controller and the speaker.
#[derive(Debug, Clone, Args)]
pub struct CommonArgs {
    /// Namespace of FerroLB's ConfigMap, Secret, Lease and pods.
    #[arg(long, env = "FERROLB_NAMESPACE", default_value = "ferrolb-system")]
    pub namespace: String,

    /// Serve Services with this `spec.loadBalancerClass`. Without the flag, FerroLB serves Services
    /// that have no class.
    #[arg(long, env = "FERROLB_LOAD_BALANCER_CLASS")]
    pub load_balancer_class: Option<String>,

    /// With `--load-balancer-class`, serve Services without a class too.
    #[arg(long, env = "FERROLB_DEFAULT_CLASS")]
    pub default_class: bool,

    /// Address and port of the listener for /metrics, /livez, /readyz and /state.
    #[arg(long, env = "FERROLB_HTTP_LISTEN", default_value = "[::]:9617")]
    pub http_listen: SocketAddr,

    /// Address and port of the listener for the kubelet's probes, /livez and /readyz.
    /// Loopback keeps other hosts from exhausting its connections.
    #[arg(long, env = "FERROLB_PROBE_LISTEN", default_value = "127.0.0.1:9619")]
    pub probe_listen: SocketAddr,

    /// Restrict all of /metrics like /state: to clients on the same host, and accounts that may `get` the
    /// non-resource URL. Without the flag, that applies to the series that name Services or their addresses.
    #[arg(long, env = "FERROLB_RESTRICT_METRICS")]
    pub restrict_metrics: bool,

    /// Request this path from the running program, print the response, and exit with
    /// 0 on status 200. For `exec` probes.
    #[arg(long, value_enum, value_name = "PAGE")]
    pub probe: Option<HealthPage>,

    /// Log filter: a level, or directives such as `info,ferrolb_speaker=debug`.
    // The client logs every refused connection; the watches log once per outage. Of the gossip
    // library, only warnings mean anything to a user.
    #[arg(
        long,
        env = "FERROLB_LOG",
        default_value = "info,chitchat=warn,kube_client::client::builder=off"
    )]
    pub log: String,

    /// Log output format.
    #[arg(long, env = "FERROLB_LOG_FORMAT", value_enum, default_value_t = LogFormat::Plain)]
    pub log_format: LogFormat,
}

impl CommonArgs {
    /// The classes that are served. An empty name counts as no class.
    #[must_use]
    pub fn classes(&self) -> Classes {
        let name = self.load_balancer_class.as_deref().unwrap_or_default();
        Classes::new(name, self.default_class)
    }

    /// The installation that the program belongs to.
    #[must_use]
    pub fn installation(&self) -> Installation {
        Installation::new(&self.namespace, self.classes())
    }
}

/// A page of the running program, to be requested by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HealthPage {
    /// Whether the program responds.
    Livez,
    /// Whether it is ready.
    Readyz,
}

/// Shape of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// One readable line per event.
    Plain,
    /// One JSON object per event.
    Json,
}
