//! Named network namespaces (`/run/netns/NAME`): create, delete, run commands in them.
//! Independent of labs.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::errno::Errno;
use nix::mount::{MntFlags, umount2};
use nix::sched::{CloneFlags, setns};

use crate::error::LabError;
use crate::host::{files, run};

/// Where `ip netns` keeps its namespaces.
const DIR: &str = "/run/netns";
/// IPv4 settings that a new namespace inherits from the host, where Docker, ufw or systemd may
/// have turned them on.
const INHERITED: [&str; 6] = [
    "forwarding",
    "rp_filter",
    "arp_filter",
    "arp_ignore",
    "arp_announce",
    "proxy_arp",
];
/// No namespace reaches the user's HTTP proxy.
pub(crate) const NO_PROXY: [(&str, &str); 2] = [("NO_PROXY", "*"), ("no_proxy", "*")];

/// The file of a namespace.
#[must_use]
pub fn path(name: &str) -> PathBuf {
    PathBuf::from(DIR).join(name)
}

#[must_use]
pub fn exists(name: &str) -> bool {
    path(name).exists()
}

/// Creates a namespace with the loopback interface up, and the kernel's own defaults.
pub fn create(name: &str) -> Result<(), LabError> {
    run::line(&format!("ip netns add {name}"))?;
    run::line(&format!("ip -n {name} link set lo up"))?;
    enter(name, reset_inherited)?
}

fn reset_inherited() -> Result<(), LabError> {
    for interface in ["all", "default", "lo"] {
        let settings = Path::new("/proc/sys/net/ipv4/conf").join(interface);
        for setting in INHERITED {
            files::write_existing(&settings.join(setting), "0")?;
        }
    }
    Ok(())
}

/// Whether the directory of the namespaces is a mount, as it is after the first `ip netns add`.
pub(crate) fn directory_is_mounted() -> Result<bool, LabError> {
    let mounts = files::read(Path::new("/proc/self/mountinfo"))?;
    // A later mount on `/run` hides the directory's mount.
    let mut points = mounts.lines().filter_map(|line| line.split(' ').nth(4));
    Ok(points.rfind(|point| [DIR, "/run"].contains(point)) == Some(DIR))
}

/// Unmounts that directory, unless a namespace is left in it.
pub(crate) fn unmount_directory() -> Result<(), LabError> {
    unmount(Path::new(DIR), MntFlags::empty()).map(drop)
}

/// Detaches all namespaces from the caller's mount namespace, which must be private. If `/run` was
/// shared, each namespace has a second mount, hidden below the mount of the directory.
pub(crate) fn detach_all() -> Result<(), LabError> {
    while unmount(Path::new(DIR), MntFlags::MNT_DETACH)? {}
    for name in list("")? {
        while unmount(&path(&name), MntFlags::MNT_DETACH)? {}
    }
    Ok(())
}

/// Removes the topmost mount of a path; false if there is none, or if the mount is in use.
fn unmount(point: &Path, flags: MntFlags) -> Result<bool, LabError> {
    match umount2(point, flags | MntFlags::UMOUNT_NOFOLLOW) {
        Ok(()) => Ok(true),
        Err(Errno::EINVAL | Errno::ENOENT | Errno::EBUSY) => Ok(false),
        Err(source) => Err(LabError::System {
            doing: format!("unmount {}", point.display()),
            source,
        }),
    }
}

/// Deletes a namespace; a missing one is not an error.
pub fn delete(name: &str) -> Result<(), LabError> {
    if exists(name) {
        run::line(&format!("ip netns delete {name}"))?;
    }
    Ok(())
}

/// The namespaces whose name begins with `prefix`.
pub fn list(prefix: &str) -> Result<Vec<String>, LabError> {
    let mut names = files::list(DIR.as_ref())?;
    names.retain(|name| name.starts_with(prefix));
    Ok(names)
}

/// A command that runs in the namespace.
pub fn exec<S: AsRef<std::ffi::OsStr>>(name: &str, argv: impl IntoIterator<Item = S>) -> Command {
    let mut command = Command::new("nsenter");
    command
        .envs(NO_PROXY)
        .arg(format!("--net={}", path(name).display()))
        .arg("--")
        .args(argv);
    command
}

/// Runs `work` on a new thread in the namespace and returns its result. Sockets that it
/// opens and threads that it starts stay in the namespace.
pub fn enter<T: Send>(name: &str, work: impl FnOnce() -> T + Send) -> Result<T, LabError> {
    let file = open(name)?;
    let result = std::thread::scope(|scope| {
        scope
            .spawn(|| {
                setns(&file, CloneFlags::CLONE_NEWNET)?;
                Ok(work())
            })
            .join()
    });
    match result {
        Ok(entered) => entered.map_err(|source| LabError::System {
            doing: format!("enter the namespace {name}"),
            source,
        }),
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

/// Moves the calling thread into the namespace permanently.
pub fn join(name: &str) -> Result<(), LabError> {
    setns(open(name)?, CloneFlags::CLONE_NEWNET).map_err(|source| LabError::System {
        doing: format!("enter the namespace {name}"),
        source,
    })
}

fn open(name: &str) -> Result<File, LabError> {
    let path = path(name);
    File::open(&path).map_err(|source| LabError::File {
        doing: "open",
        path,
        source,
    })
}
