//! The overlays in `deploy/overlays`: each installs everything, with the change that it is for.

use std::collections::BTreeSet;
use std::fs;

use crate::objects::{Objects, read};
use crate::tools::{checkout, kustomize};

const SPEAKER: &str = "DaemonSet ferrolb-system/ferrolb-speaker.spec.template.spec";
const CONTROLLER: &str = "Deployment ferrolb-system/ferrolb-controller.spec.template.spec";
const RELEASE: &str = r#""release":"kube-prometheus-stack""#;

/// Each overlay, and for each object that it changes or adds: which, and a part of its new value.
const OVERLAYS: [(&str, &[(&str, &str)]); 4] = [
    (
        "metallb",
        &[
            (
                CONTROLLER,
                r#"{"name":"FERROLB_METALLB_NAMESPACE","value":"metallb-system"}"#,
            ),
            ("Role metallb-system/", r#""resourceNames":["config"]"#),
            ("RoleBinding metallb-system/", "ferrolb-controller"),
        ],
    ),
    (
        "monitoring",
        &[
            ("ConfigMap ferrolb-system/ferrolb-dashboard", "panels"),
            ("PodMonitor ferrolb-system/ferrolb", RELEASE),
            ("PrometheusRule ferrolb-system/ferrolb", RELEASE),
        ],
    ),
    (
        "registry",
        &[
            (SPEAKER, "registry.example/ferrolb:"),
            (CONTROLLER, "registry.example/ferrolb:"),
        ],
    ),
    (
        "workers",
        &[(
            SPEAKER,
            r#"{"key":"node-role.kubernetes.io/control-plane","operator":"DoesNotExist"}"#,
        )],
    ),
];

const CRDS: &str = "CustomResourceDefinition";

#[test]
fn each_overlay_changes_what_it_is_for_and_nothing_else() {
    let base = Objects::of(&kustomize("deploy")).without(CRDS);
    for (overlay, expected) in OVERLAYS {
        let objects = Objects::of(&kustomize(&format!("deploy/overlays/{overlay}")));
        let changes = objects.without(CRDS).difference(&base);
        assert_eq!(changes.len(), expected.len(), "{overlay}: {changes:?}");
        for (change, (object, value)) in changes.iter().zip(expected) {
            let (now, _) = change.rsplit_once(" / ").expect("two values");
            let is_expected = now.starts_with(object) && now.contains(value);
            assert!(is_expected, "{overlay}: {change}");
        }
    }
}

/// `kubectl apply` would replace the CRDs of an installed MetalLB.
#[test]
fn no_manifest_and_no_overlay_has_a_crd_of_metallb() {
    let folders = fs::read_dir(checkout().join("deploy/overlays")).expect("overlays");
    let overlays =
        folders.map(|folder| kustomize(&folder.expect("an overlay").path().display().to_string()));
    let files =
        ["deploy/ferrolb.yaml", "deploy/ferrolb-bgp.yaml"].map(|file| read(&checkout().join(file)));
    for manifest in overlays.chain(files) {
        let objects = Objects::of(&manifest);
        let mut crds = objects.names().filter(|name| name.starts_with(CRDS));
        assert_eq!(crds.find(|name| name.ends_with("metallb.io")), None);
    }
}

#[test]
fn the_tests_above_know_all_overlays() {
    let folders = fs::read_dir(checkout().join("deploy/overlays")).expect("overlays");
    let names = folders.map(|folder| folder.expect("an overlay").file_name());
    let names: BTreeSet<_> = names
        .map(|name| name.to_string_lossy().into_owned())
        .collect();
    let known = OVERLAYS.map(|(overlay, _)| overlay.to_owned());
    // The modules `api_address`, `bgp` and `forwarding` test their overlays.
    assert_eq!(
        names,
        known
            .into_iter()
            .chain(["api-address", "bgp", "forwarding", "no-forwarding"].map(str::to_owned))
            .collect()
    );
}
