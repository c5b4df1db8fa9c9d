//! The documents: links lead somewhere, the book is complete, and every path and make target that a
//! document names exists.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::{checkout, read};

/// Folders of the checkout that documents name.
const FOLDERS: [&str; 11] = [
    "bgp/",
    "cli/",
    "config/",
    "controller/",
    "deploy/",
    "docs/",
    "fuzz/",
    "shared/",
    "speaker/",
    "tests/",
    "tools/",
];

/// What the tests need to know of a document.
#[derive(Debug, Default)]
pub(crate) struct Document {
    links: Vec<String>,
    pub(crate) anchors: BTreeSet<String>,
    /// Its texts in the style of code, and the lines of its blocks of code.
    pub(crate) code: Vec<String>,
}

impl Document {
    fn of(text: &str) -> Self {
        let mut document = Self::default();
        let mut heading: Option<String> = None;
        let mut in_block = false;
        for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    document.links.push(dest_url.into_string());
                }
                Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
                Event::End(TagEnd::Heading(_)) => {
                    document
                        .anchors
                        .extend(heading.take().map(|text| anchor(&text)));
                }
                Event::Start(Tag::CodeBlock(_)) => in_block = true,
                Event::End(TagEnd::CodeBlock) => in_block = false,
                Event::Text(text) if in_block => {
                    document.code.extend(text.lines().map(str::to_owned));
                }
                Event::Text(text) => heading.iter_mut().for_each(|title| title.push_str(&text)),
                Event::Code(text) => {
                    heading.iter_mut().for_each(|title| title.push_str(&text));
                    document.code.push(text.into_string());
                }
                _ => {}
            }
        }
        document
    }
}

/// As mdBook and the usual hosts of repositories make it from a heading.
fn anchor(heading: &str) -> String {
    let letters = heading.to_lowercase();
    let letters = letters.chars().filter_map(|letter| match letter {
        ' ' => Some('-'),
        '-' | '_' => Some(letter),
        _ => letter.is_alphanumeric().then_some(letter),
    });
    letters.collect()
}

/// The Markdown files below a folder, and what is in them.
pub(crate) fn documents() -> BTreeMap<PathBuf, Document> {
    let mut found = BTreeMap::new();
    let mut folders = vec![checkout()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if path.is_dir() && !path.is_symlink() {
                if name != "target" && !name.starts_with('.') {
                    folders.push(path);
                }
            } else if name.ends_with(".md") {
                let document = Document::of(&read(&path));
                let path = path.strip_prefix(checkout()).expect("below the checkout");
                found.insert(path.to_owned(), document);
            }
        }
    }
    assert!(found.len() > 15, "only {} documents", found.len());
    found
}

/// The documents that describe the present. Old entries of the changelog may name things that are gone.
pub(crate) fn present() -> impl Iterator<Item = (PathBuf, Document)> {
    let all = documents().into_iter();
    all.filter(|(path, _)| path != Path::new("CHANGELOG.md"))
}

