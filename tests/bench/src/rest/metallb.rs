//! MetalLB's speakers as plain processes, in the namespaces of FerroLB's. FerroLB's controller has
//! assigned the addresses.

use anyhow::Result;
use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{Need, Tools};
use ferrolb_lab::{files, metallb, netns};
use serde_json::json;

use crate::client::apply;
use crate::manifests::{self, SYSTEM};
use crate::members::Rig;

/// The speakers end when they are dropped.
pub(super) fn start(rig: &Rig, count: u8) -> Result<Vec<ChildGuard>> {
    let (lab, tools) = (&rig.lab, Tools::standard());
    tools.ensure(Need::MetalLb, &Stderr::new())?;
    let crds = metallb::source()?
        .join("config/crd/bases")
        .display()
        .to_string();
    lab.kubectl(["apply", "--server-side", "--force-conflicts", "-f", &crds])?;
    lab.kubectl(["wait", "--for=condition=Established", "crds", "--all"])?;
    let object = |kind, spec| json!({"apiVersion": "metallb.io/v1beta1", "kind": kind, "metadata": {"name": "metallb", "namespace": SYSTEM}, "spec": spec});
    // The pool overlaps FerroLB's own, so FerroLB's controller rejects it and changes nothing.
    apply(
        lab,
        &object("IPAddressPool", json!({"addresses": [manifests::MANY]})),
    )?;
    apply(lab, &object("L2Advertisement", json!({})))?;
    let keys = lab.dirs().file("memberlist");
    files::create_dir(&keys)?;
    files::write(&keys.join("secretkey"), "a key for one run of a bench")?;
    let start = |member| {
        let name = manifests::name(member);
        let mut command = netns::exec(&lab.dirs().name(&name), [tools.metallb().join("speaker")]);
        command
            .env("KUBECONFIG", &rig.kubeconfig)
            .env("METALLB_NAMESPACE", SYSTEM)
            .env("METALLB_NODE_NAME", &name)
            .env("METALLB_POD_NAME", &name)
            .env(
                "METALLB_ML_BIND_ADDR",
                Network::Lan.v4(plan::node_host(member + 1)),
            )
            .env("METALLB_ML_LABELS", "app.kubernetes.io/component=speaker")
            .env("METALLB_ML_SECRET_KEY_PATH", &keys);
        Ok(ChildGuard::start(
            &command,
            &lab.dirs().log(&format!("metallb-{member}")),
        )?)
    };
    (1..=count).map(start).collect()
}
