//! What happens to the node that announces the addresses.

use std::time::Duration;

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::pauses::Pause;

use super::starving;
use crate::load::Busy;
use crate::pause::pause;

pub(super) const NODE: u8 = 2;
/// How long a load lasts.
const LOAD: Duration = Duration::from_secs(10);
/// How long the load balancers get for a real failure.
const FAILOVER: Duration = Duration::from_secs(6);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Fault {
    /// The speakers are stopped for so many seconds.
    #[value(name = "speaker-0.3")]
    SpeakerBriefly,
    #[value(name = "speaker-2")]
    Speaker2,
    #[value(name = "speaker-4")]
    Speaker4,
    /// The whole node stands still, as in a snapshot.
    #[value(name = "node-0.3")]
    NodeBriefly,
    #[value(name = "node-2")]
    Node2,
    #[value(name = "node-4")]
    Node4,
    /// A pod on the node runs eight busy loops for each processor.
    BusyPod,
    /// As many loops run outside all nodes.
    BusyHost,
    /// The speakers' code is evicted, and their disks are slow.
    SlowDisk,
    /// The control: the node loses its link for good.
    Death,
}

impl Fault {
    pub(super) fn name(self) -> String {
        self.to_possible_value()
            .map(|value| value.get_name().to_owned())
            .unwrap_or_default()
    }

    /// Returns when the fault is over, or the failover should be.
    pub(super) fn apply(self, lab: &Lab) -> Result<()> {
        let stop = |kind: Pause, milliseconds| {
            Ok(kind.of(lab, NODE, Duration::from_millis(milliseconds))?)
        };
        match self {
            Self::SpeakerBriefly => stop(Pause::Speaker, 300),
            Self::Speaker2 => stop(Pause::Speaker, 2_000),
            Self::Speaker4 => stop(Pause::Speaker, 4_000),
            Self::NodeBriefly => stop(Pause::Machine, 300),
            Self::Node2 => stop(Pause::Machine, 2_000),
            Self::Node4 => stop(Pause::Machine, 4_000),
            Self::BusyPod => starving::busy_pod(lab, NODE, "ferrolb-echo", LOAD),
            Self::BusyHost => {
                let _threads = [(); starving::LOOPS].map(|()| Busy::everywhere());
                pause(LOAD)
            }
            Self::SlowDisk => starving::slow_disk(lab, LOAD),
            Self::Death => {
                lab.fail(NODE, FailureMode::Link)?;
                pause(FAILOVER)
            }
        }
    }
}
