//! The command line.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ColorChoice, Parser, Subcommand, ValueEnum};
use jiff::{Span, SpanRelativeTo};

use crate::report::Shape;
use crate::views::lists::Filter;

/// Shows and explains the state of FerroLB. Only `drill` changes anything in the cluster.
#[derive(Parser)]
#[command(name = "kubectl-ferrolb", bin_name = "kubectl ferrolb", version)]
#[command(
    after_help = "Exit codes: 0 healthy, 1 could not find out, 2 usage, 3 warnings with --strict, 4 problems, 124 --wait timed out"
)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(flatten)]
    pub(crate) connection: Connection,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Show whether FerroLB and all Services are healthy
    Status {
        /// Wait until there is no problem
        #[arg(long)]
        wait: bool,
        /// How long to wait
        #[arg(long, requires = "wait", default_value = "5m", value_parser = duration)]
        timeout: Duration,
    },
    /// List Services with their addresses and announcing nodes
    #[command(visible_alias = "svc", alias = "service")]
    Services(Filter),
    /// List address pools and their usage
    #[command(alias = "pool")]
    Pools,
    /// List nodes and their speakers
    #[command(alias = "node")]
    Nodes,
    /// List BGP sessions
    #[command(alias = "peer")]
    Peers,
    /// Explain a Service's address, its announcing node, and what to do next
    Explain {
        /// NAME, NAMESPACE/NAME or an external IP
        #[arg(value_name = "SERVICE|IP", value_parser = target)]
        target: Target,
        /// Also list the Service's Events
        #[arg(long)]
        events: bool,
    },
    /// Show what has happened: failed nodes, moves, outages, and changes of addresses and configuration
    History {
        /// Only this Service or external IP
        #[arg(value_name = "SERVICE|IP", value_parser = target)]
        target: Option<Target>,
        /// Only this node, in all namespaces
        #[arg(long, conflicts_with = "target", value_parser = name)]
        node: Option<String>,
        /// Only the last so long, such as 12h or 7d
        #[arg(long, value_name = "TIME", value_parser = duration)]
        since: Option<Duration>,
    },
    /// Check the installation and the cluster, or configuration files
    Check {
        /// Check a cluster before FerroLB is installed
        #[arg(long, conflicts_with = "filename")]
        pre: bool,
        /// Check these manifests, Helm values or directories without a cluster; - is standard input
        #[arg(short, long, num_args = 1..)]
        filename: Vec<PathBuf>,
        /// With -f: the controller's --metallb-namespace
        #[arg(long, requires = "filename", value_name = "NAMESPACE", value_parser = name)]
        metallb_namespace: Option<String>,
    },
    /// Show which addresses and announcements a change would affect, without applying it
    Plan {
        /// The manifests, Helm values or directories to apply; - is standard input
        #[arg(short, long, num_args = 1.., required = true)]
        filename: Vec<PathBuf>,
        /// Plan the deletion of the objects in the files
        #[arg(long)]
        delete: bool,
    },
    /// Show where a node's addresses would move
    Drain {
        /// The node that would go out of service
        #[arg(value_parser = name)]
        node: String,
        /// Required, because this command only forecasts
        #[arg(long, required = true)]
        dry_run: bool,
    },
    /// Move a Service's address to another node, and measure the outage
    Drill {
        /// NAME, NAMESPACE/NAME or an external IP
        #[arg(value_name = "SERVICE|IP", value_parser = target)]
        target: Target,
        /// Accept that established connections to the address may break
        #[arg(long, required = true)]
        yes: bool,
        /// Move the address even if this machine cannot measure the outage
        #[arg(long)]
        force: bool,
    },
    /// Write an archive for a bug report, without secrets
    Bundle {
        /// The archive to create [default: ferrolb-TIME.tar.gz]
        file: Option<PathBuf>,
        /// The age of the oldest log line
        #[arg(long, default_value = "24h", value_parser = duration)]
        since: Duration,
    },
    /// Serve a read-only status page on 127.0.0.1
    Dashboard {
        /// The local port; 0 chooses a free port
        #[arg(long, default_value_t = 0)]
        port: u16,
    },
    /// Print a completion script
    Completion {
        /// A shell completes `kubectl-ferrolb`; kubectl completes `kubectl ferrolb`
        #[arg(value_parser = ["kubectl", "bash", "zsh", "fish", "powershell", "elvish"])]
        shell: String,
    },
}

impl Command {
    pub(crate) const fn shape(&self) -> Shape {
        let (kind, list) = match self {
            Self::Status { .. } => ("Status", "checks"),
            Self::Services(_) => ("ServiceList", "services"),
            Self::Pools => ("PoolList", "pools"),
            Self::Nodes => ("NodeList", "nodes"),
            Self::Peers => ("PeerList", "sessions"),
            Self::Explain { .. } => ("Explanation", "addresses"),
            Self::History { .. } => ("History", "entries"),
            Self::Check { .. } => ("Check", "checks"),
            Self::Plan { .. } => ("Plan", "changes"),
            Self::Drain { .. } => ("Drain", "moves"),
            Self::Drill { .. } => ("Drill", "moves"),
            Self::Bundle { .. } => ("Bundle", "archives"),
            Self::Dashboard { .. } | Self::Completion { .. } => return NO_COMMAND,
        };
        (kind, Some(list))
    }
}

/// The shape of a failure that belongs to no command with a report.
pub(crate) const NO_COMMAND: Shape = ("Error", None);

