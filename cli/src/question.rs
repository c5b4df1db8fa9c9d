//! The commands that only read: what each fetches, and which view makes its report.

use std::time::Duration;

use anyhow::{Result, ensure};

use crate::args::Target;
use crate::cluster::collect::{self, HEALTH, Part, snapshot};
use crate::cluster::connect::Session;
use crate::cluster::reader::{Query, Reader};
use crate::cluster::subject::{self, Subject};
use crate::cluster::{allocation, api_address, guards, pods, record, sites, surroundings};
use crate::files::documents::File;
use crate::history::{self, Scope};
use crate::model::Snapshot;
use crate::model::install::{Component, node_of};
use crate::plan::{self, Verb};
use crate::report::Report;
use crate::report::cell::names;
use crate::views::lists::{self, Filter};
use crate::views::{self, status};

/// How many entries of the history `explain` shows.
const LATEST_INCIDENTS: usize = 5;

/// A `namespace` of `None` means all namespaces.
pub(crate) enum Question {
    Status {
        namespace: Option<String>,
    },
    Services {
        namespace: Option<String>,
        filter: Filter,
    },
    Pools,
    Nodes,
    Peers,
    Explain(Target, Detail),
    History(Scope, Option<Duration>),
    Check,
    Precheck,
    Drain(String),
    Plan(Vec<File>, Verb),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    Present,
    WithEvents,
}

impl Detail {
    pub(crate) const fn new(with_events: bool) -> Self {
        if with_events {
            Self::WithEvents
        } else {
            Self::Present
        }
    }
}

impl Question {
    pub(crate) async fn answer(&self, session: &Session) -> Result<Report> {
        let reader = Reader::new(session);
        let mut report = Box::pin(self.report(&reader)).await?;
        report.gaps = reader.gaps();
        Ok(report)
    }

    async fn report(&self, reader: &Reader<'_>) -> Result<Report> {
        Ok(match self {
            Self::Status { namespace } => status::status(
                &snapshot(reader, &HEALTH, Some(services(namespace.as_deref()))).await?,
            ),
            Self::Services { namespace, filter } => {
                let query = services(namespace.as_deref())
                    .labels(filter.selector.as_deref().unwrap_or_default());
                let snapshot = snapshot(
                    reader,
                    &[Part::Owners, Part::Bgp, Part::Witnesses],
                    Some(query),
                )
                .await?;
                if let (Some(wanted), Some(config)) = (&filter.pool, snapshot.config()) {
                    require("pool", wanted, config.pools.iter().map(|pool| &pool.name))?;
                }
                if let Some(wanted) = &filter.node {
                    require_node(&snapshot, wanted)?;
                }
                lists::services(&snapshot, filter)
            }
            Self::Pools => {
                let mut snapshot = snapshot(reader, &[Part::Controller], None).await?;
                pods::ask_about_gateways(reader, &mut snapshot).await;
                lists::pools(&snapshot)
            }
            Self::Nodes => {
                let parts = [Part::Nodes, Part::Speakers, Part::Bgp];
                lists::nodes(&snapshot(reader, &parts, None).await?)
            }
            Self::Peers => lists::peers(&snapshot(reader, &[Part::Bgp], None).await?),
            Self::Explain(target, detail) => explain(reader, target, *detail).await?,
            Self::History(scope, since) => history(reader, scope, *since).await?,
            Self::Check => {
                let mut snapshot = snapshot(reader, &HEALTH, Some(services(None))).await?;
                pods::ask_about_pools(reader, &mut snapshot).await;
                let mut around = surroundings::read(reader, &snapshot).await;
                (around.api_address, around.guards, around.site_services) = tokio::join!(
                    api_address::read(reader, &snapshot, &around),
                    guards::read(reader, &snapshot.install),
                    sites::read(reader, &snapshot)
                );
                status::check(&snapshot, &around)
            }
            Self::Precheck => {
                let snapshot =
                    snapshot(reader, &[Part::Nodes, Part::Sources], Some(services(None))).await?;
                let mut around = surroundings::read(reader, &snapshot).await;
                around.metallb = surroundings::metallb(reader, &around).await;
                status::precheck(&snapshot, &around)
            }
            Self::Plan(files, verb) => {
                let (snapshot, inputs) = allocation::read(reader).await?;
                plan::report(&snapshot, inputs, files, *verb)?
            }
            Self::Drain(node) => drain(reader, node).await?,
        })
    }
}

