//! The ways in which a node is away for a moment.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::components;
use crate::error::LabError;
use crate::lab::{FailureMode, Lab};

/// The speakers of FerroLB and of MetalLB.
const SPEAKERS: [&str; 2] = ["ferrolb-speaker", "speaker"];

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
        match self {
            Self::Frames => lab.fail(node, FailureMode::Partition)?,
            Self::Carrier => lab.fail(node, FailureMode::Link)?,
            Self::Machine => {
                lab.fail(node, FailureMode::Partition)?;
                lab.fail(node, FailureMode::Freeze)?;
            }
            Self::Speaker => signal_speakers(lab, node, Signal::SIGSTOP),
        }
        std::thread::sleep(time);
        match self {
            Self::Speaker => signal_speakers(lab, node, Signal::SIGCONT),
            _ => lab.heal(node)?,
        }
        Ok(())
    }
}

fn signal_speakers(lab: &Lab, node: u8, signal: Signal) {
    let pids = SPEAKERS.map(|program| components::pids_on(lab.dirs(), node, program));
    for pid in pids.concat() {
        // A speaker that has just exited needs no signal.
        let _gone = kill(Pid::from_raw(pid), signal);
    }
}
