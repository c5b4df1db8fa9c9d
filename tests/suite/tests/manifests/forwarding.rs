//! The ways to turn forwarding off, and the ways of 0.2.0 to turn it on.

use std::fs;

use serde_json::json;

use crate::chart::rendered;
use crate::objects::Objects;
use crate::tools::{checkout, kustomize};

const SPEAKER: &str = "DaemonSet ferrolb-system/ferrolb-speaker";

#[test]
fn one_overlay_and_one_value_remove_every_trace_of_the_forwarder() {
    let overlay = Objects::of(&kustomize("deploy/overlays/no-forwarding"));
    let chart = rendered(&json!({"forwarding": {"enabled": false}}));
    assert_eq!(chart.difference(&overlay.like_the_chart()), [""; 0]);
    let speaker = chart.get(SPEAKER).to_string();
    assert!(
        !speaker.contains("forwarder") && !speaker.contains("NET_ADMIN"),
        "{speaker}"
    );
    assert_eq!(
        chart.without("DaemonSet"),
        rendered(&json!({})).without("DaemonSet")
    );
}

#[test]
fn what_turned_forwarding_on_gives_the_default() {
    let default = rendered(&json!({}));
    let values = json!({"forwarding": {"enabled": true, "resources": null}});
    assert_eq!(rendered(&values), default);
    let own = tempfile::tempdir_in(checkout().join("target")).expect("a folder");
    let text = "resources: [../../deploy/base]\ncomponents: [../../deploy/forwarding]\n";
    fs::write(own.path().join("kustomization.yaml"), text).expect("a file");
    for folder in ["deploy/overlays/forwarding", &own.path().to_string_lossy()] {
        let objects = Objects::of(&kustomize(folder)).like_the_chart();
        assert_eq!(default.difference(&objects), [""; 0], "{folder}");
    }
}

/// `helm upgrade --reuse-values` keeps the defaults of the earlier chart.
#[test]
fn values_without_the_section_leave_forwarding_off() {
    let off = rendered(&json!({"forwarding": {"enabled": false}}));
    assert_eq!(rendered(&json!({"forwarding": null})), off);
}
