//! The programs that these tests run. A missing one fails them.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) fn checkout() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The output of a program; a failure ends the test.
pub(crate) fn output(command: &mut Command) -> String {
    let output = command
        .current_dir(checkout())
        .output()
        .unwrap_or_else(|error| panic!("{command:?}: {error}; run `make manifests`"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    String::from_utf8(output.stdout).expect("text")
}

/// A program that `make manifests` puts into `target/tools`.
pub(crate) fn tool<S: AsRef<OsStr>>(name: &str, args: impl IntoIterator<Item = S>) -> Command {
    let mut command = Command::new(checkout().join("target/tools").join(name));
    command.args(args);
    command
}

pub(crate) fn kustomize(folder: &str) -> String {
    output(&mut tool("kustomize", ["build", folder]))
}

/// What the first `blocks` blocks of YAML in `docs/install.md` render as one kustomization.
pub(crate) fn documented_kustomization(blocks: usize) -> String {
    let page = fs::read_to_string(checkout().join("docs/install.md")).expect("the page");
    let examples = page.split("```yaml").skip(1).take(blocks);
    let example: String = examples
        .filter_map(|rest| rest.split("```").next())
        .collect();
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("kustomization.yaml"), example).expect("a kustomization");
    let manifest = checkout().join("deploy/ferrolb.yaml");
    fs::copy(manifest, folder.path().join("ferrolb.yaml")).expect("a copy");
    kustomize(&folder.path().display().to_string())
}
