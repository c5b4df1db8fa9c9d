//! `docs/reference.md` explains the reasons that the programs give in conditions and Events, and no
//! others. The admission policy allows a speaker its own.

use std::collections::BTreeSet;
use std::fs;

use ferrolb_api::former::Departure::{Displaced, Left};
use ferrolb_api::reason::Reason;
use ferrolb_api::tenure::Tenure::{Established, Inherited, Tentative};

use crate::{checkout, read};

/// What stands before the reason of an Event in the source.
const BEFORE: [&str; 3] = ["reason: ", "true, ", "false, "];

/// The source in these folders, without tests.
fn source(folders: &[&str]) -> String {
    let folders = folders.iter().map(|folder| checkout().join(folder));
    let mut folders: Vec<_> = folders.collect();
    let mut source = String::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if name.trim_end_matches(".rs") == "tests" {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if name.ends_with(".rs") {
                source += &read(&path);
            }
        }
    }
    source
}

/// Whether a word has the form of a reason.
fn is_reason(word: &str) -> bool {
    let is_word = word.chars().all(|letter| letter.is_ascii_alphabetic());
    is_word && word.len() > 2 && word.starts_with(|letter: char| letter.is_ascii_uppercase())
}

#[test]
fn the_reference_has_the_reasons_of_conditions_and_no_others() {
    let page = read(&checkout().join("docs/reference.md"));
    let (table, _) = page.split_once("## Events").expect("the next table");
    let cells = table.lines().filter_map(|row| row.split('|').nth(2));
    let documented = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    let tenures = [Tentative, Established, Inherited].map(|tenure| tenure.texts().0);
    let departures = [Displaced, Left].map(|departure| departure.texts().0);
    let given = Reason::ALL.iter().map(|reason| reason.as_str());
    assert_eq!(
        BTreeSet::from_iter(documented),
        given.chain(tenures).chain(departures).collect()
    );
}

#[test]
fn the_reference_has_the_reasons_of_events_and_no_others() {
    let source = source(&["controller/src", "speaker/src", "shared"]);
    let page = read(&checkout().join("docs/reference.md"));
    let (tables, _) = page.split_once("## Objects").expect("the next table");
    let (_, tables) = tables.split_once("## Events").expect("the table");
    let documented = tables.split('`').skip(1).step_by(2);
    let documented: BTreeSet<_> = documented.filter(|word| is_reason(word)).collect();
    assert!(documented.len() > 20, "{documented:?}");
    let is_given = |word: &&&str| source.contains(&format!("\"{word}\""));
    let given: BTreeSet<_> = documented.iter().filter(is_given).copied().collect();
    assert_eq!(given, documented, "some reasons exist only in the table");
    let literals = source.lines().flat_map(|line| {
        let parts: Vec<_> = line.split('"').collect();
        let pairs = parts.as_chunks().0.iter().map(|[one, two]| (*one, *two));
        pairs.collect::<Vec<_>>()
    });
    let reasons = literals.filter(|(before, _)| BEFORE.iter().any(|word| before.ends_with(*word)));
    let reasons = reasons.map(|(_, word)| word).filter(|word| is_reason(word));
    let unknown: BTreeSet<_> = reasons.filter(|word| !documented.contains(word)).collect();
    assert!(unknown.is_empty(), "the table lacks {unknown:?}");
}

#[test]
fn a_speaker_may_write_events_with_the_reasons_that_it_gives_and_no_others() {
    let (source, page) = (
        source(&["speaker/src"]),
        read(&checkout().join("docs/reference.md")),
    );
    let (_, events) = page.split_once("## Events").expect("the table");
    let (events, _) = events.split_once("## Objects").expect("the next table");
    let documented = events.split('`').skip(1).step_by(2);
    let documented = documented.filter(|word| is_reason(word));
    let given = documented.filter(|word| source.contains(&format!("\"{word}\"")));
    let given: BTreeSet<&str> = given.collect();
    let policy = read(&checkout().join("config/rbac/admission.yaml"));
    let lists = policy.split("object.reason in [").skip(1);
    let lists = lists.filter_map(|rest| rest.split(']').next());
    let allowed = lists.flat_map(|list| list.split('\'').skip(1).step_by(2));
    assert_eq!(allowed.collect::<BTreeSet<&str>>(), given);
}
