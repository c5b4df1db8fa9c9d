//! Files that repeat the version of the workspace have the right one.

use crate::{checkout, read};

/// Each file, and how often it names the version after these words.
const NAMED: [(&str, &str, usize); 13] = [
    (
        "deploy/overlays/api-address/kustomization.yaml",
        "version: ",
        1,
    ),
    ("docs/platforms.md", "version: ", 1),
    ("docs/platforms.md", "targetRevision: ", 1),
    ("deploy/bgp/kustomization.yaml", "newTag: ", 1),
    ("deploy/bgp/kustomization.yaml", "version: ", 1),
    (
        "config/crd/kustomization.yaml",
        "app.kubernetes.io/version: ",
        1,
    ),
    (
        "deploy/base/kustomization.yaml",
        "app.kubernetes.io/version: ",
        1,
    ),
    ("deploy/base/kustomization.yaml", "newTag: ", 1),
    ("deploy/helm/ferrolb/Chart.yaml", "ersion: ", 2),
    ("Dockerfile", "image.version=\"", 1),
    ("config/samples/echo.yaml", "ferrolb-echo:", 1),
    ("deploy/examples/ingress/sites.yaml", "ferrolb-echo:", 2),
    (
        "tests/suite/tests/lab/addresses/service.rs",
        "ferrolb-echo:",
        1,
    ),
];

#[test]
fn every_file_names_the_version_of_the_workspace() {
    for (path, before, times) in NAMED {
        let named = format!("{before}{}", env!("CARGO_PKG_VERSION"));
        let found = read(&checkout().join(path)).matches(&named).count();
        assert_eq!(found, times, "{path}: {named}");
    }
}
