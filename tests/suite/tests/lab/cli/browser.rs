//! Headless Chromium on the lab's client, which has no route out of the lab.

use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::{files, tools};
use k8s_openapi::ByteString;
use serde_json::{Value, json};

use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

const DRIVER: &str = "http://127.0.0.1:9515";

/// A WebDriver session.
pub(super) struct Browser<'a> {
    fixture: &'a Fixture,
    url: String,
    _driver: ChildGuard,
}

impl<'a> Browser<'a> {
    pub(super) fn start(fixture: &'a Fixture) -> Result<Self, Failure> {
        tools::require(&["chromedriver"])?;
        let command = fixture
            .lab
            .command_at("client", ["chromedriver", "--port=9515"])?;
        let driver = ChildGuard::start(&command, &fixture.lab.dirs().file("chromedriver.log"))?;
        fixture.wait("chromedriver", || {
            fixture.on("client", &format!("curl -fsS {DRIVER}/status"))
        })?;
        let mut browser = Self {
            fixture,
            url: DRIVER.to_owned(),
            _driver: driver,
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

    pub(super) fn post(&self, path: &str, body: &Value) -> Result<Value, Failure> {
        let url = format!("{}/{path}", self.url);
        let reply =
            self.fixture
                .lab
                .client(["curl", "-sS", "-m90", "--json", &body.to_string(), &url])?;
        let value = serde_json::from_str::<Value>(&reply)?["value"].take();
        ensure(value.get("error").is_none(), || reply)?;
        Ok(value)
    }

    pub(super) fn evaluate(&self, expression: &str) -> Result<Value, Failure> {
        self.post(
            "execute/sync",
            &json!({"script": format!("return {expression}"), "args": []}),
        )
    }

    pub(super) fn shows(&self, part: &str) -> Result<(), Failure> {
        self.fixture.wait(part, || {
            let text = self.evaluate("document.body.innerText")?.to_string();
            ensure(text.contains(part), || text)
        })
    }

    /// Clicks the link to a page, and waits for a text there.
    pub(super) fn follow(&self, page: &str, part: &str) -> Result<(), Failure> {
        self.evaluate(&format!(
            "document.querySelector('a[href$=\"{page}\"]').click()"
        ))?;
        self.shows(part)
    }

    /// Saves the page in both colour schemes, which must differ.
    pub(super) fn screenshots(&self, name: &str) -> Result<(), Failure> {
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
