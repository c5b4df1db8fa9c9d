//! Runs groups of the clients in `tests/visitors`, and reads their logs.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::demo::ingress::SITES;
use ferrolb_lab::tools::Tools;
use ferrolb_lab::{files, netns, wait};

use super::records::{self, Request};
use super::site::CHAT;

const TIMEOUT: Duration = Duration::from_secs(30);

/// What the clients of a group do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Kind {
    pub(crate) clients: usize,
    pub(crate) host: &'static str,
    pub(crate) flags: &'static str,
}

impl Kind {
    /// The timeout ends before TCP repeats a SYN, so that each request tests one moment only.
    pub(crate) const NEW: Self = Self {
        clients: 1,
        host: SITES[0],
        flags: "-kind=new -every=20ms -timeout=900ms",
    };
    pub(crate) const HTTP2: Self = Self {
        clients: 13,
        host: CHAT,
        flags: "-kind=http2 -every=500ms -timeout=1s",
    };
    pub(crate) const WEBSOCKET: Self = Self {
        clients: 12,
        host: CHAT,
        flags: "-kind=websocket -every=1s -timeout=1s",
    };
}

/// The way from some clients to their server.
pub(crate) struct Route {
    pub(crate) name: String,
    /// The clients' network namespace.
    pub(crate) from: String,
    pub(crate) to: SocketAddr,
}

/// A group of clients, which runs until this is dropped.
pub(crate) struct Visitors {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    pub(crate) log: PathBuf,
    _process: ChildGuard,
}

impl Visitors {
    pub(crate) fn start(name: &str, kind: Kind, route: &Route, logs: &Path) -> Result<Self> {
        let name = format!("{name}, {}", route.name);
        files::create_dir(logs)?;
        let log = logs.join(name.replace([',', '/'], "").replace(' ', "-") + ".jsonl");
        // In a session of their own, the clients get their own share of the CPUs beside the nodes.
        let mut command = netns::exec(&route.from, ["setsid"]);
        command
            .arg(Tools::standard().program("visitors"))
            .envs([("GOMAXPROCS", "1"), ("GOGC", "400")])
            .args(kind.flags.split(' '))
            .args(["-host", kind.host, "-address", &route.to.to_string()])
            .arg(format!("-count={}", kind.clients));
        let process = ChildGuard::start(&command, &log)?;
        Ok(Self {
            name,
            kind,
            log,
            _process: process,
        })
    }

    /// Waits until each client has had an answer.
    pub(crate) fn wait_until_served(&self) -> Result<()> {
        let what = format!("an answer for each client in {}", self.log.display());
        Ok(wait::until(&what, TIMEOUT, || {
            let requests = self.requests().map_err(|error| format!("{error:#}"))?;
            let served = records::served(&requests);
            (served == self.kind.clients)
                .then_some(())
                .ok_or_else(|| format!("{served} have one"))
        })?)
    }

    /// The requests that have ended so far.
    pub(crate) fn requests(&self) -> Result<Vec<Request>> {
        let log = files::read(&self.log)?;
        log.split_inclusive('\n')
            .filter(|line| line.ends_with('\n'))
            .map(|line| {
                serde_json::from_str(line).with_context(|| format!("{}: {line}", self.name))
            })
            .collect()
    }

    /// Ends busy clients, and returns the requests that had ended by `end`.
    pub(crate) fn finish(self, end: f64) -> Result<Vec<Request>> {
        let mut requests = self.requests()?;
        // Clients that have stopped have no failures either.
        let is_recent = |request: &Request| request.ended > end - 5.0;
        ensure!(
            requests.last().is_some_and(is_recent),
            "{} ends too early",
            self.log.display()
        );
        requests.retain(|request| request.ended <= end);
        Ok(requests)
    }
}

/// The time as the clients log it.
pub(crate) fn now() -> f64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}
