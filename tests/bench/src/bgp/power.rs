//! A node loses its power behind three routers without BFD or policy, with and without a drain.

use anyhow::Result;
use ferrolb_lab::bgp;
use ferrolb_lab::bgp::power::{self, Notice, Outcome};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::router::Router;
use ferrolb_lab::run;
use serde_json::{Value, json};

use crate::figures::Figures;
use crate::say::print;

/// FerroLB runs the smallest setup of the book.
pub(super) fn with_ferrolb(lab: &Lab, trials: usize) -> Result<()> {
    let routers = Router::start_all(lab)?;
    apply(
        lab,
        &json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "ferrolb", "namespace": "ferrolb-system"},
            "data": {"config.yaml": bgp::smallest_setup(&routers)?},
        }),
    )?;
    measure("FerroLB", lab, &routers, trials)
}

/// MetalLB gets the hold time of that setup.
pub(super) fn with_metallb(lab: &Lab, trials: usize) -> Result<()> {
    let routers = Router::start_all(lab)?;
    // The lab's API server cannot reach the webhook in MetalLB's controller.
    bgp::kubectl(
        lab,
        "delete validatingwebhookconfiguration metallb-webhook-configuration",
    )?;
    for router in &routers {
        apply(
            lab,
            &json!({
                "apiVersion": "metallb.io/v1beta2", "kind": "BGPPeer",
                "metadata": {"name": router.name(), "namespace": "metallb-system"},
                "spec": {"myASN": 64512, "peerASN": 64513, "peerAddress": router.address(), "holdTime": "9s"},
            }),
        )?;
    }
    measure("MetalLB native", lab, &routers, trials)
}

fn apply(lab: &Lab, object: &Value) -> Result<()> {
    run::with_input(
        lab.kubectl_command().args(["apply", "-f", "-"]),
        &object.to_string(),
    )?;
    Ok(())
}

fn measure(who: &str, lab: &Lab, routers: &[Router<'_>], trials: usize) -> Result<()> {
    power::deploy(lab)?;
    for (notice, event) in [
        (Notice::Drain, "drain, then power off"),
        (Notice::None, "power lost"),
    ] {
        let runs = (0..trials).map(|_| power::cut(routers, notice));
        let runs = runs.collect::<Result<Vec<_>, _>>()?;
        for (index, router) in routers.iter().enumerate() {
            let outcomes: Vec<_> = runs.iter().map(|run| &run[index]).collect();
            show(&format!("{who}, {:?}, {event}", router.software), &outcomes);
        }
    }
    power::remove(lab)?;
    Ok(routers.iter().try_for_each(|router| router.remove())?)
}

fn show(what: &str, outcomes: &[&Outcome]) {
    let times: Vec<_> = outcomes
        .iter()
        .map(|outcome| outcome.gone_after.as_secs_f64())
        .collect();
    let Some((Figures { median, max, .. }, first)) = Figures::of(&times).zip(outcomes.first())
    else {
        return;
    };
    let lost = outcomes
        .iter()
        .map(|outcome| format!("{} of {}", outcome.lost, outcome.sent));
    let [before, during, after] = first
        .held
        .each_ref()
        .map(|held| format!("{:?} of {:?}", held.next_hops, held.paths));
    print(&format!(
        "{what}: path gone after median {median:.1} s, maximum {max:.1} s; requests lost: {}\n  \
         next hops of all paths: {before} before, {during} without power, {after} afterwards",
        Vec::from_iter(lost).join(", ")
    ));
}