fn services(namespace: Option<&str>) -> Query<'_> {
    let all = Query::load_balancers();
    namespace.map_or(all, |namespace| all.within(namespace))
}

async fn history(reader: &Reader<'_>, scope: &Scope, since: Option<Duration>) -> Result<Report> {
    let record = record::read(reader, &collect::find_namespace(reader).await?).await?;
    let clock = record::clock();
    let incidents = history::select(&record, scope, since.map(|since| clock.before(since)));
    let mut findings = Vec::new();
    if incidents.iter().all(history::Incident::is_gap) {
        // A Service or a node of the past may be gone, so only a name without any entry has to exist.
        if history::select(&record, scope, None)
            .iter()
            .all(history::Incident::is_gap)
        {
            subject::require(reader, scope).await?;
        }
        findings.push(history::nothing(scope));
    }
    Ok(Report::new(
        "History",
        vec![history::table("entries", &incidents, &clock)],
        findings,
    ))
}

async fn explain(reader: &Reader<'_>, target: &Target, detail: Detail) -> Result<Report> {
    let (snapshot, service) = match subject::read(reader, target).await? {
        (snapshot, Subject::Service(service)) => (snapshot, service),
        (snapshot, Subject::Unassigned(ip)) => {
            return Ok(views::explain::unassigned(&snapshot, ip));
        }
    };
    let (record, slices, policies) = tokio::join!(
        record::read(reader, &snapshot.install.namespace),
        subject::slices(reader, &service),
        subject::policies(reader, &service)
    );
    let mut report = views::explain::service(&snapshot, &service, slices.as_deref(), &policies);
    // The history only adds to the answer, so a missing right leaves no gap, which would change the exit code.
    let (record, scope) = (record.unwrap_or_default(), Scope::Service(service.key()));
    let mut latest = history::select(&record, &scope, None);
    latest.retain(|incident| !incident.is_gap());
    latest.truncate(LATEST_INCIDENTS);
    report
        .sections
        .push(history::table("history", &latest, &record::clock()));
    if detail == Detail::WithEvents {
        let events = subject::events(reader, &service).await;
        report
            .sections
            .extend(events.map(|events| views::events::table(&events, snapshot.now)));
    }
    Ok(report)
}

async fn drain(reader: &Reader<'_>, node: &str) -> Result<Report> {
    let mut snapshot = snapshot(reader, &[Part::Nodes, Part::Bgp], Some(services(None))).await?;
    require_node(&snapshot, node)?;
    let speakers = snapshot.install.pods(Component::Speaker);
    let (own, others): (Vec<_>, Vec<_>) = speakers.partition(|pod| node_of(pod) == node);
    let is_replaced = own.is_empty() && snapshot.install.may_get_speaker(node);
    let mut states = pods::speakers(reader, own, "/state").await;
    if (is_replaced && snapshot.install.pods.is_some())
        || states.values().any(|state| !state.settled)
    {
        reader.gap(format!("cannot ask the speaker on {node}, which is being replaced or is starting; the node keeps its addresses meanwhile"));
    }
    // Only the owner of a spread address knows which nodes serve the address.
    if states.values().any(|state| state.forwarding.is_some()) {
        states.extend(pods::speakers(reader, others, "/state").await);
    }
    snapshot.speakers = states;
    // The slices only add notes, so a missing right leaves no gap, which would change the exit code.
    let slices = reader
        .try_list(Query::new("discovery.k8s.io/v1", "endpointslices"))
        .await;
    Ok(views::drain::drain(
        &snapshot,
        &slices.unwrap_or_default(),
        node,
    ))
}

fn require_node(snapshot: &Snapshot, wanted: &str) -> Result<()> {
    snapshot.nodes.as_ref().map_or(Ok(()), |nodes| {
        require("node", wanted, nodes.iter().map(|node| &node.view.name))
    })
}

/// A mistyped name must not give an empty, healthy answer.
fn require<'a>(kind: &str, wanted: &str, known: impl Iterator<Item = &'a String>) -> Result<()> {
    let known: Vec<_> = known.map(String::as_str).collect();
    ensure!(!known.is_empty(), "there are no {kind}s");
    ensure!(
        known.contains(&wanted),
        "there is no {kind} {wanted}; the {kind}s are {}",
        names(known)
    );
    Ok(())
}
