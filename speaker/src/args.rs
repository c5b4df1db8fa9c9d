//! The speaker's flags, each with an environment fallback.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Parser, ValueEnum, value_parser};
use ferrolb_api::settings;
use ferrolb_api::views::DetectReason;
use ferrolb_core::mac::Mac;
use ferrolb_runtime::args::CommonArgs;
use ferrolb_runtime::version;

use crate::checkpoint::Checkpoint;
use crate::forwarding;
use crate::gossip::Interval;
use crate::layer2::agent::Settings;
use crate::layer2::announcer::AnnounceOptions;
use crate::layer2::arp_budget::{ArpLimit, UnicastArp};
use crate::layer2::liveness::timers::{self, MuteTime};
use crate::report::l2_status::publisher::ReportWriter;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::API_SERVICE;
use ferrolb_eligibility::{DRAIN_TAINTS, NodeFilter};

/// Failure detection profile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Profile {
    /// For all nodes.
    Default,
    /// Stops answering, and is replaced, twice as soon; for nodes with spare CPU.
    Fast,
}

/// Announces external IPs of LoadBalancer Services on the LAN; agrees with the
/// other speakers on one owner per IP.
#[derive(Debug, Clone, Parser)]
#[command(name = "ferrolb-speaker", version = version::text())]
pub struct Args {
    /// Flags shared with the controller.
    #[command(flatten)]
    pub common: CommonArgs,

    /// Name of the Node on which this speaker runs (`spec.nodeName` of its pod).
    #[arg(long, env = "FERROLB_NODE_NAME")]
    pub node_name: String,

    /// Address at which peers reach this speaker (`status.hostIP` of its pod).
    #[arg(long, env = "FERROLB_GOSSIP_ADDRESS")]
    pub gossip_address: IpAddr,

    /// Name of this pod (`metadata.name`). With `--pod-uid`, the status objects that
    /// the speaker writes are removed together with the pod.
    #[arg(long, env = "FERROLB_POD_NAME")]
    pub pod_name: Option<String>,

    /// Uid of this pod (`metadata.uid`).
    #[arg(long, env = "FERROLB_POD_UID")]
    pub pod_uid: Option<String>,

    /// UDP port for gossip, and TCP port by which peers detect that this speaker has
    /// exited; the same on every node.
    #[arg(long, env = "FERROLB_GOSSIP_PORT", default_value_t = 9618)]
    pub gossip_port: u16,

    /// Failure detection profile. Sets the detect time that this speaker advertises to its peers.
    #[arg(long, env = "FERROLB_PROFILE", value_enum, default_value_t = Profile::Default)]
    pub profile: Profile,

    /// Milliseconds of silence after which other nodes take this node's IPs, 50 to 5000. Overrides
    /// `--profile`. Without either flag it is 112, or 1000 on a node with a bond, or 5000 while any
    /// node cannot forward.
    #[arg(long, env = "FERROLB_DETECT_TIME_MS", value_parser = value_parser!(u64).range(50..=timers::MAX_DETECT_TIME_MS))]
    pub detect_time_ms: Option<u64>,

    /// Milliseconds for which another node's kernel must be silent before this speaker reports the
    /// node to the controller and substitutes its pods, at most 60000. That node's detect time applies if
    /// it is longer. 0 turns reports and all detours off.
    #[arg(long, env = "FERROLB_NODE_SILENCE_MS", default_value_t = 250, value_parser = value_parser!(u64).range(..=60_000))]
    pub node_silence_ms: u64,

    /// Gossip interval in milliseconds; the same on every node. 0 follows the number of
    /// speakers: 50 up to 5 speakers, 100 up to 20, then 5 for each speaker, up to 1000.
    #[arg(long, env = "FERROLB_GOSSIP_INTERVAL_MS", default_value_t = 0)]
    pub gossip_interval_ms: u64,

