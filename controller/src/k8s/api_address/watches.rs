//! Watches what the endpoints of the API server's address depend on.

use std::future::{Ready, ready};

use ferrolb_core::names::API_SERVICE;
use ferrolb_runtime::kube::{self as runtime, Selection};
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use tokio::sync::watch;

use super::objects::{Advertised, Slice};
use crate::k8s::watches::Sources;

/// The objects as last seen.
#[derive(Debug, Default)]
pub(super) struct WatchedObjects {
    pub(super) service: Option<Service>,
    pub(super) advertised: Option<Advertised>,
    /// None before the first list.
    pub(super) slice: Option<Slice>,
}

/// Keeps `seen` up to date until dropped.
pub(super) async fn run(sources: &Sources, seen: watch::Sender<WatchedObjects>) {
    let client = &sources.client;
    let answers = &sources.answers;
    let namespace = &sources.namespaces.own;
    let named = |name: &str| Selection::all().fields(&format!("metadata.name={name}"));
    tokio::join!(
        runtime::watch(
            Api::namespaced(client.clone(), namespace),
            named(API_SERVICE),
            answers.of("API address Service"),
            Some,
            |change| update(&seen, |seen| seen.service = change.single()),
        ),
        runtime::watch(
            Api::namespaced(client.clone(), namespace),
            named(API_SERVICE),
            answers.of("API address endpoints"),
            |slice| Some(Slice::read(slice)),
            |change| update(&seen, |seen| seen.slice =
                change.single().or(Some(Slice::default()))),
        ),
        runtime::watch(
            Api::namespaced(client.clone(), "default"),
            named("kubernetes"),
            answers.of("API servers"),
            Advertised::read,
            |change| update(&seen, |seen| seen.advertised = change.single()),
        ),
    );
}

fn update(
    seen: &watch::Sender<WatchedObjects>,
    change: impl FnOnce(&mut WatchedObjects),
) -> Ready<()> {
    seen.send_modify(change);
    ready(())
}
