//! Uses the dashboard in headless Chromium, and leaves screenshots in `target/screenshots`.
//! Browser and plugin run on the lab's client, which has no route out of the lab.

use std::path::Path;

use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::{files, tools};
use serde_json::json;

use super::browser::Browser;
use super::shell::{self, answers, run};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

const MARKUP: &str = "<img src=x><b>pool</b>";
const SERVICES: &str = r#"
for name in ingress mail registry; do expose $name; done
for name in metrics mqtt; do expose $name "ferrolb.io/address-pool: wide"; done
kubectl ferrolb status --wait --timeout=90s
expose shop "" "app: none""#;

/// Starts the dashboard, and returns its address.
pub(super) fn serve(fixture: &Fixture, log: &Path) -> Result<(ChildGuard, String), Failure> {
    let mut command = fixture.lab.command_at(
        "client",
        [tools::Tools::standard().plugins().join("kubectl-ferrolb")],
    )?;
    command
        .args([
            "dashboard",
            "--server=https://10.77.0.10:6443",
            "--kubeconfig",
        ])
        .arg(fixture.lab.dirs().file("admin.kubeconfig"));
    let child = ChildGuard::start(&command, log)?;
    let text = fixture.wait("the dashboard", || {
        let text = files::read(log)?;
        ensure(text.contains("Ctrl-C"), || text.clone()).map(|()| text)
    })?;
    Ok((child, text.lines().next().unwrap_or_default().to_owned()))
}

pub(crate) fn works_in_chromium(fixture: &Fixture) -> Result<(), Failure> {
    run(fixture, SERVICES)?;
    answers(fixture, "kubectl ferrolb services -A", 4, &["NoEndpoint"])?;
    let logs = tempfile::tempdir()?;
    let (dashboard, url) = serve(fixture, &logs.path().join("dashboard"))?;
    let browser = Browser::start(fixture)?;
    browser.post("url", &json!({"url": url}))?;
    browser.shows("demo/shop: NoEndpoint")?;
    browser.shows("3 speakers, all connected")?;
    browser.screenshots("overview")?;
    for (page, part) in [
        ("/demo/mail", "Last request"),
        ("/pools", "Withheld"),
        ("/nodes", "Eligible"),
        ("/peers", "Sessions"),
        ("/history", "pool lan"),
    ] {
        browser.follow(page, part)?;
        browser.screenshots(page.rsplit('/').next().unwrap_or_default())?;
    }

    // The open page must show a takeover without a reload.
    let drill = shell::json(fixture, "from_client drill demo/mail --yes")?;
    let new_owner = drill["moves"][0]["to"].as_str().unwrap_or("no node");
    browser.shows(&format!("demo/mail moved to {new_owner}"))?;

    run(
        fixture,
        &format!("expose markup \"ferrolb.io/address-pool: '{MARKUP}'\""),
    )?;
    browser.follow("/services", "UnknownPool")?;
    browser.screenshots("services")?;
    browser.follow("/demo/markup", MARKUP)?;
    let foreign = browser.evaluate("performance.getEntriesByType('resource').map(it => it.name).filter(it => !it.startsWith(location.origin))")?;
    let console = browser.post("se/log", &json!({"type": "browser"}))?;
    ensure(foreign == json!([]) && console == json!([]), || {
        format!("{foreign} {console}")
    })?;
    drop(dashboard);
    browser.shows("disconnected")?;
    run(fixture, "clean_up").map(drop)
}
