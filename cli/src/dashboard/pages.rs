//! What each page of the dashboard reads and shows.

use anyhow::Result;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::html::{findings, gaps, report, section};
use super::maps;
use crate::args::Target;
use crate::cluster::collect::{HEALTH, Part, snapshot};
use crate::cluster::connect::Session;
use crate::cluster::reader::{Query, Reader};
use crate::question::{Detail, Question};
use crate::views::lists::{self, Filter};
use crate::views::{events, status};

/// `None` if there is no page at the path.
pub(super) async fn content(session: &Session, path: &str) -> Result<Option<Markup>> {
    let reader = Reader::new(session);
    let question = match path.split('/').collect::<Vec<_>>()[..] {
        [""] => return overview(&reader).await.map(Some),
        ["pools"] => return pools(&reader).await.map(Some),
        ["takeovers"] => return Ok(Some(takeovers(&reader).await)),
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

async fn takeovers(reader: &Reader<'_>) -> Markup {
    let query = Query::core("events").fields("reason=Announced,involvedObject.kind=Service");
    let events = reader.list(query).await.unwrap_or_default();
    html! { (section(&events::table(&events, Timestamp::now()))) (gaps(&reader.gaps())) }
}
