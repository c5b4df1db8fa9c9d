//! BIRD's files for the image `ferrolb-bgp`, which `tools/bird.sh` takes from Debian's packages.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use crate::product::{checkout, target_dir};

pub const HOST: &str = if cfg!(target_arch = "aarch64") {
    "arm64"
} else {
    "amd64"
};

/// Where the files of an architecture are.
#[must_use]
pub fn folder(architecture: &str) -> PathBuf {
    target_dir().join("bird").join(architecture)
}

/// The command that fills that folder with the current packages.
#[must_use]
pub fn fetch_command(architecture: &str) -> Command {
    let mut command = Command::new(checkout().join("tools/bird.sh"));
    command.arg(architecture).arg(folder(architecture));
    command
}

/// Each fetched file with its place in the image.
pub fn files(architecture: &str) -> io::Result<Vec<(PathBuf, String)>> {
    below(&folder(architecture), "")
}

fn below(path: &Path, place: &str) -> io::Result<Vec<(PathBuf, String)>> {
    if path.is_file() {
        return Ok(vec![(path.to_owned(), place.to_owned())]);
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        files.extend(below(
            &entry.path(),
            &format!("{place}/{}", entry.file_name().display()),
        )?);
    }
    Ok(files)
}
