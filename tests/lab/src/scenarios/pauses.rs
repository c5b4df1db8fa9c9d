//! The ways in which a node is away for a moment.

use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use crate::commands::{components, faults};
use crate::error::LabError;
use crate::lab::{FailureMode, Lab};

/// The speakers of FerroLB and of MetalLB.
pub const SPEAKERS: [&str; 2] = ["ferrolb-speaker", "speaker"];

/// What happens to a node during a pause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pause {
    /// The switch drops its frames, as when a NIC hangs.
    Frames,
    /// The node has no carrier, as while a link negotiates.
    Carrier,
    /// Its frames are dropped and its processes are frozen, as in a virtual machine's snapshot.
    Machine,
    /// Only its speaker is stopped.
    Speaker,
}

impl Pause {
    /// Pauses a node for this long.
    pub fn of(self, lab: &Lab, node: u8, time: Duration) -> Result<(), LabError> {
        self.during(lab, node, time, || ())
    }

    /// Starts `work` once the node is away. The pause ends after `time`, however long `work` takes.
    pub fn during<T>(
        self,
        lab: &Lab,
        node: u8,
        time: Duration,
        work: impl FnOnce() -> T,
    ) -> Result<T, LabError> {
        self.begin(lab, node)?;
        let start = Instant::now();
        thread::scope(|scope| {
            let timer = scope.spawn(|| {
                for how in self.failures() {
                    faults::confirm(lab.dirs(), node, *how)?;
                }
                thread::sleep(time.saturating_sub(start.elapsed()));
                self.end(lab, node)
            });
            let result = work();
            let ended = timer
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            ended.map(|()| result)
        })
    }

    fn failures(self) -> &'static [FailureMode] {
        match self {
            Self::Frames => &[FailureMode::Partition],
            Self::Carrier => &[FailureMode::Link],
            Self::Machine => &[FailureMode::Partition, FailureMode::Freeze],
            Self::Speaker => &[],
        }
    }

    fn begin(self, lab: &Lab, node: u8) -> Result<(), LabError> {
        match self {
            Self::Speaker => components::signal_on(lab.dirs(), node, &SPEAKERS, Signal::SIGSTOP),
            _ => self
                .failures()
                .iter()
                .try_for_each(|how| faults::inject(lab.dirs(), node, *how)),
        }
    }

    fn end(self, lab: &Lab, node: u8) -> Result<(), LabError> {
        match self {
            Self::Speaker => components::signal_on(lab.dirs(), node, &SPEAKERS, Signal::SIGCONT),
            _ => lab.heal(node),
        }
    }
}
