//! A report for the terminal. The text always has colour codes; the output stream removes them
//! where colour is off. All text from the cluster passes through [`printable`].

use clap::builder::styling::{AnsiColor, Style};

use super::cell::Cell;
use super::finding::{Finding, Level};
use super::{Layout, Report, Section};

/// The most findings that are shown without `-o wide`.
pub(crate) const MAX_FINDINGS: usize = 20;
/// Messages are wrapped at this column.
const WIDTH: usize = 100;

#[derive(Clone, Copy, Default)]
pub(crate) struct Options {
    pub(crate) wide: bool,
    pub(crate) no_headers: bool,
}

/// Control characters, and characters that reorder or break a line.
pub(crate) fn is_unsafe(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// The text with an escape such as `\u{1b}` for each unsafe character.
pub(crate) fn printable(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        if is_unsafe(character) {
            out.extend(character.escape_default())
        } else {
            out.push(character)
        }
    }
    out
}

/// `lastRequest` becomes `Last request`.
pub(crate) fn title(key: &str) -> String {
    let mut out = String::new();
    for character in key.chars() {
        match character {
            _ if out.is_empty() => out.push(character.to_ascii_uppercase()),
            'A'..='Z' => out.extend([' ', character.to_ascii_lowercase()]),
            _ => out.push(character),
        }
    }
    out
}

pub(crate) fn render(report: &Report, options: Options) -> String {
    let mut blocks = Vec::new();
    for section in report
        .sections
        .iter()
        .filter(|section| !section.rows.is_empty())
    {
        match section.layout {
            Layout::Table { narrow } => blocks.push(table(section, narrow, options)),
            Layout::Records => blocks.extend(section.rows.iter().map(|row| record(section, row))),
        }
    }
    if options.no_headers {
        return blocks.join("\n");
    }
    let shown = if options.wide {
        usize::MAX
    } else {
        MAX_FINDINGS
    };
    blocks.extend(report.findings.iter().take(shown).map(finding));
    if let more @ 1.. = report.findings.len().saturating_sub(shown) {
        blocks.push(format!("{more} more findings; -o wide shows all.\n"));
    }
    if !report.gaps.is_empty() {
        blocks.push(
            report
                .gaps
                .iter()
                .map(|gap| format!("? {}\n", printable(gap)))
                .collect(),
        );
    }
    blocks.join("\n")
}

fn painted(text: &str, level: Option<Level>) -> String {
    let style = match level {
        None => Style::new(),
        Some(Level::Ok) => AnsiColor::Green.on_default(),
        Some(Level::Note) => AnsiColor::Cyan.on_default(),
        Some(Level::Warning | Level::Unknown) => AnsiColor::Yellow.on_default(),
        Some(Level::Problem) => AnsiColor::Red.on_default().bold(),
    };
    format!("{style}{text}{style:#}")
}

fn table(section: &Section, narrow: usize, options: Options) -> String {
    let count = if options.wide {
        section.columns.len()
    } else {
        narrow
    };
    let head = section
        .columns
        .iter()
        .map(|key| Cell::text(title(key).to_uppercase().replace(' ', "-")));
    let head = (!options.no_headers).then(|| head.collect::<Vec<_>>());
    let rows = || head.iter().chain(&section.rows);
    let shown = |cell: &Cell| {
        printable(if cell.text.is_empty() {
            "-"
        } else {
            &cell.text
        })
    };
    let width = |column: usize| rows().map(|row| shown(&row[column]).chars().count()).max();
    let widths: Vec<usize> = (0..count).filter_map(width).collect();
    let line = |row: &Vec<Cell>| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| {
            let text = shown(cell);
            painted(&text, cell.level) + &" ".repeat(width + 3 - text.chars().count())
        });
        cells.collect::<String>().trim_end().to_owned() + "\n"
    };
    rows().map(line).collect()
}

fn record(section: &Section, row: &[Cell]) -> String {
    let fields = section
        .columns
        .iter()
        .zip(row)
        .filter(|(_, cell)| !cell.text.is_empty());
    let lines = fields.map(|(key, cell)| {
        format!(
            "{:<15}{}\n",
            title(key) + ":",
            painted(&wrapped(&cell.text, 15), cell.level)
        )
    });
    lines.collect()
}

fn finding(finding: &Finding) -> String {
    let level = painted(finding.level.label(), Some(finding.level));
    let subject = printable(&finding.subject);
    let reason = printable(&finding.reason);
    let mut out = format!(
        "{subject}: {level}: {reason}\n  {}\n",
        wrapped(&finding.message, 2)
    );
    // A step may be a command, which must stay on one line.
    out.extend(
        finding
            .next
            .iter()
            .map(|step| format!("  Next: {}\n", printable(step))),
    );
    out.extend(finding.docs.map(|page| format!("  See:  {page}\n")));
    out
}

fn wrapped(text: &str, indent: usize) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in printable(text).split(' ') {
        match lines.last_mut() {
            Some(line) if indent + line.len() + word.len() < WIDTH => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join(&format!("\n{:indent$}", ""))
}
