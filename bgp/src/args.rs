//! The flags of `ferrolb-bgp`, each with an environment fallback.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand, value_parser};
use ferrolb_api::settings::Settings;
use ferrolb_core::mac::Mac;
use ferrolb_eligibility::{DRAIN_TAINTS, NodeFilter};
use ferrolb_runtime::args::CommonArgs;
use ferrolb_runtime::version;

use crate::plan::Plan;

/// Announces external IPs of LoadBalancer Services by BGP.
#[derive(Debug, Clone, Parser)]
#[command(name = "ferrolb-bgp", version = version::text())]
// The speaker has the usual ports on the same host.
#[command(mut_arg("http_listen", |flag| flag.default_value("[::]:9620")))]
#[command(mut_arg("probe_listen", |flag| flag.default_value("127.0.0.1:9621")))]
pub struct Args {
    /// Flags shared with the other programs.
    #[command(flatten)]
    pub common: CommonArgs,

    /// Name of the Node (`spec.nodeName` of the pod).
    #[arg(long, env = "FERROLB_NODE_NAME")]
    pub node_name: String,

    /// Name of this pod, which owns the status objects.
    #[arg(long, env = "FERROLB_POD_NAME")]
    pub pod_name: String,

    /// Uid of this pod.
    #[arg(long, env = "FERROLB_POD_UID")]
    pub pod_uid: String,

    /// Directory in memory for BIRD's configuration and socket, shared by both containers.
    #[arg(long, env = "FERROLB_STATE_DIRECTORY", default_value = "/run/bird")]
    pub state_directory: PathBuf,

    /// TCP port on which BIRD listens in place of 179. Routers need not reach it.
    #[arg(long, env = "FERROLB_BGP_PORT", default_value_t = 9622, value_parser = value_parser!(u16).range(1024..))]
    pub bgp_port: u16,

    /// Seconds for which routes are a last resort before the node withdraws them, at most 10.
    #[arg(long, env = "FERROLB_DRAIN_SECONDS", default_value_t = 5, value_parser = value_parser!(u64).range(..=10))]
    pub drain_seconds: u64,

    /// Keys of the taints that drain a node's routes, separated by commas. Replaces the default list.
    #[arg(long, env = "FERROLB_DRAIN_TAINTS", value_delimiter = ',', default_values = DRAIN_TAINTS)]
    pub drain_taints: Vec<String>,

    /// Export routes in spite of the label `node.kubernetes.io/exclude-from-external-load-balancers`.
    #[arg(long, env = "FERROLB_IGNORE_EXCLUDE_LABEL")]
    pub ignore_exclude_label: bool,

    /// MAC addresses whose ARP and neighbour discovery replies are no address conflict, such as a router
    /// with proxy ARP; separated by commas.
    #[arg(long, env = "FERROLB_IGNORE_MACS", value_delimiter = ',')]
    pub ignore_macs: Vec<Mac>,

    /// The health port of kube-proxy on loopback. The first route waits for kube-proxy, or for ten seconds if the
    /// port is closed. 0 turns the check off.
    #[arg(long, env = "FERROLB_PROXY_HEALTH_PORT", default_value_t = 10_256)]
    pub proxy_health_port: u16,

    /// The port of the speaker's `--http-listen` on loopback. The node withdraws its routes while that speaker
    /// reports that kube-proxy's rules are gone. 0 turns the check off.
    #[arg(long, env = "FERROLB_SPEAKER_HTTP_PORT", default_value_t = 9617)]
    pub speaker_http_port: u16,

    /// Without a command, the program keeps BIRD's configuration up to date.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// The other jobs of the program.
#[derive(Debug, Clone, Copy, Subcommand)]
pub enum Command {
    /// Print the BIRD configuration that the node would get, without passwords.
    Print,
    /// Run BIRD, and restart it when it exits.
    Bird,
}

impl Args {
    /// The settings that the program publishes in its report.
    pub(crate) fn published(&self) -> Settings {
        Settings {
            drain_taints: Some(self.drain_taints.iter().cloned().collect()),
            ignore_exclude_label: Some(self.ignore_exclude_label),
            ..Settings::new(&self.common.classes())
        }
    }

    /// An empty plan with these settings.
    pub(crate) fn plan(&self) -> Plan {
        let filter = NodeFilter {
            drain_taints: self.drain_taints.iter().cloned().collect(),
            ignore_exclude_label: self.ignore_exclude_label,
            ..NodeFilter::default()
        };
        let drain = Duration::from_secs(self.drain_seconds);
        let mut plan = Plan::new(self.node_name.clone(), filter, drain);
        plan.lan.ignored_macs.extend(&self.ignore_macs);
        plan
    }
}
