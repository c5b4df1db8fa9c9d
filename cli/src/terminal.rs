//! Prints reports on standard output, and progress and errors on standard error.

use std::io::{IsTerminal, Write};
use std::time::Duration;

use anstream::AutoStream;
use anyhow::Result;
use clap::ColorChoice;
use ferrolb_core::text::Chain;
use tokio::time::{Instant, sleep, timeout};

use crate::args::{Format, Output};
use crate::cluster::connect::Session;
use crate::question::Question;
use crate::report::text::{self, Options, printable};
use crate::report::{Exit, Report, Shape, Strictness, json};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

pub(crate) fn note(line: &str) {
    // There is no other place to report a closed standard error.
    let _ = writeln!(std::io::stderr(), "{}", printable(line));
}

/// Prints an error, and returns its text.
pub(crate) fn error(error: &anyhow::Error) -> String {
    let text = Chain(error.as_ref()).to_string();
    note(&format!("error: {text}"));
    text
}

/// Gives a script the report that it has asked for. People read the error on standard error.
pub(crate) fn show_failure(format: Format, shape: Shape, reason: &str, message: &str) {
    let report = Report::failure(shape, reason, message);
    let text = match format {
        Format::Table | Format::Wide => return,
        Format::Json => json::json(&report),
        Format::Yaml => json::yaml(&report).unwrap_or_default(),
    };
    // The exit code already tells of the failure.
    let _ = std::io::stdout().write_all(text.as_bytes());
}

fn exit(report: &Report, output: &Output) -> Exit {
    report.exit(if output.strict {
        Strictness::Strict
    } else {
        Strictness::Lenient
    })
}

fn render(report: &Report, output: &Output) -> Result<String> {
    let options = Options {
        wide: output.format == Format::Wide,
        no_headers: output.no_headers,
    };
    Ok(match output.format {
        Format::Table | Format::Wide => text::render(report, options),
        Format::Json => json::json(report),
        Format::Yaml => json::yaml(report)?,
    })
}

fn write(text: &str, output: &Output) -> std::io::Result<()> {
    let choice = match output.color {
        ColorChoice::Auto => anstream::ColorChoice::Auto,
        ColorChoice::Always => anstream::ColorChoice::Always,
        ColorChoice::Never => anstream::ColorChoice::Never,
    };
    AutoStream::new(std::io::stdout().lock(), choice).write_all(text.as_bytes())
}

/// A reader such as `head` may close the pipe early.
pub(crate) fn allow_closed_pipe(result: std::io::Result<()>) -> Result<()> {
    match result {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

pub(crate) fn show(report: &Report, output: &Output) -> Result<Exit> {
    let text = render(report, output)?;
    if output.no_headers {
        report.gaps.iter().for_each(|gap| note(&format!("? {gap}")));
    } else if text.is_empty() {
        note(match report.kind {
            "ServiceList" => "No Services found. -A lists all namespaces.",
            "PeerList" => "No BGP peers are configured.",
            "Drain" => "The node announces no address.",
            _ => "No resources found.",
        });
    }
    allow_closed_pipe(write(&text, output))?;
    Ok(exit(report, output))
}

/// A slow answer makes the pause longer, to spare a large cluster's API server.
async fn pause(started: Instant) {
    sleep(POLL_INTERVAL.max(started.elapsed())).await;
}

/// Runs until Ctrl-C. Only an error in the first round ends the watch.
pub(crate) async fn watch(question: &Question, session: &Session, output: &Output) -> Result<Exit> {
    let redraws =
        std::io::stdout().is_terminal() && matches!(output.format, Format::Table | Format::Wide);
    let separator = if output.format == Format::Yaml {
        "---\n"
    } else {
        "\n"
    };
    let mut last = None;
    loop {
        let started = Instant::now();
        match question.answer(session).await {
            Err(failure) if last.is_none() => return Err(failure),
            Err(failure) => drop(error(&failure)),
            Ok(report) => {
                let essence = Some(json::without_times(&report));
                let text = render(&report, output)?;
                let written = if redraws {
                    write!(std::io::stdout(), "{CLEAR_SCREEN}")
                        .and_then(|()| write(&(text + "\n"), output))
                } else if essence != last {
                    write(&(text + separator), output)
                } else {
                    Ok(())
                };
                if written.is_err() {
                    return allow_closed_pipe(written).map(|()| exit(&report, output));
                }
                last = essence;
            }
        }
        pause(started).await;
    }
}

/// Repeats the question until the answer is healthy, and prints the last answer.
pub(crate) async fn wait(
    question: &Question,
    session: &Session,
    output: &Output,
    shape: Shape,
    limit: Duration,
) -> Result<Exit> {
    let mut last = None;
    let mut noted = String::new();
    let polling = async {
        loop {
            let started = Instant::now();
            let obstacle = match last.insert(question.answer(session).await) {
                Ok(report) if exit(report, output) == Exit::Healthy => return,
                Ok(report) => report.findings.first().map_or_else(
                    || report.gaps.join("; "),
                    |finding| format!("{}: {}", finding.subject, finding.reason),
                ),
                Err(failure) => failure.to_string(),
            };
            if obstacle != noted {
                note(&format!("waiting: {obstacle}"));
                noted = obstacle;
            }
            pause(started).await;
        }
    };
    let ended = timeout(limit, polling).await;
    let late = format!("not healthy after {limit:?}");
    match &last {
        Some(Ok(report)) => drop(show(report, output)?),
        _ => show_failure(
            output.format,
            shape,
            "TimedOut",
            &format!("{late}: {noted}"),
        ),
    }
    if ended.is_err() {
        note(&format!("error: {late}"));
        return Ok(Exit::TimedOut);
    }
    Ok(Exit::Healthy)
}
