//! Takes CPU time and code pages from the speakers, through the control groups that the kubelets have made.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::pauses::SPEAKERS;
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use nix::sys::stat::{major, minor};

use crate::pause::pause;
use crate::say;
use crate::testbed::{SYSTEM, Testbed};

/// The busy loops for each processor.
pub(super) const LOOPS: usize = 8;
/// An SD card that is being written serves about this many reads a second.
const READS: u32 = 10;
const EVICTIONS: u32 = 2;

/// A busy loop, which ends when it is dropped.
struct Loop(Child);

impl Drop for Loop {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Runs busy loops in the container of `program`.
pub(crate) fn busy_pod(lab: &Lab, node: u8, program: &str, time: Duration) -> Result<()> {
    let pod = *lab
        .node(node)
        .pids(program)
        .first()
        .context("the node has no pod")?;
    let members = Group::of(pod, "cpu")?.dir.join("cgroup.procs");
    let start = |_| -> Result<Loop> {
        let busy = Loop(
            Command::new("sh")
                .args(["-c", "while :; do :; done"])
                .spawn()?,
        );
        fs::write(&members, busy.0.id().to_string())?;
        Ok(busy)
    };
    let processors = std::thread::available_parallelism()?.get();
    let _loops = (0..LOOPS * processors)
        .map(start)
        .collect::<Result<Vec<_>>>()?;
    pause(time)
}

/// All nodes share the pages of a program, so this fault hits the speakers on all nodes.
pub(super) fn slow_disk(lab: &Lab, time: Duration) -> Result<()> {
    let speakers = speakers(lab);
    let faults = || {
        speakers
            .iter()
            .map(|pid| major_faults(*pid))
            .sum::<Result<u64>>()
    };
    let throttle = |reads| speakers.iter().try_for_each(|pid| limit_reads(*pid, reads));
    let before = faults()?;
    throttle(Some(READS))?;
    let evicted = (0..EVICTIONS).try_for_each(|_| {
        speakers.iter().try_for_each(|pid| reclaim(*pid))?;
        pause(time / EVICTIONS)
    });
    throttle(None)?;
    evicted?;
    let count = faults()? - before;
    say::note(&format!("the speakers waited for the disk {count} times"));
    ensure!(count > 0, "no code page was evicted");
    Ok(())
}

/// A page counts for the group that first reads it. So the speakers start again while no page of their programs is cached.
pub(super) fn charge_code_to_pods(testbed: &Testbed) -> Result<()> {
    let lab = &testbed.lab;
    let open = |pid| File::open(format!("/proc/{pid}/exe"));
    let programs = speakers(lab)
        .into_iter()
        .map(open)
        .collect::<Result<Vec<_>, _>>()?;
    let select = |value: &str| {
        let patch = format!(
            r#"{{"spec": {{"template": {{"spec": {{"nodeSelector": {{"stopped": {value}}}}}}}}}}}"#
        );
        [
            (SYSTEM, "daemonset/ferrolb-speaker"),
            ("metallb-system", "daemonset/speaker"),
        ]
        .into_iter()
        .try_for_each(|(namespace, set)| {
            lab.kubectl(["-n", namespace, "patch", set, "-p", &patch])
                .map(drop)
        })
    };
    select(r#""yes""#)?;
    while !speakers(lab).is_empty() {
        pause(Duration::from_millis(200))?;
    }
    for program in programs {
        program.sync_all()?;
        posix_fadvise(&program, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)?;
    }
    select("null")?;
    lab.kubectl([
        "-n",
        "metallb-system",
        "rollout",
        "status",
        "daemonset/speaker",
    ])?;
    testbed.wait_until_ready()
}

/// Probes run the speaker's program too, but only for a moment.
fn speakers(lab: &Lab) -> BTreeSet<i32> {
    let on_node = |node| SPEAKERS.map(|program| lab.node(node).pids(program).into_iter().min());
    (1..=lab.nodes()).flat_map(on_node).flatten().collect()
}

fn major_faults(pid: i32) -> Result<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let count = stat
        .rsplit(')')
        .next()
        .and_then(|fields| fields.split_whitespace().nth(9));
    Ok(count.context("a short stat file")?.parse()?)
}

/// The disk of the checkout, which has the lab's images. A container's own files show only their overlay.
fn disk() -> Result<String> {
    let device = fs::metadata(std::env::current_exe()?)?.dev();
    let block = PathBuf::from(format!(
        "/sys/dev/block/{}:{}",
        major(device),
        minor(device)
    ));
    let whole = if block.join("partition").exists() {
        "../dev"
    } else {
        "dev"
    };
    Ok(fs::read_to_string(block.join(whole))?.trim().to_owned())
}

fn limit_reads(pid: i32, reads: Option<u32>) -> Result<()> {
    let disk = disk()?;
    let group = Group::of(pid, "blkio")?;
    let (file, limit) = match reads {
        _ if group.is_v1 => (
            "blkio.throttle.read_iops_device",
            reads.unwrap_or(0).to_string(),
        ),
        Some(reads) => ("io.max", format!("riops={reads}")),
        None => ("io.max", "riops=max".to_owned()),
    };
    fs::write(group.dir.join(file), format!("{disk} {limit}"))
        .with_context(|| format!("cannot throttle {disk}"))
}

/// Evicts the cached pages of the pods in the speaker's QoS class, including those of its predecessors.
fn reclaim(pid: i32) -> Result<()> {
    let group = Group::of(pid, "memory")?;
    let class = group
        .dir
        .ancestors()
        .nth(2)
        .context("the speaker is in no pod")?;
    ensure!(
        class.to_string_lossy().contains("kubepods"),
        "{} is no group of a kubelet",
        class.display()
    );
    let (file, amount) = if group.is_v1 {
        ("memory.force_empty", "1")
    } else {
        ("memory.reclaim", "1G")
    };
    match fs::write(class.join(file), amount) {
        // The kernel has found less than that amount.
        Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => Ok(()),
        outcome => Ok(outcome?),
    }
}

/// The control group of a container.
struct Group {
    dir: PathBuf,
    is_v1: bool,
}

impl Group {
    fn of(pid: i32, controller: &str) -> Result<Self> {
        let text = fs::read_to_string(format!("/proc/{pid}/cgroup"))?;
        let path_of = |wanted: &str| {
            text.lines().find_map(|line| {
                let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
                controllers
                    .split(',')
                    .any(|name| name == wanted)
                    .then_some(path)
            })
        };
        let v1 = path_of(controller);
        let path = v1
            .or_else(|| path_of(""))
            .filter(|path| path.contains("kubepods"));
        let path =
            path.with_context(|| format!("process {pid} has no {controller} group of its own"))?;
        Ok(Self {
            dir: Path::new("/sys/fs/cgroup")
                .join(v1.map_or("", |_| controller))
                .join(path),
            is_v1: v1.is_some(),
        })
    }
}
