//! Watches the routes that make Services sticky, for each kind that the API server serves now or later. No other
//! work waits for these watches, because most clusters lack some of the kinds.

use std::convert::identity;
use std::time::Duration;

use ferrolb_cluster::sticky_routes::{RouteKind, StickyRoute};
use ferrolb_cluster::watches::memory_budget;
use ferrolb_runtime::kube::{Discovery, LastAnswers, Limit, Selection, WatchOptions, watch_with};
use ferrolb_runtime::metrics::IntGauge;
use kube::{Api, Client};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::update::Update;

/// The name of these watches in the metric of ignored objects.
pub(super) const ROUTES: &str = "routes";
/// How often we ask for the kinds that are missing.
const DISCOVERY: Duration = Duration::from_secs(30);

/// Runs until it is dropped.
pub(super) async fn watch(
    client: Client,
    answers: LastAnswers,
    ignored: IntGauge,
    updates: mpsc::Sender<Update>,
) {
    let kinds = RouteKind::ALL.map(|kind| (kind, kind.resource()));
    let mut discovery = Discovery::new(client.clone(), kinds, DISCOVERY);
    let mut watches = JoinSet::new();
    loop {
        for kind in discovery.next().await {
            let limit = Limit {
                bytes: memory_budget() / RouteKind::ALL.len(),
                size: StickyRoute::size,
                owner: identity,
                evicted: ignored.clone(),
            };
            let options = WatchOptions {
                limit: Some(limit),
                relists: None,
            };
            let updates = updates.clone();
            let sink = move |change| {
                let updates = updates.clone();
                // The receiver is gone only during shutdown.
                async move {
                    updates
                        .send(Update::Route(kind, change))
                        .await
                        .unwrap_or_default()
                }
            };
            let api = Api::all_with(client.clone(), &kind.resource());
            let (answer, view) = (answers.of(kind.plural()), move |object| kind.read(&object));
            watches.spawn(watch_with(
                options,
                api,
                Selection::all(),
                answer,
                view,
                sink,
            ));
        }
    }
}
