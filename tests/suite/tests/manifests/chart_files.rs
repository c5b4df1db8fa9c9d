//! The chart has copies of the CRDs, rights and monitoring files. Symbolic links would not do, because
//! Flux drops them when it takes a chart from git.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::chart::CHART;
use crate::objects::read;
use crate::tools::checkout;

/// Each folder below `files`, and its source.
const SOURCES: [(&str, &str); 7] = [
    ("api-address", "config/api-address"),
    ("bgp", "config/bgp"),
    ("bgp-pods", "deploy/bgp"),
    ("crd", "config/crd"),
    ("monitoring", "deploy/monitoring"),
    ("rbac", "config/rbac"),
    ("reports", "config/reports"),
];
const NOT_COPIED: [&str; 2] = ["kustomization.yaml", "rules-test.yaml"];

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(folder).expect("a folder");
    entries.map(|entry| entry.expect("an entry").path())
}

/// The text of each file in a folder, by name.
fn texts(folder: &Path) -> BTreeMap<String, String> {
    let name = |path: &Path| path.file_name().expect("a name").display().to_string();
    let texts = entries(folder).map(|path| (name(&path), read(&path)));
    texts.collect()
}

#[test]
fn the_rendered_copies_in_the_chart_are_up_to_date() {
    for (name, source) in SOURCES {
        let copies = checkout().join(CHART).join("files").join(name);
        let mut expected = texts(&checkout().join(source));
        expected.retain(|name, _| !NOT_COPIED.contains(&name.as_str()));
        if std::env::var_os("FERROLB_RENDER").is_some() {
            entries(&copies).for_each(|path| fs::remove_file(path).expect("an old copy"));
            for (name, text) in &expected {
                fs::write(copies.join(name), text).expect("a copy");
            }
        }
        assert!(texts(&copies) == expected, "{source}: run `make generate`");
    }
}

#[test]
fn the_chart_has_no_symbolic_links() {
    let mut folders = vec![checkout().join(CHART)];
    while let Some(folder) = folders.pop() {
        for path in entries(&folder) {
            assert!(!path.is_symlink(), "{}", path.display());
            folders.extend(path.is_dir().then_some(path));
        }
    }
}