    /// Time in milliseconds for which an IP is probed on the LAN before its first
    /// announcement. 0 announces without probing.
    #[arg(long, env = "FERROLB_INITIAL_PROBE_MS", default_value_t = 300)]
    pub initial_probe_ms: u64,

    /// Milliseconds that kube-proxy may need to serve a new endpoint. With policy `Local`, a
    /// node waits that long after its first endpoint before taking the IP, unless no other node can. A
    /// new announcement is reported after twice this time. 0 turns both off.
    #[arg(long, env = "FERROLB_KUBE_PROXY_LAG_MS", default_value_t = 1_000)]
    pub kube_proxy_lag_ms: u64,

    /// The health port of kube-proxy on loopback. A node whose kube-proxy does not work gets IPs last.
    /// 0 turns the check off.
    #[arg(long, env = "FERROLB_PROXY_HEALTH_PORT", default_value_t = 10_256)]
    pub proxy_health_port: u16,

    /// Names of interfaces never to announce on; `*` at the end matches any suffix.
    /// Added to the built-in list of container network devices. Repeat the flag, or
    /// separate by commas.
    #[arg(long, env = "FERROLB_EXCLUDE_INTERFACES", value_delimiter = ',', action = ArgAction::Append)]
    pub exclude_interfaces: Vec<String>,

    /// MAC addresses whose ARP and neighbour discovery claims the speaker ignores, for
    /// example routers with proxy ARP. Repeat the flag, or separate by
    /// commas.
    #[arg(long, env = "FERROLB_IGNORE_MACS", value_delimiter = ',', action = ArgAction::Append)]
    pub ignore_macs: Vec<Mac>,

    /// Keys of the taints that make a node hand its IPs over to other
    /// nodes. Replaces the default list. Repeat the flag, or separate by commas.
    #[arg(
        long,
        env = "FERROLB_DRAIN_TAINTS",
        value_delimiter = ',',
        action = ArgAction::Append,
        default_values = DRAIN_TAINTS
    )]
    pub drain_taints: Vec<String>,

    /// Announce also on Nodes that carry the label
    /// `node.kubernetes.io/exclude-from-external-load-balancers`.
    #[arg(long, env = "FERROLB_IGNORE_EXCLUDE_LABEL")]
    pub ignore_exclude_label: bool,

    /// Seconds between refresh announcements of an owned IP. 0 turns them off.
    #[arg(long, env = "FERROLB_ANNOUNCE_REFRESH_SECONDS", default_value_t = 60)]
    pub announce_refresh_seconds: u64,

    /// Maximum announcement frames per second on each link after a
    /// takeover. For switches with ARP inspection, use `--arp-limit`.
    #[arg(long, env = "FERROLB_ANNOUNCE_RATE", default_value_t = 3_000)]
    pub announce_rate: u32,

    /// The switch's limit of ARP frames per second and port, 15 or more, or 0 if the switch has no limit. The speaker
    /// slows its probes and announcements to stay below it. Without the flag, the probes of other
    /// nodes and the announcements to single clients stay below 15, and the repeats for up to 32 addresses wait for room.
    #[arg(long, env = "FERROLB_ARP_LIMIT", value_parser = arp_limit)]
    pub arp_limit: Option<u16>,

    /// Directory for saved state, which lets a speaker restart while the API server is down.
    /// Use a memory-backed `emptyDir`. Without the flag, the speaker saves
    /// nothing.
    #[arg(long, env = "FERROLB_STATE_DIRECTORY")]
    pub state_directory: Option<PathBuf>,

    /// Seconds for which a node keeps its IPs while its speaker
    /// restarts, at most 300; the same on every node. The kernel keeps forwarding, and a peer answers ARP
    /// and neighbour discovery with the node's MAC address. 0 hands the IPs over at once, also
    /// when the speaker is only late.
    #[arg(long, env = "FERROLB_RESTART_LIMIT_SECONDS", default_value_t = 300, value_parser = value_parser!(u64).range(..=300))]
    pub restart_limit_seconds: u64,

    /// Take IPs from nodes that hold at least two more than this node. Established
    /// connections survive a move only where forwarding works.
    #[arg(long, env = "FERROLB_REBALANCE")]
    pub rebalance: bool,

    /// Announce an IP with policy `Cluster` from any node, wherever its pods run. One speaker with this flag stops
    /// all IPs from following their pods.
    #[arg(long, env = "FERROLB_IGNORE_POD_PLACEMENT")]
    pub ignore_pod_placement: bool,

    /// Unix socket of the forwarder in this pod. Setting it turns forwarding between nodes on.
    #[arg(long, env = "FERROLB_FORWARDER_SOCKET")]
    pub forwarder_socket: Option<PathBuf>,

    /// Seconds for which the established connections of an absent node wait for its return, at most 60; the
    /// same on every node. After that time they are reset, and the node's pods are marked.
    #[arg(long, env = "FERROLB_GRACE_SECONDS", default_value_t = 5, value_parser = value_parser!(u64).range(..=60))]
    pub grace_seconds: u64,
}

