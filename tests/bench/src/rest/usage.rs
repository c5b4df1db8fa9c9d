//! What the processes of each speaker's pod use in a period, from `/proc`.

use std::time::Instant;

use anyhow::{Context, Result};

use crate::figures::Figures;
use crate::proc::Usage;

/// The processes of one pod, which share a network namespace.
pub(crate) type Pod = Vec<u32>;

/// A pod's counters, or their rates per second.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Used {
    /// Seconds on a CPU.
    pub(super) cpu: f64,
    pub(super) wake_ups: f64,
    /// All frames that the node has sent, also to the API server.
    pub(super) frames: f64,
    pub(super) bytes: f64,
    /// MiB at the end.
    pub(super) resident: f64,
}

/// The median rates of the pods while `period` runs.
pub(super) fn median(pods: &[Pod], period: impl FnOnce() -> Result<()>) -> Result<Used> {
    let read_all = || pods.iter().map(|pod| read(pod)).collect::<Result<Vec<_>>>();
    let (start, before) = (Instant::now(), read_all()?);
    period()?;
    let (seconds, after) = (start.elapsed().as_secs_f64(), read_all()?);
    let middle = |values: Vec<f64>| Figures::of(&values).map_or(0.0, |figures| figures.median);
    let rate = |counter: fn(&Used) -> f64| {
        let pairs = before.iter().zip(&after);
        middle(
            pairs
                .map(|(first, last)| (counter(last) - counter(first)) / seconds)
                .collect(),
        )
    };
    Ok(Used {
        cpu: rate(|used| used.cpu),
        wake_ups: rate(|used| used.wake_ups),
        frames: rate(|used| used.frames),
        bytes: rate(|used| used.bytes),
        resident: middle(after.iter().map(|used| used.resident).collect()),
    })
}

fn read(pod: &[u32]) -> Result<Used> {
    let mut used = Used::default();
    for &pid in pod {
        used.resident += Usage::of(pid)?.resident;
        for thread in threads(pid)? {
            // Nanoseconds on a CPU, nanoseconds waiting for one, and times scheduled. The thread may have ended.
            let text = std::fs::read_to_string(format!("/proc/{pid}/task/{thread}/schedstat"));
            if let [running, _, scheduled] = numbers(&text.unwrap_or_default())[..] {
                used.cpu += running / 1e9;
                used.wake_ups += scheduled;
            }
        }
    }
    let first = pod.first().context("a pod without processes")?;
    let links = std::fs::read_to_string(format!("/proc/{first}/net/dev"))?;
    let (_, counters) = links.split_once("eth0:").context("no eth0")?;
    // Eight counters of received traffic come first.
    let sent = numbers(counters).into_iter().skip(8);
    [used.bytes, used.frames] = <[f64; 2]>::try_from(Vec::from_iter(sent.take(2)))
        .ok()
        .context("no counters of eth0")?;
    Ok(used)
}

pub(super) fn threads(pid: u32) -> Result<Vec<u32>> {
    let entries = std::fs::read_dir(format!("/proc/{pid}/task"))
        .with_context(|| format!("process {pid} has ended"))?;
    Ok(entries
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect())
}

fn numbers(text: &str) -> Vec<f64> {
    text.split_whitespace()
        .map_while(|word| word.parse().ok())
        .collect()
}
