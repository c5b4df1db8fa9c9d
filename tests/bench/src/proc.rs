//! What a process has used, and the whole machine, from `/proc`.

use anyhow::{Context, Result, bail};
use nix::unistd::{SysconfVar, sysconf};

/// What a process has used so far.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Usage {
    /// Processor time in user and kernel mode, in seconds.
    pub(crate) seconds: f64,
    /// Resident memory, in MiB.
    pub(crate) resident: f64,
}

/// The MiB of memory that no file backs, the descriptors and the threads of a process.
pub(crate) fn held(pid: i32) -> Option<[f64; 3]> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let descriptors = std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count();
    Some([
        field(&status, "RssAnon:")? / 1024.0,
        descriptors as f64,
        field(&status, "Threads:")?,
    ])
}

impl Usage {
    /// Of this process, its threads included.
    pub(crate) fn of(pid: u32) -> Result<Self> {
        Self::read(&format!("/proc/{pid}"))
    }

    /// Processor time of the thread of that name, and the memory of its process.
    pub(crate) fn of_thread(pid: u32, name: &str) -> Result<Self> {
        for task in std::fs::read_dir(format!("/proc/{pid}/task"))? {
            let path = task?.path();
            if std::fs::read_to_string(path.join("comm"))?.trim_end() == name {
                return Self::read(&path.display().to_string());
            }
        }
        bail!("process {pid} has no thread {name}");
    }

    fn read(folder: &str) -> Result<Self> {
        let read = |file: &str| {
            let path = format!("{folder}/{file}");
            std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))
        };
        let ticks = ticks(&read("stat")?).context("no processor time in stat")?;
        let resident = field(&read("status")?, "VmRSS:").context("no VmRSS in status")?;
        let second = sysconf(SysconfVar::CLK_TCK)?.context("no clock ticks")?;
        Ok(Self {
            seconds: ticks / u32::try_from(second).map(f64::from)?,
            resident: resident / 1024.0,
        })
    }
}

/// The time of all processors so far, in clock ticks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Processors {
    all: u64,
    idle: u64,
}

impl Processors {
    pub(crate) fn now() -> Result<Self> {
        let stat = std::fs::read_to_string("/proc/stat").context("cannot read /proc/stat")?;
        Self::read(&stat).context("no processor time in /proc/stat")
    }

    /// The share of their time that was used since an earlier moment.
    pub(crate) fn used_since(self, earlier: Self) -> f64 {
        let all = self.all.saturating_sub(earlier.all);
        let idle = self.idle.saturating_sub(earlier.idle);
        all.saturating_sub(idle) as f64 / all.max(1) as f64
    }

    /// The first line: user, nice, system, idle, iowait, irq, softirq, steal. Then follow parts of
    /// user and nice.
    fn read(stat: &str) -> Option<Self> {
        let line = stat.lines().next()?.strip_prefix("cpu ")?;
        let fields = line.split_whitespace().take(8).map(str::parse::<u64>);
        let fields: Vec<u64> = fields.collect::<Result<_, _>>().ok()?;
        Some(Self {
            all: fields.iter().sum(),
            idle: fields.get(3)? + fields.get(4)?,
        })
    }
}

/// The sum of fields 14 and 15 of a stat line (proc(5)).
/// The program's name before them may hold spaces.
fn ticks(stat: &str) -> Option<f64> {
    let (_, rest) = stat.rsplit_once(") ")?;
    let mut fields = rest.split(' ').skip(14 - 3);
    let mut next = || fields.next()?.parse::<f64>().ok();
    Some(next()? + next()?)
}

fn field(status: &str, name: &str) -> Option<f64> {
    let line = status.lines().find(|line| line.starts_with(name))?;
    line.split_whitespace().nth(1)?.parse().ok()
}

/// The most MiB that the kernel has charged to the cgroup of a process, its own memory for tables included.
pub(crate) fn container_peak(pid: i32) -> Result<f64> {
    let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup"))?;
    let group = |marker: &str| {
        groups
            .lines()
            .find_map(|line| Some(line.split_once(marker)?.1))
    };
    let file = match group(":memory:") {
        Some(path) => format!("/sys/fs/cgroup/memory{path}/memory.max_usage_in_bytes"),
        None => format!(
            "/sys/fs/cgroup{}/memory.peak",
            group("0::").unwrap_or_default()
        ),
    };
    let bytes: f64 = std::fs::read_to_string(file)?.trim().parse()?;
    Ok(bytes / f64::from(1 << 20))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_past_a_name_with_parentheses() {
        let stat = "12 (odd) name) S 1 2 3 4 5 6 7 8 9 10 300 20 0 0 20";
        assert_eq!(ticks(stat).map(f64::to_bits), Some(320f64.to_bits()));
    }

    #[test]
    fn waiting_for_a_disk_is_no_use_of_a_processor() {
        let read = |line: &str| Processors::read(line).unwrap();
        let earlier = read("cpu  100 0 50 800 50 0 0 0 99 0\ncpu0 1 1 1 1 1 1 1 1 1 1");
        let now = read("cpu  110 5 60 850 70 2 2 1 99 0");
        assert_eq!(now.used_since(earlier).to_bits(), 0.3f64.to_bits());
        assert!(Processors::now().unwrap().all > 0);
    }

    #[test]
    fn this_process_has_memory() {
        let usage = Usage::of(std::process::id()).unwrap();
        assert!(usage.resident > 0.0 && usage.seconds >= 0.0);
    }
}
