//! Reports as HTML. The `html!` macro escapes every value. Pure.

use maud::{DOCTYPE, Markup, html};

use crate::report::cell::Cell;
use crate::report::finding::Finding;
use crate::report::text::{MAX_FINDINGS, printable, title};
use crate::report::{Layout, Report, Section};

const TABS: [(&str, &str); 6] = [
    ("", "Overview"),
    ("services", "Services"),
    ("pools", "Pools"),
    ("nodes", "Nodes"),
    ("peers", "BGP"),
    ("history", "History"),
];

pub(super) fn page(base: &str, path: &str, server: &str, content: &Markup) -> Markup {
    let current = path.split('/').next();
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "FerroLB " (path) }
                base href=(base);
                link rel="icon" href="data:,";
                link rel="stylesheet" href="style.css";
                script type="module" src="live.js" {}
            }
            body {
                header {
                    h1 { "Ferro" span { "LB" } }
                    nav {
                        @for (target, name) in TABS {
                            @let mark = (current == Some(target)).then_some("page");
                            a href={ "./" (target) } aria-current=[mark] { (name) }
                        }
                    }
                    small { (server) " " span id="live" role="status" {} }
                }
                main { (content) }
            }
        }
    }
}

pub(super) fn error(message: &str) -> Markup {
    html! { article.problem { (printable(message)) } }
}

pub(super) fn report(report: &Report) -> Markup {
    // An empty table is worth a line only if the page has nothing else.
    let shown = report
        .sections
        .iter()
        .filter(|section| !section.rows.is_empty() || report.sections.len() == 1);
    let (records, tables): (Vec<_>, Vec<_>) =
        shown.partition(|section| matches!(section.layout, Layout::Records));
    html! {
        (findings(&report.findings))
        div.columns { @for record in records { (section(record)) } }
        @for table in tables { (section(table)) }
        (gaps(&report.gaps))
    }
}

pub(super) fn section(section: &Section) -> Markup {
    html! {
        section {
            h2 { (title(section.key)) }
            @match section.layout {
                _ if section.rows.is_empty() => { p { "None." } }
                Layout::Table { narrow } => {
                    table {
                        tr { @for key in &section.columns[..narrow] { th { (title(key)) } } }
                        @for row in &section.rows {
                            tr { @for value in &row[..narrow] { td { (cell(value)) } } }
                        }
                    }
                }
                Layout::Records => {
                    @for row in &section.rows {
                        dl {
                            @for (key, finding) in section.columns.iter().zip(row) {
                                @if !finding.text.is_empty() { dt { (title(key)) } dd { (cell(finding)) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn cell(cell: &Cell) -> Markup {
    let text = printable(&cell.text);
    match (&cell.link, cell.level) {
        (Some(service), _) => html! { a href={ "services/" (service) } { (text) } },
        (None, Some(level)) => html! { span class={ "badge " (level.label()) } { (text) } },
        (None, None) => html! { (text) },
    }
}

pub(super) fn findings(findings: &[Finding]) -> Markup {
    html! {
        @for finding in findings.iter().take(MAX_FINDINGS) {
            article class=(finding.level.label()) {
                (cell(&Cell::result(finding.level))) " "
                strong { (printable(&finding.subject)) ": " (printable(&finding.reason)) }
                p { (printable(&finding.message)) }
                @if let Some(next) = &finding.next { p { "Next: " code { (printable(next)) } } }
                @if let Some(docs) = finding.docs { small { "See " (docs) } }
            }
        }
        @if findings.len() > MAX_FINDINGS { p { (findings.len() - MAX_FINDINGS) " more findings" } }
    }
}

pub(super) fn gaps(gaps: &[String]) -> Markup {
    html! { @for gap in gaps { small { "? " (printable(gap)) } } }
}
