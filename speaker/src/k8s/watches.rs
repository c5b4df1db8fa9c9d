//! The speaker's watches: Services, EndpointSlices, routes and Nodes of the cluster,
//! and of our own namespace the speaker pods and the accepted configuration.

use ferrolb_api::objects::Pod;
use ferrolb_cluster::convert;
use ferrolb_cluster::watches::{BACKEND_WATCHES, Watched, Watcher};
use ferrolb_core::class::Installation;
use ferrolb_runtime::kube::{LastAnswers, Recovery, Relister, Selection, object_key};
use ferrolb_runtime::metrics::{IntGauge, IntGaugeVec};
use ferrolb_runtime::ready::Readiness;
use ferrolb_runtime::tasks::Tasks;
use kube::{Api, Client};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::relay::Relay;
use super::relist::Refreshes;
use super::update::Update;
use super::{access, pods, relist, routes, uninstall};
use ferrolb_eligibility::ServiceView;

const SPEAKER_PODS: &str = "app.kubernetes.io/name=ferrolb,app.kubernetes.io/component=speaker";

/// Changes on their way from the watches to the relay.
const BACKLOG: usize = 64;

pub struct Watches<'a> {
    /// Talks to the API server.
    pub client: &'a Client,
    /// Where changes go.
    pub updates: mpsc::Sender<Update>,
    pub refreshes: &'a Refreshes,
    pub recovery: &'a Recovery,
    /// When the API server last answered each watch.
    pub answers: &'a LastAnswers,
    /// Counts the objects for which there is no memory, by watch.
    pub ignored: &'a IntGaugeVec,
    /// Delayed until each first list is in.
    pub readiness: &'a Readiness,
    pub cancel: &'a CancellationToken,
    /// Whether forwarding is on, which needs ports and the addresses of endpoints.
    pub forwards: bool,
}

impl Watches<'_> {
    pub fn spawn(self, tasks: &mut Tasks, namespace: &str, installation: Installation) {
        let (seen, relayed) = mpsc::channel(BACKLOG);
        let ([ports, addresses], routes) = (BACKEND_WATCHES, routes::ROUTES);
        let ignored =
            [ports, addresses, routes].map(|watch| self.ignored.with_label_values(&[watch]));
        if self.forwards {
            self.spawn_for_forwarding(tasks, namespace, &seen);
        }
        tasks.spawn_infallible("relay", relay(relayed, self.updates.clone(), ignored));
        let answers = self.answers.clone();
        let updates = self.updates.clone();
        let task = access::report_changes(answers, updates, self.cancel.clone());
        tasks.spawn_infallible("API server", task);
        let mut watcher = Watcher {
            client: self.client,
            updates: seen,
            answers: self.answers,
            ignored: self.ignored,
            readiness: self.readiness,
            cancel: self.cancel,
            tasks,
            relister: None,
        };
        if self.forwards {
            watcher.relister = Some(Relister::default());
            watcher.backends(installation.clone(), Update::Frontend, Update::Backends);
            let task = relist::resume(
                watcher.relister.take().unwrap_or_default(),
                self.refreshes.resume.subscribe(),
                self.recovery.clone(),
                watcher.updates.clone(),
            );
            watcher.tasks.spawn_until("resume", self.cancel, task);
        }
        let speakers = Watched {
            what: "speaker pods",
            api: Api::namespaced(self.client.clone(), namespace),
            selection: Selection::all().labels(SPEAKER_PODS),
            size: None,
        };
        let pod = |object: Pod| Some((object_key(&object), pods::speaker(&object)?));
        watcher.watch(speakers, pod, Update::Pod);

        // The remaining watches decide which nodes are eligible.
        watcher.relister = Some(Relister::default());
        let service = move |object| convert::service(&object, &installation);
        watcher.services(service, ServiceView::size, Update::Service);
        watcher.slices(Update::Slice);
        watcher.nodes(|object| convert::node(&object), Update::Node);
        watcher.accepted(namespace, Update::Config);
        let relister = watcher.relister.unwrap_or_default();
        let serving = relist::serve(relister, self.refreshes.relist.subscribe(), watcher.updates);
        tasks.spawn_until("relist", self.cancel, serving);
    }

    /// Watches the routes, and the speakers' DaemonSet.
    fn spawn_for_forwarding(
        &self,
        tasks: &mut Tasks,
        namespace: &str,
        seen: &mpsc::Sender<Update>,
    ) {
        let ignored = self.ignored.with_label_values(&[routes::ROUTES]);
        let task = routes::watch(
            self.client.clone(),
            self.answers.clone(),
            ignored,
            seen.clone(),
        );
        tasks.spawn_until(routes::ROUTES, self.cancel, task);
        let api = Api::namespaced(self.client.clone(), namespace);
        let speakers = Selection::all().labels(SPEAKER_PODS);
        let task = uninstall::watch(api, speakers, self.answers.clone(), seen.clone());
        tasks.spawn_until("DaemonSet", self.cancel, task);
    }
}

/// Passes on what concerns the engine, until all watches have ended.
async fn relay(
    mut seen: mpsc::Receiver<Update>,
    updates: mpsc::Sender<Update>,
    ignored: [IntGauge; 3],
) {
    let mut relay = Relay::default();
    let mut was_ignoring = false;
    while let Some(update) = seen.recv().await {
        let is_ignoring = ignored.iter().any(|objects| objects.get() > 0);
        let has_changed = std::mem::replace(&mut was_ignoring, is_ignoring) != is_ignoring;
        let notice = has_changed.then_some(Update::Ignoring(is_ignoring));
        for update in notice.into_iter().chain(relay.pass(update)) {
            // The engine outlives the watches, but for the moment of shutdown.
            updates.send(update).await.unwrap_or_default();
        }
    }
}
