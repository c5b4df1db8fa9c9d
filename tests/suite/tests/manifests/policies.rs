//! kubectl applies a manifest from top to bottom, so each admission policy must stand before the rights.

use std::fs;

use crate::chart::CHART;
use crate::objects::read;
use crate::tools::{checkout, documented_kustomization, kustomize, tool};

#[track_caller]
fn assert_policies_lead(name: &str, manifest: &str) {
    let kinds = manifest
        .lines()
        .filter_map(|line| line.strip_prefix("kind: "));
    let kinds =
        Vec::from_iter(kinds.filter(|kind| kind.contains("Role") || kind.contains("Admission")));
    let is_right = |kind: &&str| kind.contains("Role");
    assert!(!kinds.iter().all(is_right), "{name} has no policy");
    assert!(kinds.iter().is_sorted_by_key(is_right), "{name}: {kinds:?}");
}

#[test]
fn every_manifest_has_its_policies_before_its_rights() {
    for file in [
        "deploy/ferrolb.yaml",
        "deploy/ferrolb-bgp.yaml",
        "config/rbac/failed-nodes.yaml",
        "config/rbac/crds.yaml",
        "config/bgp/rbac.yaml",
        "config/api-address/rbac.yaml",
    ] {
        assert_policies_lead(file, &read(&checkout().join(file)));
    }
    let overlays = fs::read_dir(checkout().join("deploy/overlays")).expect("overlays");
    let overlays =
        overlays.map(|overlay| overlay.expect("an overlay").path().display().to_string());
    for folder in overlays.chain(["deploy", "deploy/base", "deploy/bgp"].map(str::to_owned)) {
        assert_policies_lead(&folder, &kustomize(&folder));
    }
    assert_policies_lead("docs/install.md", &documented_kustomization(1));
}

#[test]
fn the_documented_kustomization_leaves_nothing_in_the_default_namespace() {
    let rendered = documented_kustomization(2);
    assert!(rendered.contains("namespace: metallb-system"));
    assert!(!rendered.contains("ferrolb-system"), "{rendered}");
}

/// Argo CD passes the cluster's API versions to `helm template`.
#[test]
fn the_chart_refuses_to_replace_crds_that_it_cannot_look_up() {
    for (versions, install, is_refused) in [
        ("metallb.io/v1beta1", true, true),
        ("metallb.io/v1beta1", false, false),
        ("metallb.io/v1beta1,ferrolb.io/v1", true, false),
    ] {
        let mut helm = tool(
            "helm",
            [
                "template",
                "any",
                CHART,
                "--kube-version=1.36",
                "--api-versions",
                versions,
            ],
        );
        let output = helm
            .arg(format!("--set=crds.install={install}"))
            .current_dir(checkout())
            .output();
        let message = String::from_utf8_lossy(&output.expect("helm").stderr).into_owned();
        assert_eq!(
            message.contains("Set crds.install to false"),
            is_refused,
            "{versions}: {message}"
        );
    }
}
