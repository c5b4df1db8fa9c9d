//! An upgrade from an earlier release, and the way back: each by `kubectl apply` of the
//! manifests, so that speakers of both versions run at the same time for a while.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{self, Release};

use super::results::Outcome;
use super::scene::Scene;
use crate::client::apply;
use crate::manifests;
use crate::pause::pause;

/// Longer than the speakers' `minReadySeconds`. Younger pods count as unavailable, and Kubernetes would
/// replace them all at once.
const READY: Duration = Duration::from_secs(8);

/// The release with this tag is replaced by this version.
pub(super) fn upgraded(scene: &Scene, tag: &str) -> Result<Outcome> {
    let (lab, present) = (&scene.testbed.lab, tools::checkout().join("deploy"));
    let release = add(lab, tag)?;
    // As if this version had never been there: it leaves objects behind that the other one
    // does not know.
    kubectl(lab, "delete", "-k", &present)?;
    apply(lab, &manifests::namespace())?;
    let pool = tools::checkout().join("config/samples/pool.yaml");
    kubectl(lab, "apply", "-f", &pool)?;
    kubectl(lab, "apply", "-k", &release.manifests)?;
    scene.settle()?;
    pause(READY)?;
    scene.observe(|| kubectl(lab, "apply", "-k", &present))
}

/// This version is replaced by the release with this tag.
pub(super) fn downgraded(scene: &Scene, tag: &str) -> Result<Outcome> {
    let lab = &scene.testbed.lab;
    let release = add(lab, tag)?;
    scene.observe(|| kubectl(lab, "apply", "-k", &release.manifests))
}

/// Gives the nodes the image of a release.
fn add(lab: &Lab, tag: &str) -> Result<Release> {
    let release = tools::release(tag, &Stderr::new())?;
    lab.add_release(&release)?;
    Ok(release)
}

fn kubectl(lab: &Lab, verb: &str, option: &str, path: &Path) -> Result<()> {
    lab.kubectl([verb, option, &path.display().to_string()])?;
    Ok(())
}
