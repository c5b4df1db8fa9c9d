//! Imports image archives into a node's containerd. Like a real node, a node keeps its images on its disk, so
//! that a boot does not take CPU time from the other nodes.

use std::path::Path;
use std::process::Command;

use crate::error::LabError;
use crate::host::{files, run};

/// Imports the archives that the node with this disk does not have yet. `ctr` makes a command for that node.
pub(crate) fn import(
    archives: &Path,
    disk: &Path,
    ctr: impl Fn() -> Result<Command, LabError>,
) -> Result<(), LabError> {
    for name in files::list(archives)? {
        let archive = archives.join(&name);
        files::unless_current(&disk.join("imported").join(&name), &[&archive], || {
            // Without `--local`, the import takes twice as long.
            let import = ["--namespace=k8s.io", "images", "import", "--local"];
            run::output(ctr()?.args(import).arg(&archive)).map(drop)
        })?;
    }
    Ok(())
}
