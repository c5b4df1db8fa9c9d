//! The watches behind the engine, one per kind: the configuration always;
//! Services, namespaces, Nodes, and the status objects of the speakers while
//! leading. Every start begins with a new list from the API server's store,
//! never from a cache that may be behind.

use ferrolb_api::objects::{Namespace, Service};
use ferrolb_api::views::SilentNode;
use ferrolb_core::change::Change;
use ferrolb_core::key::ObjectKey;
use ferrolb_runtime::kube::{self as runtime, LastAnswers, Selection};
use ferrolb_runtime::metrics::IntGauge;
use kube::{Api, Client, ResourceExt};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinError, JoinSet};

use super::cluster::nodes::NodeStore;
use super::cluster::{api_server, endpoints};
use super::input::{Input, Sinks};
use super::leadership::Leadership;
use super::writers::history::{HistoryWriter, time};
use super::{bgp, config_sources, reports};
use crate::history::Inbox;
use ferrolb_allocation::config::{Namespaces, Peers};
use ferrolb_allocation::service::{ConditionStatus, ServiceView};
use ferrolb_allocation::view;

/// Changes not yet taken; beyond it the watch waits.
const BACKLOG: usize = 256;

/// Running watches; they stop when this is dropped.
#[derive(Debug)]
pub struct Watches {
    set: JoinSet<()>,
    inputs: mpsc::Receiver<Input>,
    /// What this term has for the history.
    pub history: watch::Sender<Inbox>,
}

/// What the watches of every term start from.
#[derive(Clone)]
pub struct Sources {
    pub client: Client,
    pub namespaces: Namespaces,
    /// When the API server last answered each watch.
    pub answers: LastAnswers,
    /// The Nodes, whose watch outlives a term.
    pub nodes: NodeStore,
    /// The nodes that speakers report as silent.
    pub verdicts: watch::Receiver<Vec<SilentNode>>,
}

impl Watches {
    /// Starts watching, with complete lists first: all kinds with the leadership
    /// given, the configuration alone while following. `ignored` shows how many reports of
    /// speakers have no room.
    #[must_use]
    pub fn start(
        from: &Sources,
        leadership: Option<watch::Receiver<Leadership>>,
        ignored: &IntGauge,
    ) -> Self {
        let client = &from.client;
        let namespaces = &from.namespaces;
        ignored.set(0);
        let (inputs, receiver) = mpsc::channel(BACKLOG);
        let (events, sources) = mpsc::channel(BACKLOG);
        let vacant_since = leadership
            .as_ref()
            .and_then(|leadership| leadership.borrow().vacant_since);
        let history = watch::Sender::new(Inbox::after_vacancy(vacant_since, time()));
        let sinks = Sinks {
            history: history.clone(),
            inputs,
            events,
            answers: from.answers.clone(),
        };
        let mut set = JoinSet::new();
        let (peers, configured) = watch::channel(Peers::Unused);
        if let Some(leadership) = &leadership {
            let client = || client.clone();
            let writer = HistoryWriter {
                maps: Api::namespaced(client(), &namespaces.own),
                leadership: leadership.clone(),
                inbox: history.clone(),
                nodes: from.nodes.subscribe(),
            };
            set.spawn(writer.run());
            set.spawn(services(Api::all(client()), sinks.clone()));
            set.spawn(labels_of_namespaces(Api::all(client()), sinks.clone()));
            set.spawn(from.nodes.clone().feed(sinks.clone()));
            set.spawn(endpoints::endpoints(client(), sinks.clone()));
            set.spawn(api_server::cluster_info(client(), sinks.clone()));
            let ours = namespaces.own.clone();
            let ignored = ignored.clone();
            set.spawn(bgp::run(
                client(),
                namespaces.clone(),
                sinks.clone(),
                configured,
                from.verdicts.clone(),
            ));
            set.spawn(reports::watch(client(), ours, sinks.clone(), ignored));
        }
        let role = config_sources::Role {
            namespaces: namespaces.clone(),
            leadership,
            peers,
        };
        set.spawn(config_sources::run(client.clone(), role, sinks, sources));
        Self {
            set,
            inputs: receiver,
            history,
        }
    }

    /// The next change.
    ///
    /// # Errors
    /// When a watch ended, which none does by itself.
    pub async fn next(&mut self) -> Result<Input, WatchEnded> {
        tokio::select! {
            Some(input) = self.inputs.recv() => Ok(input),
            ended = self.set.join_next() => Err(WatchEnded(ended.and_then(Result::err))),
        }
    }

    /// A change that has come already.
    pub fn ready(&mut self) -> Option<Input> {
        self.inputs.try_recv().ok()
    }
}

/// A watch ended that should have gone on.
#[derive(Debug, thiserror::Error)]
#[error("a watch ended unexpectedly")]
pub struct WatchEnded(#[source] Option<JoinError>);

async fn services(api: Api<Service>, sinks: Sinks) {
    let view = |object: Service| Some(view::service(&object).without_unused_texts());
    runtime::watch(
        api,
        Selection::all(),
        sinks.answers.of("Services"),
        view,
        |change| {
            sinks
                .history
                .send_if_modified(|inbox| inbox.services_changed(announcements(&change)));
            sinks.input(Input::Services(Box::new(change)))
        },
    )
    .await;
}

/// Whether the condition `Announced` of each Service is false.
fn announcements(change: &Change<ServiceView>) -> Change<(&ObjectKey, bool), &ObjectKey> {
    fn of(view: &ServiceView) -> (&ObjectKey, bool) {
        (
            &view.key,
            view.announced
                .as_ref()
                .is_some_and(|shown| shown.status == ConditionStatus::False),
        )
    }
    match change {
        Change::Apply(view) => Change::Apply(of(view)),
        Change::Delete(key) => Change::Delete(key),
        Change::Reset(all) => Change::Reset(all.iter().map(of).collect()),
    }
}

async fn labels_of_namespaces(api: Api<Namespace>, sinks: Sinks) {
    let view = |object: Namespace| Some((object.name_any(), object.labels().clone()));
    runtime::watch(
        api,
        Selection::all(),
        sinks.answers.of("Namespaces"),
        view,
        |change| sinks.input(Input::Namespaces(change.by_name())),
    )
    .await;
}
