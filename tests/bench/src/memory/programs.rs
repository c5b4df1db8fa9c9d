//! A controller, a speaker and its forwarder as processes, and what they use.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::wait;

use super::NETWORK;
use crate::executables::Executables;
use crate::proc::Usage;
use crate::scrape::Metrics;

const SPEAKER: &str = "127.0.0.1:9617";
const CONTROLLER: &str = "127.0.0.1:9616";

/// How long all IPs may take to be announced.
const TIMEOUT: Duration = Duration::from_secs(900);
/// Meanwhile the controller may assign addresses only to Services that the speaker ignores.
const STEADY: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(super) enum Forwarding {
    Off,
    On,
}

/// Running programs; killed when dropped.
pub(super) struct Programs {
    controller: ChildGuard,
    speaker: ChildGuard,
    forwarder: Option<ChildGuard>,
}

pub(super) struct Measured {
    pub(super) speaker: Memory,
    pub(super) forwarder: Option<Memory>,
    pub(super) controller: Memory,
    pub(super) announced: f64,
    /// Objects beyond the speaker's memory budget.
    pub(super) ignored: f64,
    /// Stalls of the speaker after which it was mute.
    pub(super) stalls: f64,
    /// The speaker's CPU time since its start.
    pub(super) seconds: f64,
}

/// The memory of a process, in MiB.
pub(super) struct Memory {
    resident: f64,
    peak: f64,
    pub(super) threads: u32,
}

impl Programs {
    pub(super) fn start(
        executables: &Executables,
        forwarding: Forwarding,
        server: &ApiServer,
        dir: &Path,
    ) -> Result<Self> {
        let start = |command: &mut Command, listen: &str, log: &str| {
            command
                .arg(format!("--http-listen={listen}"))
                .arg("--probe-listen=127.0.0.1:0")
                .env("KUBECONFIG", server.kubeconfig());
            ChildGuard::start(command, &dir.join(log))
        };
        let mut controller = without_limit(&executables.controller);
        // A short lease, so that the next controller need not wait long after a kill.
        controller.arg("--lease-seconds=3");
        let mut speaker = without_limit(&executables.speaker);
        speaker.args([
            "--node-name=node-1",
            "--gossip-address=10.200.0.1",
            "--exclude-interfaces=lan",
        ]);
        let forwarder = match forwarding {
            Forwarding::Off => None,
            Forwarding::On => {
                let mut forwarder = Command::new(&executables.forwarder);
                for command in [&mut speaker, &mut forwarder] {
                    command.env("FERROLB_FORWARDER_SOCKET", dir.join("forwarder.socket"));
                }
                Some(ChildGuard::start(&forwarder, &dir.join("forwarder.log"))?)
            }
        };
        Ok(Self {
            controller: start(&mut controller, CONTROLLER, "controller.log")?,
            speaker: start(&mut speaker, SPEAKER, "speaker.log")?,
            forwarder,
        })
    }

    /// Waits until the speaker announces so many IPs. If it ignores objects, waits until its number of IPs is steady.
    pub(super) fn wait_until_announced(&self, count: u32) -> Result<()> {
        let mut last = (0.0, Instant::now());
        wait::until("all IPs to be announced", TIMEOUT, || {
            let metrics = metrics(SPEAKER).map_err(|error| format!("{error:#}"))?;
            let owned = metrics.sum("ferrolb_speaker_owned_ips", "");
            if owned > last.0 {
                last = (owned, Instant::now());
            }
            let is_full = metrics.sum("ferrolb_speaker_ignored_objects", "") > 0.0
                && owned > 0.0
                && last.1.elapsed() >= STEADY;
            (is_full || owned >= f64::from(count))
                .then_some(())
                .ok_or_else(|| format!("{owned} of {count}"))
        })?;
        Ok(())
    }

    pub(super) fn measure(&self) -> Result<Measured> {
        let metrics = metrics(SPEAKER)?;
        let forwarder = self.forwarder.as_ref().map(ChildGuard::pid);
        ensure!(
            forwarder.is_none() || metrics.sum("ferrolb_speaker_forwarding", "") > 0.0,
            "the speaker does not forward"
        );
        Ok(Measured {
            forwarder: forwarder.map(Memory::of).transpose()?,
            announced: metrics.sum("ferrolb_speaker_owned_ips", ""),
            ignored: metrics.sum("ferrolb_speaker_ignored_objects", ""),
            speaker: Memory::of(self.speaker.pid())?,
            controller: Memory::of(self.controller.pid())?,
            seconds: Usage::of(self.speaker.pid())?.seconds,
            stalls: metrics.sum("ferrolb_speaker_stalls_total", ""),
        })
    }
}

/// The manifests set no memory limit, so the program must not find the limit of this machine's control group.
fn without_limit(program: &Path) -> Command {
    let script = r#"mount -t tmpfs none /sys/fs/cgroup && exec "$0" "$@""#;
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", script]).arg(program);
    command
}

fn metrics(listener: &str) -> Result<Metrics> {
    let listener: SocketAddr = listener.parse()?;
    Metrics::fetch(NETWORK, listener)
}

impl fmt::Display for Memory {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:.1} ({:.1})", self.resident, self.peak)
    }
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
