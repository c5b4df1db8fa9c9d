//! The commands of a document, run as a reader would: in order, from the root of a
//! checkout, with kubectl on PATH.

use std::os::unix::fs::symlink;
use std::path::Path;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::{files, run, tools};
use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag, TagEnd};

use crate::harness::failure::Failure;
use crate::harness::fixture::note;

/// The blocks in one language below a heading, up to the next heading.
pub(crate) fn below(heading: &str, wanted: &str, text: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    let (mut title, mut block) = (None, None);
    let mut found = false;
    for event in Parser::new(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => title = Some(String::new()),
            Event::End(TagEnd::Heading(_)) => {
                found = title.take().is_some_and(|title| title == heading)
            }
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) => {
                block = (found && &*language == wanted).then(String::new);
            }
            Event::End(TagEnd::CodeBlock) => blocks.extend(block.take()),
            Event::Text(text) => {
                let target = title.as_mut().or(block.as_mut());
                target
                    .into_iter()
                    .for_each(|commands| commands.push_str(&text));
            }
            _ => {}
        }
    }
    blocks
}

/// A folder that looks like the root of the checkout, in which commands may leave files.
pub(crate) fn folder() -> Result<tempfile::TempDir, Failure> {
    let folder = tempfile::tempdir()?;
    for name in ["config", "deploy"] {
        symlink(tools::checkout().join(name), folder.path().join(name))?;
    }
    Ok(folder)
}

/// The blocks of commands below a heading of a document.
pub(crate) fn commands(document: &str, heading: &str) -> Result<Vec<String>, Failure> {
    let text = files::read(&tools::checkout().join(document))?;
    let blocks = below(heading, "sh", &text);
    if blocks.is_empty() {
        Err(Failure::new(format!(
            "{document} has no commands below {heading:?}"
        )))
    } else {
        Ok(blocks)
    }
}

/// Runs these commands; the first that fails ends it.
pub(crate) fn run_all(
    lab: &Lab,
    folder: &Path,
    document: &str,
    heading: &str,
) -> Result<(), Failure> {
    for block in commands(document, heading)? {
        note(block.lines().next().unwrap_or_default());
        shell(lab, folder, &block)?;
    }
    Ok(())
}

/// Runs a text as shell commands and returns what it prints.
pub(crate) fn shell(lab: &Lab, folder: &Path, text: &str) -> Result<String, Failure> {
    let path = std::env::var("PATH").unwrap_or_default();
    let ours = [
        tools::Tools::standard().bin(),
        tools::Tools::standard().plugins(),
        tools::checkout().join("target/tools"),
    ];
    let ours = ours.map(|folder| folder.display().to_string()).join(":");
    let mut command = run::command("bash", ["-euo", "pipefail", "-c", text]);
    command
        .current_dir(folder)
        .envs(lab.env()?)
        .env("PATH", format!("{ours}:{path}"));
    Ok(run::output(&mut command)?)
}
