//! Completion for shells, and for kubectl, which runs `kubectl_complete-ferrolb` with the words so
//! far and expects one candidate per line.

use clap::{Arg, CommandFactory};
use clap_complete::Shell;

use crate::args::Cli;

/// The hidden first argument with which kubectl's helper script calls the plugin.
pub(crate) const COMPLETE: &str = "__complete";

pub(crate) fn script(shell: &str) -> Vec<u8> {
    let Ok(shell) = shell.parse::<Shell>() else {
        return format!("#!/bin/sh\nexec kubectl-ferrolb {COMPLETE} \"$@\"\n").into();
    };
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "kubectl-ferrolb", &mut script);
    script
}

/// The candidates for the last word, then Cobra's directive: 4 suppresses file names.
pub(crate) fn candidates(words: &[String]) -> String {
    let mut root = Cli::command();
    root.build();
    let (partial, before) = words
        .split_last()
        .map_or(("", words), |(last, rest)| (last, rest));
    let command = before
        .iter()
        .find_map(|word| root.find_subcommand(word))
        .unwrap_or(&root);
    let long = |arg: &Arg| arg.get_long().map(|name| format!("--{name}"));
    let is_open = |arg: &&Arg| {
        let mut spellings = long(arg)
            .into_iter()
            .chain(arg.get_short().map(|letter| format!("-{letter}")));
        arg.get_action().takes_values()
            && spellings.any(|spelling| before.last() == Some(&spelling))
    };
    let expected = command
        .get_arguments()
        .find(is_open)
        .or(command.get_positionals().next());
    let all: Vec<String> = match expected {
        _ if partial.starts_with('-') => command.get_arguments().filter_map(long).collect(),
        Some(arg) if arg.get_value_hint() == clap::ValueHint::AnyPath => return ":0\n".to_owned(),
        Some(arg) => arg
            .get_possible_values()
            .iter()
            .map(|value| value.get_name().to_owned())
            .collect(),
        None => command
            .get_subcommands()
            .map(|subcommand| subcommand.get_name().to_owned())
            .collect(),
    };
    all.into_iter()
        .filter(|candidate| candidate.starts_with(partial))
        .map(|candidate| candidate + "\n")
        .collect::<String>()
        + ":4\n"
}
