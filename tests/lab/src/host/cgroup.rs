//! A control group for each node and for the control plane, in every hierarchy of the
//! machine. Groups are used to find, freeze and kill processes. Independent of labs.
//!
//! Supports cgroup v1, hybrid (v1 controllers, an empty v2 tree) and v2 hosts. On v1 a group is
//! created below the caller's own; on a pure v2 host at the top of the tree, since a group with
//! processes cannot delegate controllers.

mod hierarchies;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

use crate::error::LabError;
use crate::host::{files, wait};

pub(crate) use hierarchies::Kind;

/// How long the kernel may take to freeze or to empty a group.
const DEADLINE: Duration = Duration::from_secs(10);

/// The files of a freezer. Each pair is the value for `control`, and the line that `state` has
/// once all processes have followed.
struct Freezer {
    control: &'static str,
    state: &'static str,
    frozen: (&'static str, &'static str),
    thawed: (&'static str, &'static str),
}

/// The freezers of v1 and v2.
static FREEZERS: [Freezer; 2] = [
    Freezer {
        control: "freezer.state",
        state: "freezer.state",
        frozen: ("FROZEN", "FROZEN"),
        thawed: ("THAWED", "THAWED"),
    },
    Freezer {
        control: "cgroup.freeze",
        state: "cgroup.events",
        frozen: ("1", "frozen 1"),
        thawed: ("0", "frozen 0"),
    },
];

/// A group: its directory in each hierarchy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Group {
    dirs: Vec<PathBuf>,
}

impl Group {
    /// Creates the group `name` in every hierarchy of this machine.
    pub(crate) fn create(name: &str) -> Result<Self, LabError> {
        let hierarchies = hierarchies::of_this_process()?;
        let mut dirs = Vec::new();
        for hierarchy in &hierarchies {
            if hierarchy.kind == Kind::Unified && hierarchies.len() == 1 {
                delegate_controllers(&hierarchy.dir)?;
            }
            let dir = hierarchy.dir.join(name);
            files::create_dir(&dir)?;
            if hierarchy.kind == Kind::Cpuset {
                inherit_cpuset(&dir)?;
            }
            dirs.push(dir);
        }
        Ok(Self { dirs })
    }

    /// The groups whose name begins with `prefix`, as far as visible to this process.
    pub(crate) fn find(prefix: &str) -> Result<Vec<Self>, LabError> {
        let mut groups = Vec::new();
        for hierarchy in hierarchies::of_this_process()? {
            for name in files::list(&hierarchy.dir)? {
                if name.starts_with(prefix) && hierarchy.dir.join(&name).is_dir() {
                    groups.push(Self {
                        dirs: vec![hierarchy.dir.join(name)],
                    });
                }
            }
        }
        Ok(groups)
    }

    /// Moves the calling process into the group.
    pub(crate) fn enter(&self) -> Result<(), LabError> {
        self.dirs
            .iter()
            .try_for_each(|dir| files::write_existing(&dir.join("cgroup.procs"), "0"))
    }

    /// On a pure v2 host, moves a process of the group into a leaf: a group that delegates
    /// controllers may not contain processes.
    pub(crate) fn park(&self, pid: i32) -> Result<(), LabError> {
        let Some(dir) = self.unified() else {
            return Ok(());
        };
        files::create_dir(&dir.join("outer"))?;
        files::write_existing(&dir.join("outer/cgroup.procs"), &pid.to_string())
    }

    /// The group's directory on a pure v2 host.
    fn unified(&self) -> Option<&Path> {
        match self.dirs.as_slice() {
            [dir] if dir.join("cgroup.controllers").exists() => Some(dir),
            _ => None,
        }
    }

    /// All processes in and below the group, as pids of the caller's namespace.
    #[must_use]
    pub(crate) fn pids(&self) -> BTreeSet<i32> {
        let mut pids = BTreeSet::new();
        for dir in self.dirs.iter().flat_map(|dir| tree(dir)) {
            // A group removed in the meantime contains no process.
            let text = std::fs::read_to_string(dir.join("cgroup.procs")).unwrap_or_default();
            pids.extend(
                text.lines()
                    .filter_map(|line| line.parse::<i32>().ok())
                    .filter(|pid| *pid > 0),
            );
        }
        pids
    }

    /// Gives the group `times` the default weight in the competition for CPUs.
    pub(crate) fn weigh(&self, times: u32) -> Result<(), LabError> {
        for (name, default) in [("cpu.shares", 1024), ("cpu.weight", 100)] {
            let paths = self.dirs.iter().map(|dir| dir.join(name));
            for path in paths.filter(|path| path.exists()) {
                files::write_existing(&path, &(times * default).to_string())?;
            }
        }
        Ok(())
    }

