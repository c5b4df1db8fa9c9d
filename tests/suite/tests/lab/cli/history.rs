//! `history` beside what a client measures, with Kubernetes' own timers. One pod on node-2 stands for a home's DNS.

use std::net::Ipv4Addr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use ferrolb_lab::forwarding::expect_ready_for_pauses;
use ferrolb_lab::lab::{FailureMode, Options, Timing};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::probe::{Probe, Target};
use serde_json::{Value, json};

use super::browser::Browser;
use super::dashboard::serve;
use super::shell::{self, answers, run};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration, note};
use crate::harness::speakers::metric;

const VERSION: &str =
    "-n ferrolb-system get configmap ferrolb-history -ojsonpath={.metadata.resourceVersion}";
const RECOVERY: Duration = Duration::from_secs(120);
/// Outages that follow each other more closely would be one entry.
const APART: Duration = Duration::from_secs(6);

pub(crate) fn layout() -> Options {
    Options {
        timing: Timing::Default,
        ..Options::default()
    }
}

/// Runs `event`, and compares the client's longest silence with the latest outage in the history.
fn compare(
    fixture: &Fixture,
    ip: Ipv4Addr,
    kind: &str,
    event: impl FnOnce() -> Result<(), Failure>,
) -> Result<(), Failure> {
    sleep(APART);
    let probe = Probe::start(&fixture.lab.client_namespace(), Target::http((ip, 8080)))?;
    probe.expect_further(5, RECOVERY)?;
    event()?;
    one_pod::serving_node(&fixture.lab, ip)?;
    probe.expect_further(50, RECOVERY)?;
    let silence = probe.finish()?.longest.as_secs_f64();
    let lasted = fixture.wait(kind, || {
        let all = shell::json(fixture, "kubectl ferrolb history default/web")?;
        let mut entries = all["entries"].as_array().into_iter().flatten();
        let outage = entries.find_map(|entry| {
            let mut details = entry["details"].as_array()?.iter();
            Some((
                &entry["type"],
                details.find(|detail| detail["type"] == "Outage")?,
            ))
        });
        let lasted = outage
            .filter(|(found, _)| *found == kind)
            .and_then(|(_, outage)| outage["lasted"].as_f64());
        ensure(lasted.is_some(), || format!("{all:#}")).map(|()| lasted.unwrap_or_default())
    })?;
    let figures = format!(
        "{kind}: the client had no answer for {silence:.2} s, and the history says {lasted:.2} s"
    );
    note(&figures);
    // On a node that has just booted, kube-proxy is busy and applies the new endpoint up to a second later.
    let tolerance = if kind == "NodeFailed" { 2.0 } else { 1.0 };
    ensure((silence - lasted).abs() <= tolerance, || figures)
}

fn has_no_api_server_in_a_power_cut(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    lab.kill("api")?;
    lab.fail(2, FailureMode::Power)?;
    sleep(Duration::from_secs(35));
    ensure(
        metric(lab, 1, "ferrolb_speaker_services_down")? == 1.0,
        || "the alert's metric is wrong".to_owned(),
    )?;
    lab.restart("api")?;
    for command in ["status", "services -A", "explain default/web"] {
        let command = format!("kubectl ferrolb {command}");
        answers(fixture, &command, 4, &["default", "web"])?;
    }
    Ok(lab.heal(2)?)
}

pub(crate) fn agrees_with_a_client(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    one_pod::roll_out(lab, 2, Strategy::Recreate)?;
    let ip = one_pod::expose(lab, "web", &[])?;
    expect_ready_for_pauses(lab)?;
    compare(fixture, ip, "NodePaused", || {
        Ok(Pause::Machine.of(lab, 2, Duration::from_secs(8))?)
    })?;
    compare(fixture, ip, "NodeLostLink", || {
        Ok(Pause::Carrier.of(lab, 2, Duration::from_secs(3))?)
    })?;
    // A pod's exit would not do here: Kubernetes lists the pod as serving for another second or two.
    compare(fixture, ip, "ServiceDown", || {
        fixture.kubectl("-n default set selector service/web app=wbe")?;
        sleep(Duration::from_secs(4));
        fixture
            .kubectl("-n default set selector service/web app=web")
            .map(drop)
    })?;
    compare(fixture, ip, "NodeFailed", || {
        has_no_api_server_in_a_power_cut(fixture)
    })?;
    fixture.settle()?;

    let moved = configuration("")
        .to_string()
        .replace("10.77.0.240-10.77.0.250", "10.77.0.200-10.77.0.210");
    run(
        fixture,
        &format!("echo '{moved}' | kubectl apply --field-manager=flux -f-"),
    )?;
    let change = [
        "(by flux)",
        "default/web: 10.77.0.241 -> 10.77.0.201",
        "no controller was active",
    ];
    answers(fixture, "kubectl ferrolb history -A", 0, &change)?;
    answers(
        fixture,
        "kubectl ferrolb explain default/web",
        0,
        &["node-2 failed and booted again"],
    )?;
    shows_a_timeline(fixture)?;
    outlives_all_pods(fixture)
}

fn shows_a_timeline(fixture: &Fixture) -> Result<(), Failure> {
    let logs = tempfile::tempdir()?;
    let (_dashboard, url) = serve(fixture, &logs.path().join("dashboard"))?;
    let browser = Browser::start(fixture)?;
    browser.post("url", &json!({"url": url + "history/minutes"}))?;
    browser.shows("node-2 paused")?;
    browser.screenshots("timeline")?;
    let widths = browser.evaluate("[...document.querySelectorAll('rect.problem')].map(bar => bar.getBoundingClientRect().width)")?;
    let visible = widths
        .as_array()
        .into_iter()
        .flatten()
        .filter(|width| width.as_f64() > Some(5.0));
    ensure(visible.count() >= 3, || {
        format!("the outages have the widths {widths}")
    })
}

fn outlives_all_pods(fixture: &Fixture) -> Result<(), Failure> {
    let entries = || {
        Ok::<Value, Failure>(shell::json(fixture, "kubectl ferrolb history -A")?["entries"].take())
    };
    let before = entries()?;
    run(fixture, "system delete pods --all")?;
    fixture.settle()?;
    sleep(APART);
    let (after, version, start) = (entries()?, fixture.kubectl(VERSION)?, Instant::now());
    let is_kept = |entry| after.as_array().is_some_and(|all| all.contains(entry));
    ensure(before.as_array().into_iter().flatten().all(is_kept), || {
        format!("{before:#}\n{after:#}")
    })?;
    run(
        fixture,
        "kubectl ferrolb bundle all.tar.gz && tar -xOf all.tar.gz ferrolb/history.json | grep NodePaused",
    )?;
    sleep(Duration::from_secs(15).saturating_sub(start.elapsed()));
    ensure(fixture.kubectl(VERSION)? == version, || {
        "the history was written at rest".to_owned()
    })
}
