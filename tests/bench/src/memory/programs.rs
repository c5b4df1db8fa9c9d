//! A controller and a speaker as processes, and what they use.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::wait;

use super::NETWORK;
use crate::proc::Usage;
use crate::scrape::Metrics;

const SPEAKER: &str = "127.0.0.1:9617";
const CONTROLLER: &str = "127.0.0.1:9616";

/// How long all IPs may take to be announced.
const TIMEOUT: Duration = Duration::from_secs(900);

/// Running programs; killed when dropped.
pub(super) struct Programs {
    controller: ChildGuard,
    speaker: ChildGuard,
}

pub(super) struct Measured {
    pub(super) speaker: Memory,
    pub(super) controller: Memory,
    /// Stalls of the speaker after which it was mute.
    pub(super) stalls: f64,
    /// The speaker's CPU time since its start.
    pub(super) seconds: f64,
}

/// The memory of a process, in MiB.
pub(super) struct Memory {
    pub(super) resident: f64,
    pub(super) peak: f64,
    pub(super) threads: u32,
}

impl Programs {
    pub(super) fn start(
        controller: &Path,
        speaker: &Path,
        server: &ApiServer,
        dir: &Path,
    ) -> Result<Self> {
        let start = |program: &Path, listen: &str, flags: &[&str], log: &str| {
            let mut command = Command::new(program);
            command
                .arg(format!("--http-listen={listen}"))
                .arg("--probe-listen=127.0.0.1:0")
                .args(flags)
                .env("KUBECONFIG", server.kubeconfig());
            ChildGuard::start(&command, &dir.join(log))
        };
        // A short lease, so that the next controller need not wait long after a kill.
        let lease = ["--lease-seconds=3"];
        let node = [
            "--node-name=node-1",
            "--gossip-address=10.200.0.1",
            "--exclude-interfaces=lan",
        ];
        Ok(Self {
            controller: start(controller, CONTROLLER, &lease, "controller.log")?,
            speaker: start(speaker, SPEAKER, &node, "speaker.log")?,
        })
    }

    /// Waits until the speaker announces so many IPs.
    pub(super) fn wait_until_announced(&self, count: u32) -> Result<()> {
        wait::until("all IPs to be announced", TIMEOUT, || {
            let metrics = metrics(SPEAKER).map_err(|error| format!("{error:#}"))?;
            let owned = metrics.sum("ferrolb_speaker_owned_ips", "");
            let all = owned >= f64::from(count);
            all.then_some(())
                .ok_or_else(|| format!("{owned} of {count}"))
        })?;
        Ok(())
    }

    pub(super) fn measure(&self) -> Result<Measured> {
        Ok(Measured {
            speaker: Memory::of(self.speaker.pid())?,
            controller: Memory::of(self.controller.pid())?,
            seconds: Usage::of(self.speaker.pid())?.seconds,
            stalls: metrics(SPEAKER)?.sum("ferrolb_speaker_stalls_total", ""),
        })
    }
}

fn metrics(listener: &str) -> Result<Metrics> {
    let listener: SocketAddr = listener.parse()?;
    Metrics::fetch(NETWORK, listener)
}

impl Memory {
    fn of(pid: u32) -> Result<Self> {
        let path = format!("/proc/{pid}/status");
        let status = std::fs::read_to_string(&path);
        let status = status.with_context(|| format!("cannot read {path}"))?;
        let value = |name: &str| {
            let line = status.lines().find(|line| line.starts_with(name));
            let value = line.and_then(|line| line.split_whitespace().nth(1));
            value.with_context(|| format!("no {name} in {path}"))
        };
        Ok(Self {
            resident: value("VmRSS:")?.parse::<f64>()? / 1024.0,
            peak: value("VmHWM:")?.parse::<f64>()? / 1024.0,
            threads: value("Threads:")?.parse()?,
        })
    }
}
