//! The real MetalLB in a lab, from its own manifest: the migration starts from it, and the
//! failover bench compares with it.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, run};
use crate::lab::Lab;
use crate::tools::{Need, Tools, checkout};

/// The name of the manifest, in MetalLB's repository and in `docs/migrate.md`.
pub const MANIFEST: &str = "metallb-native.yaml";
const NAMESPACE: &str = "metallb-system";
/// Where the last object of the manifest begins.
const WEBHOOKS: &str =
    "\napiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingWebhookConfiguration";

/// Installs MetalLB with pools, each given by name and spec, and announces all pools by layer 2.
/// Leaves a copy of its manifest in the file `copy`.
pub fn install(
    lab: &Lab,
    copy: &Path,
    pools: &[(&str, Value)],
    progress: &dyn Progress,
) -> Result<(), LabError> {
    install_with(
        lab,
        &copy_manifest(copy)?,
        &configuration(pools).to_string(),
        progress,
    )
}

/// Installs MetalLB for the Services of one `loadBalancerClass`, so that it can run beside FerroLB.
pub fn install_for_class(
    lab: &Lab,
    class: &str,
    pools: &[(&str, Value)],
    progress: &dyn Progress,
) -> Result<(), LabError> {
    let manifest = manifest()?.replace(
        "- args:\n",
        &format!("- args:\n        - --lb-class={class}\n"),
    );
    install_with(lab, &manifest, &configuration(pools).to_string(), progress)
}

/// Installs MetalLB in its native BGP mode, with `config/samples/bgp.yaml` as far as that mode has
/// the fields.
pub fn install_for_bgp(
    lab: &Lab,
    copy: &Path,
    pool: &str,
    progress: &dyn Progress,
) -> Result<(), LabError> {
    let sample = files::read(&checkout().join("config/samples/bgp.yaml"))?;
    let objects: Vec<_> = sample
        .split("---\n")
        .filter(|document| !document.contains("kind: BFDProfile"))
        .collect();
    let objects = objects
        .join("---\n")
        .replace("  enableGracefulRestart: true\n  bfdProfile: fast\n", "")
        .replace("ferrolb-system", NAMESPACE)
        .replace("10.90.0.0/24", pool);
    install_with(lab, &copy_manifest(copy)?, &objects, progress)
}

fn install_with(
    lab: &Lab,
    manifest: &str,
    objects: &str,
    progress: &dyn Progress,
) -> Result<(), LabError> {
    add_images(lab, progress)?;
    let apply =
        |text: &str| run::with_input(lab.kubectl_command().args(["apply", "-f", "-"]), text);
    // The webhooks come last, or they would refuse the pools until the controller is ready.
    apply(manifest.split(WEBHOOKS).next().unwrap_or_default())?;
    lab.kubectl(["wait", "--for=condition=Established", "crds", "--all"])?;
    apply(objects)?;
    apply(manifest)?;
    for workload in ["deployment/controller", "daemonset/speaker"] {
        lab.kubectl([
            "-n",
            NAMESPACE,
            "rollout",
            "status",
            workload,
            "--timeout=90s",
        ])?;
    }
    Ok(())
}

/// The folder with MetalLB's source, in the version that `tests/metallb` pins. Compiles nothing.
pub fn source() -> Result<PathBuf, LabError> {
    let go = |line| run::output(run::words(line).current_dir(checkout().join("tests/metallb")));
    go("go mod download go.universe.tf/metallb")?;
    let module = go("go list -m -f {{.Dir}} go.universe.tf/metallb")?;
    Ok(PathBuf::from(module.trim()))
}

fn manifest() -> Result<String, LabError> {
    files::read(&source()?.join("config/manifests").join(MANIFEST))
}

fn copy_manifest(copy: &Path) -> Result<String, LabError> {
    let manifest = manifest()?;
    files::write(copy, &manifest)?;
    Ok(manifest)
}

/// Builds MetalLB, and gives the nodes its images.
pub fn add_images(lab: &Lab, progress: &dyn Progress) -> Result<(), LabError> {
    Tools::standard().ensure(Need::MetalLb, progress)?;
    let manifest = manifest()?;
    let lines = manifest.lines();
    for image in lines.filter_map(|line| line.trim().strip_prefix("image: ")) {
        let program = if image.contains("/speaker:") {
            "speaker"
        } else {
            "controller"
        };
        lab.add_image(image, Tools::standard().metallb().join(program))?;
    }
    Ok(())
}

/// A list of these pools and an L2Advertisement for all.
pub fn configuration(pools: &[(&str, Value)]) -> Value {
    let object = |kind: &str, name: &str, spec: &Value| {
        json!({
            "apiVersion": "metallb.io/v1beta1", "kind": kind, "spec": spec,
            "metadata": { "name": name, "namespace": NAMESPACE },
        })
    };
    let pools = pools
        .iter()
        .map(|(name, spec)| object("IPAddressPool", name, spec));
    let items: Vec<Value> = pools
        .chain([object("L2Advertisement", "all", &json!({}))])
        .collect();
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}
