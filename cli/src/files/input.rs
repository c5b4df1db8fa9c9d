//! Opens the files, directories and standard input that `-f` names.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrolb_core::config::map::decode;

use super::documents::File;

/// A ConfigMap takes up to 1 MiB; a file may have other manifests too.
const MAX_MIB: u64 = 4;

pub(crate) fn read(paths: &[PathBuf]) -> Result<Vec<File>> {
    let cannot = |path: &Path| format!("cannot read {}", path.display());
    let mut files = Vec::new();
    for path in paths {
        for path in expand(path).with_context(|| cannot(path))? {
            let text = text(&path).with_context(|| cannot(&path))?;
            files.push(File {
                name: path.display().to_string(),
                text,
            });
        }
    }
    Ok(files)
}

/// A directory stands for its manifests, as in kubectl.
fn expand(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut paths = path
        .read_dir()?
        .map(|entry| Ok(entry?.path()))
        .collect::<Result<Vec<_>>>()?;
    paths.retain(|path| {
        path.extension().is_some_and(|extension| {
            extension == "yaml" || extension == "yml" || extension == "json"
        })
    });
    paths.retain(|file| file.file_stem().is_some_and(|stem| stem != "kustomization"));
    ensure!(
        !paths.is_empty(),
        "the directory has no .yaml, .yml or .json file"
    );
    paths.sort();
    Ok(paths)
}

fn text(path: &Path) -> Result<String> {
    let input: Box<dyn Read> = if path == Path::new("-") {
        Box::new(std::io::stdin())
    } else {
        Box::new(std::fs::File::open(path)?)
    };
    let mut input = input.take((MAX_MIB << 20) + 1);
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    ensure!(input.limit() > 0, "the file is larger than {MAX_MIB} MiB");
    Ok(decode(&bytes))
}
