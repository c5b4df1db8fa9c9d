//! The steps of the BGP demo.

use std::time::Duration;

use super::StepError;
use super::printer::Printer;
use super::steps::summary;
use crate::clients::observe;
use crate::clients::probe::{Probe, Target};
use crate::host::{netns, run, wait};
use crate::lab::{FailureMode, Lab};
use crate::scenarios::bgp::{self, HTTP, IP};
use crate::scenarios::router::{Router, Software};

const TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn run(lab: &Lab, out: &mut Printer<'_>) -> Result<(), StepError> {
    let all: Vec<u8> = (1..=lab.nodes()).collect();
    out.step("Start an FRR router, install ferrolb-bgp, and create a peer, a pool and a Service")?;
    let router = Router::start(lab, Software::Frr)?;
    out.command("kubectl apply -f deploy/ferrolb-bgp.yaml")?;
    bgp::install(lab)?;
    for sample in ["bgp", "echo", "service-routed"] {
        let words = format!("apply -f config/samples/{sample}.yaml");
        out.command(&format!("kubectl {words}"))?;
        out.text(&bgp::kubectl(lab, &words)?)?;
    }
    out.step("The router spreads the address over all nodes")?;
    show(router, &all, out)?;
    out.step("Disconnect a node while the client behind the router sends 50 requests a second")?;
    let probe = Probe::start(&router.client(), Target::http(HTTP))?;
    probe.expect("an answer", TIMEOUT, |_| true)?;
    out.command("cargo lab fail node-1 --how link")?;
    lab.fail(1, FailureMode::Link)?;
    let shown = show(router, &all[1..], out);
    let requests = probe.finish();
    lab.heal(1)?;
    shown?;
    out.text(&summary(&requests?))?;
    out.step("Reconnect the node; its route returns")?;
    out.command("cargo lab heal node-1")?;
    show(router, &all, out)
}

/// Shows the route by these nodes, some answers, and the Service's condition.
fn show(router: Router<'_>, nodes: &[u8], out: &mut Printer<'_>) -> Result<(), StepError> {
    out.command(&format!("cargo lab exec router -- ip route show {IP}"))?;
    out.text(&router.expect(IP, nodes)?)?;
    let url = format!("http://{IP}/");
    out.command(&format!(
        "cargo lab exec remote -- curl {url}    # four times"
    ))?;
    for _ in 0..4 {
        out.text(&run::output(&mut netns::exec(
            &router.client(),
            observe::curl_command(&url),
        ))?)?;
    }
    let message = wait::until("the condition to name the nodes", 3 * TIMEOUT, || {
        let words = r#"-n demo get service routed -ojsonpath={..conditions[?(@.reason=="Announced")].message}"#;
        let message = bgp::kubectl(router.lab, words).map_err(|error| error.sentence())?;
        if message.contains(&format!("BGP from node-{}", nodes[0])) {
            Ok(message)
        } else {
            Err(message)
        }
    })?;
    Ok(out.text(&format!("ferrolb.io/Announced: {message}"))?)
}
