//! Programs of Debian packages, unpacked with what they need. Installing the packages would
//! start their services on this machine.

use std::path::{Path, PathBuf};

use super::{Tools, missing};
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, run};

/// A DNS server, three routers, and jq for the routes of GoBGP.
const PACKAGES: &str = "bind9 bird2 frr gobgpd jq";

/// Downloads and unpacks the packages, unless that was done before.
pub(super) fn ensure(tools: &Tools, progress: &dyn Progress) -> Result<(), LabError> {
    let stamp = tools.stamps().join("debian");
    if files::read_if_there(&stamp)?.as_deref() == Some(PACKAGES) {
        return Ok(());
    }
    missing::require_root()?;
    missing::require(&["apt-get", "dpkg-deb", "ldd"])?;
    progress.step(&format!("downloading the Debian packages {PACKAGES}"));
    let root = root(tools);
    files::remove_dir(&root)?;
    let archives = root.join("archives");
    download(&archives)?;
    for name in files::list(&archives)? {
        if name.ends_with(".deb") {
            let mut unpack = run::words("dpkg-deb --extract");
            run::output(unpack.arg(archives.join(name)).arg(&root))?;
        }
    }
    files::remove_dir(&archives)?;
    files::write(&stamp, PACKAGES)
}

/// Downloads the packages and their dependencies, except for installed packages.
fn download(archives: &Path) -> Result<(), LabError> {
    files::create_dir(&archives.join("partial"))?;
    let mut command =
        run::words("apt-get install --yes --download-only --reinstall --no-install-recommends");
    command
        .arg("--option")
        .arg(format!("Dir::Cache::Archives={}", archives.display()))
        .args(PACKAGES.split(' '));
    match run::output(&mut command) {
        // Usually because the lists of packages are missing or old.
        Err(LabError::Failed { .. }) => {
            run::line("apt-get --quiet update")?;
            run::output(&mut command).map(drop)
        }
        result => result.map(drop),
    }
}

/// The words of a command that runs an unpacked program with its libraries.
pub(crate) fn unpacked(program: &str) -> Vec<String> {
    let root = root(&Tools::standard());
    let libraries = format!("LD_LIBRARY_PATH={}", library_path(&root));
    let program = place(&root, program).display().to_string();
    vec!["env".to_owned(), libraries, program]
}

pub(super) fn root(tools: &Tools) -> PathBuf {
    tools.dir().join("debian")
}

fn place(root: &Path, program: &str) -> PathBuf {
    root.join("usr/sbin").join(program)
}

/// Where the packages have their libraries.
pub(super) fn library_path(root: &Path) -> String {
    let folder = format!("{}-linux-gnu", std::env::consts::ARCH);
    let below = |parent: &str| root.join(parent).join(&folder).display().to_string();
    format!("{0}:{0}/frr:{1}", below("usr/lib"), below("lib"))
}