fn arp_limit(text: &str) -> Result<u16, &'static str> {
    match text.parse() {
        Ok(limit @ (0 | 15..)) => Ok(limit),
        _ => Err("expected 15 to 65535, or 0 for a switch without a limit"),
    }
}

impl Args {
    #[must_use]
    pub const fn gossip_interval(&self) -> Interval {
        match self.gossip_interval_ms {
            0 => Interval::BySize,
            chosen => Interval::Fixed(Duration::from_millis(chosen)),
        }
    }

    /// The settings of forwarding, if the pod has a forwarder.
    #[must_use]
    pub fn forwarding(&self) -> Option<forwarding::Settings> {
        Some(forwarding::Settings {
            socket: self.forwarder_socket.clone()?,
            grace: Duration::from_secs(self.grace_seconds),
        })
    }

    /// The length of a stall that mutes this speaker. The detect time follows from it.
    #[must_use]
    pub fn mute_after(&self, has_bond: bool) -> MuteTime {
        let (time, reason) = match (self.detect_time_ms, self.profile) {
            (Some(chosen), _) => (
                timers::mute_after(Duration::from_millis(chosen)),
                DetectReason::Configured,
            ),
            (None, Profile::Fast) => (timers::FAST_MUTE_AFTER, DetectReason::Configured),
            (None, Profile::Default) if has_bond => (
                timers::mute_after(timers::BOND_DETECT_TIME),
                DetectReason::Bond,
            ),
            (None, Profile::Default) => (timers::DEFAULT_MUTE_AFTER, DetectReason::Default),
        };
        MuteTime { time, reason }
    }

    /// The settings of the agent; `generation` is the number of this start, and `former` what
    /// the speaker before it has kept.
    #[must_use]
    pub fn agent(&self, generation: u64, former: Option<&Checkpoint>, has_bond: bool) -> Settings {
        Settings {
            node: self.node_name.clone(),
            mute_after: self.mute_after(has_bond),
            announce: AnnounceOptions {
                refresh: (self.announce_refresh_seconds > 0)
                    .then(|| Duration::from_secs(self.announce_refresh_seconds)),
                rate: self.announce_rate,
                arp_limit: self.arp_limit.filter(|limit| *limit > 0).map(ArpLimit),
                unicast_arp: match self.arp_limit {
                    None => UnicastArp::Capped,
                    Some(_) => UnicastArp::AnnounceRate,
                },
            },
            initial_probe: Duration::from_millis(self.initial_probe_ms),
            rebalance: self.rebalance,
            follows_pods: !self.ignore_pod_placement,
            restart_limit: Duration::from_secs(self.restart_limit_seconds),
            grace: Duration::from_secs(self.grace_seconds),
            node_silence: (self.node_silence_ms > 0)
                .then(|| Duration::from_millis(self.node_silence_ms)),
            kept_claims: former
                .map(|checkpoint| checkpoint.claims.clone())
                .unwrap_or_default(),
            ignored_hosts: self.ignore_macs.iter().copied().collect(),
            // Higher than any that an earlier process reached.
            nonce: generation << 20,
        }
    }

