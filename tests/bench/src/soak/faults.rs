//! What happens to one speaker after the other during a soak.

use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::{netns, run};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::manifests;
use crate::members::{Members, Rig};
use crate::pause::pause;

/// How long a link is lost or a process is frozen.
const LENGTH: Duration = Duration::from_secs(10);

/// The fault of a round: in turn a speaker loses its link, is frozen, and is killed and started
/// again; then the next one. The first is never killed: a slow leak shows only in a process that
/// runs from the beginning to the end.
pub(super) fn happen(rig: &Rig, members: &mut Members<'_>, round: usize) -> Result<()> {
    let pids = members.pids();
    let index = round / 3 % pids.len();
    let member = u8::try_from(index + 1)?;
    match round % 3 {
        0 => {
            set_link(rig, member, "down")?;
            let passed = pause(LENGTH);
            set_link(rig, member, "up")?;
            passed
        }
        1 => {
            let process = Pid::from_raw(i32::try_from(pids[index])?);
            kill(process, Signal::SIGSTOP)?;
            let passed = pause(LENGTH);
            kill(process, Signal::SIGCONT)?;
            passed
        }
        _ => members.restart(member.max(2)),
    }
}

/// The port of a machine on the bridge has the machine's name.
fn set_link(rig: &Rig, member: u8, state: &str) -> Result<()> {
    let name = manifests::name(member);
    let set = ["ip", "link", "set", &name, state];
    run::output(&mut netns::exec(&rig.lab.lan_namespace(), set))?;
    Ok(())
}
