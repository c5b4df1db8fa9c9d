//! The size of a simulated cluster, and the settings of its speakers.

use std::time::Duration;

use ferrolb_api::views::DetectReason;
use ferrolb_speaker::layer2::forwarder_key::{self, Forwarder};
use ferrolb_speaker::layer2::gossip_keys::KeyChange;

use crate::harness::scene;

const MODE: &str = "FERROLB_SIM_MODE";

/// Which nodes forward.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// All nodes, as by default.
    Forwarding,
    /// No node.
    Plain,
    /// Every second node, as while forwarding is turned on or off.
    Mixed,
}

impl Mode {
    pub(crate) const ALL: [Self; 3] = [Self::Forwarding, Self::Plain, Self::Mixed];

    /// The seeds take the modes in turn, from the default on, unless `FERROLB_SIM_MODE` names one.
    pub(crate) fn of_seed(seed: u64) -> Self {
        let Ok(name) = std::env::var(MODE) else {
            return Self::ALL[usize::try_from((seed + 2) % 3).unwrap_or(0)];
        };
        let mut all = Self::ALL.into_iter();
        all.find(|mode| format!("{mode:?}").eq_ignore_ascii_case(&name))
            .expect("FERROLB_SIM_MODE is forwarding, plain or mixed")
    }

    pub(crate) const fn forwards(self, station: usize) -> bool {
        match self {
            Self::Forwarding => true,
            Self::Plain => false,
            Self::Mixed => station.is_multiple_of(2),
        }
    }

    /// The grace time of a station with a forwarder.
    pub(crate) fn grace(self, station: usize) -> Option<Duration> {
        self.forwards(station).then_some(scene::GRACE)
    }

    /// What a station's engine publishes about forwarding.
    pub(crate) fn keys(self, station: usize) -> Vec<KeyChange> {
        let forwards = self.forwards(station);
        forwarder_key::keys(forwards.then_some(Forwarder::Ready), forwards).into()
    }
}

/// The size of the cluster, and its loss.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Size {
    pub(crate) stations: usize,
    pub(crate) ips: usize,
    /// The share of messages lost on either network.
    pub(crate) loss: f64,
    /// Whether the speakers even out the spread.
    pub(crate) rebalance: bool,
    /// This many first stations start a speaker that does not follow pods, like 0.6.0.
    pub(crate) ignoring_pods: usize,
    /// Whether owners go on announcing their IPs.
    pub(crate) refresh: bool,
    /// Whether firewalls drop all gossip from the start.
    pub(crate) closed: bool,
    /// Whether firewalls reject connections to the kubelets of other nodes.
    pub(crate) hides_kubelets: bool,
    /// How long a restart may take; zero for speakers that know nothing of restarts.
    pub(crate) restart_limit: Duration,
    /// This many first stations have this longer detect time.
    pub(crate) bonded: (usize, Duration),
    /// With the default of a real speaker, a cluster that does not forward would wait five seconds in every test.
    pub(crate) detect_reason: DetectReason,
    /// The value of `--arp-limit`.
    pub(crate) arp_limit: Option<u16>,
    /// None leaves the choice to the seed.
    pub(crate) mode: Option<Mode>,
}

impl Size {
    /// Without loss, and with the usual settings.
    pub(crate) fn of(stations: usize, ips: usize) -> Self {
        Self {
            stations,
            ips,
            loss: 0.0,
            rebalance: false,
            ignoring_pods: 0,
            refresh: true,
            closed: false,
            hides_kubelets: false,
            restart_limit: scene::RESTART_LIMIT,
            bonded: (0, Duration::ZERO),
            detect_reason: DetectReason::Configured,
            arp_limit: None,
            mode: None,
        }
    }
}
