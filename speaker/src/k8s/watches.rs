//! The speaker's watches: Services, EndpointSlices and Nodes of the cluster,
//! and of our own namespace the speaker pods and the accepted configuration.

use std::convert::identity;
use std::fmt::Debug;

use ferrolb_core::change::Change;
use ferrolb_core::class::Classes;
use ferrolb_core::names::ACCEPTED_CONFIG_MAP;
use ferrolb_runtime::kube::objects::{EndpointSlice, Node, Pod, Service};
use ferrolb_runtime::kube::{LastAnswers, Limit, Selection, object_key, watch_within};
use ferrolb_runtime::memory;
use ferrolb_runtime::metrics::IntGaugeVec;
use ferrolb_runtime::ready::Readiness;
use ferrolb_runtime::tasks::Tasks;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::relay::Relay;
use super::update::Update;
use super::{access, convert};
use ferrolb_eligibility::{ServiceView, SliceView};

/// Selects the speaker's pods.
const SPEAKER_PODS: &str = "app.kubernetes.io/name=ferrolb,app.kubernetes.io/component=speaker";

/// Selects EndpointSlices of Services with a virtual IP, as kube-proxy does: one of
/// type LoadBalancer always has one.
const WITH_VIRTUAL_IP: &str = "kubernetes.io/service-name,!service.kubernetes.io/headless";

/// Changes on their way from the watches to the relay.
const BACKLOG: usize = 64;

/// The part of the memory that all objects of a kind may take if tenants write them. While
/// they are listed again they take twice as much.
const SHARE: usize = 8;

/// What every watch needs.
pub struct Watches<'a> {
    /// Talks to the API server.
    pub client: &'a Client,
    /// Where changes go.
    pub updates: mpsc::Sender<Update>,
    /// When the API server last answered each watch.
    pub answers: &'a LastAnswers,
    /// Counts the objects for which there is no memory, by watch.
    pub ignored: &'a IntGaugeVec,
    /// Held back until each first list is in.
    pub readiness: &'a Readiness,
    /// Ends the watches.
    pub cancel: &'a CancellationToken,
}

impl Watches<'_> {
    /// Starts them all.
    pub fn spawn(self, tasks: &mut Tasks, namespace: &str, classes: Classes) {
        let (seen, relayed) = mpsc::channel(BACKLOG);
        tasks.spawn_infallible("relay", relay(relayed, self.updates.clone()));
        let (answers, updates) = (self.answers.clone(), self.updates.clone());
        let following = access::follow(answers, updates, self.cancel.clone());
        tasks.spawn_infallible("API server", following);
        let service = move |object: Service| convert::service(&object, &classes);
        let services = Watched {
            what: "services",
            api: self.cluster(),
            selection: Selection::all().fields_if_supported("spec.type=LoadBalancer"),
            size: Some(ServiceView::size),
        };
        self.watch(tasks, &seen, services, service, Update::Service);
        let slices = Watched {
            what: "endpointslices",
            api: self.cluster(),
            selection: Selection::all().labels(WITH_VIRTUAL_IP),
            size: Some(SliceView::size),
        };
        let slice = |object: EndpointSlice| convert::slice(&object);
        self.watch(tasks, &seen, slices, slice, Update::Slice);
        let nodes = Watched {
            what: "nodes",
            api: self.cluster(),
            selection: Selection::all(),
            size: None,
        };
        let node = |object: Node| Some(convert::node(&object));
        self.watch(tasks, &seen, nodes, node, Update::Node);
        let pods = Watched {
            what: "speaker pods",
            api: Api::namespaced(self.client.clone(), namespace),
            selection: Selection::all().labels(SPEAKER_PODS),
            size: None,
        };
        let pod = |object: Pod| Some((object_key(&object), convert::speaker(&object)?));
        self.watch(tasks, &seen, pods, pod, Update::Pod);
        // Holds back readiness until its list is in; the engine waits for the
        // first configuration.
        let accepted = Watched {
            what: ACCEPTED_CONFIG_MAP,
            api: Api::namespaced(self.client.clone(), namespace),
            selection: Selection::all().fields(&format!("metadata.name={ACCEPTED_CONFIG_MAP}")),
            size: None,
        };
        let config = |map: ConfigMap| Some(convert::config(&map));
        self.watch(tasks, &seen, accepted, config, Update::Config);
    }

    fn cluster<K: Resource<DynamicType = ()>>(&self) -> Api<K> {
        Api::all(self.client.clone())
    }

    fn watch<K, V>(
        &self,
        tasks: &mut Tasks,
        seen: &mpsc::Sender<Update>,
        watched: Watched<K, V>,
        view: impl Fn(K) -> Option<V> + Send + Sync + 'static,
        wrap: fn(Change<V>) -> Update,
    ) where
        K: Resource + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
        V: Send + 'static,
    {
        let Watched {
            what,
            api,
            selection,
            size,
        } = watched;
        let limit = size.map(|size| Limit {
            bytes: memory::limit() / SHARE,
            size,
            owner: identity,
            left_out: self.ignored.with_label_values(&[what]),
        });
        let (cancel, seen, answer) = (self.cancel.clone(), seen.clone(), self.answers.of(what));
        let mut guard = Some(self.readiness.expect(what));
        tasks.spawn_infallible(what, async move {
            let sink = |change| {
                if matches!(change, Change::Reset(_)) {
                    guard = None;
                }
                let (seen, update) = (seen.clone(), wrap(change));
                // The relay outlives the watches.
                async move { seen.send(update).await.unwrap_or_default() }
            };
            let watching = watch_within(limit, api, selection, answer, view, sink);
            cancel.run_until_cancelled(watching).await;
        });
    }
}

/// The objects of one watch.
struct Watched<K, V> {
    what: &'static str,
    api: Api<K>,
    selection: Selection,
    /// The bytes that one takes, if tenants decide how many there are.
    size: Option<fn(&V) -> usize>,
}

/// Passes on what concerns the engine, until all watches have ended.
async fn relay(mut seen: mpsc::Receiver<Update>, updates: mpsc::Sender<Update>) {
    let mut relay = Relay::default();
    while let Some(update) = seen.recv().await {
        for update in relay.pass(update) {
            // The engine outlives the watches, but for the moment of shutdown.
            updates.send(update).await.unwrap_or_default();
        }
    }
}
