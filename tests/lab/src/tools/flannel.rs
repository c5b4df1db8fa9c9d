//! Builds flanneld with VXLAN as its only backend. Other backends need cgo or a cloud's SDK.

use std::path::Path;

use super::{Tools, go, missing};
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, run};

const MODULE: &str = "github.com/flannel-io/flannel";

pub(super) fn ensure(tools: &Tools, progress: &dyn Progress) -> Result<(), LabError> {
    if go::is_fresh(tools, &go::FLANNEL)? {
        return Ok(());
    }
    missing::require(&[&go::compiler()])?;
    let source = run::output(go::go("list -find -f {{.Dir}}", &go::FLANNEL).arg(MODULE))?;
    let main = files::read(&Path::new(source.trim()).join("main.go"))?;
    let kept: String = main
        .split_inclusive('\n')
        .filter(|line| !imports_another_backend(line))
        .collect();
    files::write(&tools.dir().join("flannel/flanneld.go"), kept)?;
    go::ensure(tools, &go::FLANNEL, progress)
}

fn imports_another_backend(line: &str) -> bool {
    line.contains(&format!("_ \"{MODULE}/pkg/backend/")) && !line.contains("/vxlan")
}