impl Format {
    /// The format that a command line asks for, even if the line has errors.
    pub(crate) fn among(words: &[String]) -> Self {
        let values = words.iter().enumerate().filter_map(|(index, word)| {
            match word.strip_prefix("--output").or(word.strip_prefix("-o"))? {
                "" => words.get(index + 1).map(String::as_str),
                joined => Some(joined.trim_start_matches('=')),
            }
        });
        let mut formats = values.filter_map(|value| Self::from_str(value, false).ok());
        formats.next_back().unwrap_or(Self::Table)
    }
}

#[derive(Args)]
#[command(next_help_heading = "Output")]
pub(crate) struct Output {
    /// The output format
    #[arg(short = 'o', long = "output", global = true, default_value = "table")]
    pub(crate) format: Format,
    /// Print only the rows of tables
    #[arg(long, global = true)]
    pub(crate) no_headers: bool,
    /// Print the result again whenever it changes
    #[arg(short, long, global = true)]
    pub(crate) watch: bool,
    /// Exit with 3 if there are warnings
    #[arg(long, global = true)]
    pub(crate) strict: bool,
    /// When to use colour
    #[arg(long, global = true, default_value = "auto", value_name = "WHEN")]
    pub(crate) color: ColorChoice,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Table,
    Wide,
    Json,
    Yaml,
}

#[derive(Args, Clone)]
#[command(next_help_heading = "Cluster")]
pub(crate) struct Connection {
    /// The namespace of the Services
    #[arg(short, long, global = true, value_parser = name)]
    pub(crate) namespace: Option<String>,
    /// List the Services of all namespaces
    #[arg(short = 'A', long, global = true)]
    pub(crate) all_namespaces: bool,
    /// FerroLB's own namespace [default: found by label]
    #[arg(long, global = true, value_name = "NAMESPACE", value_parser = name)]
    pub(crate) ferrolb_namespace: Option<String>,
    /// The kubeconfig file
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// The kubeconfig context
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// The kubeconfig cluster
    #[arg(long, global = true)]
    pub(crate) cluster: Option<String>,
    /// The URL of the API server
    #[arg(short, long, global = true)]
    pub(crate) server: Option<String>,
    /// The time limit of one request; 0 is no limit [default: 15s, and 3s for a pod]
    #[arg(long, global = true, value_name = "TIME", value_parser = duration)]
    pub(crate) request_timeout: Option<Duration>,
    #[command(flatten)]
    pub(crate) credentials: Credentials,
}

#[derive(Args, Clone)]
#[command(next_help_heading = "Credentials")]
pub(crate) struct Credentials {
    /// The kubeconfig user
    #[arg(long, global = true)]
    pub(crate) user: Option<String>,
    /// A bearer token
    #[arg(long, global = true)]
    pub(crate) token: Option<String>,
    /// The user to impersonate
    #[arg(long = "as", global = true, value_name = "USER")]
    pub(crate) as_user: Option<String>,
    /// A group to impersonate; can be repeated
    #[arg(long, global = true, value_name = "GROUP")]
    pub(crate) as_group: Vec<String>,
    /// The UID to impersonate
    #[arg(long, global = true, value_name = "UID")]
    pub(crate) as_uid: Option<String>,
    /// The client's certificate
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) client_certificate: Option<String>,
    /// The client's key
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) client_key: Option<String>,
    /// The certificate of the server's authority
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) certificate_authority: Option<String>,
    /// The name in the server's certificate
    #[arg(long, global = true, value_name = "NAME")]
    pub(crate) tls_server_name: Option<String>,
    /// Do not verify the server's certificate
    #[arg(long, global = true, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) insecure_skip_tls_verify: Option<bool>,
}

/// What `explain`, `history` and `drill` are about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Ip(IpAddr),
    Service {
        namespace: Option<String>,
        name: String,
    },
}

impl Target {
    pub(crate) fn service(namespace: &str, service: &str) -> Result<Self, String> {
        Ok(Self::Service {
            namespace: Some(name(namespace)?),
            name: name(service)?,
        })
    }
}

fn target(text: &str) -> Result<Target, String> {
    if text.contains([':', '.']) && !text.contains('/') {
        return text.parse().map(Target::Ip).map_err(|_| {
            "expected NAME, NAMESPACE/NAME or an IP address without a port".to_owned()
        });
    }
    match text.split_once('/').unwrap_or(("service", text)) {
        ("services" | "service" | "svc", service) => Ok(Target::Service {
            namespace: None,
            name: name(service)?,
        }),
        (namespace, service) => Target::service(namespace, service),
    }
}

/// Names become parts of URLs, so only the characters of Kubernetes names pass.
fn name(text: &str) -> Result<String, String> {
    let is_letter = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_valid = text.len() <= 253
        && text.starts_with(is_letter)
        && text
            .chars()
            .all(|letter| is_letter(letter) || letter == '-' || letter == '.');
    is_valid.then(|| text.to_owned()).ok_or_else(|| {
        "a name has up to 253 lower-case letters, digits, dashes and dots".to_owned()
    })
}

fn duration(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().map(Duration::from_secs);
    seconds
        .or_else(|| {
            let span: Span = text.parse().ok()?;
            span.to_duration(SpanRelativeTo::days_are_24_hours())
                .ok()?
                .try_into()
                .ok()
        })
        .ok_or_else(|| "expected a duration such as 30s, 5m or 1h".to_owned())
}
