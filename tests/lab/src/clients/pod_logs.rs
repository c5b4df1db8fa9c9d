//! Follows the logs of all of FerroLB's containers, and finds panics and denied permissions in them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Marks a permission that is missing in the manifests.
const DENIAL: &str = "forbidden";
const PANIC: &str = "panicked at";

/// The logs of one lab.
pub struct Logs {
    lab: PathBuf,
    /// The containers that must have a log.
    programs: &'static [&'static str],
    /// By inode, which a rotation keeps.
    containers: BTreeMap<u64, Log>,
}

struct Log {
    /// Node, pod, container and run.
    name: String,
    /// A kubelet deletes the logs with their pod, but an open file stays readable.
    file: File,
    bytes: Vec<u8>,
    /// The denials before this offset do not count.
    excused: usize,
    /// Neither do those after this offset, at which a test removed the program's roles.
    removed: Option<usize>,
}

impl Logs {
    pub const fn new(lab: PathBuf) -> Self {
        Self {
            lab,
            programs: &["-controller-", "-speaker-", "-forwarder-"],
            containers: BTreeMap::new(),
        }
    }

    /// The speakers' pods have no forwarder.
    pub const fn expect_no_forwarder(&mut self) {
        self.programs = &["-controller-", "-speaker-"];
    }

    /// Opens the logs of new containers. A file that has just gone is no error.
    pub fn discover(&mut self) {
        for node in children(&self.lab.join("nodes")) {
            let pods = children(&node.join("var/log/pods"));
            for pod in pods.filter(|pod| name(pod).contains("ferrolb")) {
                for container in children(&pod) {
                    for run in children(&container) {
                        let parts = [&node, &pod, &container, &run].map(|path| name(path));
                        self.open(&run, parts.join("-"));
                    }
                }
            }
        }
    }

    fn open(&mut self, path: &Path, name: String) {
        if let Ok(file) = File::open(path)
            && let Ok(metadata) = file.metadata()
        {
            self.containers.entry(metadata.ino()).or_insert(Log {
                name,
                file,
                bytes: Vec::new(),
                excused: 0,
                removed: None,
            });
        }
    }

    fn read(&mut self) -> io::Result<()> {
        self.discover();
        for log in self.containers.values_mut() {
            log.file.read_to_end(&mut log.bytes)?;
        }
        Ok(())
    }

    pub fn show_no_panic(&mut self) -> io::Result<()> {
        self.lack(PANIC, |log| &log.bytes)
    }

    pub fn show_no_denial(&mut self) -> io::Result<()> {
        self.lack(DENIAL, |log| {
            let end = log.removed.unwrap_or(log.bytes.len());
            log.bytes.get(log.excused..end).unwrap_or_default()
        })
    }

    /// An installation creates the CRDs before the roles, and an uninstall removes the roles before the pods have ended.
    pub fn excuse_denials(&mut self) -> io::Result<()> {
        self.read()?;
        for log in self.containers.values_mut() {
            log.excused = log.bytes.len();
        }
        Ok(())
    }

    /// Excuses the future denials of a workload's present pods, which outlive their roles in an uninstall.
    pub fn expect_removal(&mut self, workload: &str) -> io::Result<()> {
        self.read()?;
        let logs = self.containers.values_mut();
        for log in logs.filter(|log| log.name.contains(workload)) {
            log.removed.get_or_insert(log.bytes.len());
        }
        Ok(())
    }

    fn lack(&mut self, mark: &str, part: fn(&Log) -> &[u8]) -> io::Result<()> {
        self.read()?;
        // Without these logs, the search would prove nothing.
        for program in self.programs {
            let mut logs = self.containers.values();
            ensure(
                logs.any(|log| log.name.contains(program) && !log.bytes.is_empty()),
                || format!("there is no log *{program}*"),
            )?;
        }
        let mut found = Vec::new();
        for log in self.containers.values() {
            let text = String::from_utf8_lossy(part(log));
            let lines = text
                .lines()
                .filter(|line| line.to_ascii_lowercase().contains(mark));
            found.extend(lines.map(|line| format!("{}: {line:.400}", log.name)));
        }
        ensure(found.is_empty(), || found.join("\n"))
    }

    /// Copies these logs and Kubernetes' own out of the lab, which the next test replaces.
    pub fn save(&mut self, folder: &Path) -> io::Result<()> {
        self.read()?;
        fs::create_dir_all(folder)?;
        for log in self.containers.values() {
            fs::write(folder.join(&log.name), &log.bytes)?;
        }
        for machine in children(&self.lab.join("nodes")).chain([self.lab.clone()]) {
            for log in children(&machine.join("log")).filter(|log| log.is_file()) {
                fs::copy(
                    &log,
                    folder.join(format!("{}-{}", name(&machine), name(&log))),
                )?;
            }
        }
        Ok(())
    }
}

fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> io::Result<()> {
    holds
        .then_some(())
        .ok_or_else(|| io::Error::other(otherwise()))
}

fn children(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
}

fn name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}
