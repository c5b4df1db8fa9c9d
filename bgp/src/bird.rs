//! BIRD: its process, its configuration file and its control socket.
//!
//! BIRD has a container of its own, so a crash of the other container closes no session.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrolb_api::bgp_status::Connection;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::errors::BirdError;
use crate::render;
use crate::replies::BirdSession;
use crate::sessions::{Distance, Session};

const PROGRAM: &str = "/usr/sbin/bird";
/// The last file that BIRD has accepted.
const ACCEPTED: &str = "bird.conf";
const CANDIDATE: &str = "candidate.conf";
const SOCKET: &str = "bird.ctl";
/// Locked while the engine runs.
const LOCK: &str = "engine.lock";

const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
const RESTART_PAUSE: Duration = Duration::from_secs(1);
const FILE_POLL: Duration = Duration::from_millis(100);

/// The BIRD whose files are in this directory.
pub(crate) struct Bird(pub(crate) PathBuf);

/// A reply without its line codes.
struct Reply {
    is_error: bool,
    text: String,
}

impl Bird {
    /// Keeps BIRD running through SIGTERM until the result is dropped, so that a drain can finish.
    pub(crate) fn keep_running(&self) -> Result<File> {
        let path = self.0.join(LOCK);
        let file = File::create(&path).with_context(|| {
            format!("cannot create {}; check --state-directory", path.display())
        })?;
        file.lock()?;
        Ok(file)
    }

    /// Runs BIRD until `stop`. BIRD starts only with a complete file, because a session without routes
    /// would end a graceful restart. BIRD ends by SIGKILL, because SIGTERM would withdraw all routes.
    pub(crate) async fn supervise(&self, stop: &CancellationToken) -> Result<()> {
        while !stop.is_cancelled() {
            if !self.0.join(ACCEPTED).exists() {
                sleep(FILE_POLL).await;
                continue;
            }
            let mut child = self
                .command()
                .args(["-f", "-R", "-c", ACCEPTED, "-s", SOCKET])
                .spawn()
                .context("cannot start BIRD")?;
            let Some(status) = stop.run_until_cancelled(child.wait()).await else {
                self.keep_running()?;
                return Ok(child.kill().await?);
            };
            let status = status?;
            tracing::warn!(%status, "BIRD exited; restarting it");
            sleep(RESTART_PAUSE).await;
        }
        Ok(())
    }

    /// Applies a file. A refused file changes neither the running BIRD nor the next one.
    pub(crate) async fn configure(&self, text: &str) -> Result<(), BirdError> {
        let cannot_write = |error: io::Error| BirdError::Write(error.kind());
        let candidate = self.0.join(CANDIDATE);
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&candidate);
        file.and_then(|mut opened| opened.write_all(text.as_bytes()))
            .map_err(cannot_write)?;
        let (reply, outcome) = match self.request(&format!("configure \"{CANDIDATE}\"")).await {
            Ok(reply) => (reply, Ok(())),
            // BIRD may be reading the previous file right now, so the caller must try again.
            Err(error) => (self.parse_candidate().await?, Err(error)),
        };
        if reply.is_error {
            let last_line = reply.text.lines().last().unwrap_or_default();
            return Err(BirdError::Refused(last_line.to_owned()));
        }
        fs::rename(candidate, self.0.join(ACCEPTED)).map_err(cannot_write)?;
        outcome
    }

    async fn parse_candidate(&self) -> Result<Reply, BirdError> {
        let output = self
            .command()
            .args(["-p", "-c", CANDIDATE])
            .output()
            .await
            .map_err(|error| BirdError::Start(error.kind()))?;
        Ok(Reply {
            is_error: !output.status.success(),
            text: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }

    /// Reads a session back. The routes are listed only if the session differs from `before`.
    pub(crate) async fn observe(
        &self,
        session: &Session<'_>,
        before: Option<&BirdSession>,
    ) -> Result<BirdSession, BirdError> {
        let symbol = &session.symbol;
        let shown = self
            .request(&format!("show protocols all {symbol}"))
            .await?;
        let mut seen = BirdSession::new(&session.peer.name, &shown.text);
        match &session.transport {
            Err(error) => seen.session.state = Connection::Down(error.to_string()),
            Ok(transport) => {
                let path = transport.path;
                let peer = session.peer;
                let expects_link = !peer.ebgp_multi_hop && !peer.is_internal();
                if let Connection::Down(last_error) = &mut seen.session.state
                    && expects_link
                    && path.distance == Distance::Routed
                {
                    last_error.push_str("; peerAddress is in no subnet of the node");
                }
                if let Some(profile) = session.bfd() {
                    let command =
                        format!("show bfd sessions {}", render::bfd_symbol(transport.vrf));
                    let shown = self.request(&command).await?;
                    seen.read_bfd(path.neighbour, render::multiplier(profile), &shown.text);
                }
            }
        }
        if let Some(before) = before.filter(|before| before.session == seen.session) {
            return Ok(before.clone());
        }
        let routes = self
            .request(&format!("show route exported {symbol}"))
            .await?;
        seen.read_routes(&routes.text);
        Ok(seen)
    }

    fn command(&self) -> Command {
        let mut command = Command::new(PROGRAM);
        command.current_dir(&self.0);
        command
    }

    async fn request(&self, command: &str) -> Result<Reply, BirdError> {
        let exchange = async {
            let mut stream = BufReader::new(UnixStream::connect(self.0.join(SOCKET)).await?);
            let _greeting = read_reply(&mut stream).await?;
            stream.write_all(format!("{command}\n").as_bytes()).await?;
            read_reply(&mut stream).await
        };
        timeout(REPLY_TIMEOUT, exchange)
            .await
            .map_err(|_| BirdError::NoReply)?
            .map_err(|_| BirdError::NotRunning)
    }
}

/// A line begins with a space, or with four digits and `-`. The last line has four digits and a space.
async fn read_reply(stream: &mut BufReader<UnixStream>) -> io::Result<Reply> {
    let mut lines = stream.lines();
    let mut text = String::new();
    while let Some(line) = lines.next_line().await? {
        let coded = line.split_at_checked(5).filter(|_| !line.starts_with(' '));
        let (code, rest) = coded.unwrap_or(("", &line));
        text.extend([rest, "\n"]);
        if code.ends_with(' ') {
            return Ok(Reply {
                is_error: code.starts_with(['8', '9']),
                text,
            });
        }
    }
    Err(ErrorKind::UnexpectedEof.into())
}
