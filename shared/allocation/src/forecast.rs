//! Runs the reconciler on a copy of the cluster, to show what it would do. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_api::views::PoolState;
use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::selector::Labels;

use crate::decide::{PARTNER_WAIT, Released};
use crate::reconcile::{
    Action, ApiAddress, ClusterChange, ConfigState, Notice, Reconciler, WriteOutcome, effect,
};
use crate::service::ServiceView;

/// What the controller knows before the change.
#[derive(Debug)]
pub struct Cluster {
    pub installation: Installation,
    pub api_address: Option<ApiAddress>,
    pub config: ConfigState,
    pub namespaces: Vec<(String, Labels)>,
    /// The lists of Nodes and endpoints, and whatever else uses addresses.
    pub reservations: Vec<ClusterChange>,
    pub services: Vec<ServiceView>,
    /// Seconds since 1970.
    pub time: i64,
}

/// The controller together with an API server that takes every write at once.
#[derive(Debug)]
pub struct Forecast {
    reconciler: Reconciler,
    services: BTreeMap<ObjectKey, ServiceView>,
    released: BTreeMap<ObjectKey, Vec<Released>>,
}

impl Forecast {
    #[must_use]
    pub fn new(cluster: Cluster) -> Self {
        let mut reconciler = Reconciler::new(cluster.installation, cluster.api_address);
        reconciler.set_time(cluster.time);
        reconciler.set_leading(true);
        reconciler.config_changed(cluster.config);
        reconciler.namespaces_changed(Change::Reset(cluster.namespaces));
        for change in cluster.reservations {
            reconciler.cluster_changed(change);
        }
        let relevant = cluster.services.iter().filter(|view| view.is_relevant());
        let services = relevant
            .map(|view| (view.key.clone(), view.clone()))
            .collect();
        reconciler.services_changed(Change::Reset(cluster.services));
        let mut forecast = Self {
            reconciler,
            services,
            released: BTreeMap::new(),
        };
        forecast.rest();
        forecast
    }

    pub fn configure(&mut self, state: ConfigState) {
        self.reconciler.config_changed(state);
        self.rest();
    }

    pub fn change_namespace(&mut self, change: Change<(String, Labels), String>) {
        self.reconciler.namespaces_changed(change);
        self.rest();
    }

    /// Takes the user's part of a Service from `edited`, and keeps the status.
    pub fn apply(&mut self, mut edited: ServiceView) {
        if let Some(known) = self.services.remove(&edited.key) {
            edited = ServiceView {
                version: known.version,
                pool_annotation: known.pool_annotation,
                allocated: known.allocated,
                announced: known.announced,
                tenures: known.tenures,
                formers: known.formers,
                status: known.status,
                ingress_is_canonical: known.ingress_is_canonical,
                status_writer: known.status_writer,
                ..edited
            };
        }
        self.services.insert(edited.key.clone(), edited.clone());
        self.reconciler.services_changed(Change::Apply(edited));
        self.rest();
    }

    pub fn delete(&mut self, key: &ObjectKey) {
        self.services.remove(key);
        self.reconciler
            .services_changed(Change::Delete(key.clone()));
        self.rest();
    }

    /// Lets the Services give up that wait for their sharing partners to follow an edit.
    pub fn finish(&mut self) {
        self.reconciler.tick(PARTNER_WAIT + Duration::from_secs(1));
        self.rest();
    }

    /// The Services that need or have addresses, and the edited ones.
    #[must_use]
    pub fn services(&self) -> &BTreeMap<ObjectKey, ServiceView> {
        &self.services
    }

    /// Why a Service has given up addresses.
    #[must_use]
    pub fn released(&self, key: &ObjectKey) -> &[Released] {
        self.released.get(key).map_or_default(Vec::as_slice)
    }

    #[must_use]
    pub fn pools(&self) -> Vec<PoolState> {
        self.reconciler.state(Some(&[].into())).pools
    }

    fn rest(&mut self) {
        loop {
            self.reconciler.settle();
            let actions = self.reconciler.take_actions();
            if actions.is_empty() && !self.reconciler.reconcile_deferred() {
                return;
            }
            actions
                .into_iter()
                .for_each(|action| self.carry_out(action));
        }
    }

    fn carry_out(&mut self, action: Action) {
        match action {
            Action::Write(write) => {
                if let Some(view) = self.services.get_mut(&write.key) {
                    effect::apply(&write, view);
                    view.version = (view.version_number().unwrap_or_default() + 1).to_string();
                    self.reconciler
                        .written(&write, WriteOutcome::Done(Box::new(view.clone())));
                }
            }
            Action::NotifyService(notice) => {
                if let Notice::Released(released) = notice.notice {
                    self.released.entry(notice.key).or_default().push(released);
                }
            }
            _ => {}
        }
    }
}