    /// Freezes or thaws the whole group.
    pub(crate) fn freeze(&self, frozen: bool) -> Result<(), LabError> {
        let (dir, freezer) = self.freezer()?;
        let (value, reached) = if frozen {
            freezer.frozen
        } else {
            freezer.thawed
        };
        wait::until("the cgroup to freeze or thaw", DEADLINE, || {
            // On v1, a process that was about to wait in vfork(2) freezes only on another request.
            files::write_existing(&dir.join(freezer.control), value)
                .map_err(|error| error.sentence())?;
            let state = files::read(&dir.join(freezer.state)).map_err(|error| error.sentence())?;
            let is_reached = state.lines().any(|line| line == reached);
            is_reached.then_some(()).ok_or(state)
        })
    }

    /// Also true while the group is still freezing.
    #[must_use]
    pub(crate) fn is_frozen(&self) -> bool {
        self.freezer().is_ok_and(|(dir, freezer)| {
            let (thawed, _) = freezer.thawed;
            files::read(&dir.join(freezer.control)).is_ok_and(|value| value.trim() != thawed)
        })
    }

    /// Kills every process in the group and waits until none is left.
    pub(crate) fn kill(&self) -> Result<(), LabError> {
        if self.is_frozen() {
            self.freeze(false)?;
        }
        wait::until("the processes to exit", Duration::from_secs(20), || {
            let pids = self.pids();
            for pid in &pids {
                // A process that has exited in the meantime needs no signal.
                let _gone = kill(Pid::from_raw(*pid), Signal::SIGKILL);
            }
            if pids.is_empty() {
                Ok(())
            } else {
                Err(format!("{} left", pids.len()))
            }
        })
    }

    /// Prepares an empty group for the next start of its node. On v2 the group is created anew,
    /// because a group that has delegated its controllers accepts no process.
    pub(crate) fn reset(&self) -> Result<(), LabError> {
        self.clear()?;
        if let Some(dir) = self.unified() {
            remove(dir)?;
            files::create_dir(dir)?;
        }
        Ok(())
    }

    /// Removes the groups of containers below this one: a new kubelet would spend seconds
    /// on each.
    fn clear(&self) -> Result<(), LabError> {
        for dir in &self.dirs {
            tree(dir)
                .iter()
                .skip(1)
                .rev()
                .try_for_each(|below| remove(below))?;
        }
        Ok(())
    }

    /// Removes the group, which must contain no processes.
    pub(crate) fn remove(&self) -> Result<(), LabError> {
        self.clear()?;
        self.dirs.iter().try_for_each(|dir| remove(dir))
    }

    /// The first freezer that the group has, with its directory.
    fn freezer(&self) -> Result<(&PathBuf, &'static Freezer), LabError> {
        let locate = |freezer: &'static Freezer| {
            let dir = self
                .dirs
                .iter()
                .find(|dir| dir.join(freezer.control).exists())?;
            Some((dir, freezer))
        };
        FREEZERS.iter().find_map(locate).ok_or(LabError::NoFreezer)
    }
}

/// The directory and all below it, parents first.
fn tree(dir: &Path) -> Vec<PathBuf> {
    let mut found = vec![dir.to_path_buf()];
    let mut next = 0;
    while let Some(dir) = found.get(next).cloned() {
        // A directory removed in the meantime is skipped.
        let names = files::list(&dir).unwrap_or_default();
        found.extend(
            names
                .iter()
                .map(|name| dir.join(name))
                .filter(|path| path.is_dir()),
        );
        next += 1;
    }
    found
}

/// An exiting process keeps its group busy for a moment after it has left `cgroup.procs`.
fn remove(dir: &Path) -> Result<(), LabError> {
    let what = format!("the removal of {}", dir.display());
    wait::until(&what, DEADLINE, || match std::fs::remove_dir(dir) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.to_string()),
        _ => Ok(()),
    })
}

/// A v1 cpuset starts empty and accepts no process until it is filled.
pub(crate) fn inherit_cpuset(dir: &Path) -> Result<(), LabError> {
    let Some(parent) = dir.parent() else {
        return Ok(());
    };
    for file in ["cpuset.cpus", "cpuset.mems"] {
        files::write_existing(&dir.join(file), files::read(&parent.join(file))?.trim())?;
    }
    Ok(())
}

/// v2: delegates all controllers of a group to its children.
pub(crate) fn delegate_controllers(dir: &Path) -> Result<(), LabError> {
    let offered = files::read(&dir.join("cgroup.controllers"))?;
    let enabled: Vec<String> = offered
        .split_whitespace()
        .map(|name| format!("+{name}"))
        .collect();
    files::write_existing(&dir.join("cgroup.subtree_control"), &enabled.join(" "))
}