fn resolved(folder: &Path, link: &str) -> PathBuf {
    let mut path = folder.to_owned();
    for part in link.split('/').filter(|part| *part != ".") {
        match part {
            ".." => drop(path.pop()),
            _ => path.push(part),
        }
    }
    path
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let documents = documents();
    let mut dead = Vec::new();
    for (path, document) in &documents {
        let folder = path.parent().expect("a folder");
        for link in document.links.iter().filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => path.clone(),
                _ => resolved(folder, file),
            };
            let has_anchor = || {
                documents
                    .get(&target)
                    .is_some_and(|document| document.anchors.contains(anchor))
            };
            if !checkout().join(&target).exists() || !(anchor.is_empty() || has_anchor()) {
                dead.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert_eq!(dead, [""; 0]);
}

#[test]
fn every_place_that_the_plugin_names_is_in_the_book() {
    let (documents, source) = (documents(), read(&checkout().join("cli/src/book.rs")));
    let places: Vec<_> = source.split('"').skip(1).step_by(2).collect();
    assert!(places.len() > 10, "{places:?}");
    for place in places {
        assert!(has_place(&documents, place), "{place}");
    }
}

/// Whether a place such as `docs/bgp.md#when-a-node-dies` exists.
pub(crate) fn has_place(documents: &BTreeMap<PathBuf, Document>, place: &str) -> bool {
    let (file, anchor) = place.split_once('#').unwrap_or((place, ""));
    documents
        .get(Path::new(file))
        .is_some_and(|page| anchor.is_empty() || page.anchors.contains(anchor))
}

/// The place to which the HTML book redirects a place that has moved.
pub(crate) fn redirect(place: &str) -> Option<String> {
    let address = place.strip_prefix("docs")?.replace(".md", ".html");
    let start = format!("\"{address}\" = \"");
    let settings = read(&checkout().join("docs/book.toml"));
    let mut lines = settings.lines();
    let target = lines.find_map(|line| line.strip_prefix(&start)?.strip_suffix('"'))?;
    Some(format!("docs/{}", target.replace(".html", ".md")))
}

/// Of a link out of the book, its HTML pages would lead nowhere.
#[test]
fn the_book_lists_all_its_pages_and_links_only_to_them() {
    let documents = documents();
    let book = Path::new("docs");
    let pages: BTreeSet<_> = documents
        .keys()
        .filter(|path| path.starts_with(book))
        .collect();
    let summary = Path::new("docs/SUMMARY.md");
    let listed = documents[summary].links.iter().map(|link| book.join(link));
    let mut listed: BTreeSet<_> = listed.collect();
    listed.insert(summary.to_owned());
    assert_eq!(pages, listed.iter().collect());
    for path in pages {
        let links = documents[path].links.iter();
        let out: Vec<_> = links.filter(|link| link.starts_with("..")).collect();
        assert_eq!(out, [""; 0], "{}", path.display());
    }
}

#[test]
fn every_path_that_a_document_names_exists() {
    let mut missing = Vec::new();
    for (path, document) in present() {
        let is_path = |word: &&str| {
            let plain = |letter: char| letter.is_alphanumeric() || "-_./".contains(letter);
            FOLDERS.iter().any(|folder| word.starts_with(folder)) && word.chars().all(plain)
        };
        let words = document
            .code
            .iter()
            .flat_map(|code| code.split_whitespace());
        for named in words.filter(is_path) {
            if !checkout().join(named).exists() {
                missing.push(format!("{}: {named}", path.display()));
            }
        }
    }
    assert_eq!(missing, [""; 0]);
}

/// The targets that a line of code requests from make.
fn targets(code: &str) -> impl Iterator<Item = &str> {
    let (command, _comment) = code.split_once('#').unwrap_or((code, ""));
    let words = command.split_whitespace();
    let arguments = words.skip_while(|word| *word != "make").skip(1);
    let in_name = |letter: char| letter.is_ascii_lowercase() || letter == '-';
    arguments.take_while(move |word| word.chars().all(in_name))
}

#[test]
fn every_make_target_that_a_document_names_exists() {
    // The Makefile with its variables expanded.
    let mut make = std::process::Command::new("make");
    make.args(["--print-data-base", "--question", "help"]);
    let makefile = make.current_dir(checkout()).output().expect("make").stdout;
    let makefile = String::from_utf8_lossy(&makefile);
    let lines = makefile.lines();
    let phony = lines.filter_map(|line| line.strip_prefix(".PHONY: "));
    let known: BTreeSet<_> = phony.flat_map(str::split_whitespace).collect();
    for (path, document) in present() {
        let named = document.code.iter().flat_map(|code| targets(code));
        let unknown: Vec<_> = named.filter(|target| !known.contains(target)).collect();
        assert_eq!(unknown, [""; 0], "{}", path.display());
    }
}

#[test]
fn the_targets_in_a_line_of_code_end_before_settings_and_comments() {
    let named = |code| targets(code).collect::<Vec<_>>();
    assert_eq!(named("FUZZ_SECONDS=10 make lint fuzz"), ["lint", "fuzz"]);
    assert_eq!(named("make demo KEEP=1 # stays"), ["demo"]);
    assert_eq!(named("cargo lab up # as make up"), [""; 0]);
}

#[test]
fn an_anchor_is_made_as_readers_make_it() {
    assert_eq!(anchor("Which node announces?"), "which-node-announces");
    assert_eq!(anchor("`A_b`, C-d"), "a_b-c-d");
}
