//! The released commands, flags and exit codes still exist.

use clap::Parser;
use clap::error::ErrorKind;

use crate::args::Cli;
use crate::report::Exit;

fn released(prefix: &str) -> Vec<&'static str> {
    let lines = include_str!("../../../tests/suite/tests/config/released.txt").lines();
    lines.filter_map(|line| line.strip_prefix(prefix)).collect()
}

fn error_of(words: &str) -> Option<clap::Error> {
    Cli::try_parse_from(format!("ferrolb {words}").split(' ')).err()
}

#[test]
fn released_commands_and_flags_are_known() {
    let is_unknown = |words: &&str| match error_of(words).map(|error| error.kind()) {
        Some(ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand) => true,
        Some(ErrorKind::InvalidValue) => words.contains('='),
        _ => false,
    };
    let invented = ["typo", "drill --typo", "--output=typo"];
    let all = released("plugin ").into_iter().chain(invented);
    assert_eq!(Vec::from_iter(all.filter(is_unknown)), invented);
}

#[test]
fn released_exit_codes_keep_their_meaning() {
    let codes = [
        (Exit::Healthy as i32, "healthy"),
        (Exit::Unknown as i32, "unknown"),
        (error_of("typo").unwrap().exit_code(), "usage"),
        (Exit::Warnings as i32, "warnings"),
        (Exit::Problems as i32, "problems"),
        (Exit::TimedOut as i32, "timeout"),
        (Exit::Interrupted as i32, "interrupted"),
    ];
    assert_eq!(
        released("exit "),
        codes.map(|(code, meaning)| format!("{code} {meaning}"))
    );
}