    /// The author of status objects.
    #[must_use]
    pub fn author(&self) -> ReportWriter {
        ReportWriter {
            node: self.node_name.clone(),
            pod: self.pod_name.clone().zip(self.pod_uid.clone()),
        }
    }

    /// The settings that the speaker publishes in its report.
    #[must_use]
    pub fn published(&self) -> settings::Settings {
        settings::Settings {
            drain_taints: Some(self.node_filter().drain_taints),
            ignore_exclude_label: Some(self.ignore_exclude_label),
            gossip_port: Some(self.gossip_port),
            ..settings::Settings::new(&self.common.classes())
        }
    }

    /// Which Nodes may not announce.
    #[must_use]
    pub fn node_filter(&self) -> NodeFilter {
        let taints = self.drain_taints.iter();
        NodeFilter {
            drain_taints: taints.filter(|key| !key.is_empty()).cloned().collect(),
            ignore_exclude_label: self.ignore_exclude_label,
            api_service: Some(ObjectKey::new(self.common.namespace.as_str(), API_SERVICE)),
            kube_proxy_lag: Duration::from_millis(self.kube_proxy_lag_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::Args;
    use crate::gossip::Interval;

    fn args(extra: &[&str]) -> Args {
        let base = [
            "ferrolb-speaker",
            "--node-name=a",
            "--gossip-address=192.0.2.1",
        ];
        Args::parse_from(base.iter().chain(extra))
    }

    #[test]
    fn the_interval_follows_the_number_of_speakers_unless_chosen() {
        assert_eq!(args(&[]).gossip_interval(), Interval::BySize);
        let chosen = args(&["--gossip-interval-ms=25"]).gossip_interval();
        assert_eq!(
            chosen,
            Interval::Fixed(std::time::Duration::from_millis(25))
        );
    }

    #[test]
    fn detect_time_follows_the_flag_then_the_profile_then_the_bond() {
        let cases: [(&[&str], bool, u128); 5] = [
            (&[], false, 112),
            (&[], true, 1_000),
            (&["--profile=fast"], true, 50),
            (&["--detect-time-ms=200"], true, 200),
            (&["--profile=fast", "--detect-time-ms=5000"], false, 5_000),
        ];
        for (flags, has_bond, expected) in cases {
            let time = super::timers::detect_time(args(flags).mute_after(has_bond).time);
            assert_eq!(time.as_millis(), expected, "{flags:?}, bond: {has_bond}");
        }
    }

    #[test]
    fn hosts_to_ignore_are_hardware_addresses() {
        let chosen = args(&["--ignore-macs=02:00:00:00:00:99,02:00:00:00:00:98"]);
        let ignored = chosen.agent(1, None, false).ignored_hosts.into_iter();
        assert_eq!(
            ignored.map(|mac| mac.0[5]).collect::<Vec<_>>(),
            [0x98, 0x99]
        );
        let wrong = [
            "speaker",
            "--node-name=a",
            "--gossip-address=::1",
            "--ignore-macs=gw",
        ];
        assert!(Args::try_parse_from(wrong).is_err());
    }

    #[test]
    fn the_list_of_drain_taints_is_replaced_not_added_to() {
        let out_of_service = "node.kubernetes.io/out-of-service";
        assert!(
            args(&[])
                .node_filter()
                .drain_taints
                .contains(out_of_service)
        );
        let chosen = args(&["--drain-taints=going,gone"])
            .node_filter()
            .drain_taints;
        assert_eq!(chosen.into_iter().collect::<Vec<_>>(), ["going", "gone"]);
        assert!(
            args(&["--drain-taints="])
                .node_filter()
                .drain_taints
                .is_empty()
        );
    }
}
