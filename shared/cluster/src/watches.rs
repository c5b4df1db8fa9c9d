//! Starts watches that send their changes to one channel. Each watch delays readiness until its
//! first list has arrived.

use std::convert::identity;
use std::fmt::Debug;

use ferrolb_api::objects::{Node, Service};
use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use ferrolb_core::names::ACCEPTED_CONFIG_MAP;
use ferrolb_eligibility::SliceView;
use ferrolb_runtime::kube::{LastAnswers, Limit, Relister, Selection, WatchOptions, watch_with};
use ferrolb_runtime::memory;
use ferrolb_runtime::metrics::IntGaugeVec;
use ferrolb_runtime::ready::Readiness;
use ferrolb_runtime::tasks::Tasks;
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::backends::{Backends, Frontend};
use crate::convert::{self, Accepted};

/// Selects EndpointSlices of Services with a virtual IP, as kube-proxy does: one of
/// type LoadBalancer always has one.
const WITH_VIRTUAL_IP: &str = "kubernetes.io/service-name,!service.kubernetes.io/headless";

/// The fraction of the memory that all objects of one kind may take if tenants write that kind. During a
/// new list, the objects take twice as much.
const SHARE: usize = 10;

/// The bytes that all objects of one such kind may take.
#[must_use]
pub fn memory_budget() -> usize {
    memory::limit() / SHARE
}

/// The names of the watches of all Services and of all their EndpointSlices.
pub const BACKEND_WATCHES: [&str; 2] = ["service ports", "endpoint addresses"];

/// Starts watches whose changes become updates of type `U`.
pub struct Watcher<'a, U> {
    pub client: &'a Client,
    /// Receives the changes of all watches.
    pub updates: mpsc::Sender<U>,
    /// When the API server last answered each watch.
    pub answers: &'a LastAnswers,
    /// The number of objects beyond the memory budget, by watch.
    pub ignored: &'a IntGaugeVec,
    /// Waits for the first lists.
    pub readiness: &'a Readiness,
    pub cancel: &'a CancellationToken,
    pub tasks: &'a mut Tasks,
    /// While this is set, each new watch subscribes to the relister.
    pub relister: Option<Relister>,
}

/// The objects of one watch.
pub struct Watched<K, V> {
    /// The name in logs and metrics.
    pub what: &'static str,
    /// The kind and the namespace.
    pub api: Api<K>,
    pub selection: Selection,
    /// The bytes that a view takes, if tenants decide how many objects there are.
    pub size: Option<fn(&V) -> usize>,
}

impl<K, V> Watched<K, V> {
    /// Watches a single object by name.
    #[must_use]
    pub fn named(what: &'static str, api: Api<K>, name: &str) -> Self {
        Self {
            what,
            api,
            selection: Selection::all().fields(&format!("metadata.name={name}")),
            size: None,
        }
    }
}

impl<U: Send + 'static> Watcher<'_, U> {
    /// Watches Services of type LoadBalancer.
    pub fn services<V: Send + 'static>(
        &mut self,
        view: impl Fn(Service) -> Option<V> + Send + Sync + 'static,
        size: fn(&V) -> usize,
        wrap: fn(Change<V>) -> U,
    ) {
        let selection = Selection::all().fields_if_supported("spec.type=LoadBalancer");
        self.watch(self.of_tenants("services", selection, size), view, wrap);
    }

    pub fn slices(&mut self, wrap: fn(Change<SliceView>) -> U) {
        let selection = Selection::all().labels(WITH_VIRTUAL_IP);
        let slices = self.of_tenants("endpointslices", selection, SliceView::size);
        self.watch(slices, |object| convert::slice(&object), wrap);
    }

    /// Watches all Services and their EndpointSlices, for their ports and addresses. These watches have
    /// memory budgets of their own, so that they never cost a Service its announcement.
    pub fn backends(
        &mut self,
        installation: Installation,
        wrap_service: fn(Change<Frontend>) -> U,
        wrap_slice: fn(Change<Backends>) -> U,
    ) {
        let [ports, addresses] = BACKEND_WATCHES;
        let services = self.of_tenants(ports, Selection::all(), Frontend::size);
        let read = move |object| Frontend::read(&object, &installation);
        self.watch(services, read, wrap_service);
        // An Ingress proxy also uses the slices of headless Services.
        let selection = Selection::all().labels(convert::SERVICE_LABEL);
        let slices = self.of_tenants(addresses, selection, Backends::size);
        self.watch(slices, |object| Backends::read(&object), wrap_slice);
    }

    fn of_tenants<K, V>(
        &self,
        what: &'static str,
        selection: Selection,
        size: fn(&V) -> usize,
    ) -> Watched<K, V>
    where
        K: Resource<DynamicType = ()>,
    {
        Watched {
            what,
            api: Api::all(self.client.clone()),
            selection,
            size: Some(size),
        }
    }

    pub fn nodes<V: Send + 'static>(&mut self, view: fn(Node) -> V, wrap: fn(Change<V>) -> U) {
        let nodes = Watched {
            what: "nodes",
            api: Api::all(self.client.clone()),
            selection: Selection::all(),
            size: None,
        };
        self.watch(nodes, move |object| Some(view(object)), wrap);
    }

    /// Watches the configuration that the controller has accepted.
    pub fn accepted(&mut self, namespace: &str, wrap: fn(Change<Accepted>) -> U) {
        let api = Api::namespaced(self.client.clone(), namespace);
        let accepted = Watched::named(ACCEPTED_CONFIG_MAP, api, ACCEPTED_CONFIG_MAP);
        self.watch(accepted, |map| Some(convert::config(&map)), wrap);
    }

    pub fn watch<K, V>(
        &mut self,
        watched: Watched<K, V>,
        view: impl Fn(K) -> Option<V> + Send + Sync + 'static,
        wrap: fn(Change<V>) -> U,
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
            bytes: memory_budget(),
            size,
            owner: identity,
            evicted: self.ignored.with_label_values(&[what]),
        });
        let cancel = self.cancel.clone();
        let updates = self.updates.clone();
        let answer = self.answers.of(what);
        let relists = self.relister.as_mut().map(Relister::subscribe);
        let options = WatchOptions { limit, relists };
        let mut guard = Some(self.readiness.expect(what));
        self.tasks.spawn_infallible(what, async move {
            let sink = |change| {
                if matches!(change, Change::Reset(_)) {
                    guard = None;
                }
                let updates = updates.clone();
                let update = wrap(change);
                // The receiver is gone only during shutdown.
                async move { updates.send(update).await.unwrap_or_default() }
            };
            let watching = watch_with(options, api, selection, answer, view, sink);
            cancel.run_until_cancelled(watching).await;
        });
    }
}
