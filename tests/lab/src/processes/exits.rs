//! Finds processes of a lab that have exited, so that a start fails at once and shows their log.

use std::path::{Path, PathBuf};

use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::{files, run};
use crate::processes::procs;
use crate::processes::procs::Proc;

/// The extension of the file beside a log, in which a node's init process counts exits.
const MARKER: &str = "exited";
/// After so many exits, a service of a node has failed. A service may exit before that because
/// another one is still starting.
const CRASH_LOOP: u32 = 3;
/// These services exit again and again until the API server is ready, and flanneld until its Node
/// has pod ranges.
const AFTER_API_SERVER: [&str; 3] = ["flanneld", "kube-controller-manager", "kube-scheduler"];
/// How many lines of a log an error shows.
const LINES: usize = 15;

/// The error for a program that has exited.
pub(crate) fn error(program: &str, log: &Path) -> LabError {
    let text = files::read(log).unwrap_or_else(|error| error.sentence());
    LabError::Exited {
        program: program.to_owned(),
        log: log.to_path_buf(),
        end: run::tail(&text, LINES).trim_end().to_owned(),
    }
}

/// Records that the service with this log has exited. The service itself is restarted.
pub(crate) fn record(log: &Path) -> Result<(), LabError> {
    files::write_json(&log.with_extension(MARKER), &(count(log) + 1))
}

fn count(log: &Path) -> u32 {
    files::read_json(&log.with_extension(MARKER)).unwrap_or(0)
}

/// Fails if this child of the caller has exited.
pub(crate) fn check_pid(pid: i32, program: &str, log: &Path) -> Result<(), LabError> {
    let running = Proc::of(pid).filter(Proc::is_alive);
    running.map(drop).ok_or_else(|| error(program, log))
}

/// Fails if the recorded process `name` has exited.
pub(crate) fn check(dirs: &Dirs, name: &str) -> Result<(), LabError> {
    if procs::alive(dirs, name).is_some() {
        return Ok(());
    }
    let init = node_logs(dirs, name).join("init.log");
    let log = if init.exists() { init } else { dirs.log(name) };
    Err(error(name, &log))
}

/// Fails if a recorded process has exited, or if a service of a node keeps exiting.
pub(crate) fn check_all(dirs: &Dirs) -> Result<(), LabError> {
    for name in procs::names(dirs)? {
        check(dirs, &name)?;
        let logs = node_logs(dirs, &name);
        for file in files::list(&logs)? {
            let log = logs.join(&file);
            if let Some(service) = file.strip_suffix(".log")
                && !AFTER_API_SERVER.contains(&service)
                && count(&log) >= CRASH_LOOP
            {
                return Err(error(&format!("{service} on {name}"), &log));
            }
        }
    }
    Ok(())
}

fn node_logs(dirs: &Dirs, node: &str) -> PathBuf {
    dirs.file("nodes").join(node).join("log")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn running() -> Proc {
        Proc::of(nix::unistd::getpid().as_raw()).unwrap()
    }

    #[test]
    fn a_dead_process_is_reported_with_the_end_of_its_log() {
        let dir = tempfile::tempdir().unwrap();
        let dirs = Dirs::at(dir.path());
        let mut dead = running();
        dead.start += 1;
        procs::record(&dirs, "etcd", &dead).unwrap();
        let log = format!("starting\n{}no space left\n", "noise\n".repeat(LINES));
        files::write(&dirs.log("etcd"), log).unwrap();
        let text = check_all(&dirs).unwrap_err().to_string();
        assert!(text.starts_with("etcd exited"), "{text}");
        assert!(
            text.ends_with("no space left") && !text.contains("starting"),
            "{text}"
        );
    }

    #[test]
    fn a_service_of_a_running_node_is_reported_if_it_keeps_exiting() {
        let dir = tempfile::tempdir().unwrap();
        let dirs = Dirs::at(dir.path());
        procs::record(&dirs, "node-2", &running()).unwrap();
        let log = dirs.node_log(2, "kubelet");
        files::write(&log, "too many open files\n").unwrap();
        for _ in 0..CRASH_LOOP {
            check_all(&dirs).unwrap();
            record(&log).unwrap();
        }
        let text = check_all(&dirs).unwrap_err().to_string();
        assert!(text.starts_with("kubelet on node-2 exited"), "{text}");
        assert!(text.ends_with("too many open files"), "{text}");
    }
}
