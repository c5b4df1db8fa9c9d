//! The rows of the bench: their faults, clusters and settings.

use std::time::Duration;

use clap::ValueEnum;
use ferrolb_lab::lab::{ControlPlane, Options, Timing};

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Row {
    /// One of three servers is frozen, without frames, for 4 s.
    #[value(name = "pause-4")]
    Pause4,
    /// The same for 10 s.
    #[value(name = "pause-10")]
    Pause10,
    /// The same for 12 s, under default-deny policies.
    #[value(name = "pause-12-policies")]
    Pause12Policies,
    /// One of three servers has no power for 20 s, and its programs start 12 s after its kernel.
    #[value(name = "power-20")]
    Power20,
    /// One of three servers has no power for four minutes.
    #[value(name = "power-240")]
    Power240,
    /// One of three servers has no power for 20 s, with `--grace-seconds=0`.
    NoGrace,
    /// Of two nodes, the only server has no power for 20 s.
    OnlyServer,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    /// `boot` is the time between the start of the kernel and that of the programs.
    PowerCut {
        off: Duration,
        boot: Duration,
    },
    Pause(Duration),
    PauseUnderPolicies(Duration),
}

impl Row {
    /// The rows that share the lab of three servers.
    pub(super) const DEFAULT: [Self; 6] = [
        Self::Pause4,
        Self::Pause10,
        Self::Pause12Policies,
        Self::Power20,
        Self::Power240,
        Self::NoGrace,
    ];

    pub(super) fn name(self) -> String {
        let value = self.to_possible_value().unwrap_or_default();
        value.get_name().to_owned()
    }

    pub(super) fn options(self) -> Options {
        let (nodes, control_plane) = match self {
            Self::OnlyServer => (2, ControlPlane::OneNode),
            _ => (3, ControlPlane::ThreeNodes),
        };
        Options {
            nodes,
            control_plane,
            timing: Timing::K3s,
            ..Options::default()
        }
    }

    pub(super) fn fault(self) -> Fault {
        let seconds = Duration::from_secs;
        let power_cut = |off, boot| Fault::PowerCut {
            off: seconds(off),
            boot: seconds(boot),
        };
        match self {
            Self::Pause4 => Fault::Pause(seconds(4)),
            Self::Pause10 => Fault::Pause(seconds(10)),
            Self::Pause12Policies => Fault::PauseUnderPolicies(seconds(12)),
            Self::Power20 => power_cut(20, 12),
            Self::Power240 => power_cut(240, 0),
            Self::NoGrace | Self::OnlyServer => power_cut(20, 0),
        }
    }

    /// The speakers' grace time, as an argument of `kubectl set env`.
    pub(super) fn grace(self) -> &'static str {
        match self {
            Self::NoGrace => "FERROLB_GRACE_SECONDS=0",
            _ => "FERROLB_GRACE_SECONDS-",
        }
    }
}
