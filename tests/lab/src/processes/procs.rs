//! The lab's records of the processes it started. A pid may be reused; pid and start time
//! together identify a process.

use std::path::{Path, PathBuf};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::files;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Proc {
    /// Its pid in the root namespace.
    pub(crate) pid: i32,
    /// When it started, in clock ticks since boot (proc(5), stat field 22).
    pub(crate) start: u64,
}

impl Proc {
    /// The process that has this pid now, if any.
    pub(crate) fn of(pid: i32) -> Option<Self> {
        let (_, start) = stat(pid)?;
        Some(Self { pid, start })
    }

    /// Whether it is still running (a zombie is not).
    #[must_use]
    pub(crate) fn is_alive(&self) -> bool {
        stat(self.pid).is_some_and(|(runs, start)| runs && start == self.start)
    }

    /// Sends a signal, if it is still the same process.
    pub(crate) fn signal(&self, signal: Signal) {
        if self.is_alive() {
            // A process that has exited in the meantime needs no signal.
            let _gone = kill(Pid::from_raw(self.pid), signal);
        }
    }

    #[must_use]
    pub(crate) fn children(&self) -> Vec<i32> {
        let path = format!("/proc/{0}/task/{0}/children", self.pid);
        let text = std::fs::read_to_string(path).unwrap_or_default();
        text.split_whitespace()
            .filter_map(|pid| pid.parse().ok())
            .collect()
    }
}

/// Records a process under a name.
pub(crate) fn record(dirs: &Dirs, name: &str, proc: &Proc) -> Result<(), LabError> {
    files::write_json(&file(dirs, name), proc)
}

/// The process recorded under a name, if it is still running.
pub(crate) fn alive(dirs: &Dirs, name: &str) -> Option<Proc> {
    files::read_json::<Proc>(&file(dirs, name))
        .ok()
        .filter(Proc::is_alive)
}

/// The names of all recorded processes.
pub(crate) fn names(dirs: &Dirs) -> Result<Vec<String>, LabError> {
    let files = files::list(&dirs.file("procs"))?;
    let names = files.iter().filter_map(|file| file.strip_suffix(".json"));
    Ok(names.map(str::to_owned).collect())
}

pub(crate) fn all(dirs: &Dirs) -> Result<Vec<Proc>, LabError> {
    Ok(names(dirs)?
        .iter()
        .filter_map(|name| files::read_json(&file(dirs, name)).ok())
        .collect())
}

/// Whether a process runs this program. The lab starts some programs through a link to a file of
/// another name, such as etcd.
pub(crate) fn runs(pid: i32, name: &str) -> bool {
    let command = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let started_as = command.split('\0').next().unwrap_or_default();
    Path::new(started_as).ends_with(name) || program(pid).as_deref() == Some(name)
}

/// The name of the file that a process runs.
fn program(pid: i32) -> Option<String> {
    let exe = std::fs::read_link(format!("/proc/{pid}/exe")).ok()?;
    let name = exe.file_name()?.to_string_lossy().into_owned();
    Some(name.trim_end_matches(" (deleted)").to_owned())
}

fn file(dirs: &Dirs, name: &str) -> PathBuf {
    dirs.file("procs").join(format!("{name}.json"))
}

fn stat(pid: i32) -> Option<(bool, u64)> {
    let text =
        std::fs::read_to_string(Path::new("/proc").join(pid.to_string()).join("stat")).ok()?;
    parse(&text)
}

/// From a stat line: whether the process runs, and its start time. The program's name, in
/// parentheses, may contain spaces and parentheses itself.
fn parse(stat: &str) -> Option<(bool, u64)> {
    let (_, rest) = stat.rsplit_once(") ")?;
    let mut fields = rest.split(' ');
    let (state, threads) = (fields.next()?, fields.nth(16)?);
    // The state is that of the first thread. The ports are in use until the last one has ended.
    let runs = state != "Z" || threads != "1";
    Some((runs, fields.nth(1)?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn reads_past_a_name_with_parentheses() {
        let stat = "12 (odd) name) S 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 4242 20";
        assert_eq!(parse(stat), Some((true, 4242)));
    }

    #[test]
    fn a_process_runs_until_its_last_thread_has_ended() {
        for (threads, runs) in [(2, true), (1, false)] {
            let stat = format!("12 (a) Z 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 {threads} 0 7 0");
            assert_eq!(parse(&stat), Some((runs, 7)));
        }
    }

    #[test]
    fn a_program_is_found_by_the_name_of_its_link() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("etcd");
        files::link(Path::new("/bin/sh"), &link).unwrap();
        let mut child = Command::new(link)
            .args(["-c", "echo; read line"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let pid = i32::try_from(child.id()).unwrap();
        let found = ["etcd", "kubelet"].map(|name| runs(pid, name));
        child.wait().unwrap();
        assert_eq!(found, [true, false]);
    }

    #[test]
    fn a_reused_pid_is_another_process() {
        let me = Proc::of(i32::try_from(std::process::id()).unwrap()).unwrap();
        assert!(me.is_alive());
        assert!(
            !Proc {
                start: me.start + 1,
                ..me
            }
            .is_alive()
        );
    }
}
