//! Programs as conda-forge builds them, which takes seconds instead of the minutes that compiling
//! takes. Used where `micromamba` is installed.

use std::path::PathBuf;

use super::{Tools, missing};
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, run};

pub(super) const KUBERNETES: &str = "kubernetes-server=1.34 kubernetes-client=1.34";

/// Installs packages in the directory `name`, unless that was done before, and returns where
/// their programs are. Nothing if that is not possible here, for example without a network.
pub(super) fn install(
    tools: &Tools,
    name: &str,
    packages: &str,
    progress: &dyn Progress,
) -> Result<Option<PathBuf>, LabError> {
    let (root, stamp) = (tools.dir().join(name), tools.stamps().join(name));
    if files::read_if_there(&stamp)?.as_deref() == Some(packages) {
        return Ok(Some(root.join("bin")));
    }
    if missing::on_path("micromamba").is_none() {
        return Ok(None);
    }
    progress.step(&format!("downloading {packages} from conda-forge"));
    files::remove_dir(&root)?;
    let mut install = run::words("micromamba create --yes --channel conda-forge --prefix");
    match run::output(install.arg(&root).args(packages.split(' '))) {
        Ok(_) => files::write(&stamp, packages).map(|()| Some(root.join("bin"))),
        Err(error) => {
            progress.step(&format!("this failed: {error}"));
            Ok(None)
        }
    }
}
