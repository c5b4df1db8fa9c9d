//! Uses the dashboard in headless Chromium, and leaves screenshots in `target/screenshots`.
//! Browser and plugin run on the lab's client, which has no route out of the lab.

use std::path::Path;

use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::{files, tools};
use k8s_openapi::ByteString;
use serde_json::{Value, json};

use super::shell::{self, answers, run};
use crate::failure::{Failure, ensure};
use crate::fixture::Fixture;

const DRIVER: &str = "http://127.0.0.1:9515";
const MARKUP: &str = "<img src=x><b>pool</b>";
const SERVICES: &str = r#"
for name in ingress mail registry; do expose $name; done
for name in metrics mqtt; do expose $name "ferrolb.io/address-pool: wide"; done
kubectl ferrolb status --wait --timeout=90s
expose shop "" "app: none""#;

/// A WebDriver session.
struct Browser<'a> {
    fixture: &'a Fixture,
    url: String,
}

impl<'a> Browser<'a> {
    fn start(fixture: &'a Fixture) -> Result<Self, Failure> {
        fixture.wait("chromedriver", || {
            fixture.on("client", &format!("curl -fsS {DRIVER}/status"))
        })?;
        let mut browser = Self {
            fixture,
            url: DRIVER.to_owned(),
        };
        // Chromium refuses to run as root with its sandbox.
        let args = [
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-background-networking",
            "--window-size=1280,900",
        ];
        let wanted = json!({"goog:chromeOptions": {"args": args}, "goog:loggingPrefs": {"browser": "WARNING"}});
        let session = browser.post("session", &json!({"capabilities": {"alwaysMatch": wanted}}))?;
        browser.url += &format!(
            "/session/{}",
            session["sessionId"].as_str().unwrap_or_default()
        );
        Ok(browser)
    }

    fn post(&self, path: &str, body: &Value) -> Result<Value, Failure> {
        let url = format!("{}/{path}", self.url);
        let reply =
            self.fixture
                .lab
                .client(["curl", "-sS", "-m90", "--json", &body.to_string(), &url])?;
        let value = serde_json::from_str::<Value>(&reply)?["value"].take();
        ensure(value.get("error").is_none(), || reply)?;
        Ok(value)
    }

    fn evaluate(&self, expression: &str) -> Result<Value, Failure> {
        self.post(
            "execute/sync",
            &json!({"script": format!("return {expression}"), "args": []}),
        )
    }

    fn shows(&self, part: &str) -> Result<(), Failure> {
        self.fixture.wait(part, || {
            let text = self.evaluate("document.body.innerText")?.to_string();
            ensure(text.contains(part), || text)
        })
    }

    /// Clicks the link to a page, and waits for a text there.
    fn follow(&self, page: &str, part: &str) -> Result<(), Failure> {
        self.evaluate(&format!(
            "document.querySelector('a[href$=\"{page}\"]').click()"
        ))?;
        self.shows(part)
    }

    /// Saves the page in both colour schemes, which must differ.
    fn screenshots(&self, name: &str) -> Result<(), Failure> {
        let devtools = |command, params: Value| {
            self.post(
                "goog/cdp/execute",
                &json!({"cmd": command, "params": params}),
            )
        };
        let mut colours = Vec::new();
        for scheme in ["light", "dark"] {
            devtools(
                "Emulation.setEmulatedMedia",
                json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]}),
            )?;
            colours.push(self.evaluate("getComputedStyle(document.body).backgroundColor")?);
            let image: ByteString = serde_json::from_value(
                devtools("Page.captureScreenshot", json!({}))?["data"].take(),
            )?;
            files::write(
                &tools::checkout().join(format!("target/screenshots/{name}-{scheme}.png")),
                image.0,
            )?;
        }
        ensure(colours[0] != colours[1], || {
            format!("one colour scheme: {colours:?}")
        })
    }
}

impl Drop for Browser<'_> {
    fn drop(&mut self) {
        // This ends Chromium. A failure here must not hide the result of the test.
        let _ = self
            .fixture
            .lab
            .client(["curl", "-sm10", "-XDELETE", &self.url]);
    }
}

/// Starts the dashboard, and returns its address.
fn serve(fixture: &Fixture, log: &Path) -> Result<(ChildGuard, String), Failure> {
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
    tools::require(&["chromedriver"])?;
    run(fixture, SERVICES)?;
    answers(fixture, "kubectl ferrolb services -A", 4, &["NoEndpoint"])?;
    let logs = tempfile::tempdir()?;
    let (dashboard, url) = serve(fixture, &logs.path().join("dashboard"))?;
    let driver = fixture
        .lab
        .command_at("client", ["chromedriver", "--port=9515"])?;
    let _driver = ChildGuard::start(&driver, &logs.path().join("driver"))?;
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
        ("/takeovers", "demo/mail"),
    ] {
        browser.follow(page, part)?;
        browser.screenshots(page.rsplit('/').next().unwrap_or_default())?;
    }

    // The open page must show a takeover without a reload.
    let drill = shell::json(fixture, "from_client drill demo/mail --yes")?;
    let new_owner = drill["moves"][0]["to"].as_str().unwrap_or("no node");
    fixture.wait("the takeover on the page", || {
        let rows = browser.evaluate("[...document.querySelectorAll('tr')].map(it => it.innerText).filter(it => it.includes('demo/mail'))")?;
        ensure(rows[1].is_string() && rows[0].to_string().contains(new_owner), || rows.to_string())
    })?;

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
