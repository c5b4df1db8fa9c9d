//! What each page of the dashboard reads and shows.

use anyhow::Result;
use maud::{Markup, html};

use super::html::{findings, gaps, report, section};
use super::{maps, timeline};
use crate::args::Target;
use crate::cluster::collect::{HEALTH, Part, find_namespace, snapshot};
use crate::cluster::connect::Session;
use crate::cluster::reader::{Query, Reader};
use crate::cluster::record;
use crate::history::{self, Scope};
use crate::question::{Detail, Question};
use crate::views::lists::{self, Filter};
use crate::views::status;

/// The most entries of the history on a page.
const MAX_ROWS: usize = 200;

/// `None` if there is no page at the path.
pub(super) async fn content(session: &Session, path: &str) -> Result<Option<Markup>> {
    let reader = Reader::new(session);
    let question = match path.split('/').collect::<Vec<_>>()[..] {
        [""] => return overview(&reader).await.map(Some),
        ["pools"] => return pools(&reader).await.map(Some),
        ["history"] => return history(&reader, "day").await,
        ["history", period] => return history(&reader, period).await,
        ["services"] => Question::Services {
            namespace: None,
            filter: Filter::default(),
        },
        ["services", namespace, name] => match Target::service(namespace, name) {
            Ok(target) => Question::Explain(target, Detail::WithEvents),
            Err(_) => return Ok(None),
        },
        ["nodes"] => Question::Nodes,
        ["peers"] => Question::Peers,
        _ => return Ok(None),
    };
    Ok(Some(report(&question.answer(session).await?)))
}

async fn overview(reader: &Reader<'_>) -> Result<Markup> {
    let parts = [&HEALTH[..], &[Part::Owners]].concat();
    let snapshot = snapshot(reader, &parts, Some(Query::load_balancers())).await?;
    let status = status::status(&snapshot);
    Ok(html! {
        div.columns {
            @for table in &status.sections { (section(table)) }
            (maps::pools(&snapshot))
        }
        (findings(&status.findings))
        (maps::nodes(&snapshot))
        (gaps(&reader.gaps()))
    })
}

async fn pools(reader: &Reader<'_>) -> Result<Markup> {
    let parts = [Part::Controller, Part::Bgp];
    let snapshot = snapshot(reader, &parts, Some(Query::load_balancers())).await?;
    Ok(html! { (report(&lists::pools(&snapshot))) (maps::pools(&snapshot)) (gaps(&reader.gaps())) })
}

async fn history(reader: &Reader<'_>, period: &str) -> Result<Option<Markup>> {
    let Some(period) = timeline::PERIODS.iter().find(|known| known.name == period) else {
        return Ok(None);
    };
    let record = record::read(reader, &find_namespace(reader).await?).await?;
    let clock = record::clock();
    let incidents = history::select(&record, &Scope::All, Some(clock.before(period.length)));
    let latest = &incidents[..incidents.len().min(MAX_ROWS)];
    Ok(Some(html! {
        (timeline::draw(&incidents, period, &clock))
        (section(&history::table("entries", latest, &clock)))
        @if incidents.len() > MAX_ROWS { small { "kubectl ferrolb history -A shows the earlier entries." } }
    }))
}
