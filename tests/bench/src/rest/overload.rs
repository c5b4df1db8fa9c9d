//! Leaves all speakers short of CPU at once, as an overcommitted hypervisor does.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::{Pid, setpriority_process};

use super::usage;
use crate::load::Busy;
use crate::manifests;
use crate::members::{Members, Rig};
use crate::pause::pause;

const STARVED: Duration = Duration::from_secs(60);
/// After this time, each address must have one owner.
const RECOVERY: Duration = Duration::from_secs(10);
/// For this long afterwards, no address may move.
const CALM: Duration = Duration::from_secs(20);
/// Busy threads per CPU. Beside them, 30 speakers of the lowest priority get a part of what they need.
const LOAD: usize = 16;

/// Returns a sentence with the result. Fails if the speakers do not recover.
pub(super) fn run(rig: &Rig, members: &Members<'_>) -> Result<String> {
    members.wait_until_agreed()?;
    let (pods, at_start) = (members.pods(), members.takeovers()?);
    let mut threads = Vec::new();
    for &pid in pods.iter().flatten() {
        // The main thread has lowered its priority itself.
        threads.extend(
            usage::threads(pid)?
                .into_iter()
                .filter(|thread| *thread != pid),
        );
    }
    let renice = |nice| {
        for thread in threads
            .iter()
            .filter_map(|thread| Pid::from_raw(thread.cast_signed()))
        {
            // A thread for blocking work may have ended.
            let _ended = setpriority_process(Some(thread), nice);
        }
    };
    renice(19);
    let used = usage::median(&pods, || {
        let _busy = [(); LOAD].map(|()| Busy::everywhere());
        pause(STARVED)
    })?;
    renice(0);
    let end = Instant::now();
    pause(RECOVERY)?;
    let owners = || {
        let macs = (1..=u8::MAX)
            .take(pods.len())
            .filter_map(|member| manifests::mac(member).parse().ok());
        Vec::from_iter(macs.map(|mac| rig.workload.heard().owned_by(mac)))
    };
    let (first, recovered) = (owners(), members.takeovers()?);
    pause(CALM.saturating_sub(end.elapsed() - RECOVERY))?;
    let (owned, all) = (first.iter().flatten().count(), rig.workload.ips().len());
    let later = members.takeovers()? - recovered;
    let sentence = format!(
        "{} starved speakers got {:.2} % of a CPU each, and took {:.0} addresses over; {RECOVERY:?} after the end, \
         {owned} of {all} addresses had one owner, and {later:.0} moved in the next {CALM:?}",
        pods.len(),
        used.cpu * 100.0,
        recovered - at_start,
    );
    ensure!(
        owned == all && later < 0.5 && owners() == first,
        "{sentence}"
    );
    Ok(sentence)
}
