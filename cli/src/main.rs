//! `kubectl ferrolb`: shows and explains the state of FerroLB.
//!
//! `cluster` reads a snapshot (`model`), `checks` and `views` turn the snapshot into a `report`, and
//! `terminal` or `dashboard` shows the report.

mod args;
mod book;
mod bundle;
mod checks;
mod cluster;
mod completion;
mod dashboard;
mod drill;
mod files;
mod history;
mod model;
mod plan;
mod question;
mod redact;
mod report;
mod terminal;
#[cfg(test)]
mod tests;
mod views;

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::error::ErrorKind;
use clap::{CommandFactory, Parser};
use ferrolb_core::names::NAMESPACE;

use args::{Cli, Command, Connection, Format, NO_COMMAND, Output, Target};
use cluster::connect::{Session, connect};
use drill::IfUnreachable;
use files::select::Namespaces;
use history::Scope;
use plan::Verb;
use question::{Detail, Question};
use report::Exit;

#[tokio::main(worker_threads = 2)]
async fn main() -> ExitCode {
    let words: Vec<_> = std::env::args_os()
        .map(|argument| argument.to_string_lossy().into_owned())
        .collect();
    let exit = match &words[..] {
        [_, first, rest @ ..] if first == completion::COMPLETE => {
            print(completion::candidates(rest).as_bytes()).unwrap_or(Exit::Unknown)
        }
        _ => match parse() {
            Ok(cli) => Box::pin(run_or_report(cli)).await,
            Err(error) if !error.use_stderr() => error.exit(),
            Err(error) => {
                let _ = error.print();
                terminal::show_failure(
                    Format::among(&words),
                    NO_COMMAND,
                    "Usage",
                    &error.to_string(),
                );
                Exit::Usage
            }
        },
    };
    ExitCode::from(exit as u8)
}

async fn run_or_report(cli: Cli) -> Exit {
    let format = cli.output.format;
    let shape = cli.command.shape();
    let (exit, reason, message) = match run(cli).await {
        Ok(Exit::Interrupted) => (
            Exit::Interrupted,
            "Interrupted",
            "a signal has ended the command".to_owned(),
        ),
        Ok(exit) => return exit,
        Err(error) => (Exit::Unknown, "Failed", terminal::error(&error)),
    };
    terminal::show_failure(format, shape, reason, &message);
    exit
}

fn parse() -> Result<Cli, clap::Error> {
    let cli = Cli::try_parse()?;
    let can_watch = match &cli.command {
        Command::Status { wait, .. } => !wait,
        Command::Check { filename, .. } => filename.is_empty(),
        Command::Drill { .. }
        | Command::Plan { .. }
        | Command::Bundle { .. }
        | Command::Dashboard { .. }
        | Command::Completion { .. } => false,
        _ => true,
    };
    if cli.output.watch && !can_watch {
        let message = "--watch does not work with --wait, check -f, plan, drill, bundle, dashboard or completion";
        return Err(Cli::command().error(ErrorKind::ArgumentConflict, message));
    }
    Ok(cli)
}

fn print(bytes: &[u8]) -> Result<Exit> {
    terminal::allow_closed_pipe(std::io::stdout().write_all(bytes)).map(|()| Exit::Healthy)
}

async fn run(cli: Cli) -> Result<Exit> {
    let flags = &cli.connection;
    let output = &cli.output;
    let question = match cli.command {
        Command::Completion { shell } => return print(&completion::script(&shell)),
        Command::Check { pre: true, .. } => Question::Precheck,
        Command::Check { filename, .. } if filename.is_empty() => Question::Check,
        Command::Check {
            filename,
            metallb_namespace,
            ..
        } => return check_files(&filename, metallb_namespace.as_deref(), flags, output),
        Command::Status { wait: false, .. } => status(flags),
        Command::Status { timeout, .. } => {
            let session = connect(flags).await?;
            let shape = cli.command.shape();
            return terminal::wait(&status(flags), &session, output, shape, timeout).await;
        }
        Command::Services(filter) => {
            let session = connect(flags).await?;
            let current = session.client.default_namespace().to_owned();
            let namespace = (!flags.all_namespaces).then_some(current);
            return ask(&Question::Services { namespace, filter }, &session, output).await;
        }
        Command::History {
            target,
            node,
            since,
        } => {
            let session = connect(flags).await?;
            let scope = history_scope(target, node, flags, session.client.default_namespace());
            return ask(&Question::History(scope, since), &session, output).await;
        }
        Command::Pools => Question::Pools,
        Command::Nodes => Question::Nodes,
        Command::Peers => Question::Peers,
        Command::Explain { target, events } => Question::Explain(target, Detail::new(events)),
        Command::Plan { filename, delete } => {
            Question::Plan(files::input::read(&filename)?, Verb::new(delete))
        }
        Command::Drain { node, .. } => Question::Drain(node),
        Command::Drill { target, force, .. } => {
            let unreachable = if force {
                IfUnreachable::Move
            } else {
                IfUnreachable::Refuse
            };
            let report = drill::run(&connect(flags).await?, &target, unreachable).await?;
            return report.map_or(Ok(Exit::Interrupted), |report| {
                terminal::show(&report, output)
            });
        }
        Command::Bundle { file, since } => {
            let report = bundle::run(&connect(flags).await?, file.as_deref(), since).await?;
            return terminal::show(&report, output);
        }
        Command::Dashboard { port } => return dashboard::serve(connect(flags).await?, port).await,
    };
    ask(&question, &connect(flags).await?, output).await
}

fn check_files(
    paths: &[PathBuf],
    metallb: Option<&str>,
    flags: &Connection,
    output: &Output,
) -> Result<Exit> {
    let ferrolb = flags.ferrolb_namespace.as_deref().unwrap_or(NAMESPACE);
    let report = files::check::check(&files::input::read(paths)?, Namespaces { ferrolb, metallb });
    terminal::show(&report, output)
}

fn history_scope(
    target: Option<Target>,
    node: Option<String>,
    flags: &Connection,
    current: &str,
) -> Scope {
    match (target, node) {
        (Some(Target::Ip(ip)), _) => Scope::Address(ip),
        (Some(Target::Service { namespace, name }), _) => Scope::Service(format!(
            "{}/{name}",
            namespace.as_deref().unwrap_or(current)
        )),
        (None, Some(node)) => Scope::Node(node),
        (None, None) if flags.all_namespaces => Scope::All,
        (None, None) => Scope::Namespace(current.to_owned()),
    }
}

/// `status` covers all namespaces, unless `-n` is given.
fn status(flags: &Connection) -> Question {
    Question::Status {
        namespace: flags.namespace.clone().filter(|_| !flags.all_namespaces),
    }
}

async fn ask(question: &Question, session: &Session, output: &Output) -> Result<Exit> {
    if output.watch {
        terminal::watch(question, session, output).await
    } else {
        terminal::show(&question.answer(session).await?, output)
    }
}
